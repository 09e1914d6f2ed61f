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

// detector accumulates the change sets of a bucket, so that the leader reads each removal only once.
type detector struct {
	ompb.ChangeSetList
	objects, bytes     uint64 // of the history when the list was last complete
	verdicts           map[changeSetID]*verdict
	series             seriesTracker
	slow               slowChanges
	renames            renames
	freshRenames       freshRenames
	mayHaveNewRoutines bool // the list has changed since its routines were stored
}

func newDetector() *detector {
	return &detector{series: seriesTracker{latest: map[string]*ompb.ChangeSet{}}, slow: slowChanges{},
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

// detectMassChanges looks for users who have deleted or overwritten much of a bucket, and publishes warnings for
// MassChanges. It reads one page of new removals for each bucket, and reports whether there are more.
//
// A regular job, such as a monthly cleanup, should not cause a warning each time. So large changes are also stored in
// the metadata as "routines", which make similar changes by the same user count as normal.
func (s *Service) detectMassChanges(ctx context.Context, round roundState) (more bool, err error) {
	detectors := map[uint64]*detector{} // rebuilt in each round, so that buckets that are no longer watched drop out
	warnings := []string{}
	var routinesToSave []*ompb.NoteRoutine
	now := s.clock.Now().Date
	err = s.node.View(func(tx *table.Txn) error {
		for _, bkt := range round.buckets {
			if !s.shouldWatch(bkt) {
				continue
			}
			detector := cmp.Or(s.detectors[bkt.id], newDetector())
			detectors[bkt.id] = detector
			detector.readRemovals(tx, bkt, round.oldUpTo, now)
			more = more || detector.More

			bucketWarnings, newRoutines := detector.massChanges(tx, bkt, now)
			warnings = append(warnings, bucketWarnings...)
			routinesToSave = append(routinesToSave, detector.requestsToSave(tx, bkt.id, newRoutines)...)
		}
		return tx.Err()
	})
	s.detectors = detectors
	s.massChanges.Store(&warnings)

	for _, request := range routinesToSave {
		if _, saveErr := s.node.Change(ctx, ompb.New(request)); saveErr != nil {
			detectors[request.BucketId].mayHaveNewRoutines = true // makes the next round try again
			err = saveErr
		}
	}
	return more, err
}

// requestsToSave returns the requests that store a bucket's new routines, the records of which large changes are normal
// there. Further calls return nothing until readRemovals has seen new removals, and sets mayHaveNewRoutines again.
func (d *detector) requestsToSave(tx *table.Txn, bucketID uint64, newRoutines routines) (requests []*ompb.NoteRoutine) {
	if !d.mayHaveNewRoutines {
		return nil
	}
	if state.FeatureLevel(tx) < state.RoutineLevel {
		return nil // oms of an older release would not understand the request
	}
	for _, routine := range newRoutines {
		requests = append(requests, &ompb.NoteRoutine{BucketId: bucketID, Routine: routine})
	}
	d.mayHaveNewRoutines = false
	return requests
}

// shouldWatch reports whether a bucket is to be examined for mass deletions and overwrites.
func (s *Service) shouldWatch(bkt bucket) bool {
	if bkt.Deleted != nil {
		lifetime := time.Duration(bkt.DeletedNs - bkt.Deleted.CreatedNs)
		if lifetime < oneDay {
			return false // tests create, empty and delete buckets all the time
		}
	}
	if bkt.ExpiresNs != 0 {
		return false // a fork with an expiry is meant to be thrown away
	}
	for _, name := range s.cfg.Unwatched {
		if bkt.path == name || bkt.path == "/s3v/"+name { // S3 buckets may be named without their volume
			return false
		}
	}

	// Each deletion or overwrite leaves a past version. With only a few of them, there is nothing to find.
	pastVersions := bkt.Objects
	return pastVersions >= leastNotableChange
}

// readRemovals reads the next page of a bucket's deletions and overwrites, and adds those that have lost data to the
// detector's counts. Afterwards, d.More says whether there are further pages.
func (d *detector) readRemovals(tx *table.Txn, bkt bucket, dayAgoIndex uint64, now time.Time) {
	losesData := func(removal *ompb.Removal, index uint64, pastRow []byte) bool {
		return removal.Overwritten || !d.recognizeRename(tx, bkt.id, removal, index, pastRow, now)
	}
	onLoss := func(removal *ompb.Removal, index uint64, pastRow []byte) {
		// countLoss ignores new objects. A rename makes an old object look new, so go by the version before the rename.
		original := state.BeforeRenames(tx, bkt.id, table.Past.Get(tx, pastRow))
		d.countLoss(removal, index, original, dayAgoIndex)
	}

	historyHasChanged := d.objects != bkt.Objects || d.bytes != bkt.Bytes
	if historyHasChanged || d.More {
		state.FindChangeSets(tx, bkt.id, &d.ChangeSetList, losesData, onLoss)
		d.objects = bkt.Objects
		d.bytes = bkt.Bytes
		d.mayHaveNewRoutines = true
	}
	if d.More {
		return
	}

	// All removals are read. If an object that was just renamed has vanished without one, its data is lost after all.
	for _, lost := range d.freshRenames.sweep(tx, bkt.id, now) {
		d.countLoss(lost.removal, lost.index, lost.deleted, dayAgoIndex)
	}
}

// recognizeRename reports whether the deletion at a raft index was only the second half of a rename, which S3 clients
// do by copying an object and deleting the original. pastRow is the row key of the deleted version.
func (d *detector) recognizeRename(tx *table.Txn, bucketID uint64, deletion *ompb.Removal, index uint64,
	pastRow []byte, now time.Time) bool {
	deleted := table.Past.Get(tx, pastRow)
	if !d.renames.recognize(tx, bucketID, deleted) {
		return false
	}
	// The history keeps no record of a version that is overwritten within a second of being written. The new copy could
	// be destroyed unnoticed in this way, so keep an eye on it for a short time.
	d.freshRenames.add(rename{removal: deletion, index: index, deleted: deleted}, now)
	return true
}

// countLoss attributes a deleted or overwritten version to the user who removed it. It updates two counts: that of the
// user's current series of removals, and the hourly counts that reveal a slow wipe of old objects.
func (d *detector) countLoss(removal *ompb.Removal, removedIndex uint64, lost *ompb.KeyInfo, dayAgoIndex uint64) {
	// If the object was just renamed, stop watching it. Otherwise its disappearance would be counted a second time.
	delete(d.freshRenames, lost.GetSerial())

	addedIndex := lost.GetAddedIndex()
	d.series.add(removal, addedIndex, removedIndex)
	if addedIndex <= dayAgoIndex { // the bucket has had the object for at least a day
		d.slow.add(removal, lost)
	}
}

// massChanges returns warnings about users who have recently deleted or overwritten much of a bucket. A wipe can be
// fast or slow, so it looks at the removals on three time scales.
//
// It also returns new routines for the caller to store. A routine is the record of a large change, and prevents
// warnings when the same user does something similar again, as a cache or a monthly cleanup does.
func (d *detector) massChanges(tx *table.Txn, bkt bucket, now time.Time) (warnings []string, newRoutines routines) {
	review := changeReview{
		bucketPath:   bkt.path,
		isMassChange: d.newJudge(tx, bkt),
		warnSinceNs:  now.Add(-massChangeShown).UnixNano(),
		routines:     slices.Clone(bkt.Routines),
		warnedUsers:  map[string]bool{},
	}

	// Bursts: many removals per second. The other entries of this list are of no use, since they also count temporary
	// objects.
	for _, change := range state.ChangeSets(&d.ChangeSetList) {
		if change.IsBurst {
			review.assess(change, "" /* no advice */)
		}
	}

	// Series: removals at any rate, until the user pauses. Skip those that would only repeat the alarm about a burst.
	for _, series := range d.series.notDominatedBy(review.alarming) {
		review.assess(series, " in several steps (undo that with --at and --by)")
	}
	d.series.forget(review.warnSinceNs)

	// Each user's total over the last day.
	for _, total := range d.slow.sums(now.Add(-oneDay).UnixNano()) {
		review.assessDailyTotal(tx, total)
	}

	return review.warnings, review.routines[len(bkt.Routines):] // the review has appended to the stored routines
}

// changeReview decides which change sets of one bucket deserve a warning.
type changeReview struct {
	bucketPath   string
	isMassChange func(*ompb.ChangeSet) bool
	warnSinceNs  int64 // changes that ended earlier are no longer shown

	routines    routines          // the stored ones, followed by those that this review has added
	alarming    []*ompb.ChangeSet // the mass changes that no routine excuses, even if they are no longer shown
	warnings    []string
	warnedUsers map[string]bool
}

// assess adds a warning, with advice at its end, if a recent change has removed much of the bucket and is unusual for
// its user. In any case the change may become a routine: a precedent that excuses similar changes in the future.
func (r *changeReview) assess(change *ompb.ChangeSet, advice string) {
	if !r.isMassChange(change) {
		// Nobody is told about this change, so it becomes a precedent only after a delay. Otherwise an attacker could
		// work up to deleting everything within minutes, with each step excusing a larger one.
		r.routines = r.routines.with(change, routineDelay)
		return
	}

	if !r.routines.excuse(change) {
		r.alarming = append(r.alarming, change)
		if change.LastNs >= r.warnSinceNs {
			r.warnings = append(r.warnings, r.bucketPath+": "+change.Describe()+advice)
			r.warnedUsers[change.User] = true
		}
	}
	// The change has either raised the alarm or was normal already, so a repetition needs no further warning.
	r.routines = r.routines.with(change, 0 /* delay */)
}

// assessDailyTotal adds a warning if a user's removals of the last day add up to much of the bucket, and are unusual
// for that user. In any case the total may become a routine: a precedent that excuses similar changes in the future.
func (r *changeReview) assessDailyTotal(tx *table.Txn, total *ompb.ChangeSet) {
	isAlarming := r.isMassChange(total) && !r.routines.excuse(total)
	isNews := total.LastNs >= r.warnSinceNs && !r.warnedUsers[total.User]
	if isAlarming && isNews {
		const advice = " within a day (undo that with --at and --by)"
		r.warnings = append(r.warnings, r.bucketPath+": "+total.Describe()+advice)
	}

	// A routine needs a range of raft indexes, so that an undo within that range can retract it. Set the range only
	// now: isMassChange caches its verdicts by FirstIndex, which would move along with the day.
	total.FirstIndex = state.IndexAt(tx, total.FirstNs)
	total.LastIndex = tx.Index()
	r.routines = r.routines.with(total, routineDelay)
}

// newJudge returns a caching version of isMassChange, for use during one round of background work. The function takes
// over the previous round's verdicts as they are asked for, so those of vanished change sets drop out of the cache.
func (d *detector) newJudge(tx *table.Txn, bkt bucket) func(*ompb.ChangeSet) bool {
	previousVerdicts := d.verdicts
	d.verdicts = map[changeSetID]*verdict{}

	return func(change *ompb.ChangeSet) bool {
		if change.Objects() < leastMassChange {
			return false
		}
		id := d.idOf(change)
		cached := cmp.Or(previousVerdicts[id], &verdict{})
		d.verdicts[id] = cached.updated(tx, bkt, change)
		return d.verdicts[id].mass
	}
}

// idOf returns an id for a change set that stays the same while the change set grows. A user's long series of removals
// and a short burst within it can begin at the same raft index, so the id also says which of the two is meant.
func (d *detector) idOf(change *ompb.ChangeSet) changeSetID {
	return changeSetID{user: change.User, index: change.FirstIndex, isSeries: slices.Contains(d.series.large, change)}
}

// updated returns the verdict on whether a change set is a mass change at its present size. v is the earlier verdict,
// which may be modified and reused.
func (v *verdict) updated(tx *table.Txn, bkt bucket, change *ompb.ChangeSet) *verdict {
	if change.Objects() < v.objects {
		// A change set that covers the last 24 hours shrinks as old removals drop out. Judge it afresh.
		v = &verdict{}
	}
	if v.mass {
		return v // a mass change remains one even if the bucket is filled again
	}
	// isMassChange may have to count the bucket's keys, so ask again only after the change set has grown by a tenth.
	if change.Objects() > v.objects+v.objects/10 {
		v.mass = isMassChange(tx, bkt, change)
		v.objects = change.Objects()
	}
	return v
}

// isMassChange reports whether a change set has deleted or overwritten at least a third of the keys of a bucket. For
// deletions by lifecycle rules, the threshold is nine tenths.
func isMassChange(tx *table.Txn, bkt bucket, change *ompb.ChangeSet) bool {
	// Only the bucket's present size is known, so express the threshold in the keys that are left. For example,
	// deleting 100 keys is a mass change if the bucket had at most 300 before, and so has at most 200 now.
	changedKeys := change.Objects()
	maxKeysBefore := 3 * changedKeys
	maxKeysNow := maxKeysBefore - change.Deleted
	if change.User == ompb.LifecycleActor {
		maxKeysNow = changedKeys / 9 // one key is left for every nine deleted ones
	}

	info := state.BucketOf(tx, bkt.BucketHistory)
	if state.BucketUsage(tx, info).Objects <= maxKeysNow {
		return true
	}
	if info.Versioning == "" {
		return false
	}

	// With versioning, the usage includes noncurrent versions, so the keys have to be counted.
	if maxKeysNow > maxCounted {
		return true // counting would take too long, and a change of this size is massive in any bucket
	}
	countLimit := int(maxKeysNow) + 1
	return table.Keys.Iter(tx, table.U64(bkt.id)).Count(countLimit) < countLimit
}
