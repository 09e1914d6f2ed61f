package sh

import (
	"errors"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/conf"
)

// pointInTimeHelp says how points in time are written.
const pointInTimeHelp = `A point in time can also be the name of a snapshot. Times without a zone are local:

  10:05  10:05:30  "yesterday 18:00"  "15m ago"  "2 hours ago"  "2026-12-22 10:05"  2026-12-22T10:05:00Z`

// parsePointInTime reads a time as people type it, or the name of a snapshot. Times of day and dates are in the
// zone of now. Text with a colon or a space is never a name.
func parsePointInTime(text string, now time.Time) (client.PointInTime, error) {
	if text != "" && !strings.ContainsAny(text, ": ") {
		return client.ParsePointInTime(text), nil // a snapshot, or a position in om's log such as @1207
	}
	t, ok := ParseTime(strings.TrimSpace(text), now)
	switch {
	case !ok || t.IsZero():
		return client.PointInTime{}, errors.New(
			`use a time such as 10:05, "15m ago" or 2026-12-22T10:05:00Z, or a snapshot`)
	case t.After(now):
		// "18:00" at noon is not taken for yesterday, because the user more often thinks of another time zone.
		return client.PointInTime{}, errors.New("this is in the future: here it is " + localTime(now) +
			`; times such as "5m ago" and "yesterday 18:00" work too`)
	}
	return client.PointInTime{Time: t}, nil
}

// ParseTime reads a time as people type it, such as "10:05", "yesterday 18:00" or "2 hours ago".
func ParseTime(text string, now time.Time) (time.Time, bool) {
	if span, ok := strings.CutSuffix(text, " ago"); ok {
		d, err := conf.ParseDuration(span)
		return now.Add(-d), err == nil
	}
	day := now.Day()
	clock, yesterday := strings.CutPrefix(strings.TrimPrefix(text, "today "), "yesterday ")
	if yesterday {
		day--
	}
	for _, layout := range [...]string{"15:04", "15:04:05"} {
		if t, err := time.Parse(layout, clock); err == nil {
			h, m, s := t.Clock()
			return time.Date(now.Year(), now.Month(), day, h, m, s, t.Nanosecond(), now.Location()), true
		}
	}
	for _, layout := range [...]string{time.RFC3339, time.DateTime, localLayout, "2006-01-02 15:04",
		"2006-01-02T15:04:05", "2006-01-02T15:04", "2006-01-02T15:04Z07:00"} {
		if t, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

const localLayout = "2006-01-02 15:04:05 -07:00"

// localTime formats a time for people, in a form that parsePointInTime reads.
func localTime(t time.Time) string { return t.Format(localLayout) }

// dayAndTime formats a recent time in the zone of now, in a form that parsePointInTime reads: "today 10:05:12".
func dayAndTime(t, now time.Time) string {
	t = t.In(now.Location())
	switch t.Format(time.DateOnly) {
	case now.Format(time.DateOnly):
		return "today " + t.Format(time.TimeOnly)
	case now.AddDate(0, 0, -1).Format(time.DateOnly):
		return "yesterday " + t.Format(time.TimeOnly)
	}
	return t.Format(time.DateTime)
}

// describePointInTime returns a point in time for a sentence.
func describePointInTime(m client.PointInTime) string {
	switch {
	case m.Snapshot != "":
		return "snapshot " + m.Snapshot
	case !m.Time.IsZero():
		return localTime(m.Time.Local())
	}
	return m.String()
}

// pointInTimeFlag defines a flag for a point in time.
func pointInTimeFlag(f *pflag.FlagSet, name string, m *client.PointInTime, usage string) {
	parse := func(text string) (client.PointInTime, error) { return parsePointInTime(text, time.Now()) }
	f.Var(cli.Parsed(m, "time", "", parse), name, usage)
}
