package backup

import (
	"cmp"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
)

const (
	// pieceSize is the largest piece of a block.
	pieceSize = 8 << 20
	// packSize is the largest pack: three whole pieces, with the checksums of the largest block.
	packSize = 3 * (pieceSize + 32<<10)
	// checksumUnit is the number of bytes that one checksum of a datanode covers.
	checksumUnit = 256 << 10
	// maxPiecesPerRun limits a run, so that a piece is found quickly.
	maxPiecesPerRun = 256
)

// piece is a part of a block. If the block has several checksum units, each of its pieces is stored
// with the checksums of the whole block in front.
type piece struct {
	container, local uint64
	blockLength      uint64
	number           uint64 // within the block
}

func pieceCount(blockLength uint64) uint64 { return (blockLength + pieceSize - 1) / pieceSize }

func (p piece) length() uint64 { return min(pieceSize, p.blockLength-p.number*pieceSize) }

func (p piece) sumsLength() uint64 {
	if p.blockLength <= checksumUnit {
		return 0
	}
	return 4 * ((p.blockLength + checksumUnit - 1) / checksumUnit)
}

func (p piece) storedSize() uint64 { return p.sumsLength() + p.length() }

// appendPiece records in a pack's index that the piece p of a block comes next in the pack file. count is the number of
// pieces before it. Pieces must be appended in order, because each block id (p.local) is stored as the difference from
// the previous one.
func appendPiece(pack *backuppb.Pack, p wanted, count int) {
	n := len(pack.Runs)
	sameContainer := n > 0 && pack.Runs[n-1].Container == p.container
	// A run describes consecutive pieces of one container. It can only be decoded from its start, so it is kept short.
	if !sameContainer || count%maxPiecesPerRun == 0 {
		pack.Runs = append(pack.Runs,
			&backuppb.Run{Container: p.container, First: p.local, Last: p.local, Offset: pack.Size})
	}
	r := pack.Runs[len(pack.Runs)-1]
	r.Pieces = binary.AppendUvarint(r.Pieces, p.local-r.Last) // the difference takes fewer bytes than the id
	r.Pieces = binary.AppendUvarint(r.Pieces, p.blockLength)
	r.Pieces = binary.AppendUvarint(r.Pieces, p.number)
	r.Crcs = append(r.Crcs, p.crc)
	r.Last = p.local
	r.Size += p.storedSize()
	pack.Size += p.storedSize()
}

// run is a run and its pack.
type run struct {
	*backuppb.Run
	pack *backuppb.Pack
}

// storedPiece is a piece with its position in a pack.
type storedPiece struct {
	piece
	runs     []run // of the container
	runIndex int   // among those
	pack     *backuppb.Pack
	offset   uint64
	crc      *uint32 // of the block; nil if the run has no checksums
}

// Catalog finds the pieces of blocks in packs. It needs about ten bytes of memory per piece.
type Catalog struct {
	packs []*backuppb.Pack
	runs  map[uint64][]run // by container, in the order of their first blocks
}

// NewCatalog returns the catalog of some packs.
func NewCatalog(packs []*backuppb.Pack) *Catalog {
	c := &Catalog{runs: map[uint64][]run{}}
	c.add(packs...)
	return c
}

// add indexes further pack files. Each run of a pack describes some blocks of one container. The runs of a container
// are kept sorted by their first block, so that a lookup can stop early.
func (c *Catalog) add(packs ...*backuppb.Pack) {
	changed := map[uint64]bool{}
	for _, p := range packs {
		for _, r := range p.Runs {
			c.runs[r.Container] = append(c.runs[r.Container], run{r, p})
			changed[r.Container] = true
		}
	}
	for id := range changed {
		slices.SortStableFunc(c.runs[id], func(a, b run) int { return cmp.Compare(a.First, b.First) })
	}
	c.packs = append(c.packs, packs...)
}

// without returns a new catalog that omits the packs for which drop returns true.
func (c *Catalog) without(drop func(*backuppb.Pack) bool) *Catalog {
	return NewCatalog(slices.DeleteFunc(slices.Clone(c.packs), drop))
}

