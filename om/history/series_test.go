package history

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A new leader reads old removals in pages, and calls forget after each page. A series can go on in the next page.
func TestLatestSeriesIsNotForgotten(t *testing.T) {
	for _, user := range []string{"mallory", ""} {
		s := newDetector().series
		for range leastMassChange {
			s.add(&ompb.Removal{User: user, TimeNs: 1}, 1, 2)
		}
		s.forget(2)
		if len(s.large) != 1 {
			t.Errorf("user %q has %d large series, want 1", user, len(s.large))
		}
	}
}
