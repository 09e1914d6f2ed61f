package conf

import (
	"testing"
	"time"
)

func TestWeeksAndYears(t *testing.T) {
	const day = 24 * time.Hour
	for text, want := range map[string]time.Duration{
		"2w": 14 * day, "1y": 365 * day, "2 years": 730 * day, "1y1w1d1h": 373*day + time.Hour,
	} {
		if got, err := ParseDuration(text); err != nil || got != want {
			t.Errorf("%q: got %v and error %v, want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"300y", "1M", "1mo"} {
		if got, err := ParseDuration(text); err == nil {
			t.Errorf("%q: got %v, want an error", text, got)
		}
	}
}

func FuzzParseDuration(f *testing.F) {
	for _, text := range []string{"0", "1h30m", "1.5d", "2 hours 1 min", "292y", "-1s", "1e3s", "7μs", "1w\r\n"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, err := ParseDuration(text)
		if err != nil {
			return
		}
		if got < 0 {
			t.Errorf("%q: got %v, want no negative duration", text, got)
		}
		// The two parsers round fractions differently.
		if want, err := time.ParseDuration(text); err == nil && (got-want).Abs() > time.Millisecond {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
	})
}
