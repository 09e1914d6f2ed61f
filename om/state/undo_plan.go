package state

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"math"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// pastRow is a past version without its blocks and parts.
type pastRow struct {
	pastVersion
	version *ompb.KeyInfo
}

// undoPlanner makes a page of an undo.
type undoPlanner struct {
	c      *call
	r      *ompb.PlanUndo
	bucket *ompb.BucketInfo
	source *ompb.BucketInfo // has the past versions: the bucket itself, or a deleted one
	at     uint64
	until  uint64
	// A version that became current up to this index counts as that of the moment. It is after at if the older
	// versions have expired.
	existed uint64
	began   uint64      // raft index at which the first page was planned
	refill  bool        // only missing keys get a version; see refills
	last    bool        // it is the one that they had last
	from    pastVersion // the page begins with its step; with position 0, with all steps of its key
	deletes bool        // an exact undo deletes the keys that seem to be newer than the moment
	limit   int
	plan    *ompb.UndoPlan
}

func (c *call) planUndo(b *ompb.BucketInfo, r *ompb.PlanUndo) (*ompb.Response, error) {
	u := &undoPlanner{
		c: c, r: r, bucket: b, source: b, until: present, began: c.newestIndex(), limit: page(r.Limit),
		refill: !r.Exact && (r.DeletedId != 0 || c.refills(b, r.At)),
		plan:   &ompb.UndoPlan{ShortLived: &ompb.KeySample{}, Newer: &ompb.KeySample{}, Taken: &ompb.KeySample{}},
	}
	if err := u.resolve(); err != nil {
		return nil, err
	}
	u.from = pastVersion{bucket: u.source.Id}
	if token := r.After; len(token) > 8+positionSize {
		u.began, u.from.removed = binary.BigEndian.Uint64(token), decodePosition(token[8:])
		u.from.key = string(token[8+positionSize:])
	}
	u.addKeys()
	return &ompb.Response{Result: &ompb.Response_UndoPlan{UndoPlan: u.plan}}, nil
}

// resolve finds the bucket and the raft indexes that the request names.
func (u *undoPlanner) resolve() (err error) {
	c, r := u.c, u.r
	if r.Exact && FeatureLevel(c.tx) < UndoLevel {
		return ozerr.New(ozerr.NotSupported, "an exact undo needs a finalized upgrade")
	} else if r.Exact && r.DeletedId != 0 {
		return ozerr.New(ozerr.NotSupported, "an undo from a deleted bucket cannot be exact: leave out --exact")
	}
	if r.DeletedId != 0 {
		if u.source, err = c.predecessor(u.bucket, r.DeletedId); err != nil {
			return err
		}
	}
	if r.Until != nil {
		if u.until, _, err = c.resolveWhatIsLeft(u.source, r.Until); err != nil {
			return err
		}
	}
	if !r.AcceptIncomplete && !u.refill {
		u.at, err = c.resolve(u.source, r.At)
	} else if u.at, u.plan.Incomplete, err = c.resolveWhatIsLeft(u.source, r.At); err == nil && r.Exact {
		err = c.checkExisted(u.source, r.At)
	}
	h := c.history(u.source)
	purged := r.At.GetSnapshot() == "" && u.at < h.PurgedIndex // a purged key would seem to be a new one
	u.plan.Incomplete = u.plan.Incomplete || (r.Exact && purged)
	// An attacker who fills the store has young versions dropped. That must not keep his own keys from being deleted.
	onlyThinned := isThinned(h, u.at) && !hasExpired(h, u.at) && !purged &&
		cmp.Or(r.At.GetTimeNs(), math.MaxInt64) >= c.clusterHistory().GetOldestNs()
	u.deletes = !u.plan.Incomplete || (onlyThinned && r.By != "" && r.Until == nil)
	if u.existed = u.at; hasExpired(h, u.at) {
		u.existed = h.OldestIndex
	}
	// Deleting versions makes older ones current, so with versioning the last one is not the one that people want.
	u.last = u.refill && u.source.Versioning == "" && r.At.GetIndex() == max(h.EmptiedIndex, h.OldestIndex)
	return err
}

