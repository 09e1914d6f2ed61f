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
	"github.com/mini-ozone/mini-ozone/proto/ompb"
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
	*member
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

// readBlock reads a block from datanodes that list it correctly, and returns at most one flaw for each of them.
// unusable is the largest number of them that are damaged in the same unit. A unit is the range that one checksum
// covers. e is nil for replicas.
func (d *data) readBlock(ctx context.Context, b block, e *commonpb.Encoding, members []*member) (flaws []flaw,
	unusable int, err error) {
	readings := make([]*reading, len(members))
	for i, m := range members {
		readings[i] = &reading{member: m}
	}
	for len(d.buffers) < len(members) { // later blocks reuse the buffers
		d.buffers = append(d.buffers, make([]byte, cellSize))
	}
	whole := newStripes(b, e, readings) // checks that the pieces of an encoded block fit together
	length := b.length                  // of what each datanode has
	if e != nil {
		length = cellsLength(b, e) + trailerLength(b)
	}
	for offset := uint64(0); offset < length; offset += cellSize {
		size := min(cellSize, length-offset)
		for i, r := range readings {
			d.readChunk(ctx, r, &dnpb.ReadRequest{
				Block: b.message(), Shard: r.shard, Offset: offset, Length: size, Throttled: true,
			}, d.buffers[i])
		}
		whole.add(offset)
		// Progress counts the bytes of the block once: a chunk for each data shard, or one chunk for all replicas.
		if err := d.reportProgress(0, size*uint64(max(e.GetData(), 1))); err != nil {
			return nil, 0, err
		}
	}
	for _, r := range readings {
		if r.crc != r.stored[b.local].Crc32C || len(r.badUnits) > 0 {
			r.fail(r.flaw(KindDamagedCopy, "has bytes that do not match their checksum"))
		}
	}
	flaws = whole.judge()
	for _, r := range readings {
		if r.problem != nil {
			flaws = append(flaws, *r.problem)
		}
	}
	return flaws, damagedTogether(b, e, readings), nil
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

// readChunk reads the next chunk of a copy or piece into r, and records which of its units are damaged or unreadable. A
// unit is the range that one checksum covers.
func (d *data) readChunk(ctx context.Context, r *reading, req *dnpb.ReadRequest, buf []byte) {
	var resp *dnpb.ReadResponse
	err := d.ask(ctx, r.node, func() (err error) {
		resp, r.chunk, err = d.store.Read(ctx, r.node, req, buf)
		return err
	})
	switch {
	case d.silent[r.node.Id] != nil: // ask has given up on this datanode, which says nothing about its bytes
		r.fail(d.silence(r.member))
	case err != nil || uint64(len(r.chunk)) != req.Length:
		r.fail(r.flaw(KindDamagedCopy, "has blocks that cannot be read"))
		for at := uint64(0); at < req.Length; at += unitSize {
			r.badUnits = append(r.badUnits, req.Offset+at)
		}
	default:
		r.crc = updateCRC(r.crc, r.chunk)
		r.findBadUnits(req.Offset, resp.GetChecksums())
		d.report.BytesRead += req.Length
	}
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
	pieces   []*reading

	bytesLeft   uint64   // bytes of the block that are still to come
	crcSoFar    uint32   // of the block
	unitCRC     uint32   // the checksum of the unfinished unit
	trailer     []byte   // as it follows from the data
	trailers    [][]byte // as the pieces have them
	wrongParity map[int]bool
}

func newStripes(b block, e *commonpb.Encoding, pieces []*reading) *stripes {
	if e == nil || len(pieces) != int(e.Data+e.Parity) {
		return &stripes{}
	}
	return &stripes{block: b, encoding: e, pieces: pieces, bytesLeft: b.length, trailers: make([][]byte, len(pieces)),
		wrongParity: map[int]bool{}}
}

// complete reports whether the block is encoded, and all its pieces have been read without a problem so far.
func (s *stripes) complete() bool {
	for _, r := range s.pieces {
		if r.problem != nil {
			return false
		}
	}
	return s.encoding != nil
}

// add takes the chunks that were just read from this offset of the pieces. They are one stripe, whose parity it checks.
func (s *stripes) add(offset uint64) {
	if !s.complete() {
		return
	}
	// A piece consists of one cell for each stripe, followed by a trailer. The trailers are compared at the end.
	trailerOffset := cellsLength(s.block, s.encoding)
	dataShards := int(s.encoding.Data)
	// The first size bytes of each chunk are its cell. size is 0 if the whole chunk belongs to the trailer.
	size := min(cellSize, trailerOffset-min(offset, trailerOffset))
	cells := make([][]byte, len(s.pieces))
	for i, r := range s.pieces {
		s.trailers[i] = append(s.trailers[i], r.chunk[size:]...)
		cells[i] = r.chunk[:size]
		if i < dataShards {
			// Any bytes beyond the end of the block are the padding of the last stripe.
			s.addData(cells[i][:min(size, s.bytesLeft)])
		}
	}
	s.checkParity(cells, size)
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
	// Compute the parity from the data, to find out which parity pieces differ.
	for i := dataShards; i < len(cells); i++ {
		cells[i] = make([]byte, size)
	}
	err = code.Encode(cells)
	for i := dataShards; i < len(cells); i++ {
		if err != nil || !bytes.Equal(cells[i], s.pieces[i].chunk[:size]) {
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
			s.trailer = binary.LittleEndian.AppendUint32(s.trailer, s.unitCRC)
			s.unitCRC = 0
		}
	}
}

// judge runs after the whole block was read. If the data shards do not give the checksum in the metadata, it returns a
// flaw of the block. Otherwise it marks each piece with a wrong parity or trailer as damaged.
func (s *stripes) judge() []flaw {
	if !s.complete() {
		return nil
	}
	if s.crcSoFar != s.crc {
		return []flaw{{ompb.Finding_ERROR, KindLostBlocks, "",
			fmt.Sprintf("its %d data shards give bytes that do not match the checksum in the metadata",
				s.encoding.Data)}}
	}
	// A trailer has the checksums of all units, and then the length and the checksum of the block.
	want := binary.LittleEndian.AppendUint64(s.trailer, s.length)
	want = binary.LittleEndian.AppendUint32(want, s.crc)
	for i, r := range s.pieces {
		if s.wrongParity[i] || !bytes.Equal(s.trailers[i], want) {
			r.fail(r.flaw(KindDamagedCopy, "has pieces that do not fit those of the other shards"))
		}
	}
	return nil
}
