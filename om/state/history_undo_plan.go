package state

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/undowarning"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/undoplan"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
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
	page.ACLsSince = aclsSince(bucket, page.source)
	page.assessHistory()
	page.warnOfGapsInHistory()

	startKey, startStep := page.resume(r.After)
	page.addKeys(startKey, startStep)
	return page.response(), nil
}

// newUndoPage returns an empty page of an undo plan, with the planner's options taken from the request.
func (c *call) newUndoPage(bucket *ompb.BucketInfo, r *ompb.PlanUndo) *undoPage {
	options := undoplan.Undo{
		Purpose:         purposeOf(r),
		BeganIndex:      c.undoStartIndex(r),
		NamedUser:       r.By,
		DeletedBucketID: r.DeletedId,
		Versioned:       bucket.Versioning != "",
		ToSnapshot:      r.At.GetSnapshot() != "",
		KeepsPrivate:    FeatureLevel(c.tx) >= ompb.PrivateUndoLevel,
		WorkFiles:       restoresWorkFiles(r),
	}
	return &undoPage{Undo: options, c: c, r: r, bucket: bucket, limit: newPageLimit(r.Limit), plan: &ompb.UndoPlan{}}
}

// undoStartIndex returns the raft index at which an undo began. Normally the undo begins with this request.
//
// After an undo, however, the client may ask how many newer objects the undo has left alone. It does so by repeating
// the request, with the start index of that undo in the field CountNewer.
func (c *call) undoStartIndex(r *ompb.PlanUndo) uint64 {
	if r.CountNewer != 0 {
		return r.CountNewer
	}
	return c.newestIndex()
}

// restoresWorkFiles reports whether an undo also brings back lock files and temporary files, which normally stay
// deleted. The user asks for them either with the option LockFiles, which covers both kinds, or by naming a single
// object.
func restoresWorkFiles(r *ompb.PlanUndo) bool { return r.LockFiles || r.SingleKey }

// onlyCountsNewer reports whether the request wants no steps, but only the number of objects that the undo keeps
// although they are newer than its point in time.
func (u *undoPage) onlyCountsNewer() bool { return u.r.CountNewer != 0 }

// response adds the undo's raft indexes and the collected warnings to the plan, and returns the plan as a response.
func (u *undoPage) response() *ompb.Response {
	u.plan.AtIndex = u.FromIndex
	u.plan.UntilIndex = u.UntilIndex
	u.plan.BeganIndex = u.BeganIndex
	for _, warning := range u.warnings {
		u.plan.Warnings = append(u.plan.Warnings,
			&ompb.UndoWarning{Kind: string(warning.Kind), Count: warning.Count, First: warning.First})
	}
	return &ompb.Response{Result: &ompb.Response_UndoPlan{UndoPlan: u.plan}}
}

// purposeOf returns which of the four kinds of undo a request asks for.
func purposeOf(r *ompb.PlanUndo) undoplan.Purpose {
	switch {
	case r.Exact: // restore lost objects, and also delete those that were created since r.At
		return undoplan.MakeExact
	case r.LastVersions: // restore the objects of a deleted bucket, each in its last version
		return undoplan.RestoreBucketLatest
	case r.DeletedId != 0: // restore the objects of the deleted bucket with this id, as they were at r.At
		return undoplan.RestoreBucketAsOf
	default: // restore what was deleted or overwritten, and delete nothing
		return undoplan.BringBack
	}
}

// resolve works out what the request refers to. It sets u.source to the bucket whose history supplies the old versions,
// and u.FromIndex and u.UntilIndex to the raft indexes between which changes are undone.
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

	u.UntilIndex = present
	if u.r.Until != nil {
		// Nothing is restored to this point in time, so gaps in its history do not matter.
		if u.UntilIndex, _, err = u.c.resolveAllowingIncomplete(u.source, u.r.Until); err != nil {
			return err
		}
	}

	if u.FromIndex, u.Incomplete, err = u.resolveRestorePoint(); err != nil {
		return err
	}
	if u.UntilIndex < u.FromIndex {
		return ozerr.New(ozerr.InvalidArgument, "the period of the undo ends before it begins")
	}
	return nil
}

// resolveRestorePoint returns the raft index to which the undo goes back. incomplete says that the history may have
// lost some of the versions that the bucket had then.
func (u *undoPage) resolveRestorePoint() (index uint64, incomplete bool, err error) {
	// Such a loss is an error unless the user has accepted it. A deleted bucket always gets back whatever has survived.
	restoresDeletedBucket := u.Purpose == undoplan.RestoreBucketAsOf || u.Purpose == undoplan.RestoreBucketLatest
	if !u.r.AcceptIncomplete && !restoresDeletedBucket {
		index, err = u.c.resolve(u.source, u.r.At)
		return index, false, err
	}

	index, incomplete, err = u.c.resolveAllowingIncomplete(u.source, u.r.At)
	if err != nil {
		return 0, false, err
	}
	if u.r.Exact {
		// An exact undo can tolerate single missing versions, but not a restore point from before the history begins.
		// It deletes the keys that were created since that point, and could not tell which those are.
		if err := u.c.checkInWindow(u.source, u.r.At, index); err != nil {
			return 0, false, ozerr.Wrap(ozerr.HistoryExpired, err,
				"an exact undo cannot tell which keys are new; without --exact, the undo brings back what is left")
		}
	}
	return index, incomplete, nil
}

