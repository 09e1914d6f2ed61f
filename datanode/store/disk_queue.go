package store

import (
	"context"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/fairqueue"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// maxReadBytesInFlight limits the concurrent reads of a disk. It is enough for background work to prefetch two runs.
const maxReadBytesInFlight = 3 * runBytes

// awaitRead waits in the disk's read queue until req may read size bytes. The caller must release the grant after the
// read.
func (d *disk) awaitRead(ctx context.Context, req *dnpb.ReadRequest, size int) (*fairqueue.Grant, error) {
	grant, err := d.reads.Acquire(ctx, readClass(req, size), int64(size))
	if err != nil {
		return nil, ozerr.Wrap(ozerr.Timeout, err, "waiting for disk %s", d.Dir)
	}
	// The disk may have begun to hang while we were waiting.
	if err := d.hangErr(); err != nil {
		grant.Release()
		return nil, err
	}
	return grant, nil
}

// readClass assigns a read of size bytes to a class in the disk's read queue. The classes take turns, so a read never
// has to wait for the whole backlog of another class.
func readClass(req *dnpb.ReadRequest, size int) fairqueue.Class {
	class := fairqueue.Class{Small: size < format.Unit}

	// Prefetches are large, and must not hold up ordinary reads, so the flag Slow gives them a class of their own. The
	// request does not mark a prefetch. We recognize one by its size, which is always runBytes.
	const prefetchSize = runBytes
	class.Slow = size == prefetchSize

	// The queue sees only two users: maintenance work, and all clients together as the default user. Fairness among
	// clients is the job of the gateways.
	isMaintenance := req.GetBackground() || req.GetThrottled()
	if isMaintenance {
		class.User = fairqueue.Background
	}
	return class
}