// addKeys fills the page. It looks at the keys that have past versions, and for an exact undo at all others too.
func (u *undoPlanner) addKeys() {
	past := table.Past.Iter(u.c.tx, table.NamePrefix(u.source.Id, u.r.Prefix))
	defer past.Close()
	keys := table.Keys.Iter(u.c.tx, table.ObjectKey(u.bucket.Id, u.r.Prefix))
	defer keys.Close()
	// A page that ended within a key continues with all rows of that key.
	inPast := past.Seek(table.NamePrefix(u.source.Id, u.from.key))
	inKeys := u.r.Exact && keys.Seek(table.ObjectKey(u.bucket.Id, u.from.key))
	for examined := 0; (inPast || inKeys) && u.plan.Next == nil; examined++ {
		var key string
		if inPast {
			key = table.Past.Name(past)
		}
		if inKeys {
			key = firstKey(key, table.Keys.Name(keys))
		}
		if examined >= maxExamined || len(u.plan.Steps) == u.limit {
			u.endBefore(pastVersion{key: key})
			return
		}
		var removed []pastVersion // only their names, because a key can have millions
		rows := table.VersionsKey(u.source.Id, key)
		for ; inPast && bytes.HasPrefix(past.Key(), rows); inPast = past.Next() {
			if examined++; lastPosition(past.Key()).generation > u.at {
				removed = append(removed, pastVersion{u.source.Id, key, lastPosition(past.Key())})
			}
		}
		if inKeys && table.Keys.Name(keys) == key {
			inKeys = keys.Next()
		}
		if len(removed) > 0 || u.r.Exact {
			u.addKey(key, removed)
		}
	}
}

// endBefore ends the page. The next one begins with p.
func (u *undoPlanner) endBefore(p pastVersion) {
	u.plan.Next = slices.Concat(table.U64(u.began), p.removed.bytes(), []byte(p.key))
}

// read returns the row of a past version. Its version is empty after an error of the storage.
func (u *undoPlanner) read(p pastVersion) pastRow {
	v := cmp.Or(table.Past.Brief(u.c.tx, p.row()), &ompb.KeyInfo{})
	v.Blocks, v.Parts = nil, nil
	return pastRow{p, v}
}

// firstCurrent returns the first of some past versions that a state shows, or false.
func (u *undoPlanner) firstCurrent(past iter.Seq2[int, pastVersion]) (pastRow, bool) {
	for _, p := range past {
		if row := u.read(p); wasCurrent(row.version, p.removed) {
			return row, true
		}
	}
	return pastRow{}, false
}

// addKey adds the steps for the versions of one key that were removed after u.at, the oldest first. There
// must be room for one step.
func (u *undoPlanner) addKey(key string, past []pastVersion) {
	planned := map[tenant]bool{}
	cur := table.Keys.Head(u.c.tx, table.ObjectKey(u.bucket.Id, key))
	if step := u.currentStep(key, past, cur); step != nil {
		planned[tenantOf(step.Version)] = !step.Restore.Delete
		if key != u.from.key || u.from.removed == (position{}) {
			u.plan.Steps = append(u.plan.Steps, step)
		}
	}
	if u.bucket.Versioning == "" || u.source != u.bucket {
		return
	}
	first, _ := slices.BinarySearchFunc(past, u.from.row(),
		func(p pastVersion, row []byte) int { return bytes.Compare(p.row(), row) })
	for _, name := range past[first:] {
		step := u.erasedStep(u.read(name))
		if step == nil || planned[tenantOf(step.Version)] || u.hides(step.Version, cur) {
			continue
		}
		planned[tenantOf(step.Version)] = true
		if len(u.plan.Steps) == u.limit {
			u.endBefore(name)
			return
		}
		u.plan.Steps = append(u.plan.Steps, step)
	}
}

// erasedStep returns the step that puts a version back among those of its key, nil unless it existed at u.at and is
// missing now.
func (u *undoPlanner) erasedStep(p pastRow) *ompb.UndoStep {
	r := u.removal(p)
	if !r.GetErased() || writtenIndex(p.version) > u.existed || p.removed.generation > u.until ||
		cmp.Or(u.r.By, r.User) != r.User {
		return nil
	}
	v := table.Past.Get(u.c.tx, p.row())
	if v == nil || positionThen(v, u.existed).generation > u.existed {
		return nil
	}
	step := u.step(p)
	step.Restore.Noncurrent = true
	u.cutAppends(step)
	v = withoutAppends(v, cmp.Or(step.Restore.AtIndex, present))
	if u.c.find(u.bucket, p.key, versionName(u.c.withFreeID(u.bucket, v))) != nil {
		return nil
	}
	return step
}

// hides reports whether v is a delete marker that would hide cur, an object that a user has brought back by removing
// the marker. Only an exact undo to a complete state removes objects.
func (u *undoPlanner) hides(v, cur *ompb.KeyInfo) bool {
	return v.DeleteMarker && (!u.r.Exact || !u.deletes) && cur != nil && currentSince(cur) <= u.began &&
		positionOf(cur).older(positionOf(v))
}

func (u *undoPlanner) removal(p pastRow) *ompb.Removal {
	return table.Removals.Get(u.c.tx, p.removalRow())
}

