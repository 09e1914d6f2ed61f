package store

import (
	"cmp"
	"slices"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
)

// row is the index entry of a block, 24 bytes.
type row struct {
	blockID  uint64
	location uint64 // see the package comment
	length   uint32
	crc      uint32
}

func newRow(local uint64, off int64, whole bool, length uint64, crc uint32) row {
	r := row{blockID: local, location: uint64(off), length: uint32(length), crc: crc}
	if whole {
		r.location |= 1
	}
	return r
}

func (r row) deleted() bool { return r.location == 0 }
func (r row) exists() bool  { return !r.deleted() }
func (r row) whole() bool   { return r.location&1 != 0 }
func (r row) off() int64    { return int64(r.location &^ 7) }

// index has the totals of a container, and a sorted list of rows. Block ids are assigned in ascending ranges, so an
// insert moves few rows. It is not safe for concurrent use, and never reads the disk.
//
// Invariant: if stored is not nil, a block that is not in rows has its row there. So container.pinRows must precede any
// change of such a block. The blocks in quarantine are always in rows.
type index struct {
	rows    []row
	stored  *storedIndex // nil until the container has a checkpoint
	deleted uint64       // number of rows of deleted blocks
	isShard bool         // of a shard: the digest leaves out the checksums, which differ between shards
	blocks  uint64       // live
	bytes   uint64       // of live blocks
	content uint64       // digest of the live blocks
	// quarantined are blocks that are kept but do not count as live, with the Unix time at
	// which they were put in quarantine; nil if there are none.
	quarantined map[uint64]int64
}

// digest returns the digest of a block. The sum of all is the digest of a container's
// content, which om compares between replicas of all versions, so it must never change. It
// is the finalizer of SplitMix64, applied to the id, and again together with length and
// checksum.
func (r row) digest() uint64 {
	return mix(mix(r.blockID) ^ (uint64(r.length)<<32 | uint64(r.crc)))
}

