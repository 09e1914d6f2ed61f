package state

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// undoPlanner builds one page of an undo plan.
type undoPlanner struct {
	c      *call
	r      *ompb.PlanUndo
	bucket *ompb.BucketInfo
	source *ompb.BucketInfo // has the past versions: the bucket itself, or a deleted one
	at     uint64
	until  uint64
	// A version that became current up to this raft index counts as having existed at the undo's point in time.
	// The index equals the field at or, if that state has expired, the index of the oldest complete state.
	existed     uint64
	began       uint64     // raft index at which the first page was planned
	refill      bool       // only missing keys get a version
	refillsLast bool       // a missing key gets the version that it had last
	from        undoCursor // the first step of the page
	limit       pageLimit
	plan        *ompb.UndoPlan
}

func (c *call) planUndo(b *ompb.BucketInfo, r *ompb.PlanUndo) (*ompb.Response, error) {
	u := &undoPlanner{
		c: c, r: r, bucket: b, source: b, until: present, began: c.newestIndex(), limit: newPageLimit(r.Limit),
		refill: !r.Exact && (r.DeletedId != 0 || r.LastVersions), refillsLast: !r.Exact && r.LastVersions,
		plan: &ompb.UndoPlan{
			ShortLived: &ompb.KeySample{}, Newer: &ompb.KeySample{}, Taken: &ompb.KeySample{},
			Shared: &ompb.KeySample{}, Relabelled: &ompb.KeySample{},
		},
	}
	if err := u.resolve(); err != nil {
		return nil, err
	}
	if token, n := r.After, 8+orderSize+positionSize; len(token) > n {
		u.began = binary.BigEndian.Uint64(token)
		u.from = undoCursor{string(token[n:]), decodeOrder(token[8:]), lastPosition(token[:n])}
	}
	u.plan.AtIndex, u.plan.UntilIndex = u.at, u.until
	u.addKeys()
	return &ompb.Response{Result: &ompb.Response_UndoPlan{UndoPlan: u.plan}}, nil
}

// resolve finds the bucket and the raft indexes that the request names.
func (u *undoPlanner) resolve() (err error) {
	c, r := u.c, u.r
	if r.Exact && r.DeletedId != 0 {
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
		if err = c.checkInWindow(u.source, r.At, u.at); err != nil {
			return ozerr.Wrap(ozerr.HistoryExpired, err,
				"an exact undo cannot tell which keys are new; without --exact, the undo brings back what is left")
		}
	}
	h := c.history(u.source)
	purged := r.At.GetSnapshot() == "" && u.at < h.PurgedIndex // a purged key would seem to be a new one
	// Undoing one user's changes also restores versions that other users wrote after u.at.
	evicted := r.By != "" && u.at < h.ThinnedOthers
	u.plan.Incomplete = u.plan.Incomplete || (r.Exact && purged) || evicted
	u.plan.LostVersions = h.ThinnedFrom <= u.at && u.at < h.ThinnedErased // snapshots keep no noncurrent versions
	u.plan.LostDeletions = r.Exact && u.at < h.ThinnedUnsent
	if u.existed = u.at; hasExpired(h, u.at) {
		u.existed = max(u.at, h.OldestIndex)
	}
	return err
}

// addKeys fills the page. It looks at the keys that have past versions, and for an exact undo at all others too.
func (u *undoPlanner) addKeys() {
	past := table.Past.Iter(u.c.tx, table.NamePrefix(u.source.Id, u.r.Prefix))
	defer past.Close()
	versions := u.c.walkVersions(u.bucket, u.r.Prefix)
	defer versions.close()
	// A page that ended within a key continues with all rows of that key.
	inPast := past.Seek(table.NamePrefix(u.source.Id, u.from.key))
	if u.r.Exact {
		versions.seekKey(u.from.key)
	}
	for examined := 0; (inPast || versions.key() != "") && u.plan.Next == nil; {
		key := versions.key()
		if inPast {
			key = firstKey(key, table.Past.Name(past))
		}
		if examined >= maxExamined || u.limit.reached(len(u.plan.Steps)) {
			u.plan.Next = u.token(undoCursor{key: key})
			return
		}
		var removed []pastVersion // only their names, because a key can have millions
		rows := table.VersionsKey(u.source.Id, key)
		for ; inPast && bytes.HasPrefix(past.Key(), rows); inPast = past.Next() {
			if examined++; lastPosition(past.Key()).index > u.at {
				removed = append(removed, pastVersion{u.source.Id, key, lastPosition(past.Key())})
			}
		}
		stored := u.takeVersions(versions, key)
		if examined += max(stored.count, 1); len(removed) > 0 || u.r.Exact {
			u.addKey(key, removed, stored)
		}
	}
}

