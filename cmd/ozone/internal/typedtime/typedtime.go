// Package typedtime reads times as people type them, and as our commands, the console and MinIO's client print them.
// A time without a zone is local. Text that could stand for two moments is an error.
package typedtime

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"
	_ "time/tzdata" // the container image has no zone files, and without them Go takes every TZ for UTC

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/usertext"
)

// Layout formats a time for people, so that it has one meaning in every zone.
const Layout = "2006-01-02 15:04:05 -07:00"

// ErrNoTime means that the text has none of the known forms.
var ErrNoTime = errors.New(`use a time such as 10:05, "15m ago", "yesterday 18:00" or "2026-12-22 10:05"`)

var errNoDate = errors.New("use a date such as 2030-01-31, 2030-01-31T12:00 or 2030-01-31T12:00:00Z")

// Parse reads a time for a command that looks back. Besides what ParseDate reads, that can be an age, such as "15m" or
// "2 hours ago", or a time of today or yesterday. The zone of now is the local one.
func Parse(text string, now time.Time) (time.Time, error) {
	text = tidy(text)
	// A lone 0 is a valid duration, but "--since 0" hardly means "since now".
	if age, err := conf.ParseDuration(strings.TrimSuffix(text, " ago")); err == nil && text != "0" {
		return now.Add(-age), nil
	}
	w, ok := split(text)
	if !ok {
		return time.Time{}, ErrNoTime
	}
	if daysAgo, isRecent := map[string]int{"": 0, "TODAY": 0, "YESTERDAY": 1}[w.day]; isRecent && w.hasClock {
		year, month, day := now.In(cmp.Or(w.zone, now.Location())).Date()
		return w.on(time.Date(year, month, day-daysAgo, 0, 0, 0, 0, time.UTC), now.Location())
	}
	date, ok := w.date()
	if !ok {
		return time.Time{}, ErrNoTime
	}
	return w.on(date, now.Location())
}

// ParseDate reads a date with an optional time and zone. A plain date is the beginning of that day in the zone of days,
// which is local or UTC.
func ParseDate(text string, local, days *time.Location) (time.Time, error) {
	w, isSplit := split(tidy(text))
	date, hasDate := w.date()
	if !isSplit || !hasDate {
		return time.Time{}, errNoDate
	}
	if !w.hasClock && days != local {
		w.zone = days
	}
	return w.on(date, local)
}

// tidy removes the brackets of "mc ls", and makes plain spaces of those that browsers put before AM and PM.
func tidy(text string) string {
	return strings.Join(strings.Fields(strings.Trim(usertext.Trim(text), "[]")), " ")
}

// written has the parts of a time, in capitals.
type written struct {
	day          string
	hasClock     bool
	clock        time.Duration  // what the clock shows, counted from 00:00
	zone         *time.Location // nil unless the text has an offset, or names UTC
	abbreviation string         // such as EST
}

// parts matches the day, the clock, the offset and the zone's name. Go's own format has both of the last two.
var parts = regexp.MustCompile(`^(?:(.+?)(?:,? |T))?(\d\d?:\d\d(?::\d\d(?:[.,]\d+)?)?(?: ?[AP]M)?)` +
	`( ?[+-]\d\d(?::?\d\d)?)?( ?Z| ?[A-Z]{3,5}| [+-]\d+)?$`)

func split(text string) (written, bool) {
	text = strings.ToUpper(text)
	match := parts.FindStringSubmatch(text)
	if match == nil {
		return written{day: text}, true
	}
	w := written{day: match[1], hasClock: true, abbreviation: strings.TrimSpace(match[4])}
	clock, ok := firstLayout(strings.ReplaceAll(match[2], " ", ""), "15:04", "15:04:05", "3:04PM", "3:04:05PM")
	w.clock = clock.Sub(time.Date(0, 1, 1, 0, 0, 0, 0, time.UTC))
	if offset := match[3]; offset != "" {
		t, isOffset := firstLayout(strings.TrimSpace(offset), "-07:00", "-0700", "-07")
		_, seconds := t.Zone()
		w.zone = time.FixedZone("", seconds)
		_, hasDate := w.date()
		isPeriod := !hasDate && offset[0] != ' ' // such as 10:05-11:00
		return w, ok && isOffset && !isPeriod
	}
	if slices.Contains([]string{"Z", "UTC", "GMT"}, w.abbreviation) {
		w.zone = time.UTC
	}
	return w, ok
}

// date returns the beginning of the day in UTC. It knows no form such as 01/02/2027, whose order depends on the
// country. It refuses years before 1970, because callers take the zero time for "not set".
func (w written) date() (time.Time, bool) {
	day := strings.Replace(w.day, "SEPT ", "SEP ", 1) // as British browsers write it
	date, ok := firstLayout(day, "2006-1-2", "2006.1.2", "2006/1/2", "2.1.2006", "Jan 2, 2006", "2 Jan 2006",
		"Mon, 2 Jan 2006")
	return date, ok && date.Year() >= 1970
}

func firstLayout(text string, layouts ...string) (time.Time, bool) {
	for _, layout := range layouts {
		if t, err := time.ParseInLocation(layout, text, time.UTC); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

// on returns the only moment at which the clocks of the zone show the date and w.clock. Package time would guess: it
// takes an unknown abbreviation for UTC, and chooses a moment when the clocks are changed.
func (w written) on(date time.Time, local *time.Location) (time.Time, error) {
	if w.zone == nil && isFallback(local) {
		return time.Time{}, fmt.Errorf("TZ=%s names no time zone: set it to a name such as Europe/Berlin, "+
			"or write the time with its offset, as in 2026-12-22T10:05+01:00", os.Getenv("TZ"))
	}
	shown := date.Add(w.clock)
	zone := cmp.Or(w.zone, local)
	isNamed := w.zone == nil && w.abbreviation != ""
	var moments []time.Time
	for _, days := range [...]int{-1, 0, 1} { // the offsets before and after a change of the clocks
		_, offset := shown.AddDate(0, 0, days).In(zone).Zone()
		t := shown.Add(-time.Duration(offset) * time.Second).In(zone)
		name, offsetThen := t.Zone()
		fitsName := !isNamed || strings.EqualFold(name, w.abbreviation)
		if offsetThen == offset && fitsName && !slices.ContainsFunc(moments, t.Equal) {
			moments = append(moments, t)
		}
	}
	switch {
	case len(moments) == 1:
		return moments[0], nil
	case len(moments) > 1:
		return time.Time{}, fmt.Errorf("this time occurs twice, as the clocks are set back: write %q or %q",
			moments[0].Format(Layout), moments[1].Format(Layout))
	case isNamed:
		return time.Time{}, fmt.Errorf("%s is not the local zone at that time, and such names are ambiguous: "+
			`write its offset instead, as in "%s -05:00"`, w.abbreviation, shown.Format(time.DateTime))
	}
	return time.Time{}, fmt.Errorf("this time does not occur, as the clocks are set forward: "+
		`write it with an offset, as in "%s %s"`, shown.Format(time.DateTime), shown.In(zone).Format("-07:00"))
}

// isFallback reports whether local is UTC only because Go has not understood TZ.
func isFallback(local *time.Location) bool {
	name := strings.ToUpper(strings.TrimPrefix(os.Getenv("TZ"), ":"))
	return local.String() == "UTC" && !slices.Contains([]string{"", "UTC", "UTC0"}, name)
}
