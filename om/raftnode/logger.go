package raftnode

import (
	"bytes"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/rs/zerolog"
)

// newLogger returns a logger for raft. Its INFO level becomes our debug level, because it
// reports every checkpoint and every retry. For a single voter (alone) so does WARN, which only
// reports that the node elects itself.
func newLogger(log zerolog.Logger, alone bool) hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{
		Level:       hclog.Info,
		DisableTime: true,
		Output:      logWriter{log.With().Str("lib", "raft").Logger(), alone},
	})
}

type logWriter struct {
	log   zerolog.Logger
	alone bool
}

// Write forwards one log line of the raft library, such as "[WARN]  message: key=value", to om's log. Anything less
// severe than a warning is logged at level Debug.
func (w logWriter) Write(line []byte) (int, error) {
	text := string(bytes.TrimSpace(line))
	level := zerolog.DebugLevel
	if rest, ok := strings.CutPrefix(text, "["); ok {
		if name, msg, ok := strings.Cut(rest, "]"); ok {
			text = strings.TrimSpace(msg)
			switch name {
			case "WARN":
				if !w.alone { // a single voter only warns that it elects itself
					level = zerolog.WarnLevel
				}
			case "ERROR":
				level = zerolog.ErrorLevel
			}
		}
	}
	w.log.WithLevel(level).Msg(text)
	return len(line), nil
}
