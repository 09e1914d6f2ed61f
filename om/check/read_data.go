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

func cellsLength(b block, e *commonpb.Encoding) uint64 {
	return (b.length + uint64(e.Data) - 1) / uint64(max(e.Data, 1))
}

func trailerLength(b block) uint64 { return (b.length+unitSize-1)/unitSize*4 + footerSize }

func updateCRC(crc uint32, p []byte) uint32 {
	return crc32.Update(crc, crc32.MakeTable(crc32.Castagnoli), p)
}

// reading is one copy or piece of a block that is being read.
type reading struct {
	*replicaListing
	crc      uint32
	chunk    []byte   // the last one
	problem  *flaw    // the first one
	badUnits []uint64 // their offsets
}

func (r *reading) fail(f flaw) {
	if r.problem == nil {
		r.problem = &f
	}
}

// readBlock reads a block from each of the given replicas or shards, verifies the bytes, and returns the flaws.
// encoding is nil unless the block is erasure-coded.
//
// unusable is the number of copies that are lost where the block is damaged worst. Two replicas that are damaged in
// different ranges count as one, because each range can still be read from the other replica.
func (d *data) readBlock(ctx context.Context, block block, encoding *commonpb.Encoding,
	replicas []*replicaListing) (flaws []flaw, unusable int, err error) {
	readings := make([]*reading, len(replicas))
	for i, replica := range replicas {
		readings[i] = &reading{replicaListing: replica}
	}
	shardCheck := newStripes(block, encoding, readings) // does nothing for a replicated block
	if err := d.readInLockstep(ctx, block, encoding, readings, shardCheck); err != nil {
		return nil, 0, err
	}

	// First verify each copy against its own checksums, then verify that the shards fit together.
	for _, reading := range readings {
		if reading.crc != reading.stored[block.local].Crc32C || len(reading.badUnits) > 0 {
			reading.fail(reading.flaw(KindDamagedCopy, "has bytes that do not match their checksum"))
		}
	}
	flaws = shardCheck.finish()

	for _, reading := range readings {
		if reading.problem != nil {
			flaws = append(flaws, *reading.problem)
		}
	}
	return flaws, damagedTogether(block, encoding, readings), nil
}

// readInLockstep reads all replicas or shards of a block side by side, one chunk at a time. That lets shardCheck verify
// the parity without holding the whole block in memory. Failed reads are recorded in readings; an error means that the
// check was told to stop.
func (d *data) readInLockstep(ctx context.Context, block block, encoding *commonpb.Encoding, readings []*reading,
	shardCheck *stripes) error {
	const chunkSize = cellSize           // so that the chunks at one offset form one stripe
	for len(d.buffers) < len(readings) { // later blocks reuse the buffers
		d.buffers = append(d.buffers, make([]byte, chunkSize))
	}
	bytesPerNode := block.length
	if encoding != nil {
		bytesPerNode = cellsLength(block, encoding) + trailerLength(block)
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
		shardCheck.addStripe(offset)

		// Progress is measured in bytes of the block itself, without parity or further replicas.
		if err := d.reportBytesRead(size * dataShards); err != nil {
			return err
		}
	}
	return nil
}

// damagedTogether returns the largest number of copies or pieces that are damaged in the same unit. A unit is the range
// that one checksum covers. Damage in different units does not add up, because each unit can be read from other
// datanodes.
func damagedTogether(b block, e *commonpb.Encoding, readings []*reading) int {
	everywhere := 0
	worst := 0
	byUnit := map[uint64]int{}
	for _, r := range readings {
		isDamaged := r.problem != nil && r.problem.kind == KindDamagedCopy
		if isDamaged && len(r.badUnits) == 0 {
			everywhere++ // the damage cannot be located, so it counts for every unit
		}
		for _, offset := range r.badUnits {
			byUnit[offset]++
		}
	}
	for offset, n := range byUnit {
		// Every piece has the same trailer, so damage there matters only if all pieces have it.
		inTrailer := e != nil && offset >= cellsLength(b, e)
		if !inTrailer || everywhere+n == len(readings) {
			worst = max(worst, n)
		}
	}
	return everywhere + worst
}

// readChunk reads the next chunk of a block from one datanode into reading.chunk, and verifies it. Checksums cover
// units of unitSize bytes; the offsets of damaged or unreadable units are added to reading.badUnits.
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
			reading.badUnits = append(reading.badUnits, req.Offset+unitStart)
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
			r.badUnits = append(r.badUnits, offset+uint64(i)*unitSize)
		}
	}
}

