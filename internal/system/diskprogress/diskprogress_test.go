package diskprogress

import (
	"testing"
	"time"
)

func TestOnlyABacklogThatMovesIsProgress(t *testing.T) {
	for name, c := range map[string]struct {
		after time.Duration
		stat  string
		want  bool
	}{
		"slow writes":    {time.Second, "10 0 80 5 21 0 2208 900 30 2000 905 0 0 0 0", true},
		"slow reads":     {time.Second, "11 0 2128 900 20 0 160 5 30 2000 905", true},
		"hanging":        {time.Second, "10 0 80 5 20 0 160 5 30 2000 10", false},
		"mostly idle":    {time.Second, "10 0 80 5 90 0 720 105 1 1100 110", false},
		"an old sample":  {time.Minute, "10 0 80 5 21 0 2208 900 30 61000 905", false},
		"unknown format": {time.Second, "11 80 21 160", false},
	} {
		var w Watch
		now := time.Now()
		w.observe(now, "  10 0 80 5   20 0 160 5   30 1000 10\n")
		w.observe(now.Add(c.after), c.stat)
		if got := !w.progress.IsZero(); got != c.want {
			t.Errorf("%s: progress is %v", name, got)
		}
	}
}
