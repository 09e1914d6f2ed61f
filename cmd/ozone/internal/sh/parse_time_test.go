package sh

import (
	"testing"
	"time"
)

func TestParsePointInTime(t *testing.T) {
	now := time.Date(2026, 12, 1, 10, 30, 0, 0, time.FixedZone("CET", 3600))
	for text, want := range map[string]string{
		"10:05":                      "2026-12-01T09:05:00Z",
		"9:05:30":                    "2026-12-01T08:05:30Z",
		"23:50":                      "",
		"today 10:05:12":             "2026-12-01T09:05:12Z",
		"yesterday 10:05":            "2026-11-30T09:05:00Z",
		"15m ago":                    "2026-12-01T09:15:00Z",
		"1h30m ago":                  "2026-12-01T08:00:00Z",
		"2 hours ago":                "2026-12-01T07:30:00Z",
		"1d ago":                     "2026-11-30T09:30:00Z",
		"2026-11-22 10:05":           "2026-11-22T09:05:00Z",
		"2026-11-22T10:05:00.25Z":    "2026-11-22T10:05:00.25Z",
		"2026-11-22T10:05:00+02:00":  "2026-11-22T08:05:00Z",
		"2026-11-22 10:05:00 -05:00": "2026-11-22T15:05:00Z",
		localTime(now):               "2026-12-01T09:30:00Z",
		"@12":                        "@12",
		"before-upgrade":             "before-upgrade",
		"":                           "", "25:00": "", "-5m ago": "", "a while ago": "", "2026-12-01 10:31": "",
	} {
		got, err := parsePointInTime(text, now)
		if (err != nil) != (want == "") {
			t.Errorf("%q: got %v and error %v, want an error: %v", text, got, err, want == "")
		} else if err == nil && got.String() != want {
			t.Errorf("%q: got %q, want %q", text, got.String(), want)
		}
	}
}