// pieces yields where the backup stores the blocks of a container whose local ids are in the range [first, last]. A
// large block is stored in several pieces, which are yielded separately.
func (c *Catalog) pieces(container, first, last uint64) iter.Seq[storedPiece] {
	return func(yield func(storedPiece) bool) {
		// Each run describes adjacent pieces in one pack file. The runs are sorted by the id of their first block.
		runs := c.runs[container]
		for i, run := range runs {
			if run.First > last {
				return
			}
			if run.Last < first {
				continue
			}
			// Each piece carries the whole list of runs, so that its reader can prefetch from the next run.
			if !yieldFromRun(runs, i, first, last, yield) {
				return
			}
		}
	}
}

// yieldFromRun yields the pieces in runs[index] whose local block ids are in the range [first, last]. It returns false
// if yield asks to stop.
//
// The backup cuts blocks into pieces, and stores the pieces back to back in large files, the packs. A run is the table
// of contents for one stretch of a pack, with three varints for each piece.
func yieldFromRun(runs []run, index int, first, last uint64, yield func(storedPiece) bool) bool {
	run := runs[index]
	stored := storedPiece{
		piece:    piece{container: run.Container, local: run.First},
		runs:     runs, // lets a reader prefetch the pieces that follow
		runIndex: index,
		pack:     run.pack,
		offset:   run.Offset,
	}

	encoded := run.Pieces
	for i := 0; len(encoded) > 0; i++ {
		stored.local += takeUvarint(&encoded) // a block id is encoded as the difference from the previous id
		stored.blockLength = takeUvarint(&encoded)
		stored.number = takeUvarint(&encoded) // which piece of its block this is, counted from 0

		if i < len(run.Crcs) { // an old run has no CRCs
			stored.crc = &run.Crcs[i]
		}

		inRange := first <= stored.local && stored.local <= last
		if inRange && !yield(stored) {
			return false
		}
		stored.offset += stored.storedSize()
	}
	return true
}

// liveBytes returns how many bytes of each pack belong to the blocks in pages. Packs with none of these blocks are
// omitted.
func (c *Catalog) liveBytes(pages []ombackup.BlockPage) map[*backuppb.Pack]uint64 {
	live := map[*backuppb.Pack]uint64{}
	for stored := range c.piecesOfBlocks(pages) {
		live[stored.pack] += stored.storedSize()
	}
	return live
}

// takeUvarint removes a number from the start of encoded, and returns it.
func takeUvarint(encoded *[]byte) uint64 {
	value, n := binary.Uvarint(*encoded)
	*encoded = (*encoded)[n:]
	return value
}

// piecesOfBlocks looks up a list of blocks in the backup, which stores each block in one or more pieces. It yields
// every piece that it finds, together with the block from the list.
func (c *Catalog) piecesOfBlocks(pages []ombackup.BlockPage) iter.Seq2[storedPiece, ombackup.Block] {
	compareID := func(block ombackup.Block, local uint64) int { return cmp.Compare(block.Local, local) }
	return func(yield func(storedPiece, ombackup.Block) bool) {
		for _, page := range pages {
			// A page holds blocks of one container, sorted by id. Scan that range of ids, and skip unlisted blocks.
			blocks := page.Blocks()
			firstID := blocks[0].Local
			lastID := blocks[len(blocks)-1].Local
			for stored := range c.pieces(page.Container, firstID, lastID) {
				i, isListed := slices.BinarySearchFunc(blocks, stored.local, compareID)
				if isListed && !yield(stored, blocks[i]) {
					return
				}
			}
		}
	}
}

// find returns where the backup stores one piece of a block. number counts the pieces of that block from 0.
func (c *Catalog) find(container, local, number uint64) (storedPiece, bool) {
	for stored := range c.pieces(container, local, local) { // a range of one block
		if stored.number == number {
			return stored, true
		}
	}
	return storedPiece{}, false
}

// Has reports whether all pieces of a block are in the packs.
func (c *Catalog) Has(container, local, length uint64) bool {
	for n := range pieceCount(length) {
		if _, ok := c.find(container, local, n); !ok {
			return false
		}
	}
	return true
}
