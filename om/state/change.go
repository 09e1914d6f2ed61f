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

	needsNewID    bool          // the new version gets an id from om
	byDate        bool          // the new version goes where its date belongs; otherwise it becomes the newest
	afterNs       int64         // unless byDate is set, the new version is ordered after this time
	appended      *ompb.KeyInfo // blocks and parts that a change in place adds
	bypass        bool          // the caller may bypass a GOVERNANCE retention
	prepaid       amount        // the part of new that the usage already counts as parts of an upload
	uploadCreator *ompb.Author  // the creator of the upload, who chose the locks and labels of new; nil: the caller
	event         string        // the notification about the edit; "": none
}

func (e *edit) key() string   { return cmp.Or(e.new, e.old).Key }
func (e *edit) inPlace() bool { return e.old.SameVersion(e.new) }

// growth returns how much the edit adds to the usage.
func (e *edit) growth() amount { return sizeOf(e.new).minus(sizeOf(e.old)) }

// change applies edits to the versions in a bucket, in order. why holds the rules that depend on who makes the change,
// such as a client, a lifecycle rule or an undo. No other code writes versions; internal/coderules enforces that.
//
// Invariant: all checks come before the first write that a client could see, so either all edits are made or none.
func (c *call) change(bucket *ompb.BucketInfo, why cause, edits ...edit) error {
	var quotaNeeded amount
	for i := range edits {
		edit := &edits[i]
		if err := c.prepareEdit(bucket, why, edit); err != nil {
			return err
		}
		// Record who has set the ACL and the tags. This adds to the version's metadata, so it precedes the estimate.
		c.noteLabels(why, edit)
		c.estimateMetadata(why, edit)

		quotaNeeded = quotaNeeded.plus(edit.growth())
		// The parts of a multipart object were already charged when they were uploaded.
		quotaNeeded = quotaNeeded.minus(edit.prepaid)
		// Deleting an object or restricting access to it adds metadata, but must work even if the quota is used up.
		quotaNeeded = quotaNeeded.minus(c.exemptMetadata(bucket, edit))
	}
	if why.obeysQuota {
		if err := c.checkQuota(bucket, quotaNeeded); err != nil {
			return err
		}
	}

	for i := range edits {
		c.commitEdit(bucket, why, &edits[i])
	}
	return nil
}

// prepareEdit does every part of an edit that can fail, so that commitEdit cannot. Clients see no change yet.
//
// It checks object locks and conflicts with existing versions. Also, one raft entry may update the references of only
// a limited number of blocks, so prepareEdit reserves the edit's share of that limit.
func (c *call) prepareEdit(bucket *ompb.BucketInfo, why cause, edit *edit) error {
	key := edit.key()
	// A fork is a clone of a bucket whose objects are copied lazily. If this edit is itself such a lazy copy, there is
	// nothing to check, because clients of the fork already see the object.
	if why.copiesToFork {
		return c.reserveBlockUpdatesForKey(key, len(edit.new.Blocks))
	}

	if err := cmp.Or(checkKey(key), c.checkLocks(why, edit)); err != nil {
		return err
	}
	// Any other edit in a fork needs a row to work on, so make the lazy copy of the key now if it is still pending.
	if err := c.copyToForkIfPending(bucket, key); err != nil {
		return err
	}
	if addsVersion := edit.new != nil && !edit.inPlace(); addsVersion {
		collisionErr := c.checkNoCollision(bucket, edit)
		reservedKeyErr := c.checkOutsideSnapshots(bucket, why, key) // clients browse snapshots under ".snapshot/"
		if err := cmp.Or(collisionErr, reservedKeyErr); err != nil {
			return err
		}
	}
	// An undo must be reversible, so the history has to keep what the undo removes.
	if why.undo {
		if err := c.checkHistoryWouldKeep(bucket, edit.old, c.index); err != nil {
			return err
		}
	}
	return c.reserveBlockUpdatesForKey(key, c.countBlockUpdates(bucket, edit))
}

// reserveBlockUpdatesForKey charges some blocks of an object to the raft entry's budget for block updates, and fails if
// they do not fit. Each reference to a block contains the object's key, so the blocks of a long key cost more.
func (c *call) reserveBlockUpdatesForKey(key string, blocks int) error {
	return c.reserveBlockUpdates(blocks * c.referenceCost(key))
}

