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

// waitsForStripe reports whether to keep collecting until the waiting bytes fill a stripe.
func (w *writer) waitsForStripe() bool {
	return !w.bodyEnded && w.waitingBytes < min(w.cur.stripeSize(), int(w.cur.size-w.cur.off))
}

// prepareStripe prepares the write of n waiting bytes as one stripe: a cell and a request for each shard of b. It
// updates the checksums of b.
func (w *writer) prepareStripe(b *openBlock, n int, commit bool) (outgoing, error) {
	length := b.off + uint64(n)
	rest := n
	// Append the checksum of each unit of the n bytes. The parts can be summed one by one, because only the last part
	// of a block can end within a unit.
	for _, part := range w.waiting {
		part = part[:min(rest, len(part))]
		b.sums = crc32c.Units(b.sums, part, stripe.Unit)
		rest -= len(part)
	}
	var trailer []byte
	if commit {
		trailer = stripe.Trailer(b.sums, length)
		b.crc = crc32c.Whole(b.sums, stripe.Unit, int64(length))
	}
	out, cells, err := w.cut(b.scheme, n, trailer)
	if err != nil {
		return outgoing{}, err
	}
	reqs := make([]*dnpb.WriteRequest, len(cells))
	// w.request extends the checksum of each piece. It gets a copy, because a failed write needs the old ones again.
	pieceCRCs := make([]uint32, len(cells))
	copy(pieceCRCs, b.pieceCRCs)
	for i, cell := range cells {
		data := extent{length: len(cell)}
		if i < b.scheme.Data && !commit { // the cell consists of whole units of the block, which were just summed
			const units = stripe.Cell / stripe.Unit
			first := int(b.off/stripe.Unit) + i*units
			data.crc = crc32c.Whole(b.sums[first:first+units], stripe.Unit, stripe.Cell)
		} else {
			data.crc = crc32c.Sum(cell)
		}
		reqs[i] = w.request(b, stripe.CellsLength(b.scheme, b.off), &pieceCRCs[i], data, commit)
		reqs[i].Shard = uint32(b.scheme.Shard(i))
		reqs[i].Truncate = n == 0 // a commit without data drops the bytes after the acknowledged length
	}
	b.pieceCRCs = pieceCRCs
	out.to = func(node *commonpb.Node) (*dnpb.WriteRequest, []byte) {
		i := slices.Index(b.lease.replicas, node)
		return reqs[i], cells[i]
	}
	return out, nil
}

// cut turns the first n waiting bytes into the data and parity cells of one stripe, each followed by the trailer.
// out holds the memory of the cells until they are sent. If each waiting chunk is exactly one data cell, the chunks are
// used in place, and only the parity needs new memory.
func (w *writer) cut(s Scheme, n int, trailer []byte) (out outgoing, cells [][]byte, err error) {
	isPartial := func(part []byte) bool { return len(part) != stripe.Cell }
	isPlainStripe := n == int(stripe.Size(s)) && trailer == nil
	inPlace := isPlainStripe && !slices.ContainsFunc(w.waiting[:s.Data], isPartial)
	if inPlace {
		cells = slices.Clone(w.waiting[:s.Data])
		out.chunks = slices.Clone(w.chunks[:s.Data])
		for _, ch := range out.chunks {
			ch.hold()
		}
	}
	// The remaining cells need new memory: the parity cells, and also the data cells unless the chunks serve as such.
	size := int(stripe.CellsLength(s, uint64(n))) + len(trailer)
	if n > 0 { // a trailer alone skips the queue, because a stopping datanode does not wait long for the commit
		out.memory, err = w.c.inTransit.Acquire(w.ctx, w.class, int64(s.Shards()-len(cells))*chunkMemory(size))
		if err != nil {
			return outgoing{}, nil, ozerr.Ended(w.ctx, "waiting for memory")
		}
	}
	for len(cells) < s.Shards() {
		ch := w.c.chunks.get(size)
		cells = append(cells, ch.mem)
		out.chunks = append(out.chunks, ch)
	}
	if inPlace {
		err = stripe.Encode(s, cells)
	} else {
		err = stripe.Cut(s, w.waiting, n, trailer, cells)
	}
	if err != nil {
		out.memory.Release()
	}
	return out, cells, ozerr.Wrap(ozerr.Internal, err, "computing the parity of %v", s)
}
