package standalone

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/rs/zerolog"
)

// omOutput forwards om's log, and remembers why om exited: the panic message, or else the last line.
type omOutput struct {
	log         zerolog.Logger
	last, panic string
	unfinished  string // Go's runtime writes its lines in pieces
}

// longestLine is the size in bytes at which omOutput flushes an unfinished line.
const longestLine = 1 << 20

// Write forwards the complete lines, and keeps the rest for the next call.
func (o *omOutput) Write(p []byte) (int, error) {
	text := o.unfinished + string(p)
	end := strings.LastIndexByte(text, '\n') + 1
	if len(text)-end >= longestLine {
		end = len(text)
	}
	o.unfinished = text[end:]
	for line := range strings.Lines(strings.TrimSpace(text[:end])) {
		o.forward(line)
	}
	return len(p), nil
}

// forward logs one line of om, and remembers it as the possible reason for an exit.
func (o *omOutput) forward(line string) {
	text := strings.TrimSpace(line)
	if o.panic != "" { // the stack traces that follow a panic
		o.last = text
		o.log.Debug().Msg(text)
		return
	}
	if strings.HasPrefix(line, "panic:") || strings.HasPrefix(line, "fatal error:") {
		o.panic = text
	}
	var entry struct{ Level, Message, Error, Lib string }
	if json.Unmarshal([]byte(line), &entry) != nil { // plain text, such as the output of Go's runtime
		o.last = text
		o.log.Warn().Msg(text)
		return
	}
	level := zerolog.WarnLevel
	switch {
	case entry.Lib == "raft": // its lines about elections and retries are routine, and om reports what lasts
		level = zerolog.InfoLevel
	case entry.Level != "":
		level, _ = zerolog.ParseLevel(entry.Level) // zerolog has written the name
	}
	if entry.Message != "ended" { // om's last line is left out, because keepRunning logs the exit with its reason
		withFieldsOf(line, o.log.WithLevel(level)).Msg(entry.Message)
	}
	if entry.Level != zerolog.LevelWarnValue { // a warning does not explain an exit
		o.last = cmp.Or(entry.Error, entry.Message)
	}
}

// withFieldsOf adds the fields of one of om's JSON lines to an event, except those that the event has anyway.
func withFieldsOf(line string, event *zerolog.Event) *zerolog.Event {
	var fields map[string]json.RawMessage
	_ = json.Unmarshal([]byte(line), &fields) // the caller has parsed the line
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if !slices.Contains([]string{"level", "time", "program", "message"}, name) {
			event.RawJSON(name, fields[name])
		}
	}
	return event
}

func (o *omOutput) explain(exit error) error {
	_, _ = o.Write([]byte("\n")) // ends the last line; never fails
	return fmt.Errorf("%w: %s", cmp.Or(exit, errors.New("the metadata server has stopped")), cmp.Or(o.panic, o.last))
}
