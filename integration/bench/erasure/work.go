package erasure

import (
	"encoding/json"
	"errors"
	"math"
	"slices"
	"strings"
	"time"
)

// workTime returns for how long since a time at least one datanode wrote a new replica or shard. It leaves out the rounds of om
// between the steps, which take seconds however large a container is.
func (c *cluster) workTime(since time.Time) (total time.Duration, err error) {
	type span struct{ from, to time.Time }
	var spans []span
	for _, p := range c.Datanodes {
		for line := range strings.Lines(p.Tail(math.MaxInt)) {
			var l struct {
				Message string
				Time    time.Time
				Took    float64 // milliseconds
				NewLog  bool    `json:"new_log"` // a copy, not a check
			}
			if json.Unmarshal([]byte(line), &l) == nil && l.Message == "container reconciled" && l.Time.After(since) && l.NewLog {
				spans = append(spans, span{l.Time.Add(-time.Duration(l.Took * float64(time.Millisecond))), l.Time})
			}
		}
	}
	if len(spans) == 0 {
		return 0, errors.New("no datanode has logged a copy")
	}
	slices.SortFunc(spans, func(a, b span) int { return a.from.Compare(b.from) })
	end := spans[0].from
	for _, s := range spans {
		total += max(0, min(s.to.Sub(s.from), s.to.Sub(end)))
		if s.to.After(end) {
			end = s.to
		}
	}
	return total, nil
}