// currentStep returns the step that gives a key its current version, nil if it needs none. cur is the head of the
// version that it has now, or nil.
func (u *undoPlanner) currentStep(key string, past []pastVersion, cur *ompb.KeyInfo) *ompb.UndoStep {
	var step *ompb.UndoStep
	first, removed := u.firstCurrent(slices.All(past))
	changedLater := cur != nil && max(currentSince(cur), cur.Generation) > u.until // also by an append
	if u.firstChange(first, cur) > u.until || (u.r.Exact && changedLater) {
		return nil
	}
	existed, origin := removed && currentSince(first.version) <= u.at, cur
	if u.r.By != "" {
		var anew bool
		past, origin = u.withoutUndos(past, cur)
		step, anew = u.usersStep(past, origin)
		existed = existed && !anew
	} else if removed {
		step = u.pastStep(past, first, cur)
	}
	if step == nil && u.r.Exact && cur != nil {
		step = u.exactStep(past, cur, origin, existed)
	}
	switch {
	case step == nil:
		return nil
	case !step.Restore.Delete && sameObject(cur, step.Version) && u.isRestored(step.Restore):
		return nil
	case !u.r.Exact && !u.r.ShortLived && !u.refill && isShortLived(step):
		addToSample(u.plan.ShortLived, key)
		return nil
	}
	// The step of a key that was written during the undo fails, like that of one that is written later.
	step.Replaces, step.Restore.IfGeneration = cur != nil, min(cur.GetGeneration(), u.began)
	if cur != nil && (u.bucket.Versioning == "" || (u.bucket.Versioning == suspended && cur.VersionId == "")) {
		step.Refusal = errorResponse(u.c.checkKept(u.bucket, cur, present))
	}
	return step
}

// firstChange returns the raft index at which a key was first changed after the moment; for appends, that of the last
// one. first is the first of its past versions that was current, if it has any.
func (u *undoPlanner) firstChange(first pastRow, cur *ompb.KeyInfo) uint64 {
	switch v := cmp.Or(first.version, cur); {
	case v != nil && currentSince(v) > u.existed:
		return currentSince(v)
	case first.version != nil:
		return first.removed.generation
	}
	return cur.GetGeneration()
}

// pastStep returns the step that brings back one of the past versions of a key, or nil. first is the first of them that
// was current.
func (u *undoPlanner) pastStep(past []pastVersion, first pastRow, cur *ompb.KeyInfo) *ompb.UndoStep {
	existed := currentSince(first.version) <= u.existed
	switch {
	case u.refill && cur != nil:
		sameContent := func(p pastVersion) bool { return u.read(p).version.Etag == cur.Etag }
		if u.source != u.bucket && !sameContent(first.pastVersion) && !sameContent(past[len(past)-1]) {
			addToSample(u.plan.Taken, first.key)
		}
		return nil
	case existed && !u.last:
		if first.version.Generation > u.existed {
			// The version is empty after an error of the storage, as in read.
			first.version = cmp.Or(u.c.storedAt(u.source.Id, first.key, u.existed), &ompb.KeyInfo{})
			first.version.Blocks, first.version.Parts = nil, nil
		}
		step := u.step(first)
		step.Restore.AtIndex = u.existed
		return step
	case u.r.Exact:
		return nil
	case cur != nil:
		addToSample(u.plan.Newer, first.key)
		return nil
	}
	if last, _ := u.firstCurrent(slices.Backward(past)); u.last || last.version.GetGeneration() > u.at {
		return u.step(last)
	}
	return nil
}

// exactStep returns the step of an exact undo for a key that gets back no past version: it is deleted if it was
// created after the moment, and loses what was appended otherwise. existed says that it had another version then.
// origin is cur, or the version of which an undo has made it a copy.
func (u *undoPlanner) exactStep(past []pastVersion, cur, origin *ompb.KeyInfo, existed bool) *ompb.UndoStep {
	step := &ompb.UndoStep{
		Restore: &ompb.KeyToRestore{Key: cur.Key}, Version: cur, RemovedNs: cur.ModifiedNs, RemovedBy: writer(cur),
	}
	switch {
	case currentSince(origin) <= u.at, existed, u.r.By != "" && u.shownBy(past, origin) != u.r.By:
	case !u.deletes: // the key may have had a version that is gone
		return nil
	case u.plan.Incomplete && writtenIndex(cur) <= u.at: // it was only renamed or copied, and the original may be gone
	default:
		step.Restore.Delete = true
		return step
	}
	cut := u.cutAppends(step)
	if cut == nil {
		return nil
	}
	step.RemovedBy = cmp.Or(cut.User, step.RemovedBy)
	return step
}