// undoCursor names a step. With only a key, it names the first step of that key.
type undoCursor struct {
	key     string
	copy    order    // of a copy to remove
	missing position // of a past version to put back
}

// token returns the value of PlanUndo.After for the page that begins with a step.
func (u *undoPlanner) token(next undoCursor) []byte {
	return slices.Concat(table.U64(u.began), next.copy.bytes(), next.missing.bytes(), []byte(next.key))
}

// endsBefore ends the page if it has no room for the next step, and reports whether the page has ended.
func (u *undoPlanner) endsBefore(next undoCursor) bool {
	if u.plan.Next == nil && u.limit.reached(len(u.plan.Steps)) {
		u.plan.Next = u.token(next)
	}
	return u.plan.Next != nil
}

// start returns the key's first step that was not on an earlier page.
func (k keyUndo) start() undoCursor {
	if k.cur.key == k.from.key {
		return k.from
	}
	return undoCursor{key: k.cur.key}
}

// addKey adds the steps for one key: first the step for the current version, then the removals of copies, then the
// steps for other missing versions. past lists the versions removed after u.at, oldest first. The page must have room
// for at least one step.
func (u *undoPlanner) addKey(key string, past []pastVersion, stored storedVersions) {
	cur := latest(table.Keys.Brief(u.c.tx, table.ObjectKey(u.bucket.Id, key)))
	if cur != nil {
		cur.Blocks, cur.Parts = nil, nil
	}
	k := keyUndo{undoPlanner: u, past: past, stored: stored}
	k.cur = period{pastVersion{bucket: u.bucket.Id, key: key}, cur}
	k.to, k.firstChange = k.target()
	step := k.step()
	if k.start() == (undoCursor{key: key}) {
		k.addCurrent(step)
	}
	if (u.bucket.Versioning == "" && (cur != nil || step != nil)) || u.source != u.bucket {
		return
	}
	if k.start().missing == (position{}) {
		k.addRemovals(step)
	}
	k.addMissing(step)
}

// addCurrent adds the step for the current version unless it is nil, and reports changes that the undo leaves alone.
func (k keyUndo) addCurrent(step *ompb.UndoStep) {
	cur := k.cur.version
	if k.isShared() {
		addToSample(k.plan.Shared, k.cur.key)
	}
	if k.stored.relabelled || k.isRelabelled(step.GetVersion()) {
		addToSample(k.plan.Relabelled, k.cur.key)
	}
	if step == nil || k.removalReplaces(step) {
		return
	}
	// The step must fail if the key was written at any time after the first page was planned.
	step.Replaces, step.Restore.IfGeneration = cur != nil, min(cur.GetGeneration(), k.began)
	step.Restore.OnlyContent = k.isImpersonated(step.Version)
	if k.bucket.Versioning == "" {
		step.Refusal = errorResponse(k.c.checkKept(k.bucket, cur, present))
	}
	k.addStep(step)
}

// isRelabelled reports whether v, which may be nil, existed at u.at and has had its tags or ACL changed since.
func (u *undoPlanner) isRelabelled(v *ompb.KeyInfo) bool {
	return v.GetRelabelledIndex() > u.at && v.WrittenIndex <= u.at
}

