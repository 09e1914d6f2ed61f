// Every byte of every copy is read. Pieces are decoded from their description in internal/client/stripe,
// and not by its code.

package check

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/klauspost/reedsolomon"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// Sizes in bytes.
const (
	cellSize   = 1 << 20   // also that of each read
	unitSize   = 256 << 10 // for each checksum of a datanode or in a trailer
	footerSize = 12
)

// trailerOffset returns how many bytes of data or parity each shard stores for a block: the block's length divided by
// the number of data shards, rounded up. A trailer with checksums follows these bytes.
func trailerOffset(b block, e *commonpb.Encoding) uint64 {
	return (b.length + uint64(e.Data) - 1) / uint64(max(e.Data, 1))
}

// trailerLength returns the size of the trailer that each shard stores for a block: a checksum for every unitSize bytes
// of the block, and a footer.
func trailerLength(b block) uint64 {
	checksums := (b.length + unitSize - 1) / unitSize
	return checksums*crc32.Size + footerSize
}

func updateCRC(crc uint32, p []byte) uint32 {
	return crc32.Update(crc, crc32.MakeTable(crc32.Castagnoli), p)
}

// reading is one copy or piece of a block that is being read.
type reading struct {
	*replicaListing
	crc            uint32
	chunk          []byte   // the last one
	problem        *flaw    // the first one
	damagedOffsets []uint64 // of the checksum units that are damaged or unreadable
}

func (r *reading) fail(f flaw) {
	if r.problem == nil {
		r.problem = &f
	}
}

// readBlock reads a block from each of the given replicas or shards, verifies the bytes, and returns the flaws.
// encoding is nil unless the block is erasure-coded.
//
// unusable says how many copies' worth of redundancy the damage costs. Two replicas that are damaged at the same offset
// cost two. At different offsets they cost only one, because together they still make up a whole copy.
func (d *data) readBlock(ctx context.Context, block block, encoding *commonpb.Encoding,
	replicas []*replicaListing) (flaws []flaw, unusable int, err error) {
	readings := make([]*reading, len(replicas))
	for i, replica := range replicas {
		readings[i] = &reading{replicaListing: replica}
	}
	shardCheck := newStripeVerifier(block, encoding, readings) // does nothing for a replicated block
	if err := d.readInLockstep(ctx, block, encoding, readings, shardCheck); err != nil {
		return nil, 0, err
	}

	// First verify each copy against its own checksums, then verify that the shards fit together.
	for _, reading := range readings {
		if reading.crc != reading.stored[block.local].Crc32C || len(reading.damagedOffsets) > 0 {
			reading.fail(reading.flaw(KindDamagedCopy, "has bytes that do not match their checksum"))
		}
	}
	flaws = shardCheck.finish()

	for _, reading := range readings {
		if reading.problem != nil {
			flaws = append(flaws, *reading.problem)
		}
	}
	return flaws, maxOverlappingDamage(block, encoding, readings), nil
}

// readInLockstep reads all replicas or shards of a block side by side, one chunk at a time. That lets shardCheck verify
// the parity without holding the whole block in memory. Failed reads are recorded in readings; an error means that the
// check was told to stop.
func (d *data) readInLockstep(ctx context.Context, block block, encoding *commonpb.Encoding, readings []*reading,
	shardCheck *stripeVerifier) error {
	const chunkSize = cellSize           // so that the chunks at one offset form one stripe
	for len(d.buffers) < len(readings) { // later blocks reuse the buffers
		d.buffers = append(d.buffers, make([]byte, chunkSize))
	}
	bytesPerNode := block.length
	if isErasureCoded := encoding != nil; isErasureCoded {
		// A shard consists of its share of the block, followed by a trailer with checksums.
		bytesPerNode = trailerOffset(block, encoding) + trailerLength(block)
	}
	dataShards := uint64(max(encoding.GetData(), 1))

	for offset := uint64(0); offset < bytesPerNode; offset += chunkSize {
		size := min(chunkSize, bytesPerNode-offset)
		for i, reading := range readings {
			req := &dnpb.ReadRequest{
				Block: block.message(), Shard: reading.shard, Offset: offset, Length: size, Throttled: true,
			}
			d.readChunk(ctx, reading, req, d.buffers[i])
		}
		// shardCheck already has access to the chunks that were just read, and needs only their position.
		shardCheck.addStripe(offset)

		// Progress is measured in bytes of the block itself, without parity or further replicas.
		if err := d.reportBytesRead(size * dataShards); err != nil {
			return err
		}
	}
	return nil
}

