// This file has the administrator's side of a change of keys. rewrap_step.go has the side of the gateway.

package client

import (
	"context"
	"crypto/rand"
	"maps"
	"slices"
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

// CountKeyUses counts how many objects depend on each encryption key. The counts are a consistent snapshot, taken
// during the call.
func (c *Client) CountKeyUses(ctx context.Context) (*ompb.KeyUses, error) {
	// om has to scan all objects, which it does in the background. The first request starts the scan, and further
	// requests with the same id poll for its result.
	const pollInterval = 100 * time.Millisecond
	scanID := rand.Text()
	for {
		resp, err := c.submit(ctx, ompb.New(&ompb.CountKeyUses{Id: scanID}))
		if err != nil {
			return nil, err
		}
		if uses := resp.GetKeyUses(); uses != nil {
			return uses, nil
		}
		if !ticks.Sleep(ctx, pollInterval) {
			return nil, ozerr.Ended(ctx, "counting the uses of encryption keys")
		}
	}
}

// Rewrap completes a rotation of encryption keys. Each encrypted object has its own data key, which is stored wrapped
// (encrypted) with an encryption key. Rewrap has a gateway wrap all data keys with the newest encryption keys.
//
// uses must be a result of CountKeyUses. progress is called with the number of data keys that the running pass has
// seen. Rewrap returns how many data keys it has changed, and the final result of CountKeyUses.
func (c *Client) Rewrap(ctx context.Context, uses *ompb.KeyUses,
	progress func(seen uint64)) (rewrapped uint64, finalUses *ompb.KeyUses, err error) {
	isInUse := func(key *ompb.KeyUse) bool { return len(key.Objects) > 0 }
	if !slices.ContainsFunc(uses.Keys, isInUse) {
		return 0, uses, nil
	}

	// A pass over the objects misses an object that a concurrent rename, undo or fork puts into the range that the pass
	// has already covered. So recount after each pass, and repeat if necessary.
	for range maxRewrapPasses {
		pass, err := c.rewrapPass(ctx, progress)
		rewrapped += pass.Rewrapped // a failed pass also reports what it has done
		if err != nil {
			return rewrapped, nil, err
		}

		if uses, err = c.CountKeyUses(ctx); err != nil {
			return rewrapped, nil, err
		}
		newestKeys := pass.Current
		if usesOnlyNewestKeys(uses, newestKeys) {
			return rewrapped, uses, nil
		}
		if pass.Skipped != "" { // the gateway cannot use some encryption key, which another pass would not cure
			return rewrapped, uses, oldKeyStillNeeded(pass.Skipped)
		}
	}
	return rewrapped, uses, oldKeyStillNeeded("clients keep moving them, so try again")
}

// oldKeyStillNeeded returns the error for a rewrap that could not move all objects to the newest encryption keys.
func oldKeyStillNeeded(reason string) error {
	return ozerr.New(ozerr.InvalidRequest, "some objects still need an old key: %s", reason)
}

// usesOnlyNewestKeys reports whether every encryption key that objects still use is in the set newest. A key is judged
// separately for each kind of server-side encryption, such as SSE-S3 and SSE-KMS, so the set holds pairs of a kind and
// a key.
func usesOnlyNewestKeys(uses *ompb.KeyUses, newest map[string]bool) bool {
	for _, key := range uses.Keys {
		objectCountByKind := key.Objects
		for kind := range objectCountByKind {
			if !newest[ompb.KindAndKey(kind, key.Fingerprint())] {
				return false
			}
		}
	}
	return true
}

// rewrapPass has a gateway rewrap the data keys of all objects once, in steps of a few seconds. It returns the combined
// results of the steps, even after an error.
func (c *Client) rewrapPass(ctx context.Context, progress func(seen uint64)) (*ompb.RewrapProgress, error) {
	total := &ompb.RewrapProgress{Current: map[string]bool{}}
	position := &ompb.DataKeyPosition{} // the beginning
	for position != nil {
		step, err := c.askGatewayToRewrap(ctx, position)
		if err != nil {
			return total, err
		}

		total.Seen += step.GetSeen()
		total.Rewrapped += step.GetRewrapped()
		maps.Copy(total.Current, step.GetCurrent())
		if total.Skipped == "" { // keep the first message about why a data key was skipped
			total.Skipped = step.GetSkipped()
		}
		if step.GetError() != "" {
			return total, ozerr.New(ozerr.InvalidRequest, "the rewrap is not finished: %s", step.Error)
		}

		progress(total.Seen)
		position = step.GetNext()
	}
	return total, nil
}

// askGatewayToRewrap has one gateway rewrap data keys for a few seconds, beginning at start, and waits for its report.
func (c *Client) askGatewayToRewrap(ctx context.Context, start *ompb.DataKeyPosition) (*ompb.RewrapProgress, error) {
	// A KeyTrial is a message that om relays to the gateways, normally to test their encryption keys. With RewrapFrom,
	// the same message requests a real rewrap.
	result, err := keytrial.Ask(ctx, &ompb.KeyTrial{RewrapFrom: start}, c.trialPoller(ctx))
	return result.GetRewrap(), err
}
