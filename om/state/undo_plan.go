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

// planUndo returns a page of the steps of an undo, and changes nothing. r.CountNewer, if set, is the raft index at
// which an undo began; the page then only counts the newer objects that this undo keeps.
func (c *call) planUndo(b *ompb.BucketInfo, r *ompb.PlanUndo) (*ompb.Response, error) {
	u := &undoPage{c: c, r: r, bucket: b, source: b, limit: newPageLimit(r.Limit), plan: &ompb.UndoPlan{}}
	u.Undo = undoplan.Undo{
		Purpose: purposeOf(r), Until: present, Began: cmp.Or(r.CountNewer, c.newestIndex()), By: r.By,
		WorkFiles: r.LockFiles || r.SingleKey, DeletedID: r.DeletedId, Versioned: b.Versioning != "",
		ToSnapshot: r.At.GetSnapshot() != "",
	}
	if err := u.resolve(); err != nil {
		return nil, err
	}
	u.plan.AtIndex = u.At
	u.plan.UntilIndex = u.Until
	// The user is warned of a purge, which resolve has noted in the plan, and of lost versions of the state u.At.
	u.plan.Incomplete = u.plan.Incomplete || u.Incomplete
	// The milder warning says that the state itself is complete, but objects that were written later are lost.
	if u.lacksNewObjects() && !u.Incomplete {
		u.warnings.Add(undowarning.Warning{Kind: undowarning.LostNewObjects})
	}
	u.addKeys(u.resume(r.After))
	u.plan.BeganIndex = u.Began
	for _, w := range u.warnings {
		warning := &ompb.UndoWarning{Kind: string(w.Kind), Count: w.Count, First: w.First}
		u.plan.Warnings = append(u.plan.Warnings, warning)
	}
	return &ompb.Response{Result: &ompb.Response_UndoPlan{UndoPlan: u.plan}}, nil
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

// resolve sets u.source, the bucket that has the past versions, and translates the period of the request to the raft
// indexes u.At and u.Until.
func (u *undoPage) resolve() (err error) {
	c := u.c
	r := u.r
	if r.Exact && r.DeletedId != 0 {
		return ozerr.New(ozerr.NotSupported, "an undo from a deleted bucket cannot be exact: leave out --exact")
	}
	if r.DeletedId != 0 {
		if u.source, err = c.predecessor(u.bucket, r.DeletedId); err != nil {
			return err
		}
	}
	if r.Until != nil {
		if u.Until, _, err = c.resolveWhatIsLeft(u.source, r.Until); err != nil {
			return err
		}
	}
	// The refill of a deleted bucket always takes what is left. Other undos accept an incomplete state only on request.
	refills := u.Purpose == undoplan.Refill || u.Purpose == undoplan.RefillLast
	var atErr error
	if r.AcceptIncomplete || refills {
		u.At, u.Incomplete, atErr = c.resolveWhatIsLeft(u.source, r.At)
		if atErr == nil && r.Exact {
			if err := c.checkInWindow(u.source, r.At, u.At); err != nil {
				return ozerr.Wrap(ozerr.HistoryExpired, err,
					"an exact undo cannot tell which keys are new; without --exact, the undo brings back what is left")
			}
		}
	} else {
		u.At, atErr = c.resolve(u.source, r.At)
	}
	if u.Until < u.At { // takes precedence over atErr
		return ozerr.New(ozerr.InvalidArgument, "the period of the undo ends before it begins")
	}
	u.assessHistory()
	return atErr
}

// assessHistory records what the history may lack for this undo, after purges, evictions and expiry.
func (u *undoPage) assessHistory() {
	r := u.r
	h := u.c.history(u.source)
	u.PastVersioned = u.source.Versioning != ""
	u.Thinned = h.ThinnedIndex
	u.DeletedBy = cmp.Or(h.DeletedBy, r.DeletedBy)
	// h has the raft index of the last lost removal for each kind of loss. The loss matters if the undo goes back to
	// before that index. "Thinned" means evicted for lack of space.
	purged := !u.ToSnapshot && u.At < h.PurgedIndex
	// Undoing one user's changes also restores versions that other users wrote after u.At.
	evicted := r.By != "" && u.At < h.ThinnedOthers
	misleading := r.Exact && purged // an exact undo would take a purged key for a new one
	// u.Incomplete makes the planner cautious about deleting keys, whereas u.plan.Incomplete only warns the user.
	if evicted || misleading {
		u.Incomplete = true
	}
	// After a purge, any undo may bring back only some of the objects that belong together.
	u.plan.Incomplete = purged
	u.plan.LostVersions = h.ThinnedFrom <= u.At && u.At < h.ThinnedErased // snapshots keep no noncurrent versions
	u.plan.LostDeletions = r.Exact && u.At < h.ThinnedUnsent
	// If the state at u.At has expired, the oldest complete state decides which versions count as having existed.
	u.Existed = u.At
	if hasExpired(h, u.At) {
		u.Existed = max(u.At, h.OldestIndex)
	}
}

// lacksNewObjects reports whether objects may have been evicted that were both written and removed in the period. They
// belong to no state that an exact undo or a snapshot names, but any other undo would bring them back.
func (u *undoPage) lacksNewObjects() bool {
	h := u.c.history(u.source)
	restoresOneState := u.r.Exact || u.ToSnapshot
	thinnedInPeriod := u.At < h.ThinnedIndex && h.ThinnedFrom < u.Until
	return thinnedInPeriod && !restoresOneState
}

// addKeys fills the page with the steps of keys, beginning at the cursor from within the key first. It merges two
// sorted walks: one over the past versions, and one over the stored versions.
func (u *undoPage) addKeys(first string, from undoplan.Cursor) {
	past := table.Past.Iter(u.c.tx, table.NamePrefix(u.source.Id, u.r.Prefix))
	defer past.Close()
	versions := u.c.walkVersions(u.bucket, u.r.Prefix)
	defer versions.close()
	// A page that ended within a key continues with all rows of that key.
	hasPastRow := past.Seek(table.NamePrefix(u.source.Id, first))
	// Only an exact undo and a count of newer objects need the keys without a past. For all other requests, the walk
	// over the stored versions is never started, and so yields no key.
	if u.r.Exact || u.r.CountNewer != 0 {
		versions.seekKey(first)
	}
	hasMoreKeys := func() bool { return hasPastRow || versions.key() != "" }
	for examined := 0; hasMoreKeys() && u.plan.Next == nil; examined++ {
		key := undoplan.Key{Name: versions.key()}
		if hasPastRow {
			key.Name = firstKey(key.Name, table.Past.Name(past))
		}
		if u.r.SingleKey && key.Name != u.r.Prefix { // the wanted key sorts first, so it cannot come later
			return
		}
		if key.Name != first { // the cursor applies only to the key in which the previous page ended
			from = undoplan.Cursor{}
		}
		if examined >= maxExamined || u.limit.reached(len(u.plan.Steps)) {
			u.endBefore(key.Name, from)
			return
		}
		// Collect the key's removals after the undo's point in time. This also moves past to the next key.
		rows := table.VersionsKey(u.source.Id, key.Name)
		for ; hasPastRow && bytes.HasPrefix(past.Key(), rows); hasPastRow = past.Next() {
			examined++
			if end := lastPosition(past.Key()); end.index > u.At {
				key.Removed = append(key.Removed, undoplan.Position{Index: end.index, Ordinal: end.ordinal})
			}
		}
		// A key can have millions of versions, so the planner reads them on demand.
		key.Stored = func(yield func(*ompb.KeyInfo) bool) {
			for versions.key() == key.Name {
				v := versions.take()
				if !yield(v) {
					return
				}
				examined++
			}
		}
		if u.r.CountNewer != 0 {
			u.countKey(key)
		} else if len(key.Removed) > 0 || u.r.Exact {
			u.addKey(key, from)
		}
	}
}

// decide returns the planner's decision about a key, and the key's current version or nil.
func (u *undoPage) decide(key undoplan.Key, from undoplan.Cursor) (undoplan.Decision, *ompb.KeyInfo) {
	key.Current = withoutBody(asLatest(table.Keys.Brief(u.c.tx, table.ObjectKey(u.bucket.Id, key.Name))))
	key.Details = &undoKey{undoPage: u, name: key.Name}
	return undoplan.Plan(u.Undo, key, from), key.Current
}

// countKey counts a key that keeps a newer object.
func (u *undoPage) countKey(key undoplan.Key) {
	if decision, _ := u.decide(key, undoplan.Cursor{}); decision.KeepsNewer {
		u.plan.Newer++
		u.plan.FirstNewer = cmp.Or(u.plan.FirstNewer, key.Name)
	}
	for range key.Stored { // moves the walk to the next key, unless the planner has done so
	}
}

// addKey adds the steps of a key that fit into the page. The page with the key's first step gets its warnings.
func (u *undoPage) addKey(key undoplan.Key, from undoplan.Cursor) {
	decision, current := u.decide(key, from)
	u.plan.Incomplete = u.plan.Incomplete || decision.Incomplete
	if from == (undoplan.Cursor{}) {
		for _, kind := range decision.Warnings {
			u.warnings.Add(undowarning.Warning{Kind: kind, Count: 1, First: key.Name})
		}
	}
	for cursor, step := range decision.Steps {
		// A step gets a Refusal if it would remove a version that the history would not keep.
		switch {
		case u.limit.reached(len(u.plan.Steps)):
			u.endBefore(key.Name, cursor)
			return
		case cursor.Copy != (undoplan.Order{}): // the step removes a copy from another store
			step.Restore.CopyOrder = orderOf(step.Version).bytes()
			step.Refusal = errorResponse(u.c.checkKept(u.bucket, step.Version, present))
		case !u.Versioned: // the step replaces or deletes the current version
			step.Refusal = errorResponse(u.c.checkKept(u.bucket, current, present))
		}
		step.RemovedBy = ompb.UserName(step.RemovedBy)
		u.plan.Steps = append(u.plan.Steps, step)
		u.limit.count(step.Version.Meta, step.Version.Acl)
	}
}

// endBefore ends the page with the token of the next one, which begins with a step of a key.
func (u *undoPage) endBefore(key string, next undoplan.Cursor) {
	copied := order{next.Copy.Ns, next.Copy.Serial}
	erased := position{next.Erased.Index, next.Erased.Ordinal}
	u.plan.Next = slices.Concat(table.U64(u.Began), copied.bytes(), erased.bytes(), []byte(key))
}

// resume decodes the page token that endBefore has made. It sets u.Began, and returns the key and the step within that
// key at which the page begins. The first page has no token.
func (u *undoPage) resume(token []byte) (key string, from undoplan.Cursor) {
	const keyOffset = 8 + orderSize + positionSize // after Began, Cursor.Copy and Cursor.Erased
	if len(token) <= keyOffset {
		return "", from
	}
	u.Began = binary.BigEndian.Uint64(token)
	copied := decodeOrder(token[8:])
	erased := lastPosition(token[:keyOffset])
	return string(token[keyOffset:]), undoplan.Cursor{
		Copy:   undoplan.Order{Ns: copied.ns, Serial: copied.serial},
		Erased: undoplan.Position{Index: erased.index, Ordinal: erased.ordinal},
	}
}
