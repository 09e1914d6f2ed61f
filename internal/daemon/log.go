package daemon

import (
	"io"
	"os"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/term"

	"github.com/mini-ozone/mini-ozone/internal/conf"
)

// timeFormat is RFC 3339 with milliseconds. Times are always in UTC, so that the logs of several
// servers can be merged by sorting.
const timeFormat = "2006-01-02T15:04:05.000Z07:00"

// NewLogger returns a logger that writes to w: readable lines if w is a terminal, else JSON.
func NewLogger(w io.Writer, program string, level zerolog.Level) zerolog.Logger {
	if IsTerminal(w) {
		w = newConsole(w)
	}
	return NewJSONLogger(w, program, level)
}

// NewJSONLogger returns a logger that writes JSON lines to w. Above the level debug, it counts repeated warnings.
func NewJSONLogger(w io.Writer, program string, level zerolog.Level) zerolog.Logger {
	if level > zerolog.DebugLevel {
		w = &repetitions{Writer: w, counted: map[string]*repeated{}}
	}
	return zerolog.New(w).Level(level).Hook(stamp{}).With().Str("program", program).Logger()
}

// LogLevel returns the value of mini.log.level.
func LogLevel(c *conf.Config) zerolog.Level {
	level, _ := zerolog.ParseLevel(c.String("mini.log.level")) // conf has checked the name
	return level
}

// IsTerminal reports whether w is a terminal.
func IsTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// stamp adds the time of an event without zerolog's global time format.
type stamp struct{}

func (stamp) Run(e *zerolog.Event, _ zerolog.Level, _ string) {
	e.Str(zerolog.TimestampFieldName, time.Now().UTC().Format(timeFormat))
}
