package state

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/undowarning"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/undoplan"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// undoPage builds one page of an undo plan. The package undoplan decides about each key.
type undoPage struct {
	undoplan.Undo
	c        *call
	r        *ompb.PlanUndo
	bucket   *ompb.BucketInfo
	source   *ompb.BucketInfo // has the past versions: the bucket itself, or a deleted one
	limit    pageLimit
	plan     *ompb.UndoPlan
	warnings undowarning.List
}

// planUndo returns one page of the plan for an undo: the steps that would take the bucket's keys back to an earlier
// point in time, and warnings for the user. It changes nothing. The client carries out the steps with RestoreKeys.
func (c *call) planUndo(bucket *ompb.BucketInfo, r *ompb.PlanUndo) (*ompb.Response, error) {
	page := c.newUndoPage(bucket, r)
	if err := page.resolve(); err != nil {
		return nil, err
	}
	page.assessHistory()
	page.warnOfGapsInHistory()

	startKey, startStep := page.resume(r.After)
	page.addKeys(startKey, startStep)
	return page.response(), nil
}

// newUndoPage returns an empty page of an undo plan, with the planner's options taken from the request.
func (c *call) newUndoPage(bucket *ompb.BucketInfo, r *ompb.PlanUndo) *undoPage {
	options := undoplan.Undo{
		Purpose:    purposeOf(r),
		BeganIndex: c.newestIndex(),
		By:         r.By,
		DeletedID:  r.DeletedId,
		Versioned:  bucket.Versioning != "",
		ToSnapshot: r.At.GetSnapshot() != "",
		// Lock files and other temporary work files normally stay deleted. They come back if the user asks for them,
		// either with a flag or by naming a single object.
		WorkFiles: r.LockFiles || r.SingleKey,
	}
	if r.CountNewer != 0 {
		// The request follows up on an undo, to count the newer objects that it keeps. Despite its name, the field
		// holds the raft index at which that undo began.
		options.BeganIndex = r.CountNewer
	}
	return &undoPage{Undo: options, c: c, r: r, bucket: bucket, limit: newPageLimit(r.Limit), plan: &ompb.UndoPlan{}}
}

// onlyCountsNewer reports whether the request wants no steps, but only the number of objects that the undo keeps
// although they are newer than its point in time.
func (u *undoPage) onlyCountsNewer() bool { return u.r.CountNewer != 0 }

// response adds the undo's raft indexes and the collected warnings to the plan, and returns the plan as a response.
func (u *undoPage) response() *ompb.Response {
	u.plan.AtIndex = u.At
	u.plan.UntilIndex = u.Until
	u.plan.BeganIndex = u.BeganIndex
	for _, warning := range u.warnings {
		u.plan.Warnings = append(u.plan.Warnings,
			&ompb.UndoWarning{Kind: string(warning.Kind), Count: warning.Count, First: warning.First})
	}
	return &ompb.Response{Result: &ompb.Response_UndoPlan{UndoPlan: u.plan}}
}

func purposeOf(r *ompb.PlanUndo) undoplan.Purpose {
	switch {
	case r.Exact:
		return undoplan.MakeExact
	case r.LastVersions:
		return undoplan.RefillLast
	case r.DeletedId != 0:
		return undoplan.Refill
	}
	return undoplan.BringBack
}

// resolve works out what the request refers to. It sets u.source to the bucket whose history supplies the old versions,
// and u.At and u.Until to the raft indexes between which changes are undone.
func (u *undoPage) resolve() (err error) {
	u.source = u.bucket
	if u.r.DeletedId != 0 { // the objects of a deleted bucket are to be restored into this one
		if u.r.Exact {
			return ozerr.New(ozerr.NotSupported, "an undo from a deleted bucket cannot be exact: leave out --exact")
		}
		if u.source, err = u.c.restorableDeletedBucket(u.bucket, u.r.DeletedId); err != nil {
			return err
		}
	}

	u.Until = present
	if u.r.Until != nil {
		// Nothing is restored to this point in time, so gaps in its history do not matter.
		if u.Until, _, err = u.c.resolveAllowingIncomplete(u.source, u.r.Until); err != nil {
			return err
		}
	}

	if u.At, u.Incomplete, err = u.resolveRestorePoint(); err != nil {
		return err
	}
	if u.Until < u.At {
		return ozerr.New(ozerr.InvalidArgument, "the period of the undo ends before it begins")
	}
	return nil
}