// stripes checks that the pieces of a block fit together. That needs all of them: without one, each of the others is
// only compared with its own checksum.
type stripes struct {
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

func newStripes(block block, encoding *commonpb.Encoding, shards []*reading) *stripes {
	if encoding == nil || len(shards) != int(encoding.Data+encoding.Parity) {
		return &stripes{} // verifies nothing: the block is replicated, or a shard is missing
	}
	return &stripes{
		block:          block,
		encoding:       encoding,
		shards:         shards,
		bytesLeft:      block.length,
		storedTrailers: make([][]byte, len(shards)),
		wrongParity:    map[int]bool{},
	}
}

// canVerify reports whether the block is encoded, and all its shards have been read without a problem so far.
func (s *stripes) canVerify() bool {
	for _, r := range s.shards {
		if r.problem != nil {
			return false
		}
	}
	return s.encoding != nil
}

// addStripe verifies the parity of the chunks that were just read from all shards of a block, at the given offset. It
// also adds their data to the block's checksums.
//
// Each shard stores its data or parity in cells, followed by a trailer with checksums:
//
//	cell 0 | cell 1 | ... | last cell (may be short) | trailer
//
// A chunk is as long as a full cell. So near the end of the shard, some or all of a chunk belongs to the trailer.
func (s *stripes) addStripe(offset uint64) {
	if !s.canVerify() {
		return // the block is not erasure-coded, or a shard is missing or could not be read
	}

	var cellLength uint64
	if trailerOffset := cellsLength(s.block, s.encoding); offset < trailerOffset {
		cellLength = min(cellSize, trailerOffset-offset)
	}

	cells := make([][]byte, len(s.shards))
	for i, shard := range s.shards {
		cells[i] = shard.chunk[:cellLength]
		s.storedTrailers[i] = append(s.storedTrailers[i], shard.chunk[cellLength:]...) // verified later, by finish

		if isDataShard := i < int(s.encoding.Data); isDataShard {
			lengthWithoutPadding := min(cellLength, s.bytesLeft) // cells are padded beyond the end of the block
			s.addData(cells[i][:lengthWithoutPadding])
		}
	}
	s.checkParity(cells, cellLength)
}

// checkParity notes in s.wrongParity which parity cells of a stripe do not fit its data cells. Each cell has size
// bytes. The parity entries of cells may be replaced.
func (s *stripes) checkParity(cells [][]byte, size uint64) {
	dataShards := int(s.encoding.Data)
	code, err := reedsolomon.New(dataShards, len(cells)-dataShards, reedsolomon.WithMaxGoroutines(1))
	if size == 0 || err != nil {
		return
	}
	// Verify returns an error only for cells of different sizes.
	if fits, _ := code.Verify(cells); fits {
		return
	}
	// Compute the parity from the data, to find out which parity shards differ.
	for i := dataShards; i < len(cells); i++ {
		cells[i] = make([]byte, size)
	}
	err = code.Encode(cells)
	for i := dataShards; i < len(cells); i++ {
		if err != nil || !bytes.Equal(cells[i], s.shards[i].chunk[:size]) {
			s.wrongParity[i] = true
		}
	}
}

// addData takes the next bytes of the block, and appends the checksum of each finished unit to the expected trailer.
func (s *stripes) addData(p []byte) {
	s.crcSoFar = updateCRC(s.crcSoFar, p)
	for len(p) > 0 {
		offsetInBlock := s.length - s.bytesLeft
		leftInUnit := unitSize - offsetInBlock%unitSize
		n := min(uint64(len(p)), leftInUnit)
		s.unitCRC = updateCRC(s.unitCRC, p[:n]) // the checksum of the unfinished unit
		s.bytesLeft -= n
		p = p[n:]
		if s.bytesLeft == 0 || n == leftInUnit {
			s.unitChecksums = binary.LittleEndian.AppendUint32(s.unitChecksums, s.unitCRC)
			s.unitCRC = 0
		}
	}
}

// finish completes the verification of an erasure-coded block, after all its shards have been read.
//
// If the reassembled data does not match the checksum in the metadata, no single shard can be blamed, and finish
// returns a flaw of the whole block. Otherwise it marks each shard that disagrees with the data as damaged.
func (s *stripes) finish() []flaw {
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
