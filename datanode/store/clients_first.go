package store

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

const (
	// backgroundTurn is the part of each second in which background work may use a disk that has clients.
	backgroundTurn = 400 * time.Millisecond
	// clientsWithin is how long after its last request a client still counts. One that reads a block directly asks
	// only once.
	clientsWithin = 2 * time.Second
	// importSteps is how many chunks are copied to one disk at a time. More would queue there and at their sources,
	// and keep the disks busy long after the turn.
	importSteps = 8
	// prefetchWait is how long a read waits for other prefetches before it does without its own.
	prefetchWait = 2 * time.Second
)

// noteClient records that a client reads or writes on the container's disk.
func (c *container) noteClient() {
	if c.opt.ClientsFirst {
		now := time.Now()
		c.disk.lastClient.Store(&now)
	}
}

func (d *disk) hasClients() bool {
	last := d.lastClient.Load()
	return last != nil && time.Since(*last) <= clientsWithin
}

// yieldToClients pauses background work, such as a repair or a scrub, to leave the disk to clients. While the disk has
// clients, a step of such work may begin only in the first part of each second, which lasts backgroundTurn. A call that
// comes later sleeps until the next second.
//
// Using the wall clock makes all background tasks pause together, however many there are. It also lets a rebuild find
// all the disks that it needs available at once. Clock skew between machines only slows the rebuild down.
func (d *disk) yieldToClients(ctx context.Context) error {
	intoSecond := time.Duration(time.Now().Nanosecond())
	if !d.hasClients() || intoSecond < backgroundTurn {
		return nil
	}
	if ticks.Sleep(ctx, time.Second-intoSecond) {
		return nil
	}
	return ozerr.Ended(ctx, "waiting for client requests to finish")
}

// prefetchRun reads ahead for a background task, such as a repair, that shares the disk with clients.
//
// The task reads a block chunk by chunk. Clients move the disk's head in between, so every chunk would cost a seek. To
// avoid that, blocks are divided into runs of runBytes, and a request for the start of a run loads the whole run into
// the page cache. Errors are ignored, because the actual read will report them.
func (c *container) prefetchRun(ctx context.Context, req *dnpb.ReadRequest) {
	offset := req.GetOffset()
	beginsRun := offset%runBytes == 0 && req.GetLength() > 0
	if !c.disk.hasClients() || !beginsRun {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, prefetchWait)
	defer cancel()
	block, err := c.awaitLookup(ctx, req.GetBlock().GetLocal())
	if err != nil {
		return
	}
	const chunkSize = copyStep
	if offset+chunkSize >= uint64(block.length) { // this is the last chunk, so there is nothing to read ahead
		return
	}

	// Queue for the disk like any other background read.
	grant, err := c.disk.awaitRead(ctx, req, runBytes)
	if err != nil {
		return
	}
	defer grant.Release()
	if c.disk.yieldToClients(ctx) != nil {
		return
	}
	_ = c.disk.do(ctx, func() error {
		c.readAheadInBlock(block, int64(offset))
		return nil
	})
}

// readAheadInBlock asks the kernel to load the next few megabytes of a block, from offset on, into the page cache.
// This is only a hint, so errors are ignored. The actual read will report them.
func (c *container) readAheadInBlock(block row, offset int64) {
	manifest, _ := c.cachedManifest(c.file, block) // says where the block's bytes lie in the file
	for _, fileRange := range rangesToPrefetch(manifest.Pieces, offset) {
		_ = c.file.Prefetch(fileRange.Off, int64(fileRange.Length))
	}
}

// importStep runs step, which copies a chunk to this disk, when there are few enough others.
func (d *disk) importStep(ctx context.Context, step func() error) error {
	select {
	case d.importing <- struct{}{}:
		defer func() { <-d.importing }()
		return step()
	case <-ctx.Done():
		return ozerr.Ended(ctx, "waiting for other copies")
	}
}
