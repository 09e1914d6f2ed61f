package history

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The figures follow from the table in docs/reference/space.md, for a store of 1,000 bytes: a budget of 250, 100 kept
// free, a minimum of 40, and 10 that are negligible. A step reads "bucket class goal".
func TestMakePlan(t *testing.T) {
	whole := diskspace.History{Capacity: 1000}
	for _, c := range []struct {
		name   string
		free   uint64
		change func(s *Space, large, small *bucket)
		steps  string
		held   string
	}{
		{name: "enough space", free: 100},
		{name: "less than a tenth is free", free: 70,
			steps: "large unprotected 30, large replaced 30", held: "large"},
		{name: "originals go only for the minimum", free: 10,
			steps: "large unprotected 90, large replaced 90, large originals 30", held: "large"},
		{name: "the largest history yields first", free: 70,
			change: func(_ *Space, _, small *bucket) { small.Bytes = 11 },
			steps:  "large unprotected 30, small unprotected 30, large replaced 30, small replaced 30",
			held:   "large, small"},
		{name: "freed blocks count as free", free: 10,
			change: func(s *Space, _, _ *bucket) { s.AwaitingDeletion = 90 }},
		{name: "another program has just taken the space", free: 10,
			change: func(s *Space, _, _ *bucket) { s.Taken = 90 }},
		{name: "a burst of writes advises no purge", free: 100,
			change: func(s *Space, _, _ *bucket) { s.Written = 20 },
			steps:  "large unprotected 20, large replaced 20"},
		{name: "a disk is absent", free: 0,
			change: func(s *Space, _, _ *bucket) { s.BeforeAbsence = &whole }},
		{name: "a disk is absent, and a writer waits", free: 0,
			change: func(s *Space, _, _ *bucket) {
				s.BeforeAbsence = &whole
				s.WriterWaits = true
			},
			steps: "large unprotected 100, large replaced 100, large originals 40", held: "large"},
		{name: "rewritten without end, and nothing is free", free: 0,
			change: func(_ *Space, large, _ *bucket) { large.evictedBytes = 1000 },
			steps:  "large unprotected 100, large replaced 100, large originals 100, large originals 40", held: "large"},
		{name: "rewritten without end, and a little is free", free: 1,
			change: func(_ *Space, large, _ *bucket) { large.evictedBytes = 1000 },
			steps:  "large unprotected 99, large replaced 99, large originals 39", held: "large"},
		{name: "the metadata disk counts versions", free: 500,
			change: func(_ *Space, _, small *bucket) { small.Objects = 1029 },
			steps:  "small unprotected 30, small replaced 30, small originals 30", held: "small"},
		{name: "beyond the budget of the store", free: 500,
			change: func(_ *Space, large, _ *bucket) { large.chargedBytes = 300 },
			steps:  "large unprotected 60"},
		{name: "shared bytes are in no budget", free: 500,
			change: func(_ *Space, large, _ *bucket) { large.Bytes = 3000 }},
		{name: "beyond the quota of a bucket", free: 500,
			change: func(_ *Space, large, _ *bucket) { large.quota = 150 },
			steps:  "large unprotected 50"},
		{name: "a tiny quota still keeps a hundredth", free: 500,
			change: func(_ *Space, large, _ *bucket) { large.quota = 1 },
			steps:  "large unprotected 190"},
	} {
		t.Run(c.name, func(t *testing.T) {
			withHistory := func(path string, bytes uint64) bucket {
				history := &ompb.BucketHistory{Bytes: bytes, Objects: 1}
				return bucket{
					BucketHistory: history, path: path, quota: math.MaxUint64, oldestRemovalIndex: 1, chargedBytes: bytes,
				}
			}
			buckets := []bucket{withHistory("small", 10), withHistory("large", 200)}
			space := Space{History: whole, Free: c.free, Metadata: 1000 << 10}
			if c.change != nil {
				c.change(&space, &buckets[1], &buckets[0])
			}
			p := makePlan(space, buckets, func(b *bucket) uint64 { return b.Bytes })

			names := map[class]string{unprotected: "unprotected", replacedByUndo: "replaced", youngOriginal: "originals"}
			var steps []string
			for _, s := range p.steps {
				if s.goal > 0 {
					steps = append(steps, fmt.Sprint(s.bucket.path, " ", names[s.class], " ", s.goal))
				}
			}
			if got := strings.Join(steps, ", "); got != c.steps {
				t.Errorf("steps: got %q, want %q", got, c.steps)
			}
			if got := strings.Join(p.held, ", "); got != c.held {
				t.Errorf("advised to purge: got %q, want %q", got, c.held)
			}
		})
	}
}
