package typedtime

import (
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"time"
)

func zone(t testing.TB, name string) *time.Location {
	loc, err := time.LoadLocation(name)
	if err != nil {
		t.Fatal(err)
	}
	return loc
}

// check compares a result with want, which is a time in UTC or a part of the error.
func check(t *testing.T, text string, got time.Time, err error, want string) {
	t.Helper()
	if err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("%q: got the error %q, want %q", text, err, want)
	} else if err == nil && got.UTC().Format(time.RFC3339Nano) != want {
		t.Errorf("%q: got %v, want %q", text, got.UTC(), want)
	}
}

func TestParse(t *testing.T) {
	now := time.Date(2026, 11, 2, 21, 30, 0, 0, zone(t, "America/New_York"))
	const noTime = "use a time such as"
	for text, want := range map[string]string{
		"2026-10-08":                "2026-10-08T04:00:00Z",
		"2026.12.08":                "2026-12-08T05:00:00Z",
		"9:05 pm":                   "2026-11-03T02:05:00Z",
		"01:05 UTC":                 "2026-11-03T01:05:00Z",
		"21:05 EST":                 "2026-11-03T02:05:00Z",
		"Yesterday 18:00":           "2026-11-01T23:00:00Z",
		"8 Sept 2026, 12:58":        "2026-09-08T16:58:00Z",
		"2026-11-01 01:30:00 EDT":   "2026-11-01T05:30:00Z",
		"[2026-11-01 01:30:00 EST]": "2026-11-01T06:30:00Z",
		"1w":                        "2026-10-27T02:30:00Z",
		"2 hours ago":               "2026-11-03T00:30:00Z",
		"yesterday 1:30":            `write "2026-11-01 01:30:00 -04:00" or "2026-11-01 01:30:00 -05:00"`,
		"2026-03-08 02:30":          "does not occur",
		"2026-07-01 12:00:00 EST":   "EST is not the local zone",
		"2026-12-01 12:00:00 CET":   "CET is not the local zone",
		"":                          noTime, "0": noTime, "today": noTime, "10:05-11:00": noTime, "01/02/2026": noTime,
		"2026-02-30": noTime, "24:00": noTime, "13:00 PM": noTime, "0001-01-01T00:00:00Z": noTime, "-5m": noTime,
		"2026-12-01 12:00 GMT+2": noTime, "2026-12-01 12:00 +99": noTime, "2026-12-01 noon": noTime,
	} {
		got, err := Parse(text, now)
		check(t, text, got, err, want)
	}
}

func TestParseDate(t *testing.T) {
	tokyo := zone(t, "Asia/Tokyo")
	for text, want := range map[string]string{
		"2030-01-31": "2030-01-31T00:00:00Z", "2030-01-31T12:00": "2030-01-31T03:00:00Z",
		"7d": "use a date", "10:05": "use a date", "2030-01-31 25:00": "use a date",
	} {
		got, err := ParseDate(text, tokyo, time.UTC)
		check(t, text, got, err, want)
	}
	got, err := ParseDate("2030-01-31", tokyo, tokyo)
	check(t, "2030-01-31", got, err, "2030-01-30T15:00:00Z")
}

func TestUnknownZoneIsNotUTC(t *testing.T) {
	now := time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC) // what Go makes of an unknown zone
	for _, c := range []struct{ tz, text, want string }{
		{"Europe/Berln", "10:05", "TZ=Europe/Berln names no time zone"},
		{"CET-1CEST", "2026-12-01", "names no time zone"},
		{"Europe/Berln", "10:05 +01:00", "2026-12-01T09:05:00Z"},
		{"Europe/Berln", "1h ago", "2026-12-01T11:00:00Z"},
		{"", "10:05", "2026-12-01T10:05:00Z"},
		{":UTC", "10:05", "2026-12-01T10:05:00Z"},
		{"UTC0", "10:05", "2026-12-01T10:05:00Z"},
	} {
		t.Setenv("TZ", c.tz)
		got, err := Parse(c.text, now)
		check(t, c.tz+" "+c.text, got, err, c.want)
	}
}

// What a program has printed is read as the same moment, or refused with the cause, also by a user in another zone.
func TestPrintedTimes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	var zones []*time.Location
	for name := range strings.FieldsSeq("America/New_York Europe/London Asia/Kathmandu America/Santiago Etc/UTC " +
		"Australia/Lord_Howe Pacific/Kiritimati Pacific/Guam") {
		zones = append(zones, zone(t, name))
	}
	withZone := []string{Layout, time.RFC3339, time.RFC3339Nano, time.RFC1123Z, "[2006-01-02 15:04:05 MST]",
		"2006-01-02 15:04:05 -0700 MST", "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05-0700", http.TimeFormat}
	withoutZone := []string{time.DateTime, "2006-01-02 15:04", "2006-01-02T15:04:05.000", "2006.01.02T15:04",
		"Jan 2, 2006, 3:04\u202fPM", "Jan 2, 2006, 3:04:05 PM", "2 Jan 2006, 15:04", "02.01.2006, 15:04:05",
		"2006/01/02 15:04"}
	for range 5000 {
		local := zones[random.IntN(len(zones))]
		want := time.Date(2026, 1, 1, 0, random.IntN(365*24*60), 0, 0, local)
		if _, change := want.ZoneBounds(); !change.IsZero() && change.Year() < 2030 && random.IntN(2) == 0 {
			want = change.Add(time.Duration(random.IntN(300)-150) * time.Minute)
		}
		text := want.Format(withoutZone[random.IntN(len(withoutZone))])
		cause := "occurs twice"
		if random.IntN(2) == 0 {
			layout := withZone[random.IntN(len(withZone))]
			printedIn := zones[random.IntN(len(zones))]
			if layout == http.TimeFormat {
				printedIn = time.UTC
			}
			text = want.In(printedIn).Format(layout)
			cause = "no error"
			if printedIn != local && strings.HasSuffix(layout, "MST]") {
				cause = "is not the local zone"
			}
		}
		text = []string{text, strings.ToLower(text), "\uFEFF" + text, " " + text + "\r\n"}[random.IntN(4)]
		if got, err := Parse(text, want.In(local)); err != nil {
			check(t, text, got, err, cause)
		} else if !got.Equal(want) {
			t.Errorf("%q in %v: got %v, want %v", text, local, got, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range []string{"10:05", "yesterday 1:30", "15m ago", "2026.12.22", "[2026-12-22 10:05:00 EST]",
		"2026-12-22T10:05:00.5+01:00", "Jan 8, 2027, 12:58 PM"} {
		f.Add(text)
	}
	now := time.Date(2026, 11, 2, 21, 30, 0, 0, zone(f, "America/New_York"))
	f.Fuzz(func(t *testing.T, text string) {
		got, err := Parse(text, now)
		if want, notRFC := time.Parse(time.RFC3339, text); notRFC == nil && want.Year() >= 1970 && !got.Equal(want) {
			t.Fatalf("%q: got %v and error %v, want %v", text, got, err, want)
		}
		if err != nil || got.Year() < 1970 {
			return
		}
		if again, err := Parse(got.Format(time.RFC3339Nano), now); !again.Equal(got) {
			t.Errorf("%q, printed and read again: got %v and error %v, want %v", text, again, err, got)
		}
	})
}