// addKeys plans the undo of one key after another, until the page is full or no keys are left. It continues where the
// previous page has ended: at resumeKey, and among the steps for that key at resumeCursor.
func (u *undoPage) addKeys(resumeKey string, resumeCursor undoplan.Cursor) {
	keys := u.walkKeys()
	defer keys.close()
	keys.seek(resumeKey)

	for keys.hasNext() && !u.hasEnded() { // planKey ends the page if the steps of a key do not all fit
		name := keys.nextName()
		if u.r.SingleKey && name != u.r.Prefix { // Prefix is the wanted key, which sorts before all longer ones
			return
		}

		var cursor undoplan.Cursor // all other keys start at their first step
		if name == resumeKey {
			cursor = resumeCursor
		}

		isPageFull := keys.examined >= maxExamined || u.limit.reached(len(u.plan.Steps))
		if isPageFull {
			u.endBefore(name, cursor)
			return
		}
		u.planKey(keys.take(name), cursor)
	}
}

// hasEnded reports whether endBefore has ended the page, by setting the token for the next one.
func (u *undoPage) hasEnded() bool { return u.plan.Next != nil }

// planKey adds the undo steps of one key to this page of the plan. If an earlier page had some of the key's steps,
// cursor says where to continue.
func (u *undoPage) planKey(key undoplan.Key, cursor undoplan.Cursor) {
	if u.onlyCountsNewer() {
		// The client wants no steps. It asks how many objects from after the restore point would remain.
		u.countKey(key)
		return
	}

	// There is something to restore only if a version was deleted or overwritten after the restore point. But "undo
	// --exact" must look at every key, because it also deletes new keys.
	hasLostVersions := len(key.Removed) > 0
	if hasLostVersions || u.r.Exact {
		u.addKey(key, cursor)
	}
}

// undoKeyWalk iterates over the keys that an undo has to consider, in order. It merges the keys in the history with the
// keys that the bucket has now.
type undoKeyWalk struct {
	undo      *undoPage
	past      *table.Iter  // over the history
	pastValid bool         // whether past is at a row
	live      *versionWalk // over the versions that the bucket has now
	examined  int          // keys and rows so far, which bounds the work for one page
}

// walkKeys returns an iterator over the keys with the request's prefix. The caller must begin with seek, and end with
// close.
func (u *undoPage) walkKeys() *undoKeyWalk {
	return &undoKeyWalk{
		undo: u,
		past: table.Past.Iter(u.c.tx, table.NamePrefix(u.source.Id, u.r.Prefix)),
		live: u.c.walkVersions(u.bucket, u.r.Prefix),
	}
}

func (w *undoKeyWalk) close() {
	w.live.close()
	w.past.Close()
}

// seek moves to the first key at or after name. The walk merges two iterators: one over the removed versions in the
// history, and one over the live versions in the bucket.
func (w *undoKeyWalk) seek(name string) {
	w.pastValid = w.past.Seek(table.NamePrefix(w.undo.source.Id, name))

	// Most undos need only the history. They never position the second iterator, which then yields nothing.
	if w.undo.needsKeysWithoutHistory() {
		w.live.seekKey(name)
	}
}

// needsKeysWithoutHistory reports whether the request also concerns keys with no version in the history. Such keys may
// be newly created, so they matter when new keys are to be deleted ("undo --exact") or counted.
func (u *undoPage) needsKeysWithoutHistory() bool { return u.r.Exact || u.onlyCountsNewer() }

// hasNext reports whether any keys are left.
func (w *undoKeyWalk) hasNext() bool { return w.pastValid || w.live.key() != "" }

// nextName returns the name of the next key, from whichever iterator has the smaller one. It does not advance the walk.
func (w *undoKeyWalk) nextName() string {
	if !w.pastValid {
		return w.live.key()
	}
	return minNonEmpty(w.live.key(), table.Past.Name(w.past))
}