// addMissing adds the steps that put versions back, or that send their removal to the targets of replication.
// current is the step for the current version, or nil.
func (k keyUndo) addMissing(current *ompb.UndoStep) {
	planned := map[uint64]bool{} // by serial
	if current != nil && !k.isImpersonated(current.Version) && !k.removalReplaces(current) {
		planned[current.Version.Serial] = !k.regainsID(current.Version)
	}
	first, _ := slices.BinarySearchFunc(k.past, k.start().missing.bytes(),
		func(p pastVersion, from []byte) int { return bytes.Compare(p.removed.bytes(), from) })
	for _, name := range k.past[first:] {
		p := k.read(name)
		returns := k.isMissing(p) && !k.wouldHide(p.version, k.cur.version)
		if returns && planned[p.version.Serial] && sameVersion(p.version, current.GetVersion()) {
			current.Otherwise = k.restoreStep(p, present).Restore
			current.Otherwise.Noncurrent = true
		}
		if planned[p.version.Serial] || (!returns && !k.isUnsent(p)) {
			continue
		}
		if k.endsBefore(undoCursor{key: name.key, missing: name.removed}) {
			return
		}
		step := k.restoreStep(p, present)
		step.Restore.Noncurrent, planned[p.version.Serial] = true, returns
		step.Restore.Delete, step.Restore.Resend = !returns, !returns
		k.addStep(step)
	}
}

// addStep adds a step to the page. The history can have several copies of a null version, which differ in their
// appends. The step names the longest copy, because only one of the copies can be restored.
func (k keyUndo) addStep(step *ompb.UndoStep) {
	k.plan.Steps = append(k.plan.Steps, step)
	r, v := step.Restore, step.Version
	v.LockChanges = nil // these can be many
	k.limit.count(v.Meta, v.Acl)
	if k.source.Versioning == "" || v.VersionId != "" || v.DeleteMarker || r.RemovedIndex == 0 || r.Resend {
		return
	}
	size := v.Size
	for _, name := range k.past {
		if other := table.Past.Head(k.c.tx, name.row()); sameVersion(other, v) && other.Size > size {
			r.RemovedIndex, r.RemovedOrdinal, size = name.removed.index, name.removed.ordinal, other.Size
			r.AtIndex = cmp.Or(r.AtIndex, v.Generation)
		}
	}
}

// isMissing reports whether the undo must restore a past version to its key, or give the version its lost id back.
func (k keyUndo) isMissing(p period) bool {
	r := k.removal(p)
	return r.GetErased() && k.isOwed(p.version) && p.removed.index <= k.until && cmp.Or(k.r.By, r.User) == r.User &&
		(k.c.findByOrder(k.bucket, p.key, orderOf(p.version)) == nil || k.regainsID(p.version))
}

// isUnsent reports whether an exact undo must send a version's removal to a replication target that has missed it.
// Targets miss a removal if the rules were off at the time, or if the request claimed to come from another store.
func (k keyUndo) isUnsent(p period) bool {
	r := k.removal(p)
	gone := r.GetErased() || (k.bucket.Versioning == "" && !r.GetOverwritten() && !r.GetRetagged())
	ofOtherStore := p.version.Replicated && cmp.Or(k.r.By, r.GetUser()) != r.GetUser()
	return k.r.Exact && gone && !ofOtherStore && r.GetSentTo() < k.c.targetsOfRemoval(k.bucket, p.version)
}

// isOwed reports whether a version belongs to the state to which the key returns.
func (k keyUndo) isOwed(v *ompb.KeyInfo) bool {
	ofOthers := k.r.By != "" && author(v) != k.r.By && v.AddedIndex < cmp.Or(k.firstChange, present)
	return v.AddedIndex <= k.existed || ofOthers || (k.refillsLast && !v.DeleteMarker)
}

// wouldHide reports whether v is a delete marker that would hide cur, an object that a user has brought
// back by removing the marker. Only an exact undo to a complete state may hide objects.
func (u *undoPlanner) wouldHide(v, cur *ompb.KeyInfo) bool {
	removes := u.r.Exact && !u.plan.Incomplete
	return v.DeleteMarker && !removes && cur != nil && cur.CurrentSince <= u.began && orderOf(cur).older(orderOf(v))
}
