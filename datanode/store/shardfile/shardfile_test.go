package shardfile_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/datanode/store/shardfile"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
)

// build returns the file of the first shard of 4+2, whose bytes are zeros.
func build(shardLen uint64, blocks ...shardfile.Block) []byte {
	h, shard := shardfile.Header{Container: 1, Epoch: 2, Data: 4, Parity: 2, ShardLen: shardLen}, make([]byte, shardLen)
	var index shardfile.Builder
	for _, b := range blocks {
		index.Add(b, make([]uint32, (b.Length+format.Unit-1)/format.Unit))
	}
	meta := index.Finish(&h, slices.Repeat([][]uint32{crc32c.Units(nil, shard, format.Unit)}, 6))
	return slices.Concat(h.Encode(), shard, meta)
}

func verify(file []byte) (shardfile.Header, *shardfile.Index, error) {
	return shardfile.Verify(bytes.NewReader(file), uint64(len(file)), func(int) error { return nil })
}

func TestIndex(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var blocks []shardfile.Block
	var last shardfile.Block
	for row := range 200 {
		last = shardfile.Block{
			Local: last.Local + 2 + rng.Uint64N(1<<rng.UintN(50)), Offset: last.End() + rng.Uint64N(2), Length: rng.Uint64N(50),
			CRC: rng.Uint32(), Row: row,
		}
		blocks = append(blocks, last)
	}
	_, x, err := verify(build(4096, blocks...))
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range blocks {
		if got, ok := x.Find(want.Local); !ok || got != want {
			t.Fatalf("found %v, want %v", got, want)
		}
		if got, ok := x.Find(want.Local + 1); ok {
			t.Fatalf("found %v", got)
		}
		if got := slices.Collect(x.After(want.Local)); !slices.Equal(got, blocks[i+1:]) {
			t.Fatalf("%d blocks after row %d", len(got), i)
		}
	}
	if got, ok := x.Find(0); ok {
		t.Fatalf("found %v", got)
	}
}

func TestBoundaries(t *testing.T) {
	h, x, err := verify(build(4096, shardfile.Block{Local: 3, Length: 10}, shardfile.Block{Local: 5, Offset: 10, Length: 9000},
		shardfile.Block{Local: 8, Offset: 9010, Length: 3278}))
	if err != nil {
		t.Fatal(err)
	}
	first, continued := x.Boundaries(h)
	if !slices.Equal(first, []uint64{3, 8, 8, math.MaxUint64}) || !slices.Equal(continued, []uint64{0, 5, 5, 0}) {
		t.Errorf("first blocks %v, continued blocks %v", first, continued)
	}
}

func TestEveryByteIsVerified(t *testing.T) {
	file := build(4096, shardfile.Block{Local: 1, Length: 100}, shardfile.Block{Local: 9, Offset: 100, Length: 5000})
	for i := range file {
		file[i] ^= 0x10
		if _, _, err := verify(file); !errors.Is(err, format.ErrInvalid) {
			t.Fatalf("byte %d is changed: %v", i, err)
		}
		file[i] ^= 0x10
		if _, _, err := verify(file[:i]); !errors.Is(err, format.ErrInvalid) {
			t.Fatalf("cut at %d: %v", i, err)
		}
	}
}

// FuzzShard parses shards whose headers and indexes have the right checksums, but any content.
func FuzzShard(f *testing.F) {
	file := build(128<<10, shardfile.Block{Local: 1, Length: 100}, shardfile.Block{Local: 9, Offset: 200, Length: 300_000})
	f.Add(file[16:80], file[shardfile.HeaderSize+128<<10:])
	f.Fuzz(func(t *testing.T, fields, meta []byte) {
		page := slices.Clone(file[:shardfile.HeaderSize])
		copy(page[16:], fields)
		binary.LittleEndian.PutUint32(page[12:], crc32c.Sum(page[16:]))
		h, err := shardfile.ParseHeader(page)
		if err != nil || h.ShardLen > 1<<20 || h.IndexLen > uint64(len(meta)) {
			return
		}
		h.IndexCRC, h.MetaCRC = crc32c.Sum(meta[:h.IndexLen]), crc32c.Sum(meta)
		shard := slices.Concat(h.Encode(), make([]byte, h.ShardLen), meta)
		_, _, _ = verify(shard)
		_, x, err := shardfile.Load(bytes.NewReader(shard), uint64(len(shard)))
		if err != nil {
			return
		}
		for b := range x.After(0) {
			if found, ok := x.Find(b.Local); !ok || found != b || b.End() > uint64(h.Data)*h.ShardLen {
				t.Fatalf("row %v is found as %v", b, found)
			}
			_, _ = shardfile.BlockSums(bytes.NewReader(shard), h, b)
		}
		if first, _ := x.Boundaries(h); len(first) != h.Data || !slices.IsSorted(first) {
			t.Fatalf("first blocks %v", first)
		}
	})
}