// take returns what the undo planner needs to know about a key: the versions that were removed from it, and those that
// the bucket still stores. name must be the result of nextName.
//
// A key can have millions of stored versions, so they are read lazily. The caller must read them all before it asks for
// the next key.
func (w *undoKeyWalk) take(name string) undoplan.Key {
	// examined limits the work for one page. The key counts once, and so does each version that is read.
	w.examined++

	storedVersions := func(yield func(*ompb.KeyInfo) bool) {
		for w.live.key() == name {
			if !yield(w.live.take()) {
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
		if removedAt := decodeTrailingPosition(w.past.Key()); removedAt.index > w.undo.FromIndex {
			positions = append(positions, undoplan.Position{Index: removedAt.index, Ordinal: removedAt.ordinal})
		}
		w.pastValid = w.past.Next()
	}
	return positions
}

// decide returns the planner's decision about a key, and the key's current version or nil.
func (u *undoPage) decide(key undoplan.Key, from undoplan.Cursor) (undoplan.Decision, *ompb.KeyInfo) {
	key.Current = clearLongLists(asLatest(table.Keys.Brief(u.c.tx, table.ObjectKey(u.bucket.Id, key.Name))))
	key.Details = &undoKey{c: u.c, bucket: u.bucket, source: u.source, name: key.Name}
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

// completeStep fills in the fields of an undo step that the planner leaves to its caller. cursor identifies the step,
// and current is the current version of the step's key, or nil.
func (u *undoPage) completeStep(step *ompb.UndoStep, cursor undoplan.Cursor, current *ompb.KeyInfo) {
	// An undo must be reversible, so RestoreKeys refuses to remove a version that the history would not keep. A dry run
	// should show that, so predict the refusal for the two kinds of steps that remove a version.
	switch {
	case isRemovalOfCopy(cursor): // the step removes step.Version, which was copied from another store
		step.Restore.CopyOrder = orderOf(step.Version).bytes() // the unique sort key of the version to remove
		step.Refusal = u.predictRefusal(step.Version)
	case !u.Versioned: // the step overwrites or deletes the current version
		step.Refusal = u.predictRefusal(current)
	}

	if u.KeepsPrivate && !step.Restore.Delete {
		step.Restore.PrivateSince = u.FromIndex
		if undoplan.IsPublishedAfter(step.Version, u.FromIndex, u.ACLsSince) {
			// A gateway authorizes the ACL that it is shown.
			step.Version = proto.CloneOf(step.Version)
			step.Version.Acl = undoplan.WithoutPublicGrants(step.Version.Acl)
		}
	}

	// An unsigned request is recorded with an empty user, whom UserName presents as "anonymous".
	step.RemovedBy = ompb.UserName(step.RemovedBy)
}

// isRemovalOfCopy reports whether a cursor points at a step that removes a version copied from another store. A cursor
// identifies a step by the version on which it acts, and uses the field Copy only for this kind of step.
func isRemovalOfCopy(cursor undoplan.Cursor) bool { return cursor.Copy != undoplan.Order{} }

// predictRefusal returns the error with which RestoreKeys would refuse to remove a version, or nil. An undo must be
// reversible, so it may remove only what the history or a snapshot would keep.
func (u *undoPage) predictRefusal(version *ompb.KeyInfo) *commonpb.Error {
	// The raft index of the removal is not known yet. All that matters is that it follows every existing snapshot.
	const removalIndex = math.MaxUint64
	return errorResponse(u.c.checkHistoryWouldKeep(u.bucket, version, removalIndex))
}

// endBefore ends the page by setting the token for the next one. That page will begin at the given key, and among the
// steps for that key at the cursor. The token also tells it when the undo began.
func (u *undoPage) endBefore(key string, cursor undoplan.Cursor) {
	u.plan.Next = slices.Concat(table.U64(u.BeganIndex), encodeUndoCursor(cursor), []byte(key))
}

// resume decodes a page token that endBefore has made, and returns the key with which this page begins. One key can
// need more undo steps than fit on a page, so the token also has a cursor among the steps of that key.
func (u *undoPage) resume(token []byte) (key string, cursor undoplan.Cursor) {
	// The token consists of a raft index, the cursor, and the key.
	const (
		cursorOffset = 8
		keyOffset    = cursorOffset + undoCursorSize
	)
	if len(token) <= keyOffset { // the first page has no token
		return "", undoplan.Cursor{}
	}

	u.BeganIndex = binary.BigEndian.Uint64(token[:cursorOffset]) // all pages must agree on when the undo began
	return string(token[keyOffset:]), decodeUndoCursor(token[cursorOffset:keyOffset])
}

const undoCursorSize = orderSize + positionSize

// encodeUndoCursor encodes the two fields of a cursor for a page token, in undoCursorSize bytes.
func encodeUndoCursor(cursor undoplan.Cursor) []byte {
	copyToRemove := order{cursor.Copy.Ns, cursor.Copy.Serial}
	erasureToUndo := position{cursor.Erased.Index, cursor.Erased.Ordinal}
	return slices.Concat(copyToRemove.bytes(), erasureToUndo.bytes())
}

// decodeUndoCursor is the inverse of encodeUndoCursor.
func decodeUndoCursor(encoded []byte) undoplan.Cursor {
	copyToRemove := decodeOrder(encoded[:orderSize])
	erasureToUndo := decodeTrailingPosition(encoded[orderSize:])
	return undoplan.Cursor{
		Copy:   undoplan.Order{Ns: copyToRemove.ns, Serial: copyToRemove.serial},
		Erased: undoplan.Position{Index: erasureToUndo.index, Ordinal: erasureToUndo.ordinal},
	}
}
