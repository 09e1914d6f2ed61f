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

// prepareStripe prepares a write that appends the first n buffered bytes to an erasure-coded block. The bytes are
// encoded into one cell (a slice of data or parity) for each datanode, and each cell gets its own request. If commit is
// set, the write also completes the block. Package stripe describes the format.
//
// The checksums in block are advanced as if the write had succeeded, so the caller passes a copy of the open block.
func (w *writer) prepareStripe(block *openBlock, n int, commit bool) (outgoing, error) {
	block.sums = w.appendUnitSums(block.sums, n)

	var trailer []byte // ends the block on every datanode
	if commit {
		blockLength := block.off + uint64(n)
		trailer = stripe.Trailer(block.sums, blockLength)
		block.crc = crc32c.Whole(block.sums, stripe.Unit, int64(blockLength))
	}

	out, cells, err := w.encodeStripe(block.scheme, n, trailer)
	if err != nil {
		return outgoing{}, err
	}
	requests := w.cellRequests(block, cells, n, commit)
	out.to = func(node *commonpb.Node) (*dnpb.WriteRequest, []byte) {
		i := slices.Index(block.lease.replicas, node)
		return requests[i], cells[i]
	}
	return out, nil
}

// appendUnitSums checksums the first n buffered bytes in units of stripe.Unit bytes, and appends the results to sums.
func (w *writer) appendUnitSums(sums []uint32, n int) []uint32 {
	// The buffers can be summed separately, because only the last buffer of a block can end in the middle of a unit.
	remaining := n
	for _, buffer := range w.waiting {
		buffer = buffer[:min(remaining, len(buffer))]
		sums = crc32c.Units(sums, buffer, stripe.Unit)
		remaining -= len(buffer)
	}
	return sums
}

// cellRequests returns a write request for each cell of a stripe that holds n bytes of the block. Request i appends
// cell i to piece i, which is the part of the block that one datanode stores. cellRequests also advances the running
// checksums of the pieces, block.pieceCRCs.
func (w *writer) cellRequests(block *openBlock, cells [][]byte, n int, commit bool) []*dnpb.WriteRequest {
	// block is a shallow copy, and its original must keep the old checksums in case the write fails. So the shared
	// slice is replaced rather than modified.
	pieceCRCs := make([]uint32, len(cells))
	copy(pieceCRCs, block.pieceCRCs)

	offsetInPiece := stripe.CellsLength(block.scheme, block.off)
	requests := make([]*dnpb.WriteRequest, len(cells))
	for i, cell := range cells {
		data := extent{length: len(cell), crc: block.cellCRC(i, cell, commit)}
		requests[i] = w.request(block, offsetInPiece, &pieceCRCs[i], data, commit) // advances pieceCRCs[i]
		requests[i].Shard = uint32(block.scheme.Shard(i))
		requests[i].Truncate = n == 0 // a commit without data drops the bytes after the acknowledged length
	}
	block.pieceCRCs = pieceCRCs
	return requests
}

// cellCRC returns the checksum of cell i of the stripe that begins at b.off. b.sums, which has a checksum for every
// stripe.Unit bytes of the block, must already cover that stripe.
func (b *openBlock) cellCRC(i int, cell []byte, isLastStripe bool) uint32 {
	isParity := i >= b.scheme.Data
	if isParity || isLastStripe { // b.sums covers neither parity nor the padding and trailer of the last stripe
		return crc32c.Sum(cell)
	}

	// The cell is a plain range of the block. Combining the known checksums saves a second pass over its bytes.
	const unitsPerCell = stripe.Cell / stripe.Unit
	firstUnit := int(b.off/stripe.Unit) + i*unitsPerCell
	return crc32c.Whole(b.sums[firstUnit:firstUnit+unitsPerCell], stripe.Unit, stripe.Cell)
}

// encodeStripe erasure-codes the first n buffered bytes into one cell for each datanode: the data cells, then the
// parity cells. trailer is appended to every cell, and is nil unless this write commits the block. out owns the memory
// of the cells until they have been sent.
func (w *writer) encodeStripe(scheme Scheme, n int, trailer []byte) (out outgoing, cells [][]byte, err error) {
	// If possible, the buffers themselves serve as the data cells, which saves copying them.
	inPlace := trailer == nil && w.buffersAreDataCells(scheme, n)
	if inPlace {
		cells, out.chunks = w.shareBuffers(scheme.Data)
	}

	// Allocate the cells that are still missing. A write without data only commits the block. It must not wait for
	// memory, because a datanode that is shutting down allows only a few seconds for that commit.
	missingCells := scheme.Shards() - len(cells)
	cellSize := int(stripe.CellsLength(scheme, uint64(n))) + len(trailer)
	if n > 0 {
		out.memory, err = w.c.inTransit.Acquire(w.ctx, w.class, int64(missingCells)*chunkMemory(cellSize))
		if err != nil { // out.chunks are left to the garbage collector; releasing them would only allow their reuse
			return outgoing{}, nil, ozerr.Ended(w.ctx, "waiting for memory")
		}
	}
	for range missingCells {
		fresh := w.c.chunks.get(cellSize)
		cells = append(cells, fresh.mem)
		out.chunks = append(out.chunks, fresh)
	}

	if inPlace {
		err = stripe.Encode(scheme, cells) // fills only the parity cells
	} else {
		err = stripe.Cut(scheme, w.waiting, n, trailer, cells) // fills all cells
	}
	if err != nil {
		out.memory.Release()
	}
	return out, cells, ozerr.Wrap(ozerr.Internal, err, "computing the parity of %v", scheme)
}

// buffersAreDataCells reports whether the first n buffered bytes make a full stripe, and are already split into
// buffers of exactly the size of a cell.
func (w *writer) buffersAreDataCells(scheme Scheme, n int) bool {
	if n != int(stripe.Size(scheme)) {
		return false
	}
	for _, buffer := range w.waiting[:scheme.Data] {
		if len(buffer) != stripe.Cell {
			return false
		}
	}
	return true
}

// shareBuffers returns the first count buffers of unwritten bytes, and the pooled chunks that back them. It takes a
// reference to each chunk, so that the memory is not reused before the caller releases the chunk.
func (w *writer) shareBuffers(count int) (buffers [][]byte, chunks []*chunk) {
	buffers = slices.Clone(w.waiting[:count])
	chunks = slices.Clone(w.chunks[:count])
	for _, shared := range chunks {
		shared.hold()
	}
	return buffers, chunks
}
