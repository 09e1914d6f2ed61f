package state

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// edit describes the change of one version. Without old it adds a version, and without new it removes one. If both are
// the same version, that version changes in place. Otherwise new replaces old.
type edit struct {
	old *ompb.KeyInfo // as find returned it
	new *ompb.KeyInfo // without a serial, it is a new version, and change sets the fields that belong to om

	getsID   bool          // the new version gets an id from om
	byDate   bool          // the new version goes where its date belongs; otherwise it becomes the newest
	afterNs  int64         // unless byDate is set, the new version is ordered after this time
	appended *ompb.KeyInfo // blocks and parts that a change in place adds
	bypass   bool          // the caller may bypass a GOVERNANCE retention
	prepaid  amount        // the part of new that the usage already counts as parts of an upload
	lockedBy *ompb.Author  // the creator of the upload, who chose the locks and labels of new; nil: the caller
	event    string        // the notification about the edit; "": none
}

func (e *edit) key() string   { return cmp.Or(e.new, e.old).Key }
func (e *edit) inPlace() bool { return e.old.SameVersion(e.new) }

// growth returns how much the edit adds to the usage.
func (e *edit) growth() amount { return sizeOf(e.new).minus(sizeOf(e.old)) }

// change applies edits to the versions in a bucket, in order. No other code writes versions; internal/coderules
// enforces this rule.
//
// Invariant: all checks come before the first write that a client could see, so either all edits are made or none.
func (c *call) change(b *ompb.BucketInfo, why cause, edits ...edit) error {
	var growth amount
	for i := range edits {
		e := &edits[i]
		if err := c.checkEdit(b, why, e); err != nil {
			return err
		}
		c.noteLabels(why, e)
		c.estimateMetadata(why, e)
		// Two amounts need no quota: what the usage has already counted as parts of an upload (prepaid), and the
		// metadata that it takes to delete an object or to restrict access to it.
		growth = growth.plus(e.growth()).minus(e.prepaid).minus(c.exemptMetadata(b, e))
	}
	if why.quota {
		if err := c.checkQuota(b, growth); err != nil {
			return err
		}
	}
	for i := range edits {
		c.commitEdit(b, why, &edits[i])
	}
	return nil
}

// checkEdit returns an error if a limit or a lock forbids the edit. It also reserves the edit's share of the blocks
// that one raft entry may change.
func (c *call) checkEdit(b *ompb.BucketInfo, why cause, e *edit) error {
	// The edit only copies a version to a fork, whose clients see it already. Only a full raft entry can refuse that.
	if why.inherits {
		return c.reserveMoves(len(e.new.Blocks) * c.referenceCost(e.key()))
	}
	if err := cmp.Or(checkKey(e.key()), c.checkLocks(why, e)); err != nil {
		return err
	}
	// An unfinished fork must get its own copy of the key first. This writes rows, but no client can see that.
	if err := c.inherit(b, e.key()); err != nil {
		return err
	}
	if e.new != nil && !e.inPlace() {
		if err := cmp.Or(c.checkVacant(b, e), c.checkOutsideSnapshots(b, why, e.key())); err != nil {
			return err
		}
	}
	// An undo must be reversible, so the history has to keep what the undo removes.
	if why.undo {
		if err := c.checkKept(b, e.old, c.index); err != nil {
			return err
		}
	}
	return c.reserveMoves(c.movedBlocks(b, e) * c.referenceCost(e.key()))
}

// checkLocks returns an error if the edit removes a locked version, changes its bytes or weakens its retention.
func (c *call) checkLocks(why cause, e *edit) error {
	switch {
	case why.discards:
		// The version's content is already gone (a backup omitted it), so a lock has nothing to protect.
		return nil
	case !e.inPlace() || e.appended != nil:
		// The edit removes the old version, if there is one, or appends to it.
		return checkRemovable(e.old, c.earliestNow(), e.bypass)
	case why.releases, proto.Equal(e.old.Retention, e.new.Retention):
		// Either an administrator releases locks, which may weaken any retention, or the retention is unchanged.
		return nil
	}
	return checkRetentionChange(e.old.Retention, e.new.Retention, c.earliestNow(), e.bypass)
}

