// This file makes transfers wait for the memory of their content.
//
// Invariant: an upload holds no chunk while it waits for Client.uploads. A download holds only spare memory of
// Client.inTransit while it waits for more, or for a caller who pauses. So every wait ends.

package client

import (
	"context"
	"errors"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/fairqueue"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// smallTransfer is the size up to which a transfer does not wait behind the large transfers of the same user.
const smallTransfer = 1 << 20

// isSlowCaller reports whether a caller that needs this long to supply or consume n bytes is slower than 4 MiB/s. Such
// a caller gains nothing from spare memory.
func isSlowCaller(n int, took time.Duration) bool {
	return took > time.Duration(max(n, checksumUnit))*time.Second/(4<<20)
}

// classOf returns the queue in which a transfer of this size waits. A size below 1 is unknown.
func classOf(ctx context.Context, size int64) fairqueue.Class {
	return fairqueue.Class{User: QueueUser(ctx), Small: size > 0 && size <= smallTransfer}
}

// admitUpload waits for all the memory that an upload needs to finish: one chunk, or the data of one stripe.
func (c *Client) admitUpload(ctx context.Context, kind blockKind, source *bodySource) (*fairqueue.Grant, error) {
	l, err := c.leases.peek(ctx, kind) // the scheme of the next lease decides how large a stripe is
	if err != nil {
		return nil, err
	}
	grant, err := c.uploads.Admit(ctx, classOf(ctx, source.expected), source.memoryFor(l.stripeSize()))
	switch {
	case errors.Is(err, fairqueue.ErrBusy):
		return nil, &ozerr.Error{Code: ozerr.Unavailable, Detail: ozerr.Busy, Err: err,
			Message: "earlier uploads have been using all the memory for " + fairqueue.Patience.String()}
	case err != nil:
		return nil, ozerr.Ended(ctx, "waiting for memory")
	}
	return grant, nil
}

// Load describes the queues of a client.
type Load struct {
	Uploads, InTransit fairqueue.Stats            // memory, see memory.Budget
	Reads, Writes      map[string]fairqueue.Stats // bytes in flight, by the id of the datanode
}

// Load returns the present state of the queues.
func (c *Client) Load() Load {
	load := Load{Uploads: c.uploads.Stats(), InTransit: c.inTransit.Stats(),
		Reads: map[string]fairqueue.Stats{}, Writes: map[string]fairqueue.Stats{}}
	for k, p := range c.peers.Range {
		key := k.(peerKey)
		stats := p.(*peer).queue.Stats()
		if key.direction == reading {
			load.Reads[key.node] = stats
		} else {
			load.Writes[key.node] = stats
		}
	}
	return load
}
