package state

import (
	"cmp"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/replicationrule"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/versionid"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Invariant: if a target may lack a change that one of its rules selects, a row in table.Unsent tells the sender to
// examine that version. To mark a version is to write such a row, which happens in the raft entry of the change.

// queueEdit queues an applied edit for each of the bucket's replication targets. wasNewest says whether the edit's old
// version was the newest of its key.
func (c *call) queueEdit(bucket *ompb.BucketInfo, why cause, applied *edit, wasNewest bool) {
	for _, target := range c.replicatedTo(bucket) {
		switch {
		case why == byCopy: // never forwarded, or two stores could send a change back and forth
			addsVersion := applied.new != nil && !applied.inPlace()
			if addsVersion && ruleForVersion(target, applied.new) != nil {
				c.queueCheck(target, applied.new)
			}
		case applied.keepsContentAndID(): // only attributes have changed, such as tags or locks
			c.queueChanged(bucket, target, applied.new)
		default:
			if applied.old != nil && !c.overwritesAtTarget(bucket, why, target, applied) {
				c.queueRemoved(bucket, target, applied.old, wasNewest)
			}
			if applied.new != nil {
				c.queueWritten(bucket, why, target, applied.new)
			}
		}
	}
}

// overwritesAtTarget reports whether the edit's new version takes the place of its old one at a target, which then
// needs no removal.
func (c *call) overwritesAtTarget(bucket *ompb.BucketInfo, why cause, target *ompb.ReplicationTarget,
	applied *edit) bool {
	if !applied.reusesID() {
		return false
	}
	marksUncovered := c.req.GetRestoreKeys().GetMarksUncovered() && FeatureLevel(c.tx) >= ompb.UncoveredVersionLevel
	if getsAllVersions(target) || (!marksUncovered && why != byImport) {
		return true
	}
	// An undo or an import can put the version below others. A target of current objects never gets that version.
	return c.newest(bucket, applied.new.Key).SameVersion(applied.new)
}

// keepsContentAndID reports whether the edit modifies an existing version without changing its bytes or its version id.
func (e *edit) keepsContentAndID() bool {
	if !e.inPlace() || e.appended != nil {
		return false
	}
	return e.old.VersionId == e.new.VersionId // they differ when an undo gives a version its original id back
}

// reusesID reports whether a replication target sees the same version id in the edit's old and new version.
func (e *edit) reusesID() bool {
	if e.new == nil {
		return false
	}
	// An id can be spelled with or without dashes. Targets always get it with dashes, like a UUID.
	return versionid.Dashed(e.old.GetVersionId()) == versionid.Dashed(e.new.VersionId)
}

// queueCheck handles a version that a rule of the target selects, but that has arrived by replication. Only a resync
// sends such a version. The target may be its sender, or get it from there, so the row only asks whether it has a copy.
func (c *call) queueCheck(target *ompb.ReplicationTarget, version *ompb.KeyInfo) {
	if !c.forwardsImports() {
		target.LeftOut++
		c.saveModifiedTargets(target.BucketId)
	} else if !version.DeleteMarker {
		c.queueVersion(target, version, &ompb.Unsent{OnlyCheck: true, Scanned: true})
	}
}

// ruleForVersion returns the first enabled rule of a replication target that matches a version's key and tags, or nil.
func ruleForVersion(target *ompb.ReplicationTarget, version *ompb.KeyInfo) *ompb.ReplicationRule {
	ignoreTagFilters := version.DeleteMarker // a delete marker has no tags
	return replicationrule.Match(target, version.Key, version.Meta.GetTags(), ignoreTagFilters)
}

// ruleForKeyAndTags returns the first enabled rule of a replication target that matches a version's key and tags, or
// nil. Unlike ruleForVersion, it makes no exception for delete markers.
func ruleForKeyAndTags(target *ompb.ReplicationTarget, version *ompb.KeyInfo) *ompb.ReplicationRule {
	const ignoreTagFilters = false
	return replicationrule.Match(target, version.Key, version.Meta.GetTags(), ignoreTagFilters)
}

// ruleForKey returns the first enabled rule of a target that selects a key, whatever its tags, or nil.
func ruleForKey(t *ompb.ReplicationTarget, key string) *ompb.ReplicationRule {
	const anyTags = true
	return replicationrule.Match(t, key, nil, anyTags)
}

// queueWritten queues a newly stored version or delete marker for a replication target, if one of the target's rules
// asks for it.
func (c *call) queueWritten(bucket *ompb.BucketInfo, why cause, target *ompb.ReplicationTarget, version *ompb.KeyInfo) {
	rule := ruleForVersion(target, version)
	if rule == nil {
		return
	}
	if version.DeleteMarker && !rule.DeleteMarkers {
		return
	}

	// A newly stored version need not be the newest of its key: an undo can put an old version back.
	isNewest := c.newest(bucket, version.Key).SameVersion(version)
	if !isNewest && !getsAllVersions(target) { // such a target holds only the newest version of each key
		return
	}

	// An import chooses the id of its version. The sender must compare first, or a stolen key could replace the genuine
	// version that the target has under that id.
	mayHaveForgedID := why == byImport && getsAllVersions(target)
	entry := &ompb.Unsent{Written: !mayHaveForgedID}
	if version.DeleteMarker && !getsAllVersions(target) {
		// The target cannot store a delete marker. With both flags set, the sender mirrors the key as it is by then: it
		// uploads the current object, or deletes the target's object if there is none.
		entry.Removed = true
	}
	if !isNewest {
		// The target sorts versions by date, while the order here need not follow the dates. If necessary, backdate the
		// version so that it does not become the newest there.
		entry.DateNs = c.dateOverride(bucket, version)
	}
	c.queueVersion(target, version, entry)
}

// queueChanged queues a version for a replication target after the version's tags or lock have changed.
func (c *call) queueChanged(bucket *ompb.BucketInfo, target *ompb.ReplicationTarget, version *ompb.KeyInfo) {
	rule := ruleForKeyAndTags(target, version)
	if rule == nil {
		return
	}
	// Changes to a version that has arrived by replication are sent only if the rule asks for them.
	isReplica := arrivedByReplication(version) || (version.Imported && !c.forwardsImports())
	if isReplica && !rule.ReplicaChanges {
		return
	}
	targetGetsVersion := getsAllVersions(target) || isCurrent(version)
	if !targetGetsVersion {
		return
	}

	// If the target turns out to lack the version, the sender uploads all of it. The target sorts versions by date, so
	// a noncurrent version may have to be backdated, or it would become the newest there.
	queueEntry := &ompb.Unsent{DateNs: c.dateOverride(bucket, version)}
	c.queueVersion(target, version, queueEntry)
}

// queueRemoved queues the removal of a version for a replication target, if the target's rules ask for it. wasNewest
// says whether the version was the newest of its key.
func (c *call) queueRemoved(b *ompb.BucketInfo, t *ompb.ReplicationTarget, v *ompb.KeyInfo, wasNewest bool) {
	if row := unsentRemoval(b, t, v, wasNewest); row != nil {
		c.queueVersion(t, v, row)
	}
}

// unsentRemoval returns the queue entry that tells a replication target about the removal of a version, or nil if the
// target is not to be told. wasNewest says whether the version was the newest of its key.
func unsentRemoval(bucket *ompb.BucketInfo, target *ompb.ReplicationTarget, version *ompb.KeyInfo,
	wasNewest bool) *ompb.Unsent {
	rule := ruleForKey(target, version.Key)
	if rule == nil {
		return nil
	}
	sendsVersionDeletions := rule.Deletes
	sendsKeyDeletions := rule.DeleteMarkers // whether they add a marker or, without versioning, remove the object
	isVersioned := bucket.Versioning != ""

	switch {
	case isVersioned && !getsAllVersions(target):
		// The target is a mirror: it holds only the current object of each key. The removal may have uncovered an older
		// version, which the target then needs instead.
		return unsentRemovalForMirror(rule, version, wasNewest)
	case getsAllVersions(target) && sendsVersionDeletions:
		// The target has its own copy of this very version, and deletes that copy.
		return &ompb.Unsent{Removed: true}
	case !isVersioned && sendsKeyDeletions: // the key had only this version, so the key itself was deleted
		return &ompb.Unsent{Removed: true}
	default: // the rule does not ask for this kind of deletion
		return nil
	}
}

// unsentRemovalForMirror returns the queue entry for a version that was removed from a versioned bucket, for a target
// that mirrors only the current object of each key. It returns nil if the target is not to be told.
//
// The sender will look at the key as it is by then. Written tells it to upload the current object if there is one, and
// Removed tells it to delete the target's object if there is none.
func unsentRemovalForMirror(rule *ompb.ReplicationRule, version *ompb.KeyInfo, wasNewest bool) *ompb.Unsent {
	switch {
	case !wasNewest: // the current object has not changed
		return nil
	case rule.Deletes: // the rule asks for deletions of versions
		return &ompb.Unsent{Written: true, Removed: true}
	case version.DeleteMarker: // removing a marker can only bring an object back, which counts as a write
		return &ompb.Unsent{Written: true}
	default:
		return nil
	}
}

// targetsOfRemoval counts the replication targets whose rules ask for the removal of a version to be sent. The history
// stores this count with the removal. A higher count at a later time reveals that a target has missed the removal.
func (c *call) targetsOfRemoval(bucket *ompb.BucketInfo, version *ompb.KeyInfo) (count uint32) {
	// The two counts must be comparable, so they must not depend on whether the version was the newest of its key.
	const wasNewest = true
	for _, target := range c.replicatedTo(bucket) {
		if queueEntry := unsentRemoval(bucket, target, version, wasNewest); queueEntry != nil {
			count++
		}
	}
	return count
}

// targetKeepsVersions reports whether any target receives the versions of a key, but not their removals.
// The only way for an undo to change the current version at such a target is to add a new version.
func (c *call) targetKeepsVersions(b *ompb.BucketInfo, key string) bool {
	return b.Versioning != "" && slices.ContainsFunc(c.replicatedTo(b), func(t *ompb.ReplicationTarget) bool {
		rule := ruleForKey(t, key)
		return rule != nil && !rule.Deletes
	})
}

// dateBefore returns the date to send with v so that v sorts before a newer version, or 0 if v's own date will do.
func dateBefore(v *ompb.KeyInfo, newer int64) int64 {
	if v.ModifiedNs < newer {
		return 0
	}
	return newer - 1
}

// dateOverride returns the date with which v must be sent so that a replication target, which sorts versions by date,
// puts v below the newest version of its key. It returns 0 if v's own date will do.
func (c *call) dateOverride(b *ompb.BucketInfo, v *ompb.KeyInfo) int64 {
	if newest := c.newest(b, v.Key); orderOf(v).older(orderOf(newest)) {
		return dateBefore(v, newest.ModifiedNs)
	}
	return 0
}

// queueVersion appends an entry about a version to a replication target's queue of unsent changes. The caller has set
// the fields that describe the change, and queueVersion fills in the rest.
func (c *call) queueVersion(target *ompb.ReplicationTarget, version *ompb.KeyInfo, entry *ompb.Unsent) {
	// The queue is sorted by raft index. Ordinal is a counter that orders the changes within one raft entry.
	entry.Position = table.PositionKey(c.index, c.tx.Ordinal(c.index))
	entry.Key = version.Key
	entry.VersionId = queuedVersionID(target, version)
	entry.TimeNs = c.now()

	// putUnsent increments target.Waiting. The new count is saved from the transaction's cached list of targets, so
	// target must be an element of that list (see c.targets), not a copy.
	c.putUnsent(target, entry)
	c.saveModifiedTargets(target.BucketId)
}

// queuedVersionID returns the id by which a replication target's queue refers to a version. It is "" for a target that
// gets only the current version of each key.
func queuedVersionID(target *ompb.ReplicationTarget, version *ompb.KeyInfo) string {
	if getsAllVersions(target) {
		return versionName(version)
	}
	return ""
}

// queueExisting does one page of the background scan that queues a bucket's existing versions for a replication target.
// The scan goes through the keys in order, and through the versions of each key from the newest to the oldest.
// target.Scan describes the last version that it has visited.
func (c *call) queueExisting(target *ompb.ReplicationTarget) {
	versions := c.walkVersions(&ompb.BucketInfo{Id: target.BucketId}, "" /* prefix */)
	defer versions.close()
	versions.metadata = true // decode the tags too, because rules can filter by them
	versions.seekOlder(target.Scan.Key, order{target.Scan.OrderNs, target.Scan.Serial})

	for range scanPage {
		if versions.key() == "" { // the end of the bucket
			c.endScan(target)
			return
		}
		version := versions.take()
		isNewest := version.Key != target.Scan.Key

		// The target sorts versions by date, so each version must arrive with an earlier date than the newer version
		// visited just before. dateBefore returns such a date, or 0 if the version's own date is early enough.
		var dateOverride int64
		if !isNewest {
			dateOfNewerVersion := target.Scan.DateNs
			dateOverride = dateBefore(version, dateOfNewerVersion)
		}
		dateAtTarget := cmp.Or(dateOverride, version.ModifiedNs)
		advanceScan(target.Scan, version, dateAtTarget)

		entry := &ompb.Unsent{Scanned: true, Resync: target.Resyncing, DateNs: dateOverride}
		c.queueScanned(target, version, entry, isNewest)
	}
}

// advanceScan records the last version that a scan has visited, and the date that this version gets at the replication
// target.
func advanceScan(scan *ompb.ScanPosition, version *ompb.KeyInfo, dateAtTarget int64) {
	scan.Key = version.Key
	scan.OrderNs = version.OrderNs
	scan.Serial = version.Serial
	scan.DateNs = dateAtTarget
}

// queueScanned decides whether a replication target should get a version that the scan of existing versions has found.
// If so, it adds entry to the target's queue. isNewest says whether the version is the newest of its key.
func (c *call) queueScanned(target *ompb.ReplicationTarget, version *ompb.KeyInfo, entry *ompb.Unsent, isNewest bool) {
	// Skip the version if no rule matches its key and tags, or if the rule does not need the scan to queue it, for
	// example because the version was queued when it was written.
	rule := ruleForVersion(target, version)
	if rule == nil || !reliesOnScan(rule, version) {
		return
	}

	// A version that replication has brought here may be a stale copy from this very target. It is sent only if the
	// user has asked for a full resync.
	if arrivedByReplication(version) && !target.Resyncing {
		c.queueCheck(target, version)
		return
	}

	// Not every target takes noncurrent versions and delete markers.
	if acceptsFromScan(target, rule, version, isNewest) {
		c.queueVersion(target, version, entry)
	}
}

// reliesOnScan reports whether a replication rule has asked for existing versions to be replicated too, and the version
// existed at that time. A background scan of the bucket finds and queues such versions.
func reliesOnScan(rule *ompb.ReplicationRule, version *ompb.KeyInfo) bool {
	if !rule.Scanning { // all rules of a target share one scan, and this rule has not asked for it
		return false
	}
	// Writes after the raft index rule.Since are queued as they happen.
	lastWriteIndex := version.Generation
	return lastWriteIndex <= rule.Since
}

// arrivedByReplication reports whether another store has replicated a version to this one. Imported marks every copy
// from another store, and Replicated tells replication from a one-time import.
func arrivedByReplication(version *ompb.KeyInfo) bool { return version.Imported && version.Replicated }

// acceptsFromScan reports whether the scan of existing versions may send this kind of version to a replication target.
// isNewest says whether the version is the newest of its key.
func acceptsFromScan(target *ompb.ReplicationTarget, rule *ompb.ReplicationRule, version *ompb.KeyInfo,
	isNewest bool) bool {
	if !getsAllVersions(target) {
		// The target holds only current objects. There, a delete marker would delete an object that may be the target's
		// own, and a scan must delete nothing.
		return isNewest && !version.DeleteMarker
	}
	if version.DeleteMarker {
		return rule.DeleteMarkers
	}
	return true
}

// endScan records that the scan for a target has marked all existing versions.
func (c *call) endScan(t *ompb.ReplicationTarget) {
	t.Scan = nil
	t.ScanEndedNs = c.now()
	t.Resyncing = false
	for _, r := range t.Rules {
		if r.Scanning {
			r.Since = 0 // the rule now covers versions of any age
			r.Scanning = false
		}
	}
}

// replicationStatus returns the value of x-amz-replication-status for a version. If several targets get the version,
// the worst status wins. The result is "" if no target gets the version, or if the status is unknown.
func (c *call) replicationStatus(bucket *ompb.BucketInfo, version *ompb.KeyInfo) string {
	var anyPending, anyUnknown, anyCompleted bool
	for _, target := range c.replicatedTo(bucket) {
		rule := ruleForKeyAndTags(target, version)
		targetGetsVersion := getsAllVersions(target) || version.Latest
		if rule == nil || !targetGetsVersion {
			continue
		}

		queued, failed := c.unsentCount(target, version.Key, queuedVersionID(target, version))
		switch {
		case failed > 0:
			return "FAILED"
		case queued > 0:
			anyPending = true
		case predatesTracking(version, target, rule): // an empty queue does not prove that the target has the version
			anyUnknown = true
		default:
			anyCompleted = true
		}
	}

	switch {
	case anyPending:
		return "PENDING"
	case anyCompleted && !anyUnknown:
		return "COMPLETED"
	}
	return ""
}

// predatesTracking reports whether a version is so old that a replication target may lack it even though nothing is
// queued for it. rule is the target's rule that matches the version.
func predatesTracking(version *ompb.KeyInfo, target *ompb.ReplicationTarget, rule *ompb.ReplicationRule) bool {
	// All three values are raft indexes. Writes have been queued only since the rule took effect. target.Unchecked
	// marks the last restore or undo that may have left the target without some older versions.
	writtenAt := version.Generation
	return writtenAt <= rule.Since || writtenAt <= target.Unchecked
}

// awaitsReplication reports whether the version that is about to be deleted may still have to be sent to a replication
// target. Lifecycle rules do not delete such a version.
func (c *call) awaitsReplication(bucket *ompb.BucketInfo, deletion *ompb.KeyToDelete) bool {
	targets := c.replicatedTo(bucket)
	if len(targets) == 0 {
		return false
	}
	version := c.find(bucket, deletion.Key, deletion.VersionId)
	if version == nil {
		return false
	}

	for _, target := range targets {
		if ruleForKey(target, version.Key) == nil {
			continue
		}
		targetGetsVersion := getsAllVersions(target) || version.Latest
		if !targetGetsVersion {
			continue
		}
		if c.isQueued(target, version.Key, queuedVersionID(target, version)) {
			return true
		}
		// A background scan queues the existing versions in the order of their keys, and may have yet to reach this
		// one.
		if target.Scan != nil && version.Key >= target.Scan.Key {
			return true
		}
	}
	return false
}

// deletionIsUnsent reports whether a version that no longer exists is still in the queue of any replication target. If
// so, the other site may not know of the deletion yet, and a copy from that site must not bring the version back.
func (c *call) deletionIsUnsent(bucket *ompb.BucketInfo, key, versionID string) bool {
	// The id "null" is reused by one write after another, so it does not identify the version that was deleted.
	if versionID == nullVersion {
		return false
	}

	for _, target := range c.replicatedTo(bucket) {
		// Stores exchange ids with dashes, like UUIDs. If the version was first written here, it is queued without.
		withoutDashes := strings.ReplaceAll(versionID, "-", "")
		if c.isQueued(target, key, versionID) || c.isQueued(target, key, withoutDashes) {
			return true
		}
	}
	return false
}