// maxOverlappingDamage returns the largest number of replicas or shards of a block that are damaged at the same offset.
// Damage at different offsets does not add up, because each range can be recovered separately. readings has the result
// of reading each replica or shard. encoding is nil for replicas.
func maxOverlappingDamage(block block, encoding *commonpb.Encoding, readings []*reading) int {
	damagedAt, damagedThroughout := countDamageByOffset(readings)

	worst := damagedThroughout
	for offset, count := range damagedAt {
		damaged := count + damagedThroughout

		// All shards end with the same trailer of checksums, so a single intact trailer is enough.
		isInTrailer := encoding != nil && offset >= trailerOffset(block, encoding)
		isAnyIntact := damaged != len(readings)
		if isInTrailer && isAnyIntact {
			continue
		}
		worst = max(worst, damaged)
	}
	return worst
}

// countDamageByOffset counts how many replicas or shards of a block are damaged at each offset. Those whose damage
// could not be located are counted separately, as damaged throughout.
func countDamageByOffset(readings []*reading) (damagedAt map[uint64]int, damagedThroughout int) {
	damagedAt = map[uint64]int{}
	for _, reading := range readings {
		isDamaged := reading.problem != nil && reading.problem.kind == KindDamagedCopy
		if isDamaged && len(reading.damagedOffsets) == 0 {
			damagedThroughout++
		}
		for _, offset := range reading.damagedOffsets {
			damagedAt[offset]++
		}
	}
	return damagedAt, damagedThroughout
}

// readChunk reads the next chunk of a block from one datanode into reading.chunk, and verifies it. Checksums cover
// units of unitSize bytes; the offsets of damaged or unreadable units are added to reading.damagedOffsets.
func (d *data) readChunk(ctx context.Context, reading *reading, req *dnpb.ReadRequest, buf []byte) {
	var resp *dnpb.ReadResponse
	err := d.ask(ctx, reading.node, func() (err error) {
		resp, reading.chunk, err = d.store.Read(ctx, reading.node, req, buf)
		return err
	})
	if err != nil && d.hasGivenUpOn(reading.node) {
		// The datanode does not respond. Its data may well be intact, so no unit counts as bad.
		reading.fail(d.unresponsiveFlaw(reading.replicaListing))
		return
	}
	if err != nil || uint64(len(reading.chunk)) != req.Length {
		// The datanode has responded, but cannot deliver the data. So every unit of the chunk is bad.
		reading.fail(reading.flaw(KindDamagedCopy, "has blocks that cannot be read"))
		for unitStart := uint64(0); unitStart < req.Length; unitStart += unitSize {
			reading.damagedOffsets = append(reading.damagedOffsets, req.Offset+unitStart)
		}
		return
	}

	reading.crc = updateCRC(reading.crc, reading.chunk)
	reading.findBadUnits(req.Offset, resp.GetChecksums())
	d.report.BytesRead += req.Length
}

// findBadUnits compares the last chunk, which begins at offset, with the datanode's checksums of its units.
func (r *reading) findBadUnits(offset uint64, sums []uint32) {
	for i, unit := range slices.Collect(slices.Chunk(r.chunk, unitSize)) {
		if i >= len(sums) || updateCRC(0, unit) != sums[i] {
			r.damagedOffsets = append(r.damagedOffsets, offset+uint64(i)*unitSize)
		}
	}
}

// stripeVerifier checks that the pieces of a block fit together. That needs all of them: without one, each of the
// others is only compared with its own checksum.
type stripeVerifier struct {
	block
	encoding *commonpb.Encoding // nil: there is nothing to check
	shards   []*reading         // the block's piece in each shard

	bytesLeft      uint64   // bytes of the block that are still to come
	crcSoFar       uint32   // of the block
	unitCRC        uint32   // the checksum of the unfinished unit
	unitChecksums  []byte   // computed from the data, and encoded as in a trailer
	storedTrailers [][]byte // as the pieces have them
	wrongParity    map[int]bool
}

// newStripeVerifier returns a verifier that checks whether the data and parity shards of an erasure-coded block fit
// together. The check needs all shards. encoding is nil for a replicated block.
func newStripeVerifier(block block, encoding *commonpb.Encoding, shards []*reading) *stripeVerifier {
	if encoding == nil || len(shards) != int(encoding.Data+encoding.Parity) {
		return &stripeVerifier{} // verifies nothing: the block is replicated, or a shard is missing
	}
	return &stripeVerifier{
		block:          block,
		encoding:       encoding,
		shards:         shards,
		bytesLeft:      block.length,
		storedTrailers: make([][]byte, len(shards)),
		wrongParity:    map[int]bool{},
	}
}

// canVerify reports whether the block is encoded, and all its shards have been read without a problem so far.
func (s *stripeVerifier) canVerify() bool {
	for _, r := range s.shards {
		if r.problem != nil {
			return false
		}
	}
	return s.encoding != nil
}

