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
	checkpointHeaderSize = 48
	rowSize              = 24
	maxIndexFile         = 4 << 30
)

// The header of a checkpoint begins with a format.Preamble. The other fields follow at these offsets.
const (
	checkpointPreambleSize = 16

	checkpointContainerAt = 16
	checkpointSaltAt      = 24
	checkpointCoveredAt   = 32
	checkpointStateAt     = 40
)

var checkpointPreamble = format.Preamble{Of: "an index checkpoint", Magic: "mOzIndx\n", Version: 1}

// checkpoint is the header of an .idx file.
type checkpoint struct {
	format.FileHeader
	covered int64 // the checkpoint reflects the log up to this offset
	state   dnpb.ContainerState
}

// seal completes the content of a checkpoint file by filling in its header, and returns it. file must consist of
// checkpointHeaderSize blank bytes, followed by all the rows.
func (c *checkpoint) seal(file []byte) []byte {
	le := binary.LittleEndian
	le.PutUint64(file[checkpointContainerAt:], c.Container)
	le.PutUint64(file[checkpointSaltAt:], c.Salt)
	le.PutUint64(file[checkpointCoveredAt:], uint64(c.covered))
	le.PutUint32(file[checkpointStateAt:], uint32(c.state))
	// The preamble at the start of the file is written last, because it holds the checksum of everything else.
	return checkpointPreamble.Put(file)
}

// parseCheckpointHeader decodes the header of a checkpoint file, without verifying it.
func parseCheckpointHeader(header []byte) (c checkpoint) {
	le := binary.LittleEndian
	c.Container = le.Uint64(header[checkpointContainerAt:])
	c.Salt = le.Uint64(header[checkpointSaltAt:])
	c.covered = int64(le.Uint64(header[checkpointCoveredAt:]))
	c.state = dnpb.ContainerState(le.Uint32(header[checkpointStateAt:]))
	return c
}

// appendRows appends the rows to b, encoded as in a checkpoint file.
func appendRows(b []byte, rows ...row) []byte {
	le := binary.LittleEndian
	for _, r := range rows {
		b = le.AppendUint64(b, r.blockID)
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
	if size < checkpointHeaderSize || (size-checkpointHeaderSize)%rowSize != 0 {
		return checkpoint{}, fmt.Errorf("%w: index checkpoint of %d bytes", format.ErrInvalid, size)
	}
	header := make([]byte, checkpointHeaderSize)
	if err := format.ReadFull(f, header, 0); err != nil {
		return checkpoint{}, err
	}
	c := parseCheckpointHeader(header)

	// The preamble holds a checksum of everything after it: the rest of the header, and the rows.
	headerCRC := crc32c.Sum(header[checkpointPreambleSize:])
	fileCRC, isSorted, err := scanCheckpointRows(f, size, headerCRC, visit)
	if err != nil {
		return c, err
	}
	if err := checkpointPreamble.CheckWithCRC(header, fileCRC); err != nil {
		return c, err
	}

	// The checkpoint reflects the log up to the offset c.covered. Replay continues there, so it must be an offset at
	// which a record can begin.
	isRecordOffset := c.covered >= format.FileHeaderSize && c.covered == format.AlignUp(c.covered)
	if !isRecordOffset || !isSorted {
		return c, fmt.Errorf("%w: inconsistent index checkpoint", format.ErrInvalid)
	}
	return c, nil
}

// scanCheckpointRows passes the rows of a checkpoint file to visit, page by page. It returns headerCRC extended over
// the rows, and whether the rows are sorted by block id.
func scanCheckpointRows(f io.ReaderAt, fileSize int64, headerCRC uint32,
	visit pageVisitor) (crc uint32, isSorted bool, err error) {
	const readSize = 32 * pageBytes
	buf := make([]byte, min(fileSize, readSize))
	crc = headerCRC
	isSorted = true
	previousID := uint64(0)

	for off := int64(checkpointHeaderSize); off < fileSize; off += readSize {
		chunk := buf[:min(readSize, fileSize-off)]
		if err := format.ReadFull(f, chunk, off); err != nil {
			return 0, false, err
		}
		crc = crc32c.Combine(crc, crc32c.Sum(chunk), int64(len(chunk)))

		for encodedRow := range slices.Chunk(chunk, rowSize) {
			blockID := binary.LittleEndian.Uint64(encodedRow) // the first field of a row
			if blockID < previousID {
				isSorted = false
			}
			previousID = blockID
		}
		for page := range slices.Chunk(chunk, pageBytes) {
			visit(page)
		}
	}
	return crc, isSorted, nil
}
