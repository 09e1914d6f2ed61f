// One fault makes thousands of requests and orders fail in the same way. The log has the first of these warnings, and
// then counts the others.

package daemon

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"
)

const (
	// The first count is written after firstPeriod. Each further period is ten times as long, up to longestPeriod.
	firstPeriod   = time.Minute
	longestPeriod = time.Hour
	// maxCounted bounds the memory. Further kinds of warnings are all written.
	maxCounted = 1000
)

// repetitions is a zerolog.LevelWriter for JSON lines. Its timers need no owner, because a log lives as long as its
// process. The counts of the last period end with the process.
type repetitions struct {
	io.Writer
	mu      sync.Mutex
	counted map[string]*repeated // by topic
}

// repeated has the omitted lines of a topic in the present period.
type repeated struct {
	times int
	last  []byte
}

// WriteLevel implements zerolog.LevelWriter.
func (r *repetitions) WriteLevel(level zerolog.Level, line []byte) (int, error) {
	isTrouble := level == zerolog.WarnLevel || level == zerolog.ErrorLevel
	if isTrouble && r.suppress(topicOf(line), line) {
		return len(line), nil
	}
	return r.Write(line)
}

// suppress reports whether a log line repeats a recent one with the same topic. It then counts the line, and the caller
// must not write it.
func (r *repetitions) suppress(topic string, line []byte) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if earlier := r.counted[topic]; earlier != nil {
		earlier.times++
		earlier.last = append(earlier.last[:0], line...)
		return true
	}
	// The first line of a topic is written, and begins a period in which its repetitions are only counted. Lines
	// without a topic are never omitted.
	if topic != "" && len(r.counted) < maxCounted {
		r.beginPeriod(topic, firstPeriod)
	}
	return false
}

// beginPeriod begins to count a topic. The caller holds mu.
func (r *repetitions) beginPeriod(topic string, period time.Duration) {
	r.counted[topic] = &repeated{}
	time.AfterFunc(period, func() { r.endPeriod(topic, period) })
}

// endPeriod ends a period in which the repetitions of a log line were only counted. It writes the last of them, with
// their number in the field "repeated".
func (r *repetitions) endPeriod(topic string, period time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	omitted := r.counted[topic]
	delete(r.counted, topic)
	if omitted.times == 0 { // the topic has gone quiet, so its next line is written at once
		return
	}
	// The fault goes on, so the next period is ten times as long.
	r.beginPeriod(topic, min(10*period, longestPeriod))
	// The line is a JSON object, which is reopened to append a field.
	fields := bytes.TrimSuffix(omitted.last, []byte("}\n"))
	_, _ = fmt.Fprintf(r, "%s,\"repeated\":%d}\n", fields, omitted.times) // a log cannot report its own failure
}

// topicOf returns the key under which repetitions of a JSON log line are counted instead of written. Lines about the
// same fault get the same key, even if details such as the time differ. The result is "" for a line that must always be
// written.
func topicOf(line []byte) string {
	var fields map[string]any
	if json.Unmarshal(line, &fields) != nil || mustAlwaysBeWritten(fields) {
		return ""
	}

	message, _ := fields[zerolog.MessageFieldName].(string)
	switch {
	case fields["request_id"] != nil: // requests that fail alike are one topic, whatever their path and caller
		return fmt.Sprint(message, fields["op"], fields["status"])
	case fields["lib"] != nil: // libraries append their details to the message, as name=value
		withoutDetails, _, _ := strings.Cut(message, "=")
		return withoutDetails
	default:
		maps.DeleteFunc(fields, variesBetweenRepetitions)
		return fmt.Sprint(fields)
	}
}

// mustAlwaysBeWritten reports whether the log line with these fields is exempt from the suppression of repetitions.
func mustAlwaysBeWritten(fields map[string]any) bool {
	switch {
	case fields["problem"] != nil, fields["work"] != nil: // from package problems, which limits its own lines
		return true
	case fields["repeated"] != nil: // already a summary of suppressed lines
		return true
	case fields["log"] == "access": // the access log must show every request
		return true
	}
	return false
}

// variesBetweenRepetitions reports whether a field should be ignored in deciding if two log lines are about the same
// fault.
func variesBetweenRepetitions(name string, value any) bool {
	switch name {
	case "time", "error", "reason", "code":
		return true // one fault shows up at many times, and with various errors
	case "block", "what", "close":
		// These describe the operation that ran into the fault: its block, the kind of repair, and whether a container
		// was to be closed.
		return true
	case "server", "node", "disks":
		// A machine can run a datanode for each of its disks. If the machine fails, they all fail, which is one fault.
		return true
	}
	// Numbers are details such as container ids, counts and durations. JSON decodes them all as float64.
	_, isNumber := value.(float64)
	return isNumber
}