// resolveRestorePoint returns the raft index to which the undo goes back. incomplete says that the history may have
// lost some of the versions that the bucket had then.
func (u *undoPage) resolveRestorePoint() (index uint64, incomplete bool, err error) {
	// Such a loss is an error unless the user has accepted it. A deleted bucket always gets back whatever has survived.
	restoresDeletedBucket := u.Purpose == undoplan.Refill || u.Purpose == undoplan.RefillLast
	if !u.r.AcceptIncomplete && !restoresDeletedBucket {
		index, err = u.c.resolve(u.source, u.r.At)
		return index, false, err
	}

	index, incomplete, err = u.c.resolveAllowingIncomplete(u.source, u.r.At)
	if err != nil {
		return 0, false, err
	}
	if u.r.Exact {
		// An exact undo also deletes the keys that were created since, so the history must at least reach back that
		// far.
		if err := u.c.checkInWindow(u.source, u.r.At, index); err != nil {
			return 0, false, ozerr.Wrap(ozerr.HistoryExpired, err,
				"an exact undo cannot tell which keys are new; without --exact, the undo brings back what is left")
		}
	}
	return index, incomplete, nil
}

// assessHistory gives the planner the facts that it needs about the history of the source bucket, above all where that
// history has gaps.
func (u *undoPage) assessHistory() {
	history := u.c.history(u.source)
	u.PastVersioned = u.source.Versioning != ""
	u.DeletedBy = cmp.Or(history.DeletedBy, u.r.DeletedBy)
	u.EvictedUpTo = history.ThinnedIndex // versions removed up to this raft index may have been evicted to free space

	if u.mayMistakeOldKeysForNew(history) {
		u.Incomplete = true // makes the planner cautious about deleting keys
	}

	// u.BaselineIndex is the index at which the planner checks whether a version already existed. Normally that is the
	// undo's point in time. If the history no longer reaches back that far, its oldest point has to do.
	u.BaselineIndex = u.At
	if hasExpired(history, u.At) {
		u.BaselineIndex = max(u.At, history.OldestIndex)
	}
}

// mayMistakeOldKeysForNew reports whether the history may have lost versions to which this undo should return. A key
// whose earlier version is lost looks as if it had been newly created.
func (u *undoPage) mayMistakeOldKeysForNew(history *ompb.BucketHistory) bool {
	// Undoing one user's changes restores the versions that this user has removed, even if other users wrote them after
	// u.At. Such versions may have been evicted to free space, up to the raft index ThinnedOthers.
	undoesOneUser := u.r.By != ""
	if undoesOneUser && u.At < history.ThinnedOthers {
		return true
	}
	// Keys can also be purged from the history on request. That misleads only an exact undo, which deletes new keys.
	return u.r.Exact && u.goesBackBeforePurge(history)
}

// goesBackBeforePurge reports whether keys have been purged, that is, deliberately erased from the history, since the
// undo's point in time. It is false for a snapshot, which records for itself whether it has lost anything.
func (u *undoPage) goesBackBeforePurge(history *ompb.BucketHistory) bool {
	return !u.ToSnapshot && u.At < history.PurgedIndex
}

// warnOfGapsInHistory tells the user, through the plan, what the undo may be unable to bring back.
//
// When space is short, past versions are evicted early ("thinned"). For each kind of loss, the history records the raft
// index up to which it is affected. A loss matters if the undo goes back to before that index.
func (u *undoPage) warnOfGapsInHistory() {
	history := u.c.history(u.source)

	// Objects that the bucket had at u.At, whether they have expired, were evicted, or were purged on request.
	lacksOldObjects := u.Incomplete
	u.plan.Incomplete = lacksOldObjects || u.goesBackBeforePurge(history)

	// Objects that were written after u.At. This smaller loss is not worth mentioning if old objects are missing too.
	if u.lacksNewObjects() && !lacksOldObjects {
		u.warnings.Add(undowarning.Warning{Kind: undowarning.LostNewObjects})
	}

	// Noncurrent versions, which not even a snapshot protects. No evicted version is older than ThinnedFrom.
	u.plan.LostVersions = history.ThinnedFrom <= u.At && u.At < history.ThinnedErased

	// Deletions that a replication target has missed. Only "undo --exact" would have sent them again.
	u.plan.LostDeletions = u.r.Exact && u.At < history.ThinnedUnsent
}

// lacksNewObjects reports whether objects may have been evicted that were both written and removed in the period. They
// belong to no state that an exact undo or a snapshot names, but any other undo would bring them back.
func (u *undoPage) lacksNewObjects() bool {
	h := u.c.history(u.source)
	restoresOneState := u.r.Exact || u.ToSnapshot
	thinnedInPeriod := u.At < h.ThinnedIndex && h.ThinnedFrom < u.Until
	return thinnedInPeriod && !restoresOneState
}

