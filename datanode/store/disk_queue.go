package store

import (
	"context"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/fairqueue"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// readWindow is how many bytes are requested from a disk at a time. Background work can prefetch two runs with it.
const readWindow = 3 * runBytes

// awaitRead waits until n bytes may be read from the disk for a request. Clients and background work take turns, and
// small reads do not wait behind large reads. The gateways have already ordered the requests of different users.
// Prefetches have a queue of their own, or the reads of a prefetched run would wait for the prefetches of all others.
func (d *disk) awaitRead(ctx context.Context, req *dnpb.ReadRequest, n int) (*fairqueue.Grant, error) {
	// Prefetches are recognized by their size. The flag Slow serves only to give them their own queue.
	isPrefetch := n == runBytes
	class := fairqueue.Class{Small: n < format.Unit, Slow: isPrefetch}
	if req.GetBackground() || req.GetThrottled() {
		class.User = fairqueue.Background
	}
	grant, err := d.reads.Acquire(ctx, class, int64(n))
	if err != nil {
		return nil, ozerr.Wrap(ozerr.Timeout, err, "waiting for disk %s", d.Dir)
	}
	if err := d.hangErr(); err != nil {
		grant.Release()
		return nil, err
	}
	return grant, nil
}
