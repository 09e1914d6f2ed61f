// Writing a block as stripes: each datanode gets another piece of it, see package stripe.

package client

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/client/stripe"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// maxStripes is how many stripes one write can carry. A datanode accepts 4 MiB at once, including the trailer.
const maxStripes = 3

func (l *lease) striped() bool { return l.scheme.Shards() > 0 }

// stripeSize returns the bytes of a full stripe, 0 for replicas.
func (l *lease) stripeSize() int { return int(stripe.Size(l.scheme)) }

// shardOf returns the shard that a datanode of the lease has, 0 for a replica.
func (l *lease) shardOf(node *commonpb.Node) uint32 {
	if !l.striped() {
		return 0
	}
	return uint32(l.scheme.Shard(slices.Index(l.replicas, node)))
}

// waitsForStripe reports whether to keep buffering until the waiting bytes fill a stripe. If there is no
// memory for that, the bytes are written at once. This ends the block early, but uses no extra disk space.
func (w *writer) waitsForStripe() bool {
	b := w.cur
	if w.last || w.bytes >= min(b.stripeSize(), int(b.size-b.off)) ||
		!w.c.collecting.TryAcquire(int64(w.bytes-w.charged)) {
		return false
	}
	w.charged = w.bytes
	return true
}

// stripe is like copies, for the shards of b.
func (w *writer) stripe(b *openBlock, n int, commit bool) (outgoing, error) {
	length, rest := b.off+uint64(n), n
	for _, part := range w.waiting { // only the last part of a block can end within a unit
		part = part[:min(rest, len(part))]
		b.sums, rest = crc32c.Units(b.sums, part, stripe.Unit), rest-len(part)
	}
	var trailer []byte
	if commit {
		trailer, b.crc = stripe.Trailer(b.sums, length), crc32c.Whole(b.sums, stripe.Unit, int64(length))
	}
	room := stripe.Room(b.scheme, n, trailer)
	charge := min(int64(room), w.c.cfg.StripeMemory/2)
	if w.c.sending.Acquire(w.ctx, charge) != nil {
		return outgoing{}, ozerr.Ended(w.ctx, "waiting for memory")
	}
	out := outgoing{memory: w.c.chunks.get(room)}
	out.free = func() {
		out.memory.release()
		w.c.sending.Release(charge)
	}
	cells, err := stripe.Cut(b.scheme, w.waiting, n, trailer, out.memory.mem)
	if err != nil {
		out.free()
		return outgoing{}, ozerr.Wrap(ozerr.Internal, err, "computing the parity of %v", b.scheme)
	}
	reqs, pieces := make([]*dnpb.WriteRequest, len(cells)), make([]uint32, len(cells))
	copy(pieces, b.pieces)
	for i, cell := range cells {
		reqs[i] = w.request(b, stripe.CellsLength(b.scheme, b.off), &pieces[i], cell, commit)
		reqs[i].Shard, reqs[i].Truncate = uint32(b.scheme.Shard(i)), n == 0
	}
	b.pieces = pieces
	out.to = func(node *commonpb.Node) (*dnpb.WriteRequest, []byte) {
		i := slices.Index(b.lease.replicas, node)
		return reqs[i], cells[i]
	}
	return out, nil
}
