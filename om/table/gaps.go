package table

import (
	"bytes"
	"slices"
	"sync"
	"time"
)

// badger keeps the tombstone of a deleted row until a compaction happens to reach it, and each scan walks over all of
// them: 20 ms for 100,000. It cannot be asked to compact a range. So views remember where such a walk has ended.
// They ask badger for all versions and pass the dead ones themselves, because its iterator reads one row ahead, and
// would walk over the tombstones behind a row before it returns that row.
//
// Invariant: a gap with confirmedAtIndex = i has no row in any state from index i on. The view at i has found none, and
// each later commit has shortened the gap to end at the first row that it wrote there, before that state could be read.
// A gap that is recorded after later commits has missed their rows. It counts only once another view has confirmed it.
//
// Transactions that write never use gaps, so the state machine does not depend on them.

const (
	maxGaps   = 16
	maxGapAge = time.Hour // each commit compares its rows with the gaps
)

// The values of walkLimits outside of tests.
const (
	stepsBeforeSeek    = 32
	minTombstonesInGap = 2000
)

// walkLimits say how many dead entries a view passes one by one.
type walkLimits struct {
	seekAfter int // after so many versions of a row it seeks, and after so many tombstones it looks for a gap
	minGap    int // so many tombstones make a gap
}

// gap is a range of row keys, without its end.
type gap struct {
	from, to         string
	recordedAtIndex  uint64 // the commits after this index have shortened it
	confirmedAtIndex uint64 // 0: not confirmed
	recorded         time.Time
}

// isConfirmed reports whether the gap is known to have no live row, so that scans may skip it.
func (g *gap) isConfirmed() bool { return g.confirmedAtIndex != 0 }

// confirm notes that the gap has no live row at a raft index. Scans at that index or a later one may then skip it.
func (g *gap) confirm(index uint64) { g.confirmedAtIndex = index }

// gaps are the latest ranges in which a view has passed many tombstones and found no row.
type gaps struct {
	mu              sync.RWMutex
	lastCommitIndex uint64
	list            []gap
}

// around looks up the gap that contains key, so that a scan can jump over it. A gap is a range of row keys with only
// deleted rows. scanIndex is the raft index at which the scan reads. If no gap is known, both results are key.
func (g *gaps) around(key []byte, scanIndex uint64) (from, to []byte) {
	from = key
	to = key
	g.mu.RLock()
	defer g.mu.RUnlock()
	for _, known := range g.list {
		// A scan of an older state may still see the rows that were deleted since.
		isEmptyForScan := known.isConfirmed() && known.confirmedAtIndex <= scanIndex
		// Gaps can overlap. Choose the gap that allows the longest jump.
		reachesFurther := known.from <= string(key) && known.to > string(to)
		if isEmptyForScan && reachesFurther {
			from = []byte(known.from)
			to = []byte(known.to)
		}
	}
	return from, to
}

// record remembers that a scan at the raft index scanIndex has found only deleted rows in [from, to). Later scans can
// jump over such a range, which is called a gap.
//
// A commit that ran during the scan may have written into the range unnoticed. In that case the gap stays unconfirmed,
// and is not used until a second scan has found it empty too.
func (g *gaps) record(from, to string, scanIndex uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.confirmExisting(from, to, scanIndex) {
		return // this was the second scan
	}

	added := gap{from: from, to: to, recordedAtIndex: g.lastCommitIndex, recorded: time.Now()}
	if sawAllCommits := scanIndex == g.lastCommitIndex; sawAllCommits {
		added.confirm(scanIndex)
	}

	oldestToDrop := max(len(g.list)+1-maxGaps, 0)
	g.list = append(g.list[oldestToDrop:], added)
}

// confirmExisting uses the result of a scan to confirm one recorded gap, and reports whether it could. The scan has
// read at the raft index scanIndex, and found no live row in [from, to). The caller holds g.mu.
//
// A gap is a range of deleted rows that scans can jump over. It is unconfirmed if rows may have been written into it
// just before it was recorded. Later writes are no danger, because they shrink the gap.
func (g *gaps) confirmExisting(from, to string, scanIndex uint64) bool {
	for i := range g.list {
		known := &g.list[i]
		// Only the start of the gap has to lie in the range. An end beyond the range is cut off below.
		beginsInScannedRange := from <= known.from && known.from < to
		if known.isConfirmed() || !beginsInScannedRange {
			continue
		}
		if scanIndex < known.recordedAtIndex {
			continue // this scan is too old to have seen the writes in question
		}

		known.to = min(known.to, to) // the scan proves nothing beyond its own range
		known.confirm(scanIndex)
		return true // one gap is enough for the next scan to jump over
	}
	return false
}

