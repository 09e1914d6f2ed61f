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
	log                zerolog.Logger
	lastMessage, panic string
	unfinished         string // Go's runtime writes its lines in pieces
}

// longestLine is the size in bytes at which omOutput flushes an unfinished line.
const longestLine = 1 << 20

// Write forwards the complete lines, and keeps the rest for the next call.
func (o *omOutput) Write(p []byte) (int, error) {
	text := o.unfinished + string(p)
	end := strings.LastIndexByte(text, '\n') + 1
	if len(text)-end >= longestLine { // forward an overlong line unfinished, or the buffer could grow without bound
		end = len(text)
	}
	o.unfinished = text[end:]
	for line := range strings.Lines(strings.TrimSpace(text[:end])) {
		o.forward(line)
	}
	return len(p), nil
}

// forward copies one line of om's output to the server's log. If the line begins a panic, forward also saves it in
// o.panic, to explain om's exit later.
func (o *omOutput) forward(line string) {
	text := strings.TrimSpace(line)
	if o.panic != "" { // only stack traces follow a panic
		o.forwardText(text, zerolog.DebugLevel)
		return
	}
	if strings.HasPrefix(line, "panic:") || strings.HasPrefix(line, "fatal error:") {
		o.panic = text
	}

	var entry omLogEntry
	if err := json.Unmarshal([]byte(line), &entry); err != nil { // not from om's logger, but from Go's runtime, say
		o.forwardText(text, zerolog.WarnLevel)
		return
	}
	o.forwardEntry(entry, line)
}

// forwardText logs a line of plain text, and remembers it as the possible reason for an exit of om.
func (o *omOutput) forwardText(text string, level zerolog.Level) {
	o.lastMessage = text
	o.log.WithLevel(level).Msg(text)
}

// forwardEntry copies an entry of om's log, parsed from jsonLine, to the server's log. It also updates o.lastMessage,
// which the server will quote if om exits.
func (o *omOutput) forwardEntry(entry omLogEntry, jsonLine string) {
	// om logs "ended" along with its fatal error. The server will quote that error, so do not log it twice.
	if entry.Message != "ended" {
		withFieldsOf(jsonLine, o.log.WithLevel(entry.forwardedLevel())).Msg(entry.Message)
	}

	// om normally logs only errors and warnings. A warning must not displace the error that explains an exit.
	if entry.Level != zerolog.LevelWarnValue {
		o.lastMessage = cmp.Or(entry.Error, entry.Message)
	}
}

// omLogEntry has the fields of om's JSON log lines that omOutput needs.
type omLogEntry struct{ Level, Message, Error, Lib string }

// forwardedLevel returns the level at which the server logs an entry of om's log.
func (e omLogEntry) forwardedLevel() zerolog.Level {
	if e.Lib == "raft" {
		// The raft library complains about routine elections and retries. If a problem persists, om itself reports it.
		return zerolog.InfoLevel
	}
	if e.Level == "" {
		return zerolog.WarnLevel
	}
	level, _ := zerolog.ParseLevel(e.Level) // cannot fail, because zerolog has written the name
	return level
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
	explanation := cmp.Or(o.panic, o.lastMessage)
	return fmt.Errorf("%w: %s", cmp.Or(exit, errors.New("the metadata server has stopped")), explanation)
}
