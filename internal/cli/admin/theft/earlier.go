// Revocations add up. If two stolen keys have changed the same setting, the value before the second key's change is
// the first key's. So every revocation records its suspects, and later revocations distrust those changes too.

package theft

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// earlierSuspects returns the suspects of the revocations since a time, each for the period until its revocation. An
// older revocation cannot matter, because it has removed its thief's values before the present theft began.
func earlierSuspects(ctx context.Context, c *client.Client, since time.Time) (all ompb.Suspects, err error) {
	type period struct {
		accessKey, user string
		fromNs, untilNs int64
	}
	seen := map[period]bool{}
	_, err = c.VisitIAMHistory(ctx, since, func(by *ompb.Author, change *ompb.IAMChange) {
		for _, s := range change.Revoked {
			s.UntilNs = cmp.Or(s.UntilNs, by.DateNs)
			if p := (period{s.AccessKey, s.User, s.FromNs, s.UntilNs}); !seen[p] {
				all, seen[p] = append(all, s), true
			}
		}
	})
	return all, err
}

// beginning returns the time from which the history can have changes by the thief or by earlier suspects.
func (t *trace) beginning() time.Time {
	first := t.since.UnixNano()
	for _, s := range t.earlier {
		first = min(first, s.FromNs)
	}
	return time.Unix(0, first)
}

// Suspects returns the credentials whose changes in buckets are to be taken back, including those of earlier
// revocations.
func (p *Plan) Suspects() ompb.Suspects { return slices.Concat(p.suspects, p.trace.earlier) }

// Record stores the suspects for later revocations.
func (p *Plan) Record(ctx context.Context, c *client.Client) error {
	return c.RecordRevocation(ctx, p.Suspects())
}