// checkLocks enforces object lock. It returns an error if an edit removes a locked version, appends to it, or weakens
// its retention.
func (c *call) checkLocks(why cause, edit *edit) error {
	if why.dataIsGone {
		// The store was restored from a backup that left out this version's data, so a lock has nothing to protect.
		return nil
	}
	// The clock is uncertain. Take its lower bound, so that no retention ends early.
	nowNs := c.earliestNow()

	changesOnlyAttributes := edit.inPlace() && edit.appended == nil
	if !changesOnlyAttributes {
		return checkRemovable(edit.old, nowNs, edit.bypass) // passes if there is no old version
	}
	if why.releasesLocks { // an administrator is reverting an attacker's locks
		return nil
	}
	if proto.Equal(edit.old.Retention, edit.new.Retention) {
		return nil
	}
	return checkRetentionChange(edit.old.Retention, edit.new.Retention, nowNs, edit.bypass)
}

// checkNoCollision returns an error if the version that an edit adds would collide with an existing version of its key.
// Two things must be unique: a version's sort order, under which it is stored, and its id.
func (c *call) checkNoCollision(bucket *ompb.BucketInfo, edit *edit) error {
	collision := func(existing *ompb.KeyInfo) error {
		return ozerr.New(ozerr.Internal, "the new version of key %q would overwrite version %s", existing.Key,
			versionName(existing))
	}

	// A brand-new version will get a unique order later. But a version that an undo restores keeps its old order,
	// which may be taken. Only a restored version has a serial number at this point.
	if isRestored := edit.new.Serial != 0; isRestored {
		if existing := c.findByOrder(bucket, edit.key(), orderOf(edit.new)); existing != nil {
			return collision(existing)
		}
	}

	if edit.needsNewID {
		return nil // om will choose an unused id
	}
	if edit.old != nil && edit.old.VersionId == edit.new.VersionId {
		return nil // the edit removes the version that has the id now
	}
	if existing := c.findExactly(withMetadata, bucket, edit.key(), versionName(edit.new)); existing != nil {
		return collision(existing)
	}
	return nil
}

// countBlockUpdates estimates how many blocks gain or lose a reference through an edit.
func (c *call) countBlockUpdates(bucket *ompb.BucketInfo, edit *edit) int {
	if edit.inPlace() { // the version stays, and gets either new attributes or appended blocks
		if c.snapshotsLoseTags(bucket, edit) {
			// The edit changes the tags of a version that a snapshot shows. The snapshot gets a copy of the version
			// with the old tags, and that copy refers to every block. edit.old may have been read without them.
			return len(c.current(bucket, edit.key()).GetBlocks())
		}
		return len(edit.appended.GetBlocks())
	}

	blocks := len(edit.old.GetBlocks()) + len(edit.new.GetBlocks())
	// The edit can affect a third version: the one that it makes noncurrent. The bucket's history gets a copy of that
	// version, with references of its own.
	if edit.mayDemoteCurrent(bucket) && c.keepsHistory(bucket) {
		blocks += len(c.current(bucket, edit.key()).GetBlocks())
	}
	return blocks
}

// mayDemoteCurrent reports whether the edit may turn the current version of its key into a noncurrent one. That happens
// in a versioned bucket when a new version is added on top.
func (e *edit) mayDemoteCurrent(bucket *ompb.BucketInfo) bool {
	if removesCurrent := isCurrent(e.old); removesCurrent {
		return false
	}
	return bucket.Versioning != "" && e.new != nil
}

// commitEdit carries out an edit that has passed prepareEdit. It writes the rows, updates the bucket's usage, and
// queues the edit for replication and for event notifications. It cannot fail.
func (c *call) commitEdit(bucket *ompb.BucketInfo, why cause, edit *edit) {
	newest := c.newestBeforeEdit(bucket, edit)
	if edit.inPlace() {
		c.writeInPlace(bucket, edit)
	} else {
		c.assignServerFields(bucket, why, edit, newest)
		c.writeVersions(bucket, why, edit, newest)
	}
	c.countUsage(bucket, edit.growth())

	// Queue the edit for replication to other stores. An edit that has itself arrived by replication is never
	// forwarded. queueEdit must see it all the same, because a target may lack the version as a result.
	if why.replicates || why == byCopy {
		wasNewest := edit.old.SameVersion(newest)
		c.queueEdit(bucket, why, edit, wasNewest)
	}
	c.emitEventOfEdit(bucket, edit)
}

