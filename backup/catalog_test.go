package backup

import (
	"bufio"
	"bytes"
	"testing"

	"pgregory.net/rapid"

	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// listOf returns om's list of blocks, in containers of a million. length returns 0 for a block that does not exist.
func listOf(t rapid.TB, n int, length func(i int) uint64) []ombackup.BlockPage {
	var list bytes.Buffer
	err := ombackup.WriteBlocks(&list, func(yield func(uint64, *ompb.ContainerBlock) bool) {
		for i := range n {
			if l := length(i); l > 0 && !yield(uint64(1+i/1e6), &ompb.ContainerBlock{Local: 1<<50 + uint64(i), Length: l}) {
				return
			}
		}
	})
	pages, readErr := ombackup.ReadBlocks(bufio.NewReader(&list))
	if err != nil {
		t.Fatalf("writing the list: got error %v, want none", err)
	}
	if readErr != nil {
		t.Fatalf("reading the list: got error %v, want none", readErr)
	}
	return pages
}

// addLacking adds packs as a round does, and calls note before it adds a piece.
func addLacking(c *Catalog, pages []ombackup.BlockPage, note func(piece, *backuppb.Pack)) {
	var packs []*backuppb.Pack
	for plan := range planPacks(c.lacking(drain(pages), nil), packSize) {
		pack := &backuppb.Pack{}
		for i, p := range plan {
			note(p.piece, pack)
			appendPiece(pack, p, i)
		}
		packs = append(packs, pack)
	}
	c.add(packs...)
}

// TestCatalog adds blocks in any order of their ids, and compares the catalog with a map.
func TestCatalog(t *testing.T) {
	type where struct {
		pack   *backuppb.Pack
		offset uint64
	}
	sizes := rapid.SampledFrom([]uint64{
		1, 1, 1, 4 << 10, checksumUnit, checksumUnit + 1, pieceSize, pieceSize + 1, 5*pieceSize - 1,
	})
	rapid.Check(t, func(t *rapid.T) {
		lengths := rapid.SliceOfN(sizes, 1, 600).Draw(t, "lengths")
		c, want := NewCatalog(nil), map[piece]where{}
		for _, step := range []int{rapid.IntRange(2, 5).Draw(t, "step"), 1} {
			addLacking(c, listOf(t, len(lengths), func(i int) uint64 { return lengths[i] * uint64(max(0, 1-i%step)) }),
				func(p piece, pack *backuppb.Pack) {
					_, twice := want[p]
					if twice {
						t.Fatalf("%+v is sent twice, want once", p)
					}
					if pack.Size+p.storedSize() > packSize {
						t.Fatalf("size of the pack with %+v: got %v, want at most %v",
							p, pack.Size+p.storedSize(), packSize)
					}
					want[p] = where{pack, pack.Size}
				})
		}
		for p, w := range want {
			at, ok := c.find(p.container, p.local, p.number)
			if !ok {
				t.Fatalf("the catalog lacks %+v", p)
			}
			if at.piece != p {
				t.Fatalf("found %+v, want %+v", at.piece, p)
			}
			if got := (where{at.pack, at.offset}); got != w {
				t.Fatalf("%+v is at %+v, want %+v", p, got, w)
			}
		}
		for i, length := range lengths {
			local := 1<<50 + uint64(i)
			if !c.Has(1, local, length) {
				t.Fatalf("the catalog lacks block %d of %d bytes", i, length)
			}
			if c.Has(2, local, length) {
				t.Fatalf("block %d is found in container 2, want only container 1", i)
			}
			if c.Has(1, local, length+pieceSize) {
				t.Fatalf("block %d is found with %d bytes, want only %d", i, length+pieceSize, length)
			}
		}
	})
}
