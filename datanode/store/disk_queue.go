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

	// Prefetches, which we recognize by their size, must not hold up ordinary reads. The queue has no flag for them, so
	// we borrow Slow to give them a class of their own.
	isPrefetch := size == runBytes
	class.Slow = isPrefetch

	// All clients count as one user, because the gateways have already ordered their requests fairly.
	if req.GetBackground() || req.GetThrottled() {
		class.User = fairqueue.Background
	}
	return class
}
