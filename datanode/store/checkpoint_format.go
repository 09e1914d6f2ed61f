// This file encodes and parses checkpoints. The package comment specifies their bytes.

package store

import (
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

const (
	indexHeader  = 48
	rowSize      = 24
	maxIndexFile = 4 << 30
)

var checkpointPreamble = format.Preamble{Of: "an index checkpoint", Magic: "mOzIndx\n", Version: 1}

// checkpoint is the header of an .idx file.
type checkpoint struct {
	format.FileHeader
	covered int64
	state   dnpb.ContainerState
}

// seal writes the header to the first indexHeader bytes of a file, whose rows are complete.
func (c *checkpoint) seal(file []byte) []byte {
	le := binary.LittleEndian
	le.PutUint64(file[16:], c.Container)
	le.PutUint64(file[24:], c.Salt)
	le.PutUint64(file[32:], uint64(c.covered))
	le.PutUint32(file[40:], uint32(c.state))
	return checkpointPreamble.Put(file)
}

// appendRows appends the rows to b, encoded as in a checkpoint file.
func appendRows(b []byte, rows ...row) []byte {
	le := binary.LittleEndian
	for _, r := range rows {
		b = le.AppendUint64(b, r.local)
		b = le.AppendUint64(b, r.location)
		b = le.AppendUint32(b, r.length)
		b = le.AppendUint32(b, r.crc)
	}
	return b
}

// parseRows appends the rows that are encoded in b.
func parseRows(rows []row, b []byte) []row {
	le := binary.LittleEndian
	rows = slices.Grow(rows, len(b)/rowSize)
	for r := range slices.Chunk(b, rowSize) {
		rows = append(rows, row{le.Uint64(r), le.Uint64(r[8:]), le.Uint32(r[16:]), le.Uint32(r[20:])})
	}
	return rows
}

// pageVisitor gets a page of a checkpoint, which is valid during the call, and is not verified yet.
type pageVisitor func(page []byte)

// scanCheckpoint verifies a checkpoint file of size bytes with little memory, and returns its header. visit gets each
// page of rows before the checksum is known, so the caller must discard the rows after an error.
func scanCheckpoint(f io.ReaderAt, size int64, visit pageVisitor) (checkpoint, error) {
	const pagesAtOnce = 32
	if size < indexHeader || (size-indexHeader)%rowSize != 0 {
		return checkpoint{}, fmt.Errorf("%w: index checkpoint of %d bytes", format.ErrInvalid, size)
	}
	le := binary.LittleEndian
	header := make([]byte, indexHeader)
	if err := format.ReadFull(f, header, 0); err != nil {
		return checkpoint{}, err
	}
	c := checkpoint{
		FileHeader: format.FileHeader{Container: le.Uint64(header[16:]), Salt: le.Uint64(header[24:])},
		covered:    int64(le.Uint64(header[32:])),
		state:      dnpb.ContainerState(le.Uint32(header[40:])),
	}
	sum := crc32c.Sum(header[16:]) // the checksum covers everything after the preamble
	previousID := uint64(0)
	isSorted := true
	buf := make([]byte, min(size, pagesAtOnce*pageBytes))
	for off := int64(indexHeader); off < size; off += int64(len(buf)) {
		buf = buf[:min(int64(len(buf)), size-off)]
		if err := format.ReadFull(f, buf, off); err != nil {
			return c, err
		}
		sum = crc32c.Combine(sum, crc32c.Sum(buf), int64(len(buf)))
		for r := range slices.Chunk(buf, rowSize) {
			local := le.Uint64(r)
			isSorted = isSorted && previousID <= local
			previousID = local
		}
		for page := range slices.Chunk(buf, pageBytes) {
			visit(page)
		}
	}
	if err := checkpointPreamble.CheckWithCRC(header, sum); err != nil {
		return c, err
	}
	endsAtRecord := c.covered >= format.FileHeaderSize && c.covered == format.AlignUp(c.covered)
	if !endsAtRecord || !isSorted {
		return c, fmt.Errorf("%w: inconsistent index checkpoint", format.ErrInvalid)
	}
	return c, nil
}
