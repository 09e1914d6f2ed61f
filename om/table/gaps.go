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
// Invariant: a gap with emptyAt = i has no row in any state from index i on. The view at i has found none, and each
// later commit has shortened the gap to end at the first row that it wrote there, before that state could be read.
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
	from, to     string
	watchedSince uint64 // the commits after this index have shortened it
	emptyAt      uint64 // 0: not confirmed
	recorded     time.Time
}

// gaps are the latest ranges in which a view has passed many tombstones and found no row.
type gaps struct {
	mu    sync.RWMutex
	index uint64 // of the last commit
	list  []gap
}

// around looks up the gap that contains key, so that a scan can jump over it. A gap is a range of row keys with only
// deleted rows. index is the raft index of the scan's view. If no gap is known, both results are key.
func (g *gaps) around(key []byte, index uint64) (from, to []byte) {
	from = key
	to = key
	g.mu.RLock()
	defer g.mu.RUnlock()
	for _, e := range g.list {
		// A gap holds from the index emptyAt on. With 0, no view has confirmed it yet.
		isEmpty := e.emptyAt != 0 && e.emptyAt <= index
		reachesFurther := e.from <= string(key) && e.to > string(to)
		if isEmpty && reachesFurther {
			from = []byte(e.from)
			to = []byte(e.to)
		}
	}
	return from, to
}

// record remembers a gap, a range of row keys that later scans can skip: a view at viewIndex has found only deleted
// rows in [from, to).
//
// If there have been commits since the view began, they may have written into the range. The gap is then recorded as
// unconfirmed, and scans do not use it until a later view has found it empty too.
func (g *gaps) record(from, to string, viewIndex uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.confirmExisting(from, to, viewIndex) {
		return
	}

	lastCommitIndex := g.index
	added := gap{from: from, to: to, watchedSince: lastCommitIndex, recorded: time.Now()}
	if viewIndex == lastCommitIndex {
		added.emptyAt = viewIndex // confirmed, because the view has missed no commit
	}

	oldestToDrop := max(len(g.list)+1-maxGaps, 0)
	g.list = append(g.list[oldestToDrop:], added)
}

// confirmExisting confirms that an earlier recorded gap has no rows, after a view at viewIndex has found none in
// [from, to). It reports whether there was a gap to confirm. The caller holds g.mu.
func (g *gaps) confirmExisting(from, to string, viewIndex uint64) bool {
	for i := range g.list {
		known := &g.list[i]
		isConfirmed := known.emptyAt != 0
		beginsInRange := from <= known.from && known.from < to
		if isConfirmed || !beginsInRange {
			continue
		}

		// The view has seen all commits up to viewIndex, and gaps.commit has applied all commits after watchedSince to
		// the gap. Together, the two must cover every commit.
		if known.watchedSince <= viewIndex {
			known.to = min(known.to, to)
			known.emptyAt = viewIndex
			return true
		}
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
	g.index = index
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

// seekLiveRow moves badger's iterator of a view to the first row at or after key.
func (i *Iter) seekLiveRow(key []byte) {
	from, to := i.t.db.gaps.around(key, i.t.index)
	i.it.Seek(to)
	i.skipTombstones(from)
}

// skipVersions moves badger's iterator past all versions of the current row key. It sets i.afterSkipped to the smallest
// possible key after that row key, which tells the caller where a following range of deleted rows would begin.
func (i *Iter) skipVersions() {
	// badger's key is valid only until the iterator moves, so copy it. The buffer is reused to avoid an allocation.
	key := append(i.afterSkipped[:0], i.it.Item().Key()...)
	i.afterSkipped = append(key, 0)

	// Most rows have few versions, and a few steps cost less than a seek.
	for range i.t.db.walk.seekAfter {
		i.it.Next()
		if !i.it.Valid() || !bytes.Equal(i.it.Item().Key(), key) {
			return
		}
	}
	i.it.Seek(i.afterSkipped)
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
	if i.it.Valid() {
		gapEnd = i.it.Item().Key()
	}
	db.gaps.record(gapStart, string(gapEnd), i.t.index)
}

// jumpOverKnownGap moves badger's iterator to the end of the gap that it is in, if any. A gap is a range of row keys in
// which an earlier scan has found only deleted rows.
func (i *Iter) jumpOverKnownGap() {
	key := i.it.Item().Key()
	_, gapEnd := i.t.db.gaps.around(key, i.t.index)
	isInGap := !bytes.Equal(gapEnd, key) // outside a gap, around returns the key itself
	if isInGap {
		i.it.Seek(gapEnd)
	}
}

func (i *Iter) atTombstone() bool { return i.it.Valid() && i.it.Item().IsDeletedOrExpired() }
