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
	c                    *Client
	bucket               BucketRef
	uncommitted, charged int64
	quotas               map[UsageScope]uint64 // nil until they are needed
}

// grow records that the upload has stored n more bytes. om checks quotas only at the commit, so uploads that never end
// could fill the disks. grow therefore returns ozerr.QuotaExceeded if the unfinished uploads are far beyond a quota.
func (r *reservation) grow(ctx context.Context, n int64) (err error) {
	r.uncommitted += n
	uncommittedOfAllUploads := r.c.inFlight.total.Add(n)
	if uncommittedOfAllUploads <= uncheckedBytes {
		// Too few bytes are in flight to be worth asking om for the quotas. These n bytes are not charged later either,
		// so the limit can be exceeded by up to uncheckedBytes.
		return nil
	}

	if r.quotas == nil {
		if r.quotas, err = r.c.byteQuotas(ctx, r.bucket); err != nil {
			return err
		}
	}
	return r.chargeQuotas(n)
}

// chargeQuotas counts n uncommitted bytes against the quota of each scope that the upload belongs to: its bucket, its
// volume, and the bucket's owner. All scopes are charged even if one is over its limit, because release refunds
// r.charged to all of them.
func (r *reservation) chargeQuotas(n int64) (err error) {
	r.charged += n
	for scope, quota := range r.quotas {
		bytesInScope := r.c.inFlight.charge(scope, n) // including those of other uploads

		// Allow inFlightPerQuota times the quota, because an object that fits can have more bytes in flight than its
		// size. Encryption adds some, and a user may send the object again before the failed attempt has ended.
		countedBytes := uint64(bytesInScope) / inFlightPerQuota
		if countedBytes > quota {
			err = ozerr.New(ozerr.QuotaExceeded, "the uploads in progress exceed a quota of %d bytes", quota)
		}
	}
	return err
}

func (r *reservation) release() {
	r.c.inFlight.total.Add(-r.uncommitted)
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
