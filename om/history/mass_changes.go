package history

import (
	"time"

	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	leastMassChange = 100       // objects
	massChangeShown = time.Hour // after its last change
	maxCounted      = 1_000_000 // keys; an accident for which more would have to be counted is a mass change
)

// watched accumulates the accidents of a bucket, so that the leader reads each removal only once.
type watched struct {
	ompb.AccidentList
	objects, bytes uint64 // of the history when the list was last complete
	verdicts       map[accidentID]*verdict
	slow           slowChanges
}

type accidentID struct {
	user  string
	index uint64
}

// verdict caches whether an accident is a mass change. A positive verdict stands even if the bucket grows later.
type verdict struct {
	mass    bool
	objects uint64 // of the accident when it was last judged
}

// MassChanges describes the accidents of the last hour that have deleted or overwritten much of a bucket.
func (s *Service) MassChanges() []string {
	if found := s.massChanges.Load(); found != nil {
		return *found
	}
	return nil
}

// watch reads a page of the new removals of each bucket, and reports whether there are more.
func (s *Service) watch(a agenda) (more bool, err error) {
	all, found := map[uint64]*watched{}, []string{}
	since := s.clock.Now().Date.Add(-massChangeShown).UnixNano()
	err = s.node.View(func(tx *table.Txn) error {
		for _, b := range a.buckets {
			// Tests create, empty and delete buckets all the time.
			young := b.Deleted != nil && b.DeletedNs-b.Deleted.CreatedNs < int64(state.Guarded)
			if b.Objects < leastMassChange || b.ExpiresNs != 0 || young {
				continue
			}
			w := s.watched[b.id]
			if w == nil {
				w = &watched{slow: slowChanges{}}
			}
			if all[b.id] = w; w.More || w.objects != b.Objects || w.bytes != b.Bytes {
				state.FindAccidents(tx, b.id, "", &w.AccidentList, func(r *ompb.Removal, past []byte) {
					if r.AddedIndex <= a.old { // so the removal of a young object costs no read
						w.slow.add(r, table.Past.Head(tx, past))
					}
				})
				more, w.objects, w.bytes = more || w.More, b.Objects, b.Bytes
			}
			found = append(found, w.massChanges(tx, b, since)...)
		}
		return tx.Err()
	})
	s.watched = all
	s.massChanges.Store(&found)
	s.metrics.massChanges.Set(float64(len(found)))
	return more, err
}

// massChanges describes the mass changes of a bucket that ended after the time since. It omits routine changes, such as
// those of a cache. A change is routine if its user has made an earlier mass change of more than half its size.
func (w *watched) massChanges(tx *table.Txn, b bucket, since int64) (found []string) {
	verdicts, largest := map[accidentID]*verdict{}, map[string]uint64{}
	isMass := func(a *ompb.Accident) bool {
		if a.Objects() < leastMassChange {
			return false
		}
		id := accidentID{a.User, a.FirstIndex}
		v := w.verdicts[id]
		if v == nil || a.Objects() < v.objects { // the sum of a day falls again
			v = &verdict{}
		}
		if verdicts[id] = v; !v.mass && a.Objects() > v.objects+v.objects/10 {
			v.mass, v.objects = isMassChange(tx, b, a), a.Objects()
		}
		return v.mass
	}
	shown := map[string]bool{} // by user
	for _, a := range w.Accidents {
		if !isMass(a) {
			continue
		}
		if a.LastNs >= since && largest[a.User] <= a.Objects()/2 {
			found, shown[a.User] = append(found, b.path+": "+a.Describe()), true
		}
		largest[a.User] = max(largest[a.User], a.Objects())
	}
	for _, a := range w.slow.sums(since + int64(massChangeShown-state.Guarded)) {
		if isMass(a) && a.LastNs >= since && !shown[a.User] {
			found = append(found, b.path+": "+a.Describe()+" within a day (undo that with --at and --by)")
		}
	}
	w.verdicts = verdicts
	return found
}

// isMassChange reports whether an accident has changed a third of the keys of a bucket. For lifecycle
// rules, the threshold is nine tenths.
func isMassChange(tx *table.Txn, b bucket, a *ompb.Accident) bool {
	most := 3*a.Objects() - a.Deleted // keys that may be left
	if a.User == ompb.LifecycleActor {
		most = a.Objects() / 9
	}
	info := state.BucketOf(tx, b.BucketHistory)
	if state.BucketUsage(tx, info).Objects <= most {
		return true
	}
	// The usage includes noncurrent versions.
	return info.Versioning != "" &&
		(most > maxCounted || table.Keys.Iter(tx, table.U64(b.id)).Count(int(most)+1) <= int(most))
}
