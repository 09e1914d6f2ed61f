package state

import (
	"cmp"
	"slices"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// period is a time during which a version was the current one of its key.
type period struct {
	pastVersion               // the position is zero if the period has not ended
	version     *ompb.KeyInfo // without blocks and parts
}

// keyUndo decides which version of one key an undo makes current. The key returns to its state at the undo's point
// in time (the raft index at) or, if PlanUndo.By is set, to its last state before that user's changes.
type keyUndo struct {
	*undoPlanner
	past   []pastVersion // the versions that were removed after the undo's point in time, oldest first
	cur    period        // its version is nil if the key does not exist
	stored storedVersions

	to, firstChange uint64 // see target
}

// step returns the step that gives the key its current version, or nil if the key needs none.
func (k keyUndo) step() *ompb.UndoStep {
	cur, to := k.cur.version, max(k.to, k.existed)
	changedLater := max(cur.GetCurrentSince(), cur.GetGeneration()) > k.until
	if k.firstChange == 0 || k.firstChange > k.until || (k.r.Exact && changedLater) {
		return nil
	}
	want := k.periodAt(to)
	switch {
	case k.refill && cur != nil:
		k.noteTaken()
		return nil
	case k.refillsLast || (want.version == nil && cur == nil && !k.r.Exact):
		want, to = k.lastUpload(), present
	case want.version == nil && k.r.Exact && k.r.By != "" && k.plan.Incomplete &&
		cur != nil && cur.WrittenIndex <= to:
		want, to = k.cur, k.beforeAppendsOfUser() // cur is a rename or a copy, and its source may be gone
	}
	if want.version == nil {
		return k.stepForNewKey()
	}
	hiddenAtTarget := cur.GetCurrentSince() > to && !cur.ByUndo && k.c.targetKeepsVersions(k.bucket, cur.Key)
	if !k.r.Exact && sameVersion(want.version, cur) && !hiddenAtTarget { // only an exact undo cuts off appends
		return nil
	}
	step := k.restoreStep(want, to)
	if sameObject(step.Version, cur) && !hiddenAtTarget {
		return nil
	}
	overwritten := cur != nil && k.removal(want).GetOverwritten()
	if !k.r.Exact && !k.r.ShortLived && !k.refill && !overwritten && isShortLived(step) {
		addToSample(k.plan.ShortLived, k.cur.key)
		return nil
	}
	return step
}

// beforeAppendsOfUser returns the last raft index at which the current object had nothing that PlanUndo.By has
// appended since k.at. Unlike firstAppend, it includes appends from before an undo brought the object back.
func (k keyUndo) beforeAppendsOfUser() uint64 {
	for _, part := range k.complete(k.cur).GetParts() {
		if a := part.Before; a.GetIndex() > k.at && a.User == k.r.By {
			return a.Index - 1
		}
	}
	return present
}

// stepForNewKey returns the step for a key that had no version in the state to which it returns, or nil.
func (k keyUndo) stepForNewKey() *ompb.UndoStep {
	cur := k.cur.version
	switch {
	case cur == nil:
	case !k.r.Exact && k.r.By == "" && k.periodAt(cur.CurrentSince-1).version != nil:
		addToSample(k.plan.Newer, cur.Key)
	case k.r.Exact && (!k.plan.Incomplete || k.r.By != ""): // otherwise the key may have had a version that is gone
		return &ompb.UndoStep{
			Restore: &ompb.KeyToRestore{Key: cur.Key, Delete: true},
			Version: cur, RemovedNs: cur.ModifiedNs, RemovedBy: writer(cur),
		}
	}
	return nil
}

// target returns the raft index of the state to which the key returns, and the raft index of the first change to undo.
// firstChange is 0 if there is nothing to undo.
func (k keyUndo) target() (to, firstChange uint64) {
	if k.r.By != "" {
		firstChange = k.firstChangeOfUser()
		return firstChange - 1, firstChange
	}
	switch first := k.periodAfter(k.at); {
	case first.version == nil:
		return k.at, 0
	case first.version.CurrentSince > k.existed:
		return k.at, first.version.CurrentSince
	default:
		return k.at, cmp.Or(first.removed.index, k.firstAppend(first))
	}
}

// firstChangeOfUser walks backwards through the key's changes since k.at, and stops at a change by a user other
// than PlanUndo.By. It returns the raft index of the earliest change by PlanUndo.By on the way, or 0. Undos and
// other users' appends do not stop the walk, because they would shield an attacker's writes. New tags are not
// changes. If an undo uncovers a copy that another user has imported, the copy counts as a change by that user.
func (k keyUndo) firstChangeOfUser() (first uint64) {
	passes := func(user string, index uint64, byUndo bool) bool {
		if user == k.r.By && index > k.at {
			first = min(cmp.Or(first, present), index)
		}
		return index > k.at && (user == k.r.By || byUndo)
	}
	next, empty := k.cur, period{}
	passesPeriod := func(retagged bool) bool {
		if next.version == nil {
			return true
		}
		passes(k.r.By, k.firstAppend(next), false)
		v := next.version
		if v.Generation > k.at && v.AddedIndex > v.Generation && v.ByUndo && v.Imported {
			passes(author(v), v.CurrentSince, false) // the copy may never have been current before an undo put it back
		}
		uncovered := v.Generation > k.at && v.AddedIndex < v.CurrentSince && v.Imported && author(v) != k.r.By
		return retagged || passes(writer(v), v.CurrentSince, v.ByUndo && !uncovered)
	}
	for _, name := range slices.Backward(k.past) {
		p := k.read(name)
		if !wasCurrent(p.version, p.removed) {
			empty = p
			continue
		}
		r := k.removal(p)
		if r.GetRetagged() && sameVersion(p.version, empty.version) && p.removed.index == empty.removed.index {
			r = k.removal(empty) // the entry that gave the version new tags has also removed it
		}
		if !passesPeriod(r.GetRetagged() && sameVersion(p.version, next.version)) {
			return first
		}
		if !r.GetRetagged() && !passes(r.GetUser(), p.removed.index, r.GetByUndo()) {
			return k.beforeEviction(first, p, r)
		}
		next = p
	}
	passesPeriod(false)
	return first
}

// isShared reports whether both PlanUndo.By and another user have changed the key since k.at. The key then
// keeps the other user's change. An attacker can cause that with a second identity, so the plan reports it.
func (k keyUndo) isShared() bool {
	if k.r.By == "" {
		return false
	}
	ofUser, ofOther, removed := k.firstChange != 0, false, false
	note := func(user string) { ofUser, ofOther = ofUser || user == k.r.By, ofOther || user != k.r.By }
	noteUpload := func(v *ompb.KeyInfo) { // an upload to a deleted key removes nothing
		if removed && v != nil && !v.ByUndo && v.CurrentSince <= k.until {
			note(writer(v))
		}
	}
	for _, name := range k.past {
		if p := k.read(name); wasCurrent(p.version, p.removed) {
			noteUpload(p.version)
			if r := k.removal(p); r != nil && !r.Retagged && !r.ByUndo && p.removed.index <= k.until {
				note(r.User)
				removed = true
			}
		}
	}
	noteUpload(k.cur.version)
	return ofUser && ofOther
}

// beforeEviction normally returns first. If another user has overwritten p with a version that was later evicted from
// the history, it returns the index of p's removal instead, so that the key returns to p, the last surviving version.
func (k keyUndo) beforeEviction(first uint64, p period, r *ompb.Removal) uint64 {
	evicted := first != 0 && r.GetOverwritten() && first <= k.c.history(k.source).ThinnedIndex &&
		k.periodAt(first-1).version == nil
	if !evicted {
		return first
	}
	k.plan.Incomplete = true
	return p.removed.index
}

// periodAfter returns the first period that ended after a raft index, or the current period if there is none.
func (k keyUndo) periodAfter(index uint64) period {
	i, _ := slices.BinarySearchFunc(k.past, index+1,
		func(p pastVersion, index uint64) int { return cmp.Compare(p.removed.index, index) })
	for _, name := range k.past[i:] {
		if p := k.read(name); wasCurrent(p.version, p.removed) {
			return p
		}
	}
	return k.cur
}

// periodAt returns the period that covers a raft index, with a nil version if there is none. If the undo's target state
// has expired, the result is the earliest surviving period, provided that it began by the oldest complete state.
func (k keyUndo) periodAt(index uint64) period {
	from := index
	if index == k.existed {
		from = k.at
	}
	if p := k.periodAfter(from); p.version.GetCurrentSince() <= index {
		return p
	}
	return period{}
}

// lastUpload returns the last period of a deleted key. The period has no version if the key was deleted by an
// administrator's undo or by a user other than PlanUndo.By. An old version is skipped if it became current only because
// newer versions were deleted.
func (k keyUndo) lastUpload() period {
	for _, name := range slices.Backward(k.past) {
		p := k.read(name)
		v, r := p.version, k.removal(p)
		switch {
		case !wasCurrent(v, p.removed):
		case r.GetByUndo() && r.GetUnlisted() && !k.refill, k.r.By != "" && r.GetUser() != k.r.By:
			return period{}
		case v.CurrentSince == writtenAt(v) || v.CurrentSince <= k.existed:
			return p
		}
	}
	return period{}
}

// writtenAt returns the raft index at which an upload or an undo added a version to its key.
func writtenAt(v *ompb.KeyInfo) uint64 {
	if v.ByUndo {
		return v.CurrentSince
	}
	return v.AddedIndex
}

// noteTaken adds the key to plan.Taken if the deleted bucket and the new bucket have different objects under it. Equal
// ETags prove nothing, because the writer of a copy can choose the ETag.
func (k keyUndo) noteTaken() {
	sameContent := func(p period) bool { return sameObject(p.version, k.cur.version) }
	if k.source != k.bucket && !sameContent(k.periodAfter(k.at)) && !sameContent(k.lastUpload()) {
		addToSample(k.plan.Taken, k.cur.key)
	}
}

// firstAppend returns the raft index of the first append to a version after u.at, or 0. With PlanUndo.By,
// only the appends of that user count.
func (u *undoPlanner) firstAppend(p period) uint64 {
	if v := p.version; v.Generation > max(u.at, v.AddedIndex) {
		for _, part := range u.complete(p).GetParts() {
			if a := part.Before; a.GetIndex() > max(u.at, v.AddedIndex) && cmp.Or(u.r.By, a.User) == a.User {
				return a.Index
			}
		}
	}
	return 0
}

// restoreStep returns the step that brings back the version of a period as it was at a raft index.
func (u *undoPlanner) restoreStep(p period, index uint64) *ompb.UndoStep {
	step := &ompb.UndoStep{
		Restore: &ompb.KeyToRestore{
			Key: p.key, RemovedIndex: p.removed.index, RemovedOrdinal: p.removed.ordinal, DeletedId: u.r.DeletedId,
		},
		Version:      p.version,
		CreatedLater: wasCurrent(p.version, p.removed) && writtenAt(p.version) > u.existed,
	}
	if r := u.removal(p); r != nil {
		step.RemovedNs, step.RemovedBy = r.TimeNs, r.User
	}
	if p.version.Generation <= index {
		return step
	}
	v := cmp.Or(u.complete(p), p.version)
	if i := appendsAfter(v, index); i >= 0 && step.RemovedNs == 0 {
		step.RemovedNs, step.RemovedBy = v.ModifiedNs, v.Parts[i].Before.User
	}
	step.Restore.AtIndex, step.Version = index, withoutAppends(v, index)
	step.Version.Blocks, step.Version.Parts = nil, nil
	return step
}

// read returns a past version without its blocks and parts. The version is empty after a storage error.
func (u *undoPlanner) read(p pastVersion) period {
	v := cmp.Or(table.Past.Brief(u.c.tx, p.row()), &ompb.KeyInfo{})
	v.Blocks, v.Parts = nil, nil
	return period{p, v}
}

// complete returns the version of a period with its blocks and parts, or nil after a storage error.
func (u *undoPlanner) complete(p period) *ompb.KeyInfo {
	if p.removed.index == 0 {
		return table.Keys.Get(u.c.tx, table.ObjectKey(p.bucket, p.key))
	}
	return table.Past.Get(u.c.tx, p.row())
}

// removal returns the removal that has ended a period, or nil.
func (u *undoPlanner) removal(p period) *ompb.Removal {
	return table.Removals.Get(u.c.tx, p.removalRow())
}
