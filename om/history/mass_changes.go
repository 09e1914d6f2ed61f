package history

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	leastMassChange = 100       // objects
	massChangeShown = time.Hour // after its last change
	maxCounted      = 1_000_000 // keys; a change set for which more would have to be counted is a mass change
)

// watched accumulates the change sets of a bucket, so that the leader reads each removal only once.
type watched struct {
	ompb.ChangeSetList
	objects, bytes uint64 // of the history when the list was last complete
	verdicts       map[changeSetID]*verdict
	series         series
	slow           slowChanges
	renames        renames
	freshRenames   freshRenames
	unsaved        bool // the list has changed since its routines were stored
}

func newWatched() *watched {
	return &watched{series: series{latest: map[string]*ompb.ChangeSet{}}, slow: slowChanges{},
		freshRenames: freshRenames{}}
}

type changeSetID struct {
	user     string
	index    uint64
	isSeries bool
}

// verdict caches whether a change set is a mass change. A positive verdict stands even if the bucket grows later.
type verdict struct {
	mass    bool
	objects uint64 // of the change set when it was last judged
}

// MassChanges describes the change sets of the last hour that have deleted or overwritten much of a bucket.
func (s *Service) MassChanges() []string {
	if found := s.massChanges.Load(); found != nil {
		return *found
	}
	return nil
}

// watch looks for mass changes in a page of the new removals of each bucket, and reports whether there are more. It
// also stores the routines that it learns, so that they outlast the removals and this leader.
func (s *Service) watch(ctx context.Context, a agenda) (more bool, err error) {
	all := map[uint64]*watched{}
	found := []string{}
	var notes []*ompb.NoteRoutine
	now := s.clock.Now().Date
	since := now.Add(-massChangeShown).UnixNano()
	err = s.node.View(func(tx *table.Txn) error {
		for _, b := range a.buckets {
			if !s.watches(b) {
				continue
			}
			// A bucket keeps its progress from the last round. Buckets that are no longer watched drop out of the new
			// map.
			w := cmp.Or(s.watched[b.id], newWatched())
			w.read(tx, b, a.oldUpTo, now)
			all[b.id] = w
			more = more || w.More
			changes, learned := w.massChanges(tx, b, since)
			found = append(found, changes...)
			if w.unsaved && state.FeatureLevel(tx) >= state.RoutineLevel {
				for _, routine := range learned {
					notes = append(notes, &ompb.NoteRoutine{BucketId: b.id, Routine: routine})
				}
				w.unsaved = false
			}
		}
		return tx.Err()
	})
	s.watched = all
	s.massChanges.Store(&found)
	for _, note := range notes {
		if _, saveErr := s.node.Change(ctx, ompb.New(note)); saveErr != nil {
			// The next round tries again.
			all[note.BucketId].unsaved = true
			err = saveErr
		}
	}
	return more, err
}

// watches reports whether a mass change in the bucket would cause a warning.
func (s *Service) watches(b bucket) bool {
	// Tests create, empty and delete buckets all the time.
	young := b.Deleted != nil && b.DeletedNs-b.Deleted.CreatedNs < int64(state.Guarded)
	ignored := slices.ContainsFunc(s.cfg.Unwatched, func(name string) bool {
		return b.path == name || b.path == "/s3v/"+name
	})
	if young || ignored {
		return false
	}
	// b.Objects counts past versions. Half of a mass change raises no alarm, but must be seen: it can become a routine,
	// which excuses later changes of twice its size.
	isLargeEnough := b.Objects >= leastMassChange/2
	isExpiringFork := b.ExpiresNs != 0
	return isLargeEnough && !isExpiringFork
}

// read adds a page of new removals to the three detectors of mass changes: the change sets, the series and the slow
// changes. Deletions that complete a rename do not count. dayAgo is the raft index of a day ago; later versions are too
// young for the slow changes.
func (w *watched) read(tx *table.Txn, b bucket, dayAgo uint64, now time.Time) {
	count := func(r *ompb.Removal, index uint64, original *ompb.KeyInfo) {
		delete(w.freshRenames, original.GetSerial()) // so that the loss of a renamed object counts only once
		w.series.add(r, original.GetAddedIndex(), index)
		if original.GetAddedIndex() <= dayAgo {
			w.slow.add(r, original)
		}
	}
	isLoss := func(r *ompb.Removal, index uint64, past []byte) bool {
		if r.Overwritten {
			return true
		}
		deleted := table.Past.Get(tx, past)
		isRename := w.renames.recognize(tx, b.id, deleted)
		if isRename {
			// Watch the copy for a short time: if it is overwritten within a second, that leaves no removal.
			w.freshRenames.add(rename{r, index, deleted}, now)
		}
		return !isRename
	}
	// New removals show in the totals of the history.
	hasChanged := w.objects != b.Objects || w.bytes != b.Bytes
	if hasChanged || w.More {
		state.FindChangeSets(tx, b.id, &w.ChangeSetList, isLoss, func(r *ompb.Removal, index uint64, past []byte) {
			// A rename must not make an old object look like a temporary one.
			count(r, index, state.BeforeRenames(tx, b.id, table.Past.Get(tx, past)))
		})
		w.objects = b.Objects
		w.bytes = b.Bytes
		w.unsaved = true
	}
	// All removals are read. If a watched copy is gone anyway, the rename was a loss after all.
	if !w.More {
		for _, lost := range w.freshRenames.withoutCopy(tx, b.id, now) {
			count(lost.removal, lost.index, lost.deleted)
		}
	}
}

