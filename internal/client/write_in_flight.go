package client

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// om checks quotas when an upload is committed. Uploads that never end could still fill the disks, so each client also
// limits the bytes that it has stored but not committed.
const (
	// uncheckedBytes may be in flight before the client asks om for quotas.
	uncheckedBytes = 64 << 20
	// inFlightPerQuota allows for the overhead of encryption, and for a retry beside a broken upload.
	inFlightPerQuota = 2
)

// inFlight counts the bytes of all uploads in progress.
//
// Invariant: the uploads under one quota hold at most uncheckedBytes plus inFlightPerQuota times that quota.
type inFlight struct {
	total   atomic.Int64
	mu      sync.Mutex
	charged map[UsageScope]int64
}

// charge adds n, which may be negative, to the bytes of a scope, and returns the sum.
func (f *inFlight) charge(scope UsageScope, n int64) int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.charged[scope] += n
	if f.charged[scope] == 0 {
		delete(f.charged, scope)
	}
	return f.charged[scope]
}

// reservation is the share of one upload in Client.inFlight.
type reservation struct {
	c              *Client
	bucket         BucketRef
	total, charged int64
	quotas         map[UsageScope]uint64 // nil until they are needed
}

// grow adds n bytes. It returns ozerr.QuotaExceeded if too many are in flight then.
func (r *reservation) grow(ctx context.Context, n int64) (err error) {
	r.total += n
	ofAllUploads := r.c.inFlight.total.Add(n)
	// While all uploads together hold few uncommitted bytes, om is not asked for the quotas.
	if ofAllUploads <= uncheckedBytes {
		return nil
	}
	if r.quotas == nil {
		if r.quotas, err = r.c.byteQuotas(ctx, r.bucket); err != nil {
			return err
		}
	}
	r.charged += n
	for scope, quota := range r.quotas { // no early return, because release subtracts r.charged from every scope
		inScope := r.c.inFlight.charge(scope, n)
		// The limit is a multiple of the quota, to allow for encryption and for a retry beside a broken upload.
		if uint64(inScope)/inFlightPerQuota > quota {
			err = ozerr.New(ozerr.QuotaExceeded, "the uploads in progress exceed a quota of %d bytes", quota)
		}
	}
	return err
}

func (r *reservation) release() {
	r.c.inFlight.total.Add(-r.total)
	for scope := range r.quotas {
		r.c.inFlight.charge(scope, -r.charged)
	}
}

// byteQuotas returns the limits that are set for a bucket, its volume and its owner.
func (c *Client) byteQuotas(ctx context.Context, ref BucketRef) (map[UsageScope]uint64, error) {
	b, err := c.GetBucket(ctx, ref, "")
	if err != nil {
		return nil, err
	}
	quotas := map[UsageScope]uint64{{Bucket: ref}: b.Usage.QuotaBytes}
	for _, scope := range []UsageScope{{Volume: b.Volume}, {User: b.Owner}} {
		usage, err := c.Usage(ctx, scope)
		if err != nil {
			return nil, err
		}
		quotas[scope] = usage.QuotaBytes
	}
	maps.DeleteFunc(quotas, func(_ UsageScope, quota uint64) bool { return quota == 0 })
	return quotas, nil
}
