// This file decides which past versions of a bucket are evicted before its undo window ends, and in which order.
//
// A bucket's originals are the versions that it held just before its first removal in the last 24 hours.
// They amount to at most one copy of the bucket's content, no matter how often the content is rewritten.
//
// Invariant: originals that are older than a day, and versions that a snapshot shows, are never evicted.

package history

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// demand is an amount of history that has to be evicted.
type demand struct {
	where          string // where space is short, or "" if a budget is exceeded
	countsVersions bool   // left counts past versions rather than bytes
	left           uint64
	freed          uint64 // bytes, so far
}

func (d *demand) measure(objects, bytes uint64) uint64 {
	if d.countsVersions {
		return objects
	}
	return bytes
}

// pass selects the past versions that one scan of a bucket's removals evicts.
type pass struct {
	maxLife            time.Duration // only versions with a shorter lifetime; 0 means no limit
	alsoUndone         bool          // also what an administrator's undo has replaced
	alsoYoungOriginals bool          // also originals, if they are younger than a day
}

// ledger holds the progress of eviction in one bucket. It is kept in memory, so a new leader starts over.
type ledger struct {
	pins    uint64          // the sum of the pinned indexes; the ledger is reset when the sum changes
	resume  map[pass][]byte // the removal at which each pass resumes; skipped versions are not revisited
	survey  survey
	evicted uint64 // the bytes that evictions have freed
}

// ledgerOf returns the progress of eviction in a bucket. It starts over when the snapshots or forks change, because
// versions that were skipped for their sake may have become evictable.
func (s *Service) ledgerOf(b bucket) *ledger {
	// The sum of the pinned raft indexes serves as a cheap fingerprint of the snapshots and forks.
	var pins uint64
	for _, index := range b.Pins {
		pins += index
	}
	if l := s.ledgers[b.id]; l == nil || l.pins != pins {
		s.ledgers[b.id] = &ledger{pins: pins, resume: map[pass][]byte{}}
	}
	return s.ledgers[b.id]
}

// evictUnprotected evicts past versions of a bucket, the short-lived ones first. It spares the originals, which the
// bucket had before its first removal of the last day, and what is needed to reverse an administrator's undo. stop is
// true after a full page or once the demand is met, and false if nothing is left to evict.
func (s *Service) evictUnprotected(ctx context.Context, a agenda, b bucket, d *demand) (stop bool, err error) {
	for _, life := range []time.Duration{time.Minute, time.Hour} {
		if stop, err = s.thin(ctx, a, b, pass{maxLife: life}, d); stop || err != nil {
			return stop, err
		}
	}
	// What was removed more than a day ago, or has left the window, goes before the recent, long-lived versions.
	if old := max(a.dayAgo, b.expiredUpTo); b.nextRemoval != 0 && b.nextRemoval <= old {
		if _, stop, err = s.drop(ctx, b, &ompb.ExpireHistory{ToIndex: old}, d); stop || err != nil {
			return stop, err
		}
	}
	// With an unreliable clock, "the first removal of the last day" may be long ago, so the originals are not known.
	if !s.clock.Good() {
		return false, nil
	}
	// The last pass takes versions of any lifetime.
	return s.thin(ctx, a, b, pass{}, d)
}

// thin evicts one page of past versions that were removed in the last day. The pass p selects them. Normally it spares
// the originals, which existed before the first of these removals.
//
// stop is true if the page was full or the demand is met. It is false if the pass has nothing left.
func (s *Service) thin(ctx context.Context, a agenda, b bucket, p pass, d *demand) (stop bool, err error) {
	if b.firstRecent == 0 { // nothing was removed in the last day
		return false, nil
	}
	// Each pass continues where it has stopped, but not before the first removal of the last day.
	resumeKeys := s.ledgerOf(b).resume
	firstRemoval := table.RemovalKey(b.id, b.firstRecent, 0)
	op := &ompb.ExpireHistory{
		From:        []byte(max(string(resumeKeys[p]), string(firstRemoval))),
		ToIndex:     a.applied,
		WrittenFrom: firstEvictableWrite(a, b, p),
		MaxLifeNs:   int64(p.maxLife),
		KeepUndone:  !p.alsoUndone,
	}
	var nextRemoval uint64
	err = s.node.View(func(tx *table.Txn) error {
		nextRemoval = state.NextRemoval(tx, b.id, op.From)
		return tx.Err()
	})
	if err != nil {
		return false, err
	}
	if nextRemoval == 0 || nextRemoval > a.applied { // nothing to examine, so no raft entry is needed
		return false, nil
	}
	dropped, stop, err := s.drop(ctx, b, op, d)
	if err != nil {
		return false, err
	}
	resumeKeys[p] = dropped.Next
	if len(dropped.Next) == 0 { // the pass has seen all removals so far
		resumeKeys[p] = table.RemovalKey(b.id, a.applied+1, 0)
	}
	return stop, nil
}

// firstEvictableWrite returns a raft index. The pass spares all versions that were written before it.
func firstEvictableWrite(a agenda, b bucket, p pass) uint64 {
	switch {
	case b.disposable:
		// A young fork with an expiry has only recent copies, although they have the dates of the source. So nothing is
		// spared. The value is 1 because 0 would turn thinning off.
		return 1
	case p.alsoYoungOriginals:
		// Spare only what may be older than a day.
		return a.oldUpTo + 1
	}
	// Also spare the originals: what the bucket had before its first removal of the last day.
	return max(b.firstRecent, a.oldUpTo+1)
}

// drop sets the bucket and the limit in op, executes op, and subtracts the evicted amount from the demand. stop is true
// if the demand is met, or if the page is full and more may follow.
func (s *Service) drop(ctx context.Context, b bucket, op *ompb.ExpireHistory,
	d *demand) (dropped *ompb.Dropped, stop bool, err error) {
	op.BucketId = b.id
	if d.countsVersions {
		op.MaxObjects = d.left
	} else {
		op.MaxBytes = d.left
	}
	// A budget counts the sizes of versions. In a shortage, only freed blocks help, and shared blocks are not freed.
	isShortage := d.where != ""
	if isShortage {
		dropped, err = s.expire(ctx, "space", op)
		d.left -= min(d.left, d.measure(dropped.GetObjects(), dropped.GetFreedBytes()))
	} else {
		dropped, err = s.expire(ctx, "budget", op)
		d.left -= min(d.left, dropped.GetBytes())
	}
	// Whatever the response reports as dropped is counted, even if it comes with an error.
	d.freed += dropped.GetFreedBytes()
	s.ledgerOf(b).evicted += dropped.GetFreedBytes()
	// The status warns of the shortage only if versions were dropped that may still have been in the undo window.
	evictedEarly := dropped.GetObjects() > 0 && op.ToIndex > b.expiredUpTo
	if isShortage && evictedEarly {
		s.noteShortage(d.where)
	}
	stop = d.left == 0 || len(dropped.GetNext()) > 0
	return dropped, stop, err
}