// newestBeforeEdit returns the newest version of the key that an edit is about to change, or nil if the key has none.
func (c *call) newestBeforeEdit(bucket *ompb.BucketInfo, edit *edit) *ompb.KeyInfo {
	if edit.old != nil && edit.old.Latest { // saves the lookup
		return edit.old
	}
	return c.newest(bucket, edit.key())
}

// emitEventOfEdit queues the event notification for an edit, if the edit has one.
func (c *call) emitEventOfEdit(bucket *ompb.BucketInfo, edit *edit) {
	if edit.event == "" {
		return
	}
	if edit.new == nil { // the event of a removal only names the version
		c.emit(bucket, edit.event, &ompb.KeyInfo{Key: edit.old.Key, VersionId: edit.old.VersionId})
	} else {
		c.emit(bucket, edit.event, edit.new)
	}
}

// assignServerFields fills in the fields that om, and not the client, chooses for the version that an edit adds. newest
// is the newest version of the key so far, or nil.
func (c *call) assignServerFields(bucket *ompb.BucketInfo, why cause, edit *edit, newest *ompb.KeyInfo) {
	version := edit.new
	if version == nil {
		return
	}
	if why.copiesToFork { // a fork is a clone of a bucket, and takes its versions over unchanged
		return
	}
	version.AddedIndex = c.index

	// A version that an undo restores has been through this function before. Only record who has restored it and when.
	if isRestored := version.Serial != 0; isRestored {
		c.markCurrentAgain(why, version)
		return
	}

	// Record who has written the version and who has locked it, so that this user's changes can be undone.
	c.markCurrent(why, version)
	version.AddedBy = "" // empty means "the same user that markCurrent has just recorded"
	c.recordInitialLocks(bucket, version, edit.uploadCreator)

	// Give the version a serial number, a position among the versions of its key, and an id that is made of both.
	c.assignIdentityAndAge(version)
	version.OrderNs = c.orderNsOfNew(edit, newest)
	if why.replicates && !why.keepsDates && c.replicatesVersions(bucket) {
		// The targets of replication sort versions by date, and must arrive at the same order.
		version.ModifiedNs = version.OrderNs
	}
	if edit.needsNewID {
		version.VersionId = c.unusedVersionID(bucket, version)
	}
}

// assignIdentityAndAge gives a new version the numbers that identify it and its content, and records when the content
// was written.
func (c *call) assignIdentityAndAge(version *ompb.KeyInfo) {
	version.Serial = c.nextIDs("version", 1) // identifies the version for good
	version.Generation = c.index             // is compared by conditional requests

	// The remaining fields describe the content. They are set already if the content comes from an older version, as in
	// an undo.
	if version.Origin == 0 {
		version.Origin = version.Serial // lets an undo recognize the same content in another version
	}
	if version.WrittenIndex == 0 { // the age decides how long the bucket's history protects the content
		version.WrittenIndex = c.index
		version.WrittenNs = c.latestNow() // the upper bound of the uncertain clock
	}
}

// markCurrentAgain records that this request makes an existing version current again, without changing who counts as
// the version's author.
func (c *call) markCurrentAgain(why cause, version *ompb.KeyInfo) {
	// While AddedBy is empty, Author returns the user who last made the version current. That user is about to change,
	// so store the author explicitly.
	version.AddedBy = version.Author()
	c.markCurrent(why, version)
}

// orderNsOfNew returns the timestamp by which an edit's new version sorts among the versions of its key. That is
// normally the version's modification date, but may be later. newest is the key's newest version so far, or nil.
func (c *call) orderNsOfNew(edit *edit, newest *ompb.KeyInfo) int64 {
	date := c.now()
	if edit.new.Imported { // a copy from another store has the date of its original
		date = edit.new.ModifiedNs
	}
	if edit.byDate { // the caller wants the version sorted in by its date, even if that puts it below existing versions
		return date
	}

	// Otherwise the version must become the newest, even if a clock was wrong.
	return max(
		date,
		newest.GetOrderNs()+1,
		newest.GetModifiedNs()+1, // an append advances a version's date, but not its order
		edit.afterNs+1,           // set by an undo, to get above removed versions that a replication target still has
	)
}

// markCurrent records in v that this request makes it the current version.
func (c *call) markCurrent(why cause, v *ompb.KeyInfo) {
	v.CurrentSince = c.index
	v.Writer = ""
	v.ByUndo = why.undo
	if c.actor() != v.Owner { // an empty Writer stands for the owner, see KeyInfo.MadeCurrentBy
		v.Writer = c.actor()
	}
}
