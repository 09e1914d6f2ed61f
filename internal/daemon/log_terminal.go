// The log for a person at a terminal. The loggers write JSON, which the writers in this file turn into text.

package daemon

import (
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/rs/zerolog"
)

// newConsole returns a writer that shows each JSON line as one line of text, with all its fields.
func newConsole(terminal io.Writer) io.Writer {
	return zerolog.ConsoleWriter{
		Out:        terminal,
		TimeFormat: "15:04:05.000",
		// ConsoleWriter quotes the fields that are strings, but neither lists nor the message.
		FormatFieldValue: func(value any) string { return printable(fmt.Sprintf("%s", value)) },
		FormatPrepare: func(fields map[string]any) error {
			if message, ok := fields[zerolog.MessageFieldName].(string); ok {
				fields[zerolog.MessageFieldName] = printable(message)
			}
			return nil
		},
	}
}

// printable returns text, in Go's quotes if it has control characters. With those, the name of an object could forge a
// line of the log, or change the terminal's settings.
func printable(text string) string {
	if strings.ContainsFunc(text, func(r rune) bool { return !strconv.IsGraphic(r) }) {
		return strconv.QuoteToGraphic(text)
	}
	return text
}

// NewBriefLogger returns a logger of level info for the terminal of a developer. The terminal shows warnings, errors,
// and one line for each request that the gateway logs:
//
//	404 GET /photos/cat.jpg NoSuchKey: key cat.jpg does not exist (GetObject, 10:15:42, request 6B3789A9E3761858)
//
// The warnings about open mode are left out, so the caller must print one.
func NewBriefLogger(terminal io.Writer, program string) zerolog.Logger {
	return NewJSONLogger(briefLog{terminal}, program, zerolog.InfoLevel)
}

// OpenModeWarning is what a gateway without authentication logs at its start.
const OpenModeWarning = "authentication is off (open mode): any access key has full access"

// briefLog is the writer of NewBriefLogger.
type briefLog struct{ terminal io.Writer }

// Write shows or drops one JSON line.
func (b briefLog) Write(line []byte) (int, error) {
	var entry logEntry
	// Other lines than those of requests may use a field's name for another type. Unmarshal then skips only that field.
	_ = json.Unmarshal(line, &entry)

	switch {
	case entry.Message == "request":
		_, err := fmt.Fprintln(b.terminal, entry.describeRequest())
		return len(line), err
	case entry.Level == zerolog.LevelInfoValue, entry.Message == OpenModeWarning:
		return len(line), nil
	}
	return newConsole(b.terminal).Write(line)
}

// logEntry has the fields of a JSON line that briefLog needs. The gateway's logRequest writes them.
type logEntry struct {
	Level, Message string
	Time           time.Time

	Status                        int
	Method, Path, Op, Code, Error string
	RequestID                     string `json:"request_id"`
	Broken                        bool
	Repeated                      int
}

// internalCode matches the code with which the text of an ozerr.Error begins, such as KEY_NOT_FOUND.
var internalCode = regexp.MustCompile(`^[A-Z]+(_[A-Z0-9]+)+ `)

// describeRequest returns the line for a request. What a developer looks for comes first.
func (e logEntry) describeRequest() string {
	text := fmt.Sprintf("%d %s %s", e.Status, printable(e.Method), printable(e.Path))
	if e.Code != "" {
		reason := strings.TrimPrefix(e.Error, e.Code+": ")
		reason = internalCode.ReplaceAllString(reason, "")
		text += fmt.Sprintf(" %s: %s", printable(e.Code), printable(reason))
	}

	details := []string{printable(e.Op), e.Time.Local().Format(time.TimeOnly), "request " + e.RequestID}
	if e.Broken {
		details = append(details, "the response broke off")
	}
	if e.Repeated > 0 {
		details = append(details, fmt.Sprintf("the last of %d more like it", e.Repeated))
	}
	return fmt.Sprintf("%s (%s)", text, strings.Join(details, ", "))
}
