package daemon

import (
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/rs/zerolog"
)

var colours = regexp.MustCompile("\x1b\\[[0-9]+m")

func logRequest(e *zerolog.Event, status int, path string) *zerolog.Event {
	return e.Str("request_id", "ID").Str("op", "GetObject").Str("method", "GET").Str("path", path).Int("status", status)
}

func TestBriefLog(t *testing.T) {
	for name, test := range map[string]struct {
		write func(zerolog.Logger)
		want  string // a regular expression
	}{
		"internals": {func(log zerolog.Logger) { log.Info().Int("code", 1).Msg("leading") }, ""},
		"open mode": {func(log zerolog.Logger) { log.Warn().Msg(OpenModeWarning) }, ""},
		"warning": {
			func(log zerolog.Logger) { log.Warn().Str("status", "slow").Msg("waiting for a disk") },
			`\S+ WRN waiting for a disk program=test status=slow\n`,
		},
		"error": {
			func(log zerolog.Logger) { log.Error().Err(errors.New("full")).Msg("cannot write") },
			`\S+ ERR cannot write error=full program=test\n`,
		},
		"mistake of the client": {
			func(log zerolog.Logger) {
				logRequest(log.Info(), 404, "/b/Grüße").Str("code", "NoSuchKey").Str("error", "KEY_NOT_FOUND no key").
					Msg("request")
			},
			`404 GET /b/Grüße NoSuchKey: no key \(GetObject, \d\d:\d\d:\d\d, request ID\)\n`,
		},
		"repeated failure of the store": {
			func(log zerolog.Logger) {
				logRequest(log.Warn(), 503, "/b/k").Str("code", "SlowDown").Str("error", "SlowDown: Wait.").
					Int("repeated", 7).Msg("request")
			},
			`503 GET /b/k SlowDown: Wait\. \(GetObject, \S+, request ID, the last of 7 more like it\)\n`,
		},
		"broken download": {
			func(log zerolog.Logger) { logRequest(log.Warn(), 200, "/b/k").Bool("broken", true).Msg("request") },
			`200 GET /b/k \(GetObject, \S+, request ID, the response broke off\)\n`,
		},
	} {
		var terminal strings.Builder
		test.write(NewBriefLogger(&terminal, "test"))
		shown := colours.ReplaceAllString(terminal.String(), "")
		if !regexp.MustCompile("^" + test.want + "$").MatchString(shown) {
			t.Errorf("%s: got %q, want %q", name, shown, test.want)
		}
	}
}

func TestNamesCannotControlTheTerminal(t *testing.T) {
	for _, control := range []string{"\x1b]0;", "\n", "\r", "\t", "\x7f", "\u009b", "\u202e", "\u2028"} {
		name := "a" + control + "b"
		var terminal strings.Builder
		full := NewJSONLogger(newConsole(&terminal), "test", zerolog.DebugLevel)
		for _, log := range []zerolog.Logger{full, NewBriefLogger(&terminal, "test")} {
			log.Warn().Str("key", name).Strs("keys", []string{name}).Err(errors.New(name)).Msg("lost " + name)
			logRequest(log.Info(), 400, name).Str("code", name).Str("error", name).Msg("request")
		}
		if shown := terminal.String(); strings.Contains(shown, name) || strings.Count(shown, "\n") != 4 {
			t.Errorf("%q has reached the terminal: %q", control, shown)
		}
	}
}
