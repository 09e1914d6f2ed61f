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

// checkEdit returns an error if a limit or a lock forbids the edit.
func (c *call) checkEdit(b *ompb.BucketInfo, why cause, e *edit) error {
	if why.inherits { // clients of the fork see this version already, so only the size of the entry can matter
		return c.reserveMoves(len(e.new.Blocks) * c.referenceCost(e.key()))
	}
	if err := cmp.Or(checkKey(e.key()), c.checkLocks(why, e)); err != nil {
		return err
	}
	if err := c.inherit(b, e.key()); err != nil {
		return err
	}
	if e.new != nil && !e.inPlace() {
		if err := cmp.Or(c.checkVacant(b, e), c.checkOutsideSnapshots(b, why, e.key())); err != nil {
			return err
		}
	}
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
		return nil
	case !e.inPlace() || e.appended != nil:
		return locked(e.old, c.earliest(), e.bypass)
	case why.releases, proto.Equal(e.old.Retention, e.new.Retention):
		return nil
	}
	return checkRetentionChange(e.old.Retention, e.new.Retention, c.earliest(), e.bypass)
}

// checkVacant returns an error if the new version would take the row or the id of a version that stays.
func (c *call) checkVacant(b *ompb.BucketInfo, e *edit) error {
	var other *ompb.KeyInfo
	if e.new.Serial != 0 { // an undo puts the version back with its old order
		other = c.findByOrder(b, e.key(), orderOf(e.new))
	}
	replacesSameID := e.old != nil && e.old.VersionId == e.new.VersionId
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
	c.count(b, e.growth())
	if why.replicates || why == byCopy { // a copy is not sent on, but is counted as left out
		wasNewest := e.old.SameVersion(newest)
		c.markEdit(b, why, e, wasNewest)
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
		v.WrittenNs = c.latest()
	}
	v.OrderNs = c.now()
	if v.Imported {
		v.OrderNs = v.ModifiedNs
	}
	if !e.byDate {
		// After an append, the date of the newest version is later than its order.
		v.OrderNs = max(v.OrderNs, newest.GetOrderNs()+1, newest.GetModifiedNs()+1, e.afterNs+1)
	}
	if why.replicates && c.replicatesVersions(b) { // targets sort versions by date, and must find the same order
		v.ModifiedNs = v.OrderNs
	}
	if e.getsID {
		v.VersionId = c.freeVersionID(b, v)
	}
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
