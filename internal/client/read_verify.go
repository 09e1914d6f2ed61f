package client

import (
	"errors"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// usualUnit is the checksum unit of datanodes. A larger block has several checksums, and the
// first request asks for all of them. If a datanode has a different unit, its response contains
// it, and a second request follows if necessary.
const usualUnit = 256 << 10

// unitList holds the checksums of all units of a block. They were verified against the block's
// CRC32C in om.
type unitList struct {
	unit uint64
	sums []uint32
}

// errNeedList means that the response cannot be verified without the checksums of the whole block.
var errNeedList = errors.New("the block's checksum list is needed")

// piece is a range of a stored block: the bytes from..to.
type piece struct {
	start    uint64 // of block, in the stored bytes of the object
	block    *commonpb.Block
	replicas *ompb.Replicas
	from, to uint64
	err      error // why the block is unknown; then the other fields are empty
}

// encoded reports whether the block is stored in shards.
func (p *piece) encoded() bool { return p.replicas.GetEncoding() != nil }

// verify checks a datanode's response. known is the verified list of unit checksums. If it is nil,
// verify first checks the list in the response against om's checksum of the block. It returns the
// requested range of payload, and the verified list.
func (p *piece) verify(resp *dnpb.ReadResponse, payload []byte, known *unitList) ([]byte, *unitList, error) {
	unit := uint64(resp.GetUnit())
	start := resp.GetPayloadOffset()
	end := resp.GetPayloadOffset() + uint64(len(payload))
	switch {
	case resp.GetBlockLength() != p.block.GetBlockLength():
		return nil, nil, ozerr.New(ozerr.ChecksumMismatch, "the replica has %d bytes, not %d", resp.GetBlockLength(),
			p.block.GetBlockLength())
	case start > p.from, end < p.to, !isWholeUnits(start, end, unit, p.block.GetBlockLength()):
		return nil, nil, ozerr.New(ozerr.ChecksumMismatch, "asked for bytes %d to %d, got %d to %d in units of %d",
			p.from, p.to, start, end, unit)
	}
	if known == nil || known.unit != unit {
		list, err := p.verifiedList(resp)
		if err != nil {
			return nil, nil, err
		}
		known = list
	}
	sums := known.sums[start/unit:]
	for rest := payload; len(rest) > 0; sums = sums[1:] {
		n := min(uint64(len(rest)), unit)
		if crc32c.Sum(rest[:n]) != sums[0] {
			return nil, nil, ozerr.New(ozerr.ChecksumMismatch,
				"bytes differ from their checksum in the unit %d before the end", len(sums))
		}
		rest = rest[n:]
	}
	return payload[p.from-start : p.to-start], known, nil
}

// isWholeUnits reports whether the bytes [start, end) are whole checksum units of a block. Its last unit may be short.
func isWholeUnits(start, end, unit, blockLength uint64) bool {
	if unit == 0 || end > blockLength {
		return false
	}
	endsUnit := end%unit == 0 || end == blockLength
	return start%unit == 0 && endsUnit
}

// verifiedList returns the unit checksums in a datanode's response, once they can be trusted: they must cover the whole
// block, and combine to the CRC32C that om has for it.
func (p *piece) verifiedList(resp *dnpb.ReadResponse) (*unitList, error) {
	unit := uint64(resp.GetUnit())
	length := p.block.GetBlockLength()
	sums := resp.GetChecksums()
	switch units := (length + unit - 1) / unit; {
	case uint64(len(sums)) < units:
		return nil, errNeedList
	case uint64(len(sums)) > units:
		return nil, ozerr.New(ozerr.ChecksumMismatch, "%d checksums for %d units", len(sums), units)
	}
	if crc32c.Whole(sums, int64(unit), int64(length)) != p.block.GetCrc32C() {
		return nil, ozerr.New(ozerr.ChecksumMismatch, "the replica's checksums are not those of the block")
	}
	return &unitList{unit: unit, sums: sums}, nil
}

// payloadSize returns the size of the response, which consists of whole units.
func (p *piece) payloadSize() int {
	from := p.from / usualUnit * usualUnit
	to := min((p.to+usualUnit-1)/usualUnit*usualUnit, p.block.GetBlockLength())
	return int(to - from)
}
