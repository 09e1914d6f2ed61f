// This file carries out the plan of plan.go.

package history

import (
	"context"

	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// evictionProgress holds the progress of eviction in one bucket. It is kept in memory, so a new leader starts over.
type evictionProgress struct {
	pins       uint64          // the sum of the pinned indexes; progress is reset when the sum changes
	resume     map[scan][]byte // the removal at which each scan resumes; skipped versions are not revisited
	survey     survey
	freedBytes uint64 // the bytes that evictions have freed
}

// evictionProgressOf returns the progress of eviction in a bucket. It starts over when the snapshots or forks change,
// because versions that were skipped for their sake may have become evictable.
func (s *Service) evictionProgressOf(b *bucket) *evictionProgress {
	// The sum of the pinned raft indexes serves as a cheap fingerprint of the snapshots and forks.
	var pins uint64
	for _, index := range b.Pins {
		pins += index
	}
	if l := s.evictions[b.id]; l == nil || l.pins != pins {
		s.evictions[b.id] = &evictionProgress{pins: pins, resume: map[scan][]byte{}}
	}
	return s.evictions[b.id]
}

// evict makes a plan, and follows it until a goal is met or a page of work is done. It then returns true, so that
// another round measures the space again at once. false means that nothing more may be evicted.
func (s *Service) evict(ctx context.Context, round roundState) (more bool, err error) {
	var p plan
	err = s.node.View(func(tx *table.Txn) error {
		unprotectedBytes := func(bkt *bucket) uint64 { return subOrZero(bkt.Bytes, s.protectedBytes(tx, bkt)) }
		p = makePlan(round.space, round.buckets, unprotectedBytes)
		return tx.Err()
	})
	if err != nil {
		return false, err
	}

	var done uint64
	for _, step := range p.steps {
		if p.limit == budget {
			done = 0 // these goals are for one bucket each
		}
		for _, scan := range scans {
			if scan.class != step.class || done >= step.goal {
				continue
			}
			dropped, err := s.evictPage(ctx, round, step.bucket, scan, p.limit, step.goal-done)
			if err != nil {
				return false, err
			}
			if p.limit == metadataDisk {
				done += dropped.GetObjects()
			} else {
				done += dropped.GetFreedBytes()
			}
			// Further pages of this scan go before more valuable versions.
			if done >= step.goal || len(dropped.GetNext()) > 0 {
				return true, nil
			}
		}
	}

	s.finishedPlan.Store(&plan{evictable: p.evictable, held: p.held})
	if !round.space.waitsForDisks() {
		s.examinedUpTo.Store(round.appliedIndex)
	}
	return false, nil
}

// HasExamined reports whether a round has seen the history up to a raft index, and had nothing more to evict. Until
// then, a full store must not refuse a writer.
func (s *Service) HasExamined(index uint64) bool { return s.examinedUpTo.Load() >= index }

// Evictable returns how many bytes of blocks eviction would free if writers needed them. It is as old as the last
// measurement, less what the histories have shrunk since.
func (s *Service) Evictable() uint64 { return s.finishedPlan.Load().evictable }

// Held returns the buckets whose history is kept although space is short, the largest first. Each is written as the
// arguments of "ozone sh bucket purge-history".
func (s *Service) Held() []string { return s.finishedPlan.Load().held }

// evictPage evicts one page of the versions that a scan selects in a bucket, up to an amount in the unit of the limit.
// The next call with the same scan continues where this one has stopped. The result is nil if there is nothing to scan.
func (s *Service) evictPage(ctx context.Context, round roundState, bkt *bucket, sc scan, outgrown limit,
	amount uint64) (*ompb.Dropped, error) {
	request, err := s.nextPage(round, bkt, sc)
	if request == nil || err != nil {
		return nil, err
	}
	if outgrown == metadataDisk {
		request.MaxObjects = amount
	} else {
		request.MaxBytes = amount
	}
	metricLabel := "space"
	if outgrown == budget {
		metricLabel = "budget"
	}
	dropped, err := s.expire(ctx, metricLabel, request)
	if err != nil {
		return nil, err
	}

	s.freedInVain += dropped.GetFreedBytes()
	progress := s.evictionProgressOf(bkt)
	progress.freedBytes += dropped.GetFreedBytes()
	progress.resume[sc] = dropped.GetNext()
	if len(dropped.GetNext()) == 0 { // all removals so far are examined, so continue with future ones
		progress.resume[sc] = table.RemovalKey(bkt.id, round.appliedIndex+1, 0)
	}
	reachesIntoUndoWindow := request.ToIndex > bkt.windowStartIndex
	if dropped.GetObjects() > 0 && reachesIntoUndoWindow {
		s.evictionLog.add(outgrown, bkt.path, dropped)
	}
	return dropped, nil
}

// nextPage returns the request for the next page of a scan. A request costs a raft entry, so the result is nil if the
// scan has nothing to examine.
func (s *Service) nextPage(round roundState, bkt *bucket, sc scan) (request *ompb.ExpireHistory, err error) {
	if sc.removedBeforeDay {
		cutoffIndex := max(round.dayAgoIndex, bkt.windowStartIndex)
		if !bkt.hasRemovalUpTo(cutoffIndex) {
			return nil, nil
		}
		return &ompb.ExpireHistory{BucketId: bkt.id, ToIndex: cutoffIndex}, nil
	}
	needsUnknownAges := sc.class == youngOriginal && round.lastOldWriteIndex == 0
	if bkt.firstRecentRemovalIndex == 0 || needsUnknownAges {
		return nil, nil
	}

	// Start at the day's first removal, or where the previous page has stopped if that is later. The start is a row key
	// rather than a raft index, because a page may end among the removals of one raft entry.
	firstRecentKey := table.RemovalKey(bkt.id, bkt.firstRecentRemovalIndex, 0)
	startKey := []byte(max(string(s.evictionProgressOf(bkt).resume[sc]), string(firstRecentKey)))
	err = s.node.View(func(tx *table.Txn) error {
		if index := state.NextRemoval(tx, bkt.id, startKey); index != 0 && index <= round.appliedIndex {
			request = &ompb.ExpireHistory{
				BucketId: bkt.id, From: startKey, ToIndex: round.appliedIndex,
				WrittenFrom: firstEvictableWrite(round, bkt, sc),
				MaxLifeNs:   int64(sc.maxLife),
				KeepUndone:  sc.class < replacedByUndo,
			}
		}
		return tx.Err()
	})
	return request, err
}

// firstEvictableWrite returns the raft index from which writes are expendable. When recently removed versions are
// evicted, those written before this index are spared.
func firstEvictableWrite(round roundState, bkt *bucket, sc scan) uint64 {
	if bkt.isYoungExpiringFork {
		// The bucket is a temporary copy, made within the last day. Its versions look old only because they have the
		// dates of their source, so all may go. (Index 0 would mean "not set" in the request.)
		return 1
	}

	// In any other bucket, versions that were written more than a day ago are spared.
	firstWriteOfLastDay := round.lastOldWriteIndex + 1
	// After a long sleep, yesterday's history may be a day old, but cannot expire yet. A version that was still young
	// at its removal has no claim to a whole day, so the earliest possible time decides about it.
	takesOnlyShortLived := sc.maxLife != 0 && round.knowsLifetimes
	if takesOnlyShortLived && round.dayAgoIndex != 0 {
		firstWriteOfLastDay = round.dayAgoIndex + 1
	}
	if sc.class == youngOriginal {
		return firstWriteOfLastDay // the last resort: spare nothing else
	}

	// The day's first deletion or overwrite may have been the start of an attack. An undo would restore the versions
	// that were written before it, so spare those too.
	return max(firstWriteOfLastDay, bkt.originalsBefore)
}