// checkVacant returns an error if the new version would take the row or the id of a version that stays.
func (c *call) checkVacant(b *ompb.BucketInfo, e *edit) error {
	var other *ompb.KeyInfo
	if e.new.Serial != 0 { // an undo puts the version back with its old order
		other = c.findByOrder(b, e.key(), orderOf(e.new))
	}
	replacesSameID := e.old != nil && e.old.VersionId == e.new.VersionId
	// An id that om assigns (getsID) is always free, and so is the id of the version that the edit replaces.
	idMayBeTaken := !e.getsID && !replacesSameID
	if other == nil && idMayBeTaken {
		other = c.findExactly(b, e.key(), versionName(e.new))
	}
	if other != nil {
		return ozerr.New(ozerr.Internal, "the new version of key %q would overwrite version %s", other.Key,
			versionName(other))
	}
	return nil
}

// movedBlocks returns the number of blocks whose references the edit changes.
func (c *call) movedBlocks(b *ompb.BucketInfo, e *edit) int {
	if e.inPlace() {
		if c.snapshotsLoseTags(b, e) {
			// The history gets a copy with the old tags, which refers to all blocks.
			return len(e.old.Blocks)
		}
		return len(e.appended.GetBlocks())
	}
	n := len(e.old.GetBlocks()) + len(e.new.GetBlocks())
	addsVersion := b.Versioning != "" && e.new != nil
	mayDemote := addsVersion && !isCurrent(e.old)
	if mayDemote && c.keepsHistory(b) {
		n += len(c.current(b, e.key()).GetBlocks()) // the history gets a copy of the current version
	}
	return n
}

// commitEdit makes an edit that has been checked, with all its consequences. It cannot fail.
func (c *call) commitEdit(b *ompb.BucketInfo, why cause, e *edit) {
	// The old version is usually the newest of its key, which saves the lookup.
	newest := e.old
	if !newest.GetLatest() {
		newest = c.newest(b, e.key())
	}
	if e.inPlace() {
		c.writeInPlace(b, e)
	} else {
		c.stamp(b, why, e, newest)
		c.writeVersions(b, why, e, newest)
	}
	c.countUsage(b, e.growth())
	if why.replicates || why == byCopy { // a copy is not sent on, but is counted as left out
		wasNewest := e.old.SameVersion(newest)
		c.queueEdit(b, why, e, wasNewest)
	}
	if e.event == "" {
		return
	}
	if e.new == nil {
		c.emit(b, e.event, &ompb.KeyInfo{Key: e.old.Key, VersionId: e.old.VersionId})
	} else {
		c.emit(b, e.event, e.new)
	}
}

// stamp sets the fields of an added version that belong to om. newest is the newest version of its key, or nil.
func (c *call) stamp(b *ompb.BucketInfo, why cause, e *edit, newest *ompb.KeyInfo) {
	v := e.new
	if v == nil || why.inherits {
		return
	}
	v.AddedIndex = c.index
	// beginPeriod makes the caller the writer, so save the author of a restored version first.
	v.AddedBy = v.Author()
	c.beginPeriod(why, v)
	if v.Serial != 0 { // an undo is restoring an existing version, which keeps its author
		return
	}
	c.noteFirstLocks(b, v, e.lockedBy)
	v.Serial = c.nextIDs("version", 1)
	v.Generation = c.index
	v.AddedBy = "" // the author of a new version is its writer, see KeyInfo.Author
	// A version that was made from an older one, as by an undo, keeps the content's identity and age.
	v.Origin = cmp.Or(v.Origin, v.Serial)
	if v.WrittenIndex == 0 {
		v.WrittenIndex = c.index
		v.WrittenNs = c.latestNow()
	}
	v.OrderNs = c.orderNsOfNew(e, newest)
	if why.replicates && c.replicatesVersions(b) { // targets sort versions by date, and must find the same order
		v.ModifiedNs = v.OrderNs
	}
	if e.getsID {
		v.VersionId = c.freeVersionID(b, v)
	}
}

// orderNsOfNew returns the time by which e.new sorts among the versions of its key. newest is the key's newest version
// so far, or nil.
func (c *call) orderNsOfNew(e *edit, newest *ompb.KeyInfo) int64 {
	date := c.now()
	if e.new.Imported { // a copy from another store has its original date
		date = e.new.ModifiedNs
	}
	if e.byDate {
		return date
	}
	// e.new must become the newest version, whatever the clocks say. The date of the newest version counts too,
	// because an append raises the date but not the order.
	return max(date, newest.GetOrderNs()+1, newest.GetModifiedNs()+1, e.afterNs+1)
}

// beginPeriod records in v that this request makes it the current version.
func (c *call) beginPeriod(why cause, v *ompb.KeyInfo) {
	v.CurrentSince = c.index
	v.Writer = ""
	v.ByUndo = why.undo
	if c.actor() != v.Owner { // an empty Writer stands for the owner, see KeyInfo.MadeCurrentBy
		v.Writer = c.actor()
	}
}