// cutAppends ends the version of a step before the first append after the moment, and returns that append or nil. With
// u.r.By, only the appends of that user count, but what others have appended after them goes too.
func (u *undoPlanner) cutAppends(step *ompb.UndoStep) *ompb.BeforeAppend {
	if step.Version.Generation <= u.at {
		return nil
	}
	v := u.c.toRestore(u.bucket, step.Restore)
	for _, p := range v.GetParts() {
		if a := p.Before; a.GetIndex() > u.at && cmp.Or(u.r.By, a.User) == a.User {
			step.Restore.AtIndex, step.Version = a.Index-1, withoutAppends(v, a.Index-1)
			step.Version.Blocks, step.Version.Parts = nil, nil
			return a
		}
	}
	return nil
}

// isRestored reports whether a key already holds the data that a step would give it.
func (u *undoPlanner) isRestored(r *ompb.KeyToRestore) bool {
	return u.c.sameData(u.c.find(u.bucket, r.Key, ""), u.c.toRestore(u.bucket, r))
}

// withoutUndos leaves out the last undos of a key as far as they have been taken back. It returns the past and the
// current version from before them.
func (u *undoPlanner) withoutUndos(past []pastVersion, cur *ompb.KeyInfo) ([]pastVersion, *ompb.KeyInfo) {
	n, origin := len(past), cur
	for i, name := range slices.Backward(past) {
		p := u.read(name)
		if !wasCurrent(p.version, p.removed) {
			continue
		}
		r := u.removal(p)
		if !r.GetUnlisted() || r.User == u.r.By {
			break
		}
		if sameObject(p.version, cur) {
			n, origin = i, p.version
		} else if cur == nil && writer(p.version) == r.User { // one undo has brought it back, and another deleted it
			n = i
		}
	}
	return past[:n], origin
}

// usersStep returns the step for the version that u.r.By found before the last changes of a key, nil if another user
// has deleted or overwritten the key since. anew says that the key was written again after another user's deletion.
func (u *undoPlanner) usersStep(past []pastVersion, cur *ompb.KeyInfo) (step *ompb.UndoStep, anew bool) {
	var found pastRow
	next, created := cur, true               // created: the key was missing before next
	hides := u.r.Exact && !u.plan.Incomplete // what the user has uncovered is hidden again
	for _, name := range slices.Backward(past) {
		p := u.read(name)
		if !wasCurrent(p.version, p.removed) {
			continue
		}
		r, gap := u.removal(p), next != nil && currentSince(next) > p.removed.generation
		if r.GetRetagged() && next != nil && !gap && writtenIndex(next) == writtenIndex(p.version) { // the same version
			if next = p.version; r.User == u.r.By && sameObject(found.version, next) {
				found = p // it has the old tags
			}
			continue
		}
		if r.GetUser() != u.r.By || (gap && u.shownBy(past, next) != u.r.By && !u.isUsersWork(next, p.version)) {
			created, hides = gap, false
			anew = gap && !r.GetOverwritten() && !r.GetRetagged() && next.CreatedNs != p.version.CreatedNs &&
				u.shownBy(past, next) == u.r.By
			break
		}
		found, next = p, p.version
	}
	if found.version == nil || found.removed.generation > u.until {
		return nil, anew
	}
	step = u.step(found)
	own := created && currentSince(next) > u.at && u.shownBy(past, next) == u.r.By && (hides || writer(next) == u.r.By)
	if !own {
		u.cutAppends(step)
	} else if cur != nil || u.r.Exact {
		return nil, anew
	}
	return step, false
}

// shownBy returns the user who has made v current: its writer, or whoever has removed the version or the delete marker
// that hid it, if v is older than the moment.
func (u *undoPlanner) shownBy(past []pastVersion, v *ompb.KeyInfo) string {
	i, _ := slices.BinarySearchFunc(past, currentSince(v)+1,
		func(p pastVersion, index uint64) int { return cmp.Compare(p.removed.generation, index) })
	if i > 0 && past[i-1].removed.generation == currentSince(v) && writtenIndex(v) <= u.at {
		if r := u.removal(pastRow{pastVersion: past[i-1]}); r.GetErased() {
			return r.User
		}
	}
	return writer(v)
}

// isUsersWork reports whether cur is a past version that u.r.By has written, and that an earlier undo has brought back.
func (u *undoPlanner) isUsersWork(cur, past *ompb.KeyInfo) bool {
	return writer(past) == u.r.By && writtenIndex(cur) == writtenIndex(past) && cur.Etag == past.Etag
}

func (u *undoPlanner) step(p pastRow) *ompb.UndoStep {
	r := u.removal(p)
	return &ompb.UndoStep{
		Restore: &ompb.KeyToRestore{
			Key: p.key, RemovedIndex: p.removed.generation, RemovedOrdinal: p.removed.ordinal, DeletedId: u.r.DeletedId,
		},
		Version: p.version, RemovedNs: r.GetTimeNs(), RemovedBy: r.GetUser(),
		CreatedLater: wasCurrent(p.version, p.removed) && currentSince(p.version) > u.existed,
	}
}