// massChanges describes the mass changes of a bucket that ended after the time since, except for routine changes such
// as those of a cache. It also returns the routines that are not stored yet.
func (w *watched) massChanges(tx *table.Txn, b bucket, since int64) (found []string, learned routines) {
	known := routines(slices.Clone(b.Routines))
	isMass := w.newJudge(tx, b)
	shown := map[string]bool{} // by user
	var alarming []*ompb.ChangeSet
	// report describes the mass changes that no routine excuses. Each change set may become a routine for later ones.
	report := func(changeSets []*ompb.ChangeSet, advice string) {
		for _, a := range changeSets {
			if !isMass(a) {
				// A change without an alarm excuses others only after a delay. Otherwise an attacker could work up to
				// deleting everything within minutes.
				known = known.with(a, routineDelay)
				continue
			}
			if !known.excuse(a) {
				alarming = append(alarming, a)
				if a.LastNs >= since {
					found = append(found, b.path+": "+a.Describe()+advice)
					shown[a.User] = true
				}
			}
			known = known.with(a, 0)
		}
	}
	// First come the bursts. The other change sets are left out, because they also count temporary objects.
	bursts := slices.DeleteFunc(state.ChangeSets(&w.ChangeSetList), func(a *ompb.ChangeSet) bool { return !a.IsBurst })
	report(bursts, "")
	// Second come the longer series, unless an alarming burst makes up most of one.
	report(w.series.besides(alarming), " in several steps (undo that with --at and --by)")
	w.series.forget(since)
	// Third comes each user's sum over a day. since plus massChangeShown is the present, and Guarded is a day.
	dayAgo := since + int64(massChangeShown-state.Guarded)
	for _, a := range w.slow.sums(dayAgo) {
		isAlarming := isMass(a) && !known.excuse(a)
		isNews := a.LastNs >= since && !shown[a.User]
		if isAlarming && isNews {
			found = append(found, b.path+": "+a.Describe()+" within a day (undo that with --at and --by)")
		}
		a.FirstIndex = state.IndexAt(tx, a.FirstNs)
		a.LastIndex = tx.Index()
		known = known.with(a, routineDelay)
	}
	// The new routines were appended to the stored ones.
	return found, known[len(b.Routines):]
}

// newJudge returns a function that reports whether a change set is a mass change. It reuses the verdicts of the last
// round, and carries over only those that are asked for again. A positive verdict stands even if the bucket grows.
func (w *watched) newJudge(tx *table.Txn, b bucket) func(*ompb.ChangeSet) bool {
	earlier := w.verdicts
	w.verdicts = map[changeSetID]*verdict{}
	return func(a *ompb.ChangeSet) bool {
		if a.Objects() < leastMassChange {
			return false
		}
		id := changeSetID{user: a.User, index: a.FirstIndex, isSeries: slices.Contains(w.series.large, a)}
		v := earlier[id]
		// A user's sum over the last day shrinks as old hours drop out, and is then judged afresh.
		if v == nil || a.Objects() < v.objects {
			v = &verdict{}
		}
		w.verdicts[id] = v
		// A verdict may have to count keys, so it is repeated only after the change set has grown by a tenth.
		if !v.mass && a.Objects() > v.objects+v.objects/10 {
			v.mass = isMassChange(tx, b, a)
			v.objects = a.Objects()
		}
		return v.mass
	}
}

// isMassChange reports whether a change set has changed a third of the keys of a bucket. For lifecycle
// rules, the threshold is nine tenths.
func isMassChange(tx *table.Txn, b bucket, a *ompb.ChangeSet) bool {
	// maxLeft is how many keys the bucket may have now. Before the change, it may have had three times the changed
	// ones. For example, the deletion of 100 keys is a mass change if at most 200 remain.
	maxLeft := 3*a.Objects() - a.Deleted
	if a.User == ompb.LifecycleActor {
		// If nine tenths are gone, one key is left for every nine deleted ones.
		maxLeft = a.Objects() / 9
	}
	info := state.BucketOf(tx, b.BucketHistory)
	if state.BucketUsage(tx, info).Objects <= maxLeft {
		return true
	}
	if info.Versioning == "" {
		return false
	}
	// The usage includes noncurrent versions, so the current ones have to be counted.
	// A change so large that counting would take too long is a mass change in any case.
	return maxLeft > maxCounted || table.Keys.Iter(tx, table.U64(b.id)).Count(int(maxLeft)+1) <= int(maxLeft)
}
