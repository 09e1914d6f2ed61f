package sh

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/typedtime"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/usertext"
)

// pointInTimeHelp says how points in time are written.
const pointInTimeHelp = `A point in time can also be the name of a snapshot. Times without a zone are local, and a date
means the beginning of that day:

  10:05  "yesterday 18:00"  "2 hours ago"  15m  2026-12-22  "2026-12-22 10:05"  2026-12-22T10:05:00Z`

// parsePointInTime reads a time, or the name of a snapshot. Text with a colon, a space or a slash is never a name. A
// word such as 2026-12-22 or 15m can be both, and is taken for a name until resolveNames has looked for the snapshot.
func parsePointInTime(text string, now time.Time) (client.PointInTime, error) {
	if word := usertext.Trim(text); word != "" && !strings.ContainsAny(word, ": /") {
		return client.ParsePointInTime(word), nil // a snapshot, or a position in om's log such as @1207
	}
	return parsePastTime(text, now)
}

func parsePastTime(text string, now time.Time) (client.PointInTime, error) {
	t, err := typedtime.Parse(text, now)
	switch {
	case errors.Is(err, typedtime.ErrNoTime):
		return client.PointInTime{}, errNoPointInTime
	case err != nil:
		return client.PointInTime{}, err
	case t.After(now):
		// "18:00" at noon is not taken for yesterday, because the user more often thinks of another time zone.
		return client.PointInTime{}, errors.New("this is in the future: here it is " + localTime(now) +
			`; times such as "5m ago" and "yesterday 18:00" work too`)
	}
	return client.PointInTime{Time: t}, nil
}

var errNoPointInTime = errors.New(`use a time such as 10:05, "15m ago" or 2026-12-22T10:05:00Z, or a snapshot`)

// resolveNames turns each name that reads as a time into that time, unless the bucket has such a snapshot.
func resolveNames(ctx context.Context, c cli.Cluster, bucket client.BucketRef, points ...*client.PointInTime) error {
	for _, point := range points {
		if _, err := typedtime.Parse(point.Snapshot, time.Now()); errors.Is(err, typedtime.ErrNoTime) {
			continue
		}
		exists, err := hasSnapshot(ctx, c, bucket, point.Snapshot)
		if err == nil && !exists {
			err = takeAsTime(point)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func hasSnapshot(ctx context.Context, c cli.Cluster, bucket client.BucketRef, name string) (bool, error) {
	all, err := c.ListSnapshots(ctx, bucket)
	return slices.ContainsFunc(all, func(s client.Snapshot) bool { return s.Name == name }), err
}

// takeAsTime replaces a name that no snapshot has with the time that it reads as, if any.
func takeAsTime(point *client.PointInTime) error {
	past, err := parsePastTime(point.Snapshot, time.Now())
	if errors.Is(err, errNoPointInTime) {
		return nil
	} else if err != nil {
		return cli.Usagef("invalid point in time %q: %v", point.Snapshot, err)
	}
	*point = client.PointInTime{Time: past.Time.Truncate(time.Second)}
	return nil
}

// localTime formats a time for people, in a form that parsePointInTime reads.
func localTime(t time.Time) string { return t.Format(typedtime.Layout) }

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
