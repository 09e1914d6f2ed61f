// Writing a block as stripes: each datanode gets another piece of it, see package stripe.

package client

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/client/stripe"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/fairqueue"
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

// cellRequests returns one request for each shard, for a write of dataLength bytes to an erasure-coded block. cells[i]
// holds the encoded bytes that shard i must append. A request only describes its cell; the bytes are sent alongside.
// cellRequests also advances block.shardCRCs, the running checksum of each shard.
func (w *writer) cellRequests(block *openBlock, cells [][]byte, dataLength int, commit bool) []*dnpb.WriteRequest {
	// block is a shallow copy, whose original must keep its checksums if the write fails. So replace the slice rather
	// than change its elements.
	shardCRCs := make([]uint32, len(cells))
	copy(shardCRCs, block.shardCRCs)

	// The only write without data is the commit that ends a block early. Some shards may then hold extra bytes from a
	// failed write, which they must cut off.
	endsBlockEarly := dataLength == 0

	offsetInShard := stripe.CellsLength(block.scheme, block.off)
	requests := make([]*dnpb.WriteRequest, len(cells))
	for i, cell := range cells {
		data := extent{length: len(cell), crc: block.cellCRC(i, cell, commit)}
		requests[i] = w.request(block, offsetInShard, &shardCRCs[i], data, commit) // advances shardCRCs[i]
		requests[i].Shard = uint32(block.scheme.Shard(i))
		requests[i].Truncate = endsBlockEarly
	}
	block.shardCRCs = shardCRCs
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

// encodeStripe erasure-codes the first dataLength bytes of the buffers in w.waiting. It returns one cell for each
// datanode: the data cells, then the parity cells. trailer is appended to every cell, and is nil unless this write
// commits the block. out owns the memory of the cells until they have been sent.
func (w *writer) encodeStripe(scheme Scheme, dataLength int,
	trailer []byte) (out outgoing, cells [][]byte, err error) {
	if trailer == nil && w.buffersAreDataCells(scheme, dataLength) { // the buffers can be sent as they are
		return w.encodeInPlace(scheme)
	}

	cellSize := int(stripe.CellsLength(scheme, uint64(dataLength))) + len(trailer)
	// Wait until the memory budget allows for the cells. A write without data, which only commits the block, bypasses
	// the budget, because a datanode that is shutting down allows just a few seconds for that commit.
	if dataLength > 0 {
		if out.memory, err = w.awaitMemoryForCells(scheme.Shards(), cellSize); err != nil {
			return outgoing{}, nil, err
		}
	}
	cells = w.appendNewCells(cells, &out, scheme.Shards(), cellSize) // allocates the cells, and records them in out

	if err := stripe.Cut(scheme, w.waiting, dataLength, trailer, cells); err != nil {
		out.memory.Release()
		return outgoing{}, nil, ozerr.Wrap(ozerr.Internal, err, "computing the parity of %v", scheme)
	}
	return out, cells, nil
}

// encodeInPlace erasure-codes a full stripe without copying it. The writer's buffers serve as the data cells, so only
// the parity cells are allocated. out owns the memory of all cells until they have been sent.
func (w *writer) encodeInPlace(scheme Scheme) (out outgoing, cells [][]byte, err error) {
	cells, out.chunks = w.shareBuffers(scheme.Data)

	if out.memory, err = w.awaitMemoryForCells(scheme.Parity, stripe.Cell); err != nil {
		return outgoing{}, nil, err // the garbage collector takes care of out.chunks
	}
	cells = w.appendNewCells(cells, &out, scheme.Parity, stripe.Cell)

	if err := stripe.Encode(scheme, cells); err != nil {
		out.memory.Release()
		return outgoing{}, nil, ozerr.Wrap(ozerr.Internal, err, "computing the parity of %v", scheme)
	}
	return out, cells, nil
}

// awaitMemoryForCells waits until the client's memory budget allows count more buffers of cellSize bytes. The caller
// must release the grant.
func (w *writer) awaitMemoryForCells(count, cellSize int) (*fairqueue.Grant, error) {
	grant, err := w.c.inTransit.Acquire(w.ctx, w.class, int64(count)*chunkMemory(cellSize))
	if err != nil { // Acquire fails only if the context ends
		return nil, ozerr.Ended(w.ctx, "waiting for memory")
	}
	return grant, nil
}

// appendNewCells takes count buffers of cellSize bytes from the pool, and appends them to cells. It also records them
// in owner, so that they return to the pool after that write has been sent.
func (w *writer) appendNewCells(cells [][]byte, owner *outgoing, count, cellSize int) [][]byte {
	for range count {
		buffer := w.c.chunks.get(cellSize)
		cells = append(cells, buffer.mem)
		owner.chunks = append(owner.chunks, buffer)
	}
	return cells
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