func mix(z uint64) uint64 {
	z += 0x9e3779b97f4a7c15
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// digestOf returns what a block contributes to the digest of the content.
func (x *index) digestOf(r row) uint64 {
	if x.isShard {
		r.crc = 0 // so that all shards of a container have the same digest
	}
	return r.digest()
}

func (x *index) addToTotals(r row) {
	x.blocks++
	x.bytes += uint64(r.length)
	x.content += x.digestOf(r)
}

func (x *index) subtractFromTotals(r row) {
	// The totals can lack a block whose deletion both the checkpoint and the log have lost.
	x.blocks -= min(x.blocks, 1)
	x.bytes -= min(x.bytes, uint64(r.length))
	x.content -= x.digestOf(r)
}

func byBlockID(r row, local uint64) int { return cmp.Compare(r.blockID, local) }

func (x *index) get(local uint64) (row, bool) {
	i, ok := slices.BinarySearchFunc(x.rows, local, byBlockID)
	if !ok {
		return row{}, false
	}
	return x.rows[i], true
}

// put adds a committed block. It does nothing if the id is known: a deleted block must not
// return.
func (x *index) put(r row) {
	i, ok := slices.BinarySearchFunc(x.rows, r.blockID, byBlockID)
	if ok {
		return
	}
	x.rows = slices.Insert(x.rows, i, r)
	x.addToTotals(r)
}

// replace adds a committed block, and returns the row of the block with the same id that it has replaced, if any. It
// does nothing if the id was deleted, because a deleted block must not return.
func (x *index) replace(r row) (old row, replaced bool) {
	i, ok := slices.BinarySearchFunc(x.rows, r.blockID, byBlockID)
	if !ok {
		x.put(r)
		return row{}, false
	}
	old = x.rows[i]
	if old.deleted() {
		return row{}, false
	}
	x.rows[i] = r
	// The totals do not include blocks in quarantine.
	if _, isInQuarantine := x.quarantined[r.blockID]; !isInQuarantine {
		x.subtractFromTotals(old)
		x.addToTotals(r)
	}
	return old, true
}

// quarantine replaces the set of quarantined blocks. startTimes maps each block's id to the Unix time at which its
// quarantine began. Unknown and deleted blocks are ignored.
//
// A block is quarantined if om does not know it, or if it is only a partial copy. Such a block stays in the index, but
// is left out of the totals that are reported to om.
func (x *index) quarantine(startTimes map[uint64]int64) {
	// Release the blocks of the previous set first.
	for blockID := range x.quarantined {
		if r, ok := x.get(blockID); ok && !r.deleted() {
			x.addToTotals(r)
		}
	}
	x.quarantined = nil
	for blockID, startTime := range startTimes {
		r, ok := x.get(blockID)
		if !ok || r.deleted() {
			continue
		}
		x.subtractFromTotals(r)
		if x.quarantined == nil {
			x.quarantined = map[uint64]int64{}
		}
		x.quarantined[blockID] = startTime
	}
}

// remove marks a block as deleted, and returns its previous row. An unknown block is marked too, so that a write that
// arrives after the deletion is refused. wasStored is false if the block was unknown or already deleted.
func (x *index) remove(blockID uint64) (old row, wasStored bool) {
	tombstone := row{blockID: blockID} // a row with nothing but the id
	i, hasRow := slices.BinarySearchFunc(x.rows, blockID, byBlockID)
	if !hasRow {
		x.rows = slices.Insert(x.rows, i, tombstone)
		x.deleted++
		return row{}, false
	}
	old = x.rows[i]
	if old.deleted() {
		return old, false
	}
	if _, isInQuarantine := x.quarantined[blockID]; isInQuarantine {
		delete(x.quarantined, blockID) // the totals do not include blocks in quarantine
	} else {
		x.subtractFromTotals(old)
	}
	x.rows[i] = tombstone
	x.deleted++
	return old, true
}

// length returns the number of rows, wherever they are.
func (x *index) length() int { return int(x.blocks+x.deleted) + len(x.quarantined) }

// hasManyChanges reports whether the rows that a checkpoint would free take nearly a byte for each block.
func (x *index) hasManyChanges() bool {
	const share = 32  // a row of 24 bytes for one block in 32
	const fewest = 32 // rows, or a small container would write a checkpoint for each change
	return len(x.rows)-len(x.quarantined) > max(x.length()/share, fewest)
}

// countAll adds rows to the totals.
func (x *index) countAll(rows []row) {
	for _, r := range rows {
		if r.deleted() {
			x.deleted++
		} else {
			x.addToTotals(r)
		}
	}
}

func localsOf(rows []row) []uint64 {
	locals := make([]uint64, len(rows))
	for i, r := range rows {
		locals[i] = r.blockID
	}
	return locals
}

// between returns the part of sorted rows with ids from first to last.
func between(rows []row, first, last uint64) []row {
	from, _ := slices.BinarySearchFunc(rows, first, byBlockID)
	to, isThere := slices.BinarySearchFunc(rows, last, byBlockID)
	if isThere {
		to++
	}
	return rows[from:to]
}

// merge returns a new sorted list with the rows of two sorted lists. For an id that is in both, newer counts.
func merge(newer, older []row) []row {
	all := make([]row, 0, len(newer)+len(older))
	for _, r := range newer {
		before, isThere := slices.BinarySearchFunc(older, r.blockID, byBlockID)
		all = append(all, older[:before]...)
		all = append(all, r)
		older = older[before:]
		if isThere {
			older = older[1:] // r replaces this row
		}
	}
	return append(all, older...)
}

// builder collects rows in log order and builds an index from them.
type builder struct {
	rows    []row
	isShard bool // see index
}

// add collects a row for each block that a record commits or deletes. A row with nothing but the id is a deletion. The
// error is always nil, and is there for format.Scan.
func (b *builder) add(f format.Found) error {
	switch f.Type {
	case format.Whole, format.Commit:
		b.rows = append(b.rows, newRow(f.Local, f.Off, f.Type == format.Whole, f.BlockLength, f.BlockCRC))
	case format.Delete:
		for _, local := range f.Deleted() {
			b.rows = append(b.rows, row{blockID: local})
		}
	}
	return nil
}

// build returns the index, with one row for each id. If an id has several rows, a deletion wins. Otherwise the latest
// row wins, because a repair has written it in place of bad bytes.
func (b *builder) build() index {
	// CompactFunc keeps the first row of each id, so the winner must come first.
	slices.Reverse(b.rows) // latest first, which the stable sort preserves
	slices.SortStableFunc(b.rows, byIDWithDeletionsFirst)
	x := index{rows: slices.CompactFunc(b.rows, func(a, b row) bool { return a.blockID == b.blockID })}
	x.isShard = b.isShard
	x.countAll(x.rows)
	return x
}

// byIDWithDeletionsFirst orders rows by id. Among the rows of one id, deletions come first.
func byIDWithDeletionsFirst(a, b row) int {
	switch {
	case a.blockID != b.blockID:
		return cmp.Compare(a.blockID, b.blockID)
	case a.deleted() == b.deleted():
		return 0
	case a.deleted():
		return -1
	}
	return 1
}