// addKeys plans the undo of one key after another, beginning with startKey, until the page is full or no keys are left.
// If the previous page ended in the middle of startKey, startStep is the step with which that key continues.
func (u *undoPage) addKeys(startKey string, startStep undoplan.Cursor) {
	keys := u.walkKeys()
	defer keys.close()
	keys.seek(startKey)

	for keys.hasNext() && u.plan.Next == nil { // Next is set once the page is full
		name := keys.nextName()
		if u.r.SingleKey && name != u.r.Prefix { // Prefix is the wanted key, which sorts before all longer ones
			return
		}
		var firstStep undoplan.Cursor
		if name == startKey {
			firstStep = startStep
		}
		if keys.examined >= maxExamined || u.limit.reached(len(u.plan.Steps)) {
			u.endBefore(name, firstStep)
			return
		}

		key := keys.take(name)
		switch {
		case u.onlyCountsNewer():
			u.countKey(key)
		case len(key.Removed) > 0, u.r.Exact: // an exact undo may also delete a new key, which has lost no version
			u.addKey(key, firstStep)
		}
	}
}

// undoKeyWalk iterates over the keys that an undo has to consider, in order. It merges the keys in the history with the
// keys that the bucket has now.
type undoKeyWalk struct {
	undo      *undoPage
	past      *table.Iter  // over the history
	pastValid bool         // whether past is at a row
	stored    *versionWalk // over the versions that the bucket has now
	examined  int          // keys and rows so far, which bounds the work for one page
}

// walkKeys returns an iterator over the keys with the request's prefix. The caller must begin with seek, and end with
// close.
func (u *undoPage) walkKeys() *undoKeyWalk {
	return &undoKeyWalk{
		undo:   u,
		past:   table.Past.Iter(u.c.tx, table.NamePrefix(u.source.Id, u.r.Prefix)),
		stored: u.c.walkVersions(u.bucket, u.r.Prefix),
	}
}

func (w *undoKeyWalk) close() {
	w.stored.close()
	w.past.Close()
}

// seek moves to the first row of the first key at or after name.
func (w *undoKeyWalk) seek(name string) {
	w.pastValid = w.past.Seek(table.NamePrefix(w.undo.source.Id, name))

	// Keys without a history matter only to an exact undo, which deletes new keys, and to a count of the newer objects.
	// For any other request, w.stored is never positioned, and so yields nothing.
	if w.undo.r.Exact || w.undo.onlyCountsNewer() {
		w.stored.seekKey(name)
	}
}

// hasNext reports whether any keys are left.
func (w *undoKeyWalk) hasNext() bool { return w.pastValid || w.stored.key() != "" }

// nextName returns the name of the next key, from whichever iterator has the smaller one. It does not advance the walk.
func (w *undoKeyWalk) nextName() string {
	if !w.pastValid {
		return w.stored.key()
	}
	return firstKey(w.stored.key(), table.Past.Name(w.past))
}

// take returns the planner's input for the next key, whose name the caller has got from nextName.
//
// A key can have millions of stored versions, so the result's Stored reads them lazily. The walk arrives at the
// following key only once the caller has consumed that sequence.
func (w *undoKeyWalk) take(name string) undoplan.Key {
	w.examined++
	storedVersions := func(yield func(*ompb.KeyInfo) bool) {
		for w.stored.key() == name {
			if !yield(w.stored.take()) {
				return
			}
			w.examined++
		}
	}
	return undoplan.Key{Name: name, Removed: w.takeRemovals(name), Stored: storedVersions}
}

// takeRemovals advances over all past versions of a key. It returns the positions in the raft log at which they were
// removed, leaving out the removals up to the undo's point in time.
func (w *undoKeyWalk) takeRemovals(name string) (positions []undoplan.Position) {
	rowPrefix := table.VersionsKey(w.undo.source.Id, name)
	for w.pastValid && bytes.HasPrefix(w.past.Key(), rowPrefix) {
		w.examined++
		if removedAt := lastPosition(w.past.Key()); removedAt.index > w.undo.At {
			positions = append(positions, undoplan.Position{Index: removedAt.index, Ordinal: removedAt.ordinal})
		}
		w.pastValid = w.past.Next()
	}
	return positions
}

// decide returns the planner's decision about a key, and the key's current version or nil.
func (u *undoPage) decide(key undoplan.Key, from undoplan.Cursor) (undoplan.Decision, *ompb.KeyInfo) {
	key.Current = withoutBody(asLatest(table.Keys.Brief(u.c.tx, table.ObjectKey(u.bucket.Id, key.Name))))
	key.Details = &undoKey{undoPage: u, name: key.Name}
	return undoplan.Plan(u.Undo, key, from), key.Current
}