// commit updates the gaps with the writes of the commit at index. A gap is a range of row keys that scans skip because
// it has only deleted rows. So a gap into which a row is written is cut off before that row.
//
// commit must be called before any view can read at index. Otherwise such a view could skip the new rows.
func (g *gaps) commit(writes map[string][]byte, index uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.lastCommitIndex = index
	if len(g.list) == 0 {
		return
	}

	for key, value := range writes {
		if value == nil { // a deletion adds no row
			continue
		}
		for i := range g.list {
			if known := &g.list[i]; known.from <= key && key < known.to {
				known.to = key
			}
		}
	}

	// Every gap slows down every commit, so forget the old gaps, and those that have shrunk to nothing.
	g.list = slices.DeleteFunc(g.list, func(known gap) bool {
		return known.from >= known.to || time.Since(known.recorded) > maxGapAge
	})
}

// seekLiveRow moves badger's iterator to the first row at or after key that is not deleted.
func (i *Iter) seekLiveRow(key []byte) {
	// If key lies in a known range of deleted rows (a gap), jump to its end. Otherwise both bounds equal key.
	gapStart, gapEnd := i.t.db.gaps.around(key, i.t.index)
	i.badgerIter.Seek(gapEnd)

	// More deleted rows may follow. They continue the same gap.
	i.skipTombstones(gapStart)
}

// nextLiveRow moves badger's iterator from the current row to the next row that is not deleted.
func (i *Iter) nextLiveRow() {
	afterCurrentRow := i.skipVersions()
	i.skipTombstones(afterCurrentRow)
}

// skipVersions moves badger's iterator past all versions of the current row. It returns the successor of that row's
// key, which is the smallest possible key after it. The result is valid until the next call.
func (i *Iter) skipVersions() (successor []byte) {
	// Copy the key, because badger's slice is valid only until the iterator moves. The successor is the key plus a zero
	// byte, so one reused buffer can hold both.
	key := append(i.successorKey[:0], i.badgerIter.Item().Key()...)
	i.successorKey = append(key, 0)

	// Most rows have few versions, and a few steps cost less than a seek.
	for range i.t.db.walk.seekAfter {
		i.badgerIter.Next()
		if !i.badgerIter.Valid() || !bytes.Equal(i.badgerIter.Item().Key(), key) {
			return i.successorKey
		}
	}
	i.badgerIter.Seek(i.successorKey)
	return i.successorKey
}

// skipTombstones moves badger's iterator past deleted rows, to the next live row. If there are many, it records their
// range as a gap, which later scans can jump over.
//
// The iterator must be at the newest version of a row. emptyFrom is where the gap would begin: the caller knows that
// there is no live row between that key and the iterator.
func (i *Iter) skipTombstones(emptyFrom []byte) {
	if !i.atTombstone() {
		return
	}
	db := i.t.db
	gapStart := string(emptyFrom) // a copy, because skipVersions may overwrite the caller's buffer

	skipped := 0
	for i.t.err == nil && i.atTombstone() {
		i.skipVersions()
		skipped++
		// Now and then, see whether an earlier scan has already found the end of these deleted rows.
		if skipped%db.walk.seekAfter == 0 && i.atTombstone() {
			i.jumpOverKnownGap()
		}
	}

	if skipped < db.walk.minGap {
		return
	}
	if !i.t.checkHealthy() { // after a read error, the range may only have looked empty
		return
	}
	gapEnd := After(i.prefix) // if no live row follows, the gap reaches to the end of the scanned range
	if i.badgerIter.Valid() {
		gapEnd = i.badgerIter.Item().Key()
	}
	db.gaps.record(gapStart, string(gapEnd), i.t.index)
}

// jumpOverKnownGap moves badger's iterator to the end of the gap that it is in, if any. A gap is a range of row keys in
// which an earlier scan has found only deleted rows.
func (i *Iter) jumpOverKnownGap() {
	key := i.badgerIter.Item().Key()
	_, gapEnd := i.t.db.gaps.around(key, i.t.index)
	isInGap := !bytes.Equal(gapEnd, key) // outside a gap, around returns the key itself
	if isInGap {
		i.badgerIter.Seek(gapEnd)
	}
}

func (i *Iter) atTombstone() bool {
	return i.badgerIter.Valid() && i.badgerIter.Item().IsDeletedOrExpired()
}
