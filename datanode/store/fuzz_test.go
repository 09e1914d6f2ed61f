package store

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// FuzzParseCheckpoint: every accepted checkpoint can be written and read again, and no input
// causes a panic. With seal, the input gets the right checksum, so that the other checks are
// reached.
func FuzzParseCheckpoint(f *testing.F) {
	good := checkpoint{
		Container: 7, Salt: 9, covered: format.FileHeaderSize, state: dnpb.ContainerState_CLOSED,
	}
	encode := func(c checkpoint, rows ...row) []byte {
		return c.seal(appendRows(make([]byte, checkpointHeaderSize), rows...))
	}
	rewrite := func(b []byte) ([]byte, error) {
		var rows []row
		c, err := scanCheckpoint(bytes.NewReader(b), int64(len(b)), func(page []byte) { rows = parseRows(rows, page) })
		return encode(c, rows...), err
	}
	file := encode(good, newRow(1, 64, true, 10, 11), row{blockID: 2})
	for _, seal := range []bool{false, true} {
		f.Add(bytes.Clone(file), seal)
		f.Add(bytes.Clone(file)[:checkpointHeaderSize], seal)
		f.Add([]byte{}, seal)
	}
	f.Fuzz(func(t *testing.T, b []byte, seal bool) {
		if seal && len(b) >= checkpointHeaderSize {
			binary.LittleEndian.PutUint32(b[12:], crc32c.Sum(b[16:]))
		}
		once, err := rewrite(b)
		if err != nil {
			return
		}
		again, err := rewrite(once)
		if err != nil {
			t.Fatalf("accepted, then written again: got error %v, want none", err)
		}
		if !bytes.Equal(again, once) {
			t.Fatalf("accepted, then written again: got %x, want %x", again, once)
		}
	})
}
