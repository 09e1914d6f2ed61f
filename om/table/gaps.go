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
	maxGaps = 16
	gapKept = time.Hour // each commit compares its rows with the gaps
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

// record remembers a gap, so that later scans can skip it: the view at index has found no row between from and to. A
// commit after that index may have written into the range. In that case the gap stays unconfirmed (emptyAt is 0) until
// a later view finds it empty too.
func (g *gaps) record(from, to string, index uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for i, e := range g.list {
		// Each commit after e.watchedSince has shortened the gap if necessary. A view that has seen all earlier commits
		// can therefore confirm the gap.
		canConfirm := e.emptyAt == 0 && e.watchedSince <= index
		beginsInRange := from <= e.from && e.from < to
		if canConfirm && beginsInRange {
			g.list[i].to = min(e.to, to)
			g.list[i].emptyAt = index
			return
		}
	}
	e := gap{from: from, to: to, watchedSince: g.index, recorded: time.Now()}
	if index == g.index { // otherwise a later commit may have written into the range
		e.emptyAt = index
	}
	excess := max(len(g.list)+1-maxGaps, 0)
	g.list = append(g.list[excess:], e)
}

// commit shortens each gap so that it ends before the first row that a commit has written into it. A gap is a range of
// row keys that scans skip, because it has only deleted rows. Views at the commit's index must not exist yet.
func (g *gaps) commit(writes map[string][]byte, index uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.index = index
	if len(g.list) == 0 {
		return
	}
	for key, value := range writes {
		if value == nil { // a deletion leaves a gap empty
			continue
		}
		for i := range g.list {
			if e := &g.list[i]; e.from <= key && key < e.to {
				e.to = key
			}
		}
	}
	g.list = slices.DeleteFunc(g.list, func(e gap) bool { return e.from >= e.to || time.Since(e.recorded) > gapKept })
}

// seekInView moves badger's iterator of a view to the first row at or after key.
func (i *Iter) seekInView(key []byte) {
	from, to := i.t.db.gaps.around(key, i.t.index)
	i.it.Seek(to)
	i.passTombstones(from)
}

// passVersions moves badger's iterator to the newest version of the next key, and sets i.passed.
func (i *Iter) passVersions() {
	i.passed = append(append(i.passed[:0], i.it.Item().Key()...), 0) // the smallest key after the current one
	key := i.passed[:len(i.passed)-1]
	// Most rows have few versions, and a few steps cost less than a seek.
	for range i.t.db.walk.seekAfter {
		i.it.Next()
		if !i.it.Valid() || !bytes.Equal(i.it.Item().Key(), key) {
			return
		}
	}
	i.it.Seek(i.passed)
}

// passTombstones moves badger's iterator past deleted rows, to the next live row. A long walk is remembered as a gap,
// which later scans skip. The gap begins at start, so the view must have no row between start and the iterator. The
// iterator must be at the newest version of a key.
func (i *Iter) passTombstones(start []byte) {
	if !i.atTombstone() {
		return
	}
	db := i.t.db
	from := string(start)
	count := 0
	for i.t.err == nil && i.atTombstone() {
		i.passVersions()
		// Now and then, look for a known gap, and jump to its end.
		count++
		if count%db.walk.seekAfter == 0 && i.atTombstone() {
			key := i.it.Item().Key()
			if _, to := db.gaps.around(key, i.t.index); !bytes.Equal(to, key) {
				i.it.Seek(to)
			}
		}
	}
	if count < db.walk.minGap || !i.t.intact() {
		return
	}
	// The walk was long, so remember its range for later views.
	end := After(i.prefix)
	if i.it.Valid() {
		end = i.it.Item().Key()
	}
	db.gaps.record(from, string(end), i.t.index)
}

func (i *Iter) atTombstone() bool { return i.it.Valid() && i.it.Item().IsDeletedOrExpired() }
