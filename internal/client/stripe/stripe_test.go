package stripe

import (
	"bytes"
	"encoding/hex"
	"slices"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestFormat has pieces as they are on disks. They must never change.
func TestFormat(t *testing.T) {
	block, scheme := []byte("123456789"), ompb.Scheme{Data: 2, Parity: 2}
	const trailer = "839206e3" + "0900000000000000" + "839206e3" // the check value of CRC32C is e3069283
	for number, want := range []string{"3132333435", "3637383900", "3f38252e5f", "383d2e236a"} {
		p := Piece{Scheme: scheme, Number: number, Length: 9, Sums: []uint32{crc32c.Sum(block)},
			ReadAt: func(dst []byte, off uint64) error { copy(dst, block[off:]); return nil }}
		got, err := p.Next(int(PieceLength(scheme, 9)))
		if err != nil {
			t.Errorf("piece %d: got %v, want no error", number, err)
		} else if hex.EncodeToString(got) != want+trailer {
			t.Errorf("piece %d: got %x, want %s", number, got, want+trailer)
		}
	}
}

// TestOneDataShard: the parity shards of a single data shard are copies of it.
func TestOneDataShard(t *testing.T) {
	scheme, block := ompb.Scheme{Data: 1, Parity: 3}, []byte("block")
	cells := slices.Collect(slices.Chunk(make([]byte, 4*len(block)), len(block)))
	err := Cut(scheme, [][]byte{block}, len(block), nil, cells)
	if err != nil {
		t.Errorf("Cut: got %v, want no error", err)
	} else if !bytes.Equal(bytes.Join(cells, nil), bytes.Repeat(block, 4)) {
		t.Errorf("got the cells %q, want four times %q", cells, block)
	}
}