// addStripe processes one stripe of a block: the cells that were just read from all its shards at the given offset. It
// adds the data cells to the block's checksums, and verifies the parity cells.
func (s *stripeVerifier) addStripe(offset uint64) {
	if !s.canVerify() {
		return // the block is not erasure-coded, or a shard is missing or could not be read
	}

	cells, length := s.splitChunks(offset)
	for i, cell := range cells {
		if isDataCell := i < int(s.encoding.Data); isDataCell {
			s.addData(cell)
		}
	}
	s.checkParity(cells, length)
}

// splitChunks returns the cell in the chunk that was just read from each shard at the given offset, and the common
// length of these cells. A shard stores its data or parity like this:
//
//	cell 0 | cell 1 | ... | last cell (may be short) | trailer with checksums
//
// A chunk is as long as a full cell, so near the end, some or all of it belongs to the trailer. Those bytes are
// collected in s.storedTrailers, to be verified later.
func (s *stripeVerifier) splitChunks(offset uint64) (cells [][]byte, length uint64) {
	if endOfCells := trailerOffset(s.block, s.encoding); offset < endOfCells {
		length = min(cellSize, endOfCells-offset)
	}

	cells = make([][]byte, len(s.shards))
	for i, shard := range s.shards {
		cells[i] = shard.chunk[:length]
		s.storedTrailers[i] = append(s.storedTrailers[i], shard.chunk[length:]...)
	}
	return cells, length
}

// checkParity notes in s.wrongParity which parity cells of a stripe do not fit its data cells. stored has one cell of
// size bytes from each shard, the data cells first.
func (s *stripeVerifier) checkParity(stored [][]byte, size uint64) {
	if size == 0 {
		return
	}
	dataShards := int(s.encoding.Data)
	code, err := reedsolomon.New(dataShards, len(stored)-dataShards, reedsolomon.WithMaxGoroutines(1))
	if err != nil {
		return // the numbers of shards are impossible, which is a fault of the metadata and not of any shard
	}
	// Verify returns an error only for cells of different sizes.
	if fits, _ := code.Verify(stored); fits {
		return
	}

	// Compute the parity from the data, to find out which parity shards differ.
	computed := slices.Clone(stored)
	for i := dataShards; i < len(computed); i++ {
		computed[i] = make([]byte, size)
	}
	err = code.Encode(computed)
	for i := dataShards; i < len(computed); i++ {
		if err != nil || !bytes.Equal(computed[i], stored[i]) {
			s.wrongParity[i] = true
		}
	}
}

// addData adds the next data cell of a block to two kinds of checksums: one for the whole block, and one for each unit
// of unitSize bytes.
func (s *stripeVerifier) addData(cell []byte) {
	data := cell[:min(uint64(len(cell)), s.bytesLeft)] // without the padding beyond the end of the block
	s.crcSoFar = updateCRC(s.crcSoFar, data)

	for len(data) > 0 {
		offsetInBlock := s.length - s.bytesLeft
		leftInUnit := unitSize - offsetInBlock%unitSize
		n := min(uint64(len(data)), leftInUnit)
		s.unitCRC = updateCRC(s.unitCRC, data[:n])
		s.bytesLeft -= n
		data = data[n:]

		isUnitComplete := s.bytesLeft == 0 || n == leftInUnit // the last unit may be short
		if isUnitComplete {
			s.unitChecksums = binary.LittleEndian.AppendUint32(s.unitChecksums, s.unitCRC)
			s.unitCRC = 0
		}
	}
}

// finish completes the verification of an erasure-coded block, after all its shards have been read.
//
// If the reassembled data does not match the checksum in the metadata, no single shard can be blamed, and finish
// returns a flaw of the whole block. Otherwise it marks each shard that disagrees with the data as damaged.
func (s *stripeVerifier) finish() []flaw {
	if !s.canVerify() {
		return nil // the block is not erasure-coded, or a shard is missing or already known to be bad
	}
	if s.crcSoFar != s.block.crc {
		text := fmt.Sprintf("its %d data shards give bytes that do not match the checksum in the metadata",
			s.encoding.Data)
		return []flaw{errorFlaw(KindLostBlocks, text)}
	}

	// Every shard must end with the same trailer: a checksum for each unitSize bytes of the data, then the length and
	// the checksum of the whole block.
	wantTrailer := binary.LittleEndian.AppendUint64(s.unitChecksums, s.block.length)
	wantTrailer = binary.LittleEndian.AppendUint32(wantTrailer, s.block.crc)
	for i, shard := range s.shards {
		if s.wrongParity[i] || !bytes.Equal(s.storedTrailers[i], wantTrailer) {
			shard.fail(shard.flaw(KindDamagedCopy, "has pieces that do not fit those of the other shards"))
		}
	}
	return nil
}
