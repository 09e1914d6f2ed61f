// This file has the administrator's side of a change of keys. rewrap_step.go has the side of the gateway.

package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"maps"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/keytrial"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// maxRewrapPasses ends a rewrap that clients keep evading, for example by renaming an object all the time.
const maxRewrapPasses = 10

// ResealSecrets has om encrypt all its secrets with the first line of secret.key.
func (c *Client) ResealSecrets(ctx context.Context) (*ompb.ResealedSecrets, error) {
	resp, err := c.submit(ctx, ompb.New(&ompb.ResealSecrets{}))
	return resp.GetResealedSecrets(), err
}

// CountKeyUses returns what needs each encryption key at one point in time during the call. om reads the rows of all
// objects in the background, and requests with the same id poll for the result.
func (c *Client) CountKeyUses(ctx context.Context) (*ompb.KeyUses, error) {
	for id := rand.Text(); ; {
		resp, err := c.submit(ctx, ompb.New(&ompb.CountKeyUses{Id: id}))
		if err != nil || resp.GetKeyUses() != nil {
			return resp.GetKeyUses(), err
		}
		if !ticks.Sleep(ctx, 100*time.Millisecond) {
			return nil, ozerr.Ended(ctx, "counting the uses of encryption keys")
		}
	}
}

// Rewrap has a gateway wrap all data keys with the newest encryption keys, and returns how many have changed. uses is
// the result of CountKeyUses. progress gets the number of data keys that the current pass has seen.
//
// A pass misses the rows that a rename, an undo or a fork writes behind its position. So Rewrap succeeds only after a
// count has found no old key, and returns that count.
func (c *Client) Rewrap(ctx context.Context, uses *ompb.KeyUses,
	progress func(seen uint64)) (rewrapped uint64, after *ompb.KeyUses, err error) {
	last := &ompb.RewrapProgress{}
	for passes := 0; !allCurrent(uses, last.Current); passes++ {
		if last.Skipped != "" || passes == maxRewrapPasses {
			return rewrapped, uses, ozerr.New(ozerr.InvalidRequest, "some objects still need an old key: %s",
				cmp.Or(last.Skipped, "clients keep moving them, so try again"))
		}
		last, err = c.rewrapPass(ctx, progress)
		rewrapped += last.Rewrapped
		if err != nil {
			return rewrapped, nil, err
		}
		if uses, err = c.CountKeyUses(ctx); err != nil {
			return rewrapped, nil, err
		}
	}
	return rewrapped, uses, nil
}

// allCurrent reports whether objects need only the encryption keys in current, which a gateway has found to be newest.
func allCurrent(uses *ompb.KeyUses, current map[string]bool) bool {
	for _, key := range uses.Keys {
		for kind := range key.Objects {
			if !current[ompb.KindAndKey(kind, key.Fingerprint())] {
				return false
			}
		}
	}
	return true
}

// rewrapPass goes through all rows once, and returns the sum of its steps, also after an error.
func (c *Client) rewrapPass(ctx context.Context, progress func(seen uint64)) (*ompb.RewrapProgress, error) {
	sum := &ompb.RewrapProgress{Current: map[string]bool{}}
	for from := new(ompb.DataKeyPosition); from != nil; {
		result, err := keytrial.Ask(ctx, &ompb.KeyTrial{RewrapFrom: from}, c.trialPoller(ctx))
		if err != nil {
			return sum, err
		}
		step := result.GetRewrap()
		sum.Seen += step.GetSeen()
		sum.Rewrapped += step.GetRewrapped()
		sum.Skipped = cmp.Or(sum.Skipped, step.GetSkipped())
		maps.Copy(sum.Current, step.GetCurrent())
		if step.GetError() != "" {
			return sum, ozerr.New(ozerr.InvalidRequest, "the rewrap is not finished: %s", step.Error)
		}
		progress(sum.Seen)
		from = step.GetNext()
	}
	return sum, nil
}
