package client

import (
	"errors"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// checksumUnit is the checksum unit of datanodes. A larger block has several checksums, and the
// first request asks for all of them. If a datanode has a different unit, its response contains
// it, and a second request follows if necessary.
const checksumUnit = 256 << 10

// blockChecksums holds the checksums of all units of a block. They were verified against the block's
// CRC32C in om.
type blockChecksums struct {
	unit uint64
	sums []uint32
}

// errNeedChecksums means that the response cannot be verified without the checksums of the whole block.
var errNeedChecksums = errors.New("the block's checksum list is needed")

// piece is a range of a stored block: the bytes from..to.
type piece struct {
	start    uint64 // of block, in the stored bytes of the object
	block    *commonpb.Block
	replicas *ompb.Replicas
	from, to uint64
	rangeEnd uint64 // where the reader will stop in this block; 0 if that is unknown
	err      error  // why the block is unknown; then the other fields are empty
}

// encoded reports whether the block is stored in shards.
func (p *piece) encoded() bool { return p.replicas.GetEncoding() != nil }

// verify checks a datanode's response to a read of the piece. The payload consists of whole checksum units, so it may
// be larger than the piece. verify returns just the bytes of the piece.
//
// known holds the block's checksums from an earlier read, or is nil. verify also returns the checksums that it has
// used, for the next read of the same block.
func (p *piece) verify(resp *dnpb.ReadResponse, payload []byte,
	known *blockChecksums) (data []byte, checksums *blockChecksums, err error) {
	blockLength := p.block.GetBlockLength()
	if resp.GetBlockLength() != blockLength {
		return nil, nil, ozerr.New(ozerr.ChecksumMismatch, "the replica has %d bytes, not %d", resp.GetBlockLength(),
			blockLength)
	}
	unitSize := uint64(resp.GetUnit())
	start := resp.GetPayloadOffset()
	end := start + uint64(len(payload))
	coversPiece := start <= p.from && p.to <= end
	if !coversPiece || !isWholeUnits(start, end, unitSize, blockLength) {
		return nil, nil, ozerr.New(ozerr.ChecksumMismatch, "asked for bytes %d to %d, got %d to %d in units of %d",
			p.from, p.to, start, end, unitSize)
	}

	// The known checksums are of no use if they came from a datanode with another unit size.
	if known != nil && known.unit == unitSize {
		checksums = known
	} else if checksums, err = p.verifiedChecksums(resp); err != nil {
		return nil, nil, err
	}
	if err := checksums.check(payload, start); err != nil {
		return nil, nil, err
	}
	return payload[p.from-start : p.to-start], checksums, nil
}

// check compares each unit of payload with its checksum. offset is the position of payload in the block, and must be a
// multiple of the unit size.
func (c *blockChecksums) check(payload []byte, offset uint64) error {
	for i := int(offset / c.unit); len(payload) > 0; i++ {
		length := min(uint64(len(payload)), c.unit) // the last unit of a block may be short
		if crc32c.Sum(payload[:length]) != c.sums[i] {
			unitsFromBlockEnd := len(c.sums) - i
			return ozerr.New(ozerr.ChecksumMismatch,
				"bytes differ from their checksum in the unit %d before the end", unitsFromBlockEnd)
		}
		payload = payload[length:]
	}
	return nil
}

// isWholeUnits reports whether the bytes [start, end) are whole checksum units of a block. Its last unit may be short.
func isWholeUnits(start, end, unit, blockLength uint64) bool {
	if unit == 0 || end > blockLength {
		return false
	}
	endsUnit := end%unit == 0 || end == blockLength
	return start%unit == 0 && endsUnit
}

// verifiedChecksums validates and returns the checksums in a datanode's response. A datanode divides a block into units
// of a fixed size, with one checksum each. Together they must yield the CRC32C that om has for the whole block. If the
// response covers only some units, the error is errNeedChecksums, and the client has to ask for the full list.
func (p *piece) verifiedChecksums(resp *dnpb.ReadResponse) (*blockChecksums, error) {
	unit := uint64(resp.GetUnit())
	length := p.block.GetBlockLength()
	sums := resp.GetChecksums()
	switch units := (length + unit - 1) / unit; {
	case uint64(len(sums)) < units:
		return nil, errNeedChecksums
	case uint64(len(sums)) > units:
		return nil, ozerr.New(ozerr.ChecksumMismatch, "%d checksums for %d units", len(sums), units)
	}
	if crc32c.Whole(sums, int64(unit), int64(length)) != p.block.GetCrc32C() {
		return nil, ozerr.New(ozerr.ChecksumMismatch, "the replica's checksums are not those of the block")
	}
	return &blockChecksums{unit: unit, sums: sums}, nil
}

// widenedSize returns how many bytes a datanode sends in response to a read of the piece.
func (p *piece) widenedSize() int { return responseSize(p.from, p.to, p.block.GetBlockLength()) }

// responseSize returns how many bytes a datanode sends when it is asked for the range [from, to) of storedLength bytes.
// The datanode widens the range to whole checksum units, so that the client can verify it.
func responseSize(from, to, storedLength uint64) int {
	roundedDown := from / checksumUnit * checksumUnit
	roundedUp := (to + checksumUnit - 1) / checksumUnit * checksumUnit
	return int(min(roundedUp, storedLength) - roundedDown)
}