// countKey adds a key to the plan's count of newer objects, if the key has an object that was written after the undo's
// point in time and that the undo leaves alone.
func (u *undoPage) countKey(key undoplan.Key) {
	decision, _ := u.decide(key, undoplan.Cursor{})
	if decision.KeepsNewer {
		u.plan.Newer++
		u.plan.FirstNewer = cmp.Or(u.plan.FirstNewer, key.Name)
	}

	// key.Stored reads from the iterator with which the caller walks the bucket. Drain any versions that decide has not
	// consumed, or the caller would get the same key again.
	for range key.Stored {
	}
}

// addKey adds the undo steps of one key to the page, beginning with firstStep. If they do not all fit, it ends the
// page.
func (u *undoPage) addKey(key undoplan.Key, firstStep undoplan.Cursor) {
	decision, current := u.decide(key, firstStep)
	if decision.Incomplete {
		u.plan.Incomplete = true
	}

	// A key's steps can span several pages. Report its warnings only once.
	isFirstPageOfKey := firstStep == undoplan.Cursor{}
	if isFirstPageOfKey {
		for _, kind := range decision.Warnings {
			u.warnings.Add(undowarning.Warning{Kind: kind, Count: 1, First: key.Name})
		}
	}

	for cursor, step := range decision.Steps {
		if u.limit.reached(len(u.plan.Steps)) {
			u.endBefore(key.Name, cursor)
			return
		}
		u.completeStep(step, cursor, current)
		u.plan.Steps = append(u.plan.Steps, step)
		u.limit.count(step.Version.Meta, step.Version.Acl) // the limit also covers the page's size in bytes
	}
}

// completeStep fills in the fields of an undo step that the planner leaves to its caller. cursor is the step's position
// among the steps of its key, and current is the key's current version, or nil.
//
// An undo must be reversible, so RestoreKeys refuses to remove a version that the history would not keep. step.Refusal
// predicts that error, so that a dry run can show it.
func (u *undoPage) completeStep(step *ompb.UndoStep, cursor undoplan.Cursor, current *ompb.KeyInfo) {
	const removalIndex = present // the step has yet to run, so it comes after every raft index so far

	removesCopy := cursor.Copy != undoplan.Order{}
	switch {
	case removesCopy: // the step removes step.Version, which was imported or replicated from another store
		step.Restore.CopyOrder = orderOf(step.Version).bytes() // tells RestoreKeys which version that is
		step.Refusal = errorResponse(u.c.checkHistoryWouldKeep(u.bucket, step.Version, removalIndex))
	case !u.Versioned: // the step replaces or deletes the current version
		step.Refusal = errorResponse(u.c.checkHistoryWouldKeep(u.bucket, current, removalIndex))
	}
	step.RemovedBy = ompb.UserName(step.RemovedBy)
}

// endBefore ends the page with the token of the next one, which begins with a step of a key.
func (u *undoPage) endBefore(key string, next undoplan.Cursor) {
	copied := order{next.Copy.Ns, next.Copy.Serial}
	erased := position{next.Erased.Index, next.Erased.Ordinal}
	u.plan.Next = slices.Concat(table.U64(u.BeganIndex), copied.bytes(), erased.bytes(), []byte(key))
}

// resume decodes a page token that endBefore has made, and returns the key with which this page begins. One key can
// need more undo steps than fit on a page, so the token also has the planner's cursor among the steps of that key.
// resume also restores u.BeganIndex, so that all pages agree on when the undo began.
func (u *undoPage) resume(token []byte) (key string, cursor undoplan.Cursor) {
	// The token consists of u.BeganIndex, the two fields of the cursor, and the key.
	const (
		copyOffset   = 8
		erasedOffset = copyOffset + orderSize
		keyOffset    = erasedOffset + positionSize
	)
	if len(token) <= keyOffset { // the first page has no token
		return "", undoplan.Cursor{}
	}

	u.BeganIndex = binary.BigEndian.Uint64(token[:copyOffset])
	copied := decodeOrder(token[copyOffset:erasedOffset])
	erased := lastPosition(token[erasedOffset:keyOffset])
	return string(token[keyOffset:]), undoplan.Cursor{
		Copy:   undoplan.Order{Ns: copied.ns, Serial: copied.serial},
		Erased: undoplan.Position{Index: erased.index, Ordinal: erased.ordinal},
	}
}
