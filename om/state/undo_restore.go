package state

import (
	"cmp"
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/notification"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// restoreKeys carries out the steps of an undo in order, and returns an error for each; an empty one means success.
// Once the raft entry has reached its limit of blocks (MaxMoved), all further steps get UNAVAILABLE. If the first step
// does, the whole request fails.
func (c *call) restoreKeys(b *ompb.BucketInfo, r *ompb.RestoreKeys) (*ompb.Response, error) {
	if len(r.Keys) > 1000 {
		return nil, ozerr.New(ozerr.InvalidArgument, "%d keys to restore exceed the limit of 1000", len(r.Keys))
	}
	out := &ompb.RestoreResults{BeforeIndex: c.index - 1, Actor: c.actor()}
	var err error
	for _, k := range r.Keys {
		// A raft entry may change only MaxMoved blocks, and that is checked for each item.
		c.beginNextItem()
		if !errors.Is(err, ozerr.Unavailable) { // once the entry is full, all further keys get that error
			err = c.restore(b, k)
		}
		if len(out.Errors) == 0 && errors.Is(err, ozerr.Unavailable) {
			return nil, err
		}
		out.Errors = append(out.Errors, cmp.Or(errorResponse(err), &commonpb.Error{}))
	}
	// A mass change that had to be undone was no routine, so the next one must raise the alarm.
	c.retractRoutines(b, r.Keys)
	return &ompb.Response{Result: &ompb.Response_Restores{Restores: out}}, nil
}

// restore carries out one step of an undo. Restored versions also stay in the history.
//
// Invariant: in a bucket that has had versioning, an undo removes nothing but delete markers and copies from
// another store.
func (c *call) restore(b *ompb.BucketInfo, r *ompb.KeyToRestore) error {
	if err := checkKey(r.Key); err != nil {
		return err
	}
	// Two kinds of steps restore nothing: one removes a copy from another store, and one only tells the targets of
	// replication about a removal that they have missed.
	if len(r.CopyOrder) == orderSize {
		return c.removeCopy(b, r)
	}
	if r.Resend {
		c.resendRemoval(b, pastVersion{b.Id, r.Key, position{r.RemovedIndex, r.RemovedOrdinal}})
		return nil
	}
	why := c.cause()
	v := c.toRestore(b, r)
	cur := c.current(b, r.Key)
	switch {
	case v == nil && !r.Delete:
		return ozerr.New(ozerr.HistoryExpired, "the soft-deleted object no longer exists")
	case !isPossibleStep(b, r, v):
		return ozerr.New(ozerr.InvalidRequest, "the soft-deleted object cannot be restored in this way")
	case r.Noncurrent && c.hasLostID(b, v):
		// An earlier undo has put v back under a new id, so only the id has to return.
		return c.returnID(b, v)
	case r.Noncurrent:
		// v only returns among the versions of its key. All later cases change the current version.
		return c.change(b, why, c.putBackBelowLaterWrites(b, v)...)
	case cur.GetGeneration() != r.IfGeneration:
		return ozerr.New(ozerr.PreconditionFailed, "the key has changed since the undo was planned")
	case r.Delete && cur == nil:
		return noVersion(r.Key, "")
	case r.Delete && b.Versioning == "":
		return c.change(b, why, edit{old: cur, event: notification.RemovedDelete})
	case r.Delete:
		return c.change(b, why, edit{new: c.newMarker(r.Key), getsID: true, event: notification.RemovedMarker})
	case b.Versioning == "":
		v = withoutAppends(v, cmp.Or(r.AtIndex, present))
		// If the key has had other content, use a new date, because backups and caches detect changes by date.
		renewed := cur != nil || c.hadOtherContent(b, r, v)
		return c.change(b, why, edit{old: cur, new: c.restoredCopy(b, v, renewed), event: notification.CreatedCopy})
	}
	return c.change(b, why, c.makeCurrent(b, v, r)...)
}

// isPossibleStep reports whether the step r suits the bucket and the past version v, which may be nil.
func isPossibleStep(b *ompb.BucketInfo, r *ompb.KeyToRestore, v *ompb.KeyInfo) bool {
	if !r.Noncurrent {
		return !v.GetDeleteMarker()
	}
	// A noncurrent version can only return to its own bucket, which needs versioning for that.
	canReturn := b.Versioning != "" && r.DeletedId == 0
	return canReturn && !r.Delete
}

// makeCurrent returns the edits that make a past version's content current, in a bucket with versioning. If possible,
// the version itself becomes current again. Otherwise a new copy is added on top. whole is the past version with all
// its appends. Only a copy loses appends, because a truncated original would keep the whole version from returning.
func (c *call) makeCurrent(b *ompb.BucketInfo, whole *ompb.KeyInfo, r *ompb.KeyToRestore) (edits []edit) {
	v := withoutAppends(proto.CloneOf(whole), cmp.Or(r.AtIndex, present))
	// A target of replication that gets no removals still has the past versions. There, only a new version above the
	// highest of them becomes current. The order stays 0 if there is no such target.
	var orderAtTarget int64
	if c.targetKeepsVersions(b, v.Key) {
		orderAtTarget = c.latestPastOrder(b, v.Key)
	}
	if r.DeletedId == 0 && !r.OnlyContent { // the version itself returns, with its id and its order
		// A delete marker above v can be removed. top is the newest version without that marker.
		var marker *ompb.KeyInfo
		top := c.newest(b, v.Key)
		if top.GetDeleteMarker() && orderOf(v).older(orderOf(top)) {
			marker = asLatest(c.findByOrder(b, v.Key, orderOf(top)))
			top = c.nextOlder(b, top)
		}
		// No copy is needed if the version returns uncut above top, or if top has the wanted content already.
		returnsOnTop := orderOf(top).older(orderOf(v)) && whole.SameObject(v)
		onTop := returnsOnTop || top.SameObject(v)
		if onTop && orderAtTarget == 0 {
			return c.putBack(b, whole, marker) // at most a delete marker hides the content
		}
		edits = c.putBack(b, whole, nil)
	}
	// Give the copy the current date, because lifecycle rules count the older versions as noncurrent from that date.
	const renewed = true
	v = c.restoredCopy(b, v, renewed)
	return append(edits, edit{new: v, getsID: true, afterNs: orderAtTarget, event: notification.CreatedCopy})
}

// latestPastOrder returns the highest order_ns of the past versions of a key.
func (c *call) latestPastOrder(b *ompb.BucketInfo, key string) (ns int64) {
	it := table.Past.Iter(c.tx, table.VersionsKey(b.Id, key))
	defer it.Close()
	for ok := it.Seek(nil); ok; ok = it.Next() {
		ns = max(ns, table.Past.DecodeHead(it).OrderNs)
	}
	return ns
}

// putBack returns an edit that restores v to its order among the versions of its key, unless v is already there. If
// marker is not nil, the edit also removes that delete marker.
func (c *call) putBack(b *ompb.BucketInfo, v, marker *ompb.KeyInfo) []edit {
	e := edit{old: marker}
	if c.findByOrder(b, v.Key, orderOf(v)) == nil {
		// Another version may have taken the id in the meantime.
		if holder := c.find(b, v.Key, versionName(v)); holder != nil && !holder.SameVersion(marker) {
			// v gets a new id, and remembers its first one, which a later exact undo can give back.
			v.FormerId = cmp.Or(v.FormerId, v.VersionId)
			v.VersionId = c.freeVersionID(b, v)
		}
		e.new = v
	}
	addsObject := e.new != nil && !v.DeleteMarker
	// The removal of a marker makes the version below it current, which sends this event already.
	if addsObject && marker == nil {
		e.event = notification.CreatedCopy
	}
	if e.old == nil && e.new == nil {
		return nil
	}
	return []edit{e}
}

// putBackBelowLaterWrites returns the edits that put the erased version v back among the versions of its key. If the
// date of v came from a clock that was ahead, v would land above what a client has written since, and hide it. In that
// case, a copy of the newest version is added above v.
func (c *call) putBackBelowLaterWrites(b *ompb.BucketInfo, v *ompb.KeyInfo) []edit {
	edits := c.putBack(b, v, nil)
	// newest returns only a head, so the complete version is read by its order.
	top := c.findByOrder(b, v.Key, orderOf(c.newest(b, v.Key)))
	// A copy from another store is no client's write, and belongs where its date puts it.
	if top == nil || top.Imported {
		return edits
	}
	// Serials come from a counter, and so show which version was really written later.
	hidesLaterWrite := top.Serial > v.Serial && orderOf(top).older(orderOf(v))
	if !hidesLaterWrite {
		return edits
	}
	if top.DeleteMarker {
		return append(edits, edit{new: c.newMarker(v.Key), getsID: true, event: notification.RemovedMarker})
	}
	const renewed = true
	return append(edits, edit{new: c.restoredCopy(b, top, renewed), getsID: true, event: notification.CreatedCopy})
}

// restoredCopy turns a past version into a new version, dated now if renewed is set. A copy without a retention
// gets the bucket's default, unless the default has changed since v was written: an attacker may have changed it.
func (c *call) restoredCopy(b *ompb.BucketInfo, v *ompb.KeyInfo, renewed bool) *ompb.KeyInfo {
	// asNewVersion clears the marks of a copy from another store. A version that keeps its date keeps them too.
	imported := v.Imported
	replicated := v.Replicated
	v = asNewVersion(v)
	if renewed {
		v.ModifiedNs = c.now()
	} else {
		v.Imported = imported
		v.Replicated = replicated
	}
	if !retains(v.Retention, c.latestNow()) {
		v.Retention = c.unchangedDefault(b, v.WrittenIndex).RetentionFrom(c.latestNow())
	}
	return v
}

// checkKept returns an error if the history would not keep v when an undo removes it at a raft index. v may be nil.
func (c *call) checkKept(b *ompb.BucketInfo, v *ompb.KeyInfo, index uint64) error {
	h := c.history(b)
	if v == nil || v.DeleteMarker {
		return nil
	}
	// A snapshot has all of v only if it was taken after v became current, and after the last append (Generation).
	inSnapshot := isCurrent(v) && pinned(h, max(v.CurrentSince, v.Generation), index)
	if c.windowOpen(h) || inSnapshot {
		return nil
	}
	return ozerr.New(ozerr.InvalidBucketState,
		"what the key has now would be lost, because bucket %s has no undo window: take a snapshot first", b.Name)
}

// hadOtherContent reports whether a key has had other content since v, which r brings back.
func (c *call) hadOtherContent(b *ompb.BucketInfo, r *ompb.KeyToRestore, v *ompb.KeyInfo) bool {
	it := table.Past.Iter(c.tx, table.VersionsKey(b.Id, r.Key))
	defer it.Close()
	for ok := it.Seek(table.PastKey(b.Id, r.Key, r.RemovedIndex, r.RemovedOrdinal)); ok; ok = it.Next() {
		if !table.Past.DecodeHead(it).SameObject(v) {
			return true
		}
	}
	return false
}

// toRestore returns the complete version that r brings back, or nil. If the bucket blocks public ACLs,
// public grants are removed from the version's ACL.
func (c *call) toRestore(b *ompb.BucketInfo, r *ompb.KeyToRestore) *ompb.KeyInfo {
	past := pastVersion{cmp.Or(r.DeletedId, b.Id), r.Key, position{r.RemovedIndex, r.RemovedOrdinal}}
	rows := table.Past
	row := past.row()
	if r.RemovedIndex == 0 { // the step cuts appends off the current version
		rows = table.Keys
		row = table.ObjectKey(b.Id, r.Key)
	}
	v := rows.Get(c.tx, row)
	if v == nil {
		return nil
	}
	if r.DeletedId != 0 { // the version comes from a deleted bucket, whose locks do not apply in b
		// Its objects may not go into every bucket: for example, the owner must be the same.
		if _, err := c.predecessor(b, r.DeletedId); err != nil {
			return nil
		}
		v.SetLocks(nil)
	}
	if v.Acl != nil && b.PublicAccessBlock.GetBlockPublicAcls() {
		v.Acl.Grants = slices.DeleteFunc(v.Acl.Grants, func(g *ompb.Grant) bool {
			return g.Uri == identity.AllUsers || g.Uri == identity.AuthenticatedUsers
		})
	}
	return v
}
