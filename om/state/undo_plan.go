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
	existed     uint64
	began       uint64      // raft index at which the first page was planned
	refill      bool        // only missing keys get a version
	refillsLast bool        // it is the one that they had last
	from        pastVersion // the page begins with its step; with position 0, with all steps of its key
	limit       int
	plan        *ompb.UndoPlan
}

func (c *call) planUndo(b *ompb.BucketInfo, r *ompb.PlanUndo) (*ompb.Response, error) {
	u := &undoPlanner{
		c: c, r: r, bucket: b, source: b, until: present, began: c.newestIndex(), limit: page(r.Limit),
		refill: !r.Exact && (r.DeletedId != 0 || r.LastVersions), refillsLast: !r.Exact && r.LastVersions,
		plan: &ompb.UndoPlan{
			ShortLived: &ompb.KeySample{}, Newer: &ompb.KeySample{}, Taken: &ompb.KeySample{},
			Shared: &ompb.KeySample{},
		},
	}
	if err := u.resolve(); err != nil {
		return nil, err
	}
	u.from = pastVersion{bucket: u.source.Id}
	if token := r.After; len(token) > 8+positionSize {
		u.began, u.from.removed = binary.BigEndian.Uint64(token), lastPosition(token[:8+positionSize])
		u.from.key = string(token[8+positionSize:])
	}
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
	// The undo of one user also returns what others wrote after the moment.
	evicted := u.at < h.ThinnedOthers
	u.plan.Incomplete = u.plan.Incomplete || (r.Exact && purged) || (r.By != "" && evicted)
	if u.existed = u.at; hasExpired(h, u.at) {
		u.existed = max(u.at, h.OldestIndex)
	}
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
			if examined++; lastPosition(past.Key()).index > u.at {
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

// addKey adds the steps for one key: that for its current version, and then those for its other missing versions. past
// has the versions that were removed after u.at, the oldest first. There must be room for one step.
func (u *undoPlanner) addKey(key string, past []pastVersion) {
	cur := table.Keys.Brief(u.c.tx, table.ObjectKey(u.bucket.Id, key))
	if cur != nil {
		cur.Blocks, cur.Parts = nil, nil
	}
	planned := map[uint64]bool{} // by serial
	k := keyUndo{undoPlanner: u, past: past, cur: period{pastVersion{bucket: u.bucket.Id, key: key}, cur}}
	k.to, k.firstChange = k.target()
	begins := key != u.from.key || u.from.removed == (position{}) // no earlier page has steps of this key
	if begins && k.isShared() {
		addToSample(u.plan.Shared, key)
	}
	if step := k.step(); step != nil {
		// The step of a key that was written during the undo fails, like that of one that is written later.
		step.Replaces, step.Restore.IfGeneration = cur != nil, min(cur.GetGeneration(), u.began)
		if u.bucket.Versioning == "" {
			step.Refusal = errorResponse(u.c.checkKept(u.bucket, cur, present))
		}
		planned[step.Version.Serial] = true
		if begins {
			k.addStep(step)
		}
	}
	if u.bucket.Versioning == "" || u.source != u.bucket {
		return
	}
	first, _ := slices.BinarySearchFunc(past, u.from.row(),
		func(p pastVersion, row []byte) int { return bytes.Compare(p.row(), row) })
	for _, name := range past[first:] {
		p := u.read(name)
		if planned[p.version.Serial] || !k.isMissing(p) || u.wouldHide(p.version, cur) {
			continue
		}
		if len(u.plan.Steps) == u.limit {
			u.endBefore(name)
			return
		}
		step := u.restoreStep(p, present)
		step.Restore.Noncurrent, planned[p.version.Serial] = true, true
		k.addStep(step)
	}
}

// addStep adds a step to the page. The history can have several copies of a null version, with more or fewer appends.
// The step names the longest one, because the version that returns occupies the place of all others.
func (k keyUndo) addStep(step *ompb.UndoStep) {
	k.plan.Steps = append(k.plan.Steps, step)
	r, v := step.Restore, step.Version
	if k.source.Versioning == "" || v.VersionId != "" || v.DeleteMarker || r.RemovedIndex == 0 {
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

// isMissing reports whether the undo has to put a past version back among the versions of its key.
func (k keyUndo) isMissing(p period) bool {
	r := k.removal(p)
	return r.GetErased() && k.isOwed(p.version) && p.removed.index <= k.until && cmp.Or(k.r.By, r.User) == r.User &&
		k.c.findByOrder(k.bucket, p.key, orderOf(p.version)) == nil
}

// isOwed reports whether a version belongs to the state to which the key returns.
func (k keyUndo) isOwed(v *ompb.KeyInfo) bool {
	ofOthers := k.r.By != "" && author(v) != k.r.By && v.AddedIndex < cmp.Or(k.firstChange, present)
	return v.AddedIndex <= k.existed || ofOthers || (k.refillsLast && !v.DeleteMarker)
}

// wouldHide reports whether v is a delete marker that would hide cur, an object that a user has brought back by
// removing the marker. Only an exact undo to a complete moment removes objects.
func (u *undoPlanner) wouldHide(v, cur *ompb.KeyInfo) bool {
	removes := u.r.Exact && !u.plan.Incomplete
	return v.DeleteMarker && !removes && cur != nil && cur.CurrentSince <= u.began && orderOf(cur).older(orderOf(v))
}
