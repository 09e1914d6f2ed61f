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

// queueEdit queues the versions of an applied edit for each target of replication. wasNewest says whether the old
// version was the newest of its key. A copy from another store is only counted, so that two stores cannot send a change
// back and forth.
func (c *call) queueEdit(b *ompb.BucketInfo, why cause, e *edit, wasNewest bool) {
	for _, t := range c.replicatedTo(b) {
		if why == byCopy {
			c.countLeftOut(b, t, e)
			continue
		}
		sameContent := e.inPlace() && e.appended == nil
		if sameContent && e.old.VersionId == e.new.VersionId {
			c.queueChanged(b, t, e.new)
			continue
		}
		// At the target, a new version with the same id replaces the old one, which then needs no removal.
		reusesID := e.new != nil && versionid.Dashed(e.old.GetVersionId()) == versionid.Dashed(e.new.VersionId)
		if e.old != nil && !reusesID {
			c.queueRemoved(b, t, e.old, wasNewest)
		}
		if e.new != nil {
			c.queueWritten(b, t, e.new)
		}
	}
}

// countLeftOut counts a copy from another store that the target does not get, although one of its rules selects the
// version. Such copies are not sent on, so that two stores cannot send a change back and forth.
func (c *call) countLeftOut(b *ompb.BucketInfo, t *ompb.ReplicationTarget, e *edit) {
	v := e.new
	if v == nil || e.inPlace() {
		return
	}
	anyTags := v.DeleteMarker // a marker has no tags, so filters by tags do not apply
	if replicationrule.Match(t, v.Key, v.Meta.GetTags(), anyTags) != nil {
		t.LeftOut++
		c.putTargets(b.Id, c.targets(b.Id)) // t points into that row
	}
}

// ruleForKey returns the first enabled rule of a target that selects a key, whatever its tags, or nil.
func ruleForKey(t *ompb.ReplicationTarget, key string) *ompb.ReplicationRule {
	const anyTags = true
	return replicationrule.Match(t, key, nil, anyTags)
}

// queueWritten queues a stored version or delete marker for a target, if a rule selects it.
func (c *call) queueWritten(b *ompb.BucketInfo, t *ompb.ReplicationTarget, v *ompb.KeyInfo) {
	anyTags := v.DeleteMarker // a marker has no tags, so filters by tags do not apply
	rule := replicationrule.Match(t, v.Key, v.Meta.GetTags(), anyTags)
	if rule == nil {
		return
	}
	if v.DeleteMarker && !rule.DeleteMarkers {
		return
	}
	// A target without versions gets only the newest version, and a deletion instead of a delete marker.
	switch {
	case c.newest(b, v.Key).SameVersion(v):
		c.queueVersion(t, v, &ompb.Unsent{Written: true, Removed: v.DeleteMarker && !t.Address.Versions})
	case t.Address.Versions:
		// The target sorts versions by date, so v is sent with a date before that of the newest version.
		c.queueVersion(t, v, &ompb.Unsent{Written: true, DateNs: c.dateOfOlder(b, v)})
	}
}

// queueChanged queues a version for a target after its tags or its lock have changed.
func (c *call) queueChanged(b *ompb.BucketInfo, t *ompb.ReplicationTarget, v *ompb.KeyInfo) {
	const ignoreTagFilters = false
	rule := replicationrule.Match(t, v.Key, v.Meta.GetTags(), ignoreTagFilters)
	if rule == nil {
		return
	}
	// Changes to a version that came from another store are sent only if the rule asks for that.
	ruleApplies := !v.Imported || rule.ReplicaChanges
	targetHasVersion := t.Address.Versions || isCurrent(v)
	if ruleApplies && targetHasVersion {
		c.queueVersion(t, v, &ompb.Unsent{DateNs: c.dateOfOlder(b, v)})
	}
}

// queueRemoved marks a removed version whose id no other version has taken.
func (c *call) queueRemoved(b *ompb.BucketInfo, t *ompb.ReplicationTarget, v *ompb.KeyInfo, wasNewest bool) {
	if row := unsentRemoval(b, t, v, wasNewest); row != nil {
		c.queueVersion(t, v, row)
	}
}

// unsentRemoval returns the row that queues the removal of v for a target, or nil if the target does not get the
// removal. A rule has two switches: Deletes sends the deletions of versions, and DeleteMarkers those of keys.
func unsentRemoval(b *ompb.BucketInfo, t *ompb.ReplicationTarget, v *ompb.KeyInfo, wasNewest bool) *ompb.Unsent {
	rule := ruleForKey(t, v.Key)
	if rule == nil {
		return nil
	}
	deletesVersion := t.Address.Versions && rule.Deletes
	deletesKey := b.Versioning == "" && rule.DeleteMarkers // without versioning, a deletion stands for a marker
	if deletesVersion || deletesKey {
		return &ompb.Unsent{Removed: true}
	}
	targetHasOnlyNewest := b.Versioning != "" && !t.Address.Versions
	affectsTarget := targetHasOnlyNewest && wasNewest
	// The removal of a delete marker only brings an object back, and so needs neither switch.
	mayBeSent := rule.Deletes || v.DeleteMarker
	if affectsTarget && mayBeSent {
		// An older version may have become current. It replaces the deleted one at the target.
		return &ompb.Unsent{Written: true, Removed: rule.Deletes}
	}
	return nil
}

// targetsOfRemoval returns the number of targets whose rules select the removal of v.
func (c *call) targetsOfRemoval(b *ompb.BucketInfo, v *ompb.KeyInfo) (n uint32) {
	const wasNewest = true
	for _, t := range c.replicatedTo(b) {
		if unsentRemoval(b, t, v, wasNewest) != nil {
			n++
		}
	}
	return n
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

// dateOfOlder returns dateBefore for v and the newest version of its key, or 0 if v is the newest.
func (c *call) dateOfOlder(b *ompb.BucketInfo, v *ompb.KeyInfo) int64 {
	if newest := c.newest(b, v.Key); orderOf(v).older(orderOf(newest)) {
		return dateBefore(v, newest.ModifiedNs)
	}
	return 0
}

// queueVersion adds a row for v to table.Unsent. t must point into the row that c.targets returns in this transaction.
func (c *call) queueVersion(t *ompb.ReplicationTarget, v *ompb.KeyInfo, row *ompb.Unsent) {
	row.Position = table.PositionKey(c.index, c.tx.Ordinal(c.index))
	row.Key = v.Key
	row.VersionId = sentAs(t, v)
	row.TimeNs = c.now()
	c.putUnsent(t, row)
	c.putTargets(t.BucketId, c.targets(t.BucketId))
}

// sentAs returns the id under which the rows of a target name a version.
func sentAs(t *ompb.ReplicationTarget, v *ompb.KeyInfo) string {
	if t.Address.Versions {
		return versionName(v)
	}
	return ""
}

// queueExisting queues one page of a bucket's existing versions for a target, as far as its rules select them. t.Scan
// is the last version that was examined. The versions of a key come newest first.
func (c *call) queueExisting(t *ompb.ReplicationTarget) {
	w := c.walkVersions(&ompb.BucketInfo{Id: t.BucketId}, "")
	cursor := t.Scan
	defer w.close()
	w.metadata = true
	w.seekOlder(cursor.Key, order{cursor.OrderNs, cursor.Serial})
	for range scanPage {
		if w.key() == "" {
			c.endScan(t)
			return
		}
		v := w.take()
		row := &ompb.Unsent{Scanned: true, Resync: t.Resyncing}
		isNewest := v.Key != cursor.Key
		if !isNewest { // the target sorts by date, so v must be dated before the version that was scanned last
			row.DateNs = dateBefore(v, cursor.DateNs)
		}
		cursor.Key = v.Key
		cursor.OrderNs = v.OrderNs
		cursor.Serial = v.Serial
		cursor.DateNs = cmp.Or(row.DateNs, v.ModifiedNs)
		c.queueScanned(t, v, row, isNewest)
	}
}

// queueScanned queues row for the existing version v, if the target should get v. isNewest says whether v is the
// newest version of its key.
func (c *call) queueScanned(t *ompb.ReplicationTarget, v *ompb.KeyInfo, row *ompb.Unsent, isNewest bool) {
	anyTags := v.DeleteMarker // a marker has no tags, so filters by tags do not apply
	rule := replicationrule.Match(t, v.Key, v.Meta.GetTags(), anyTags)
	// A version that was written after the rule began was queued when it was written.
	existing := rule.GetScanning() && v.Generation <= rule.Since
	if !existing {
		return
	}
	isReplica := v.Imported && v.Replicated
	// A version that replication has brought here may be a stale copy from this very target. Only a resync sends
	// it.
	if isReplica && !t.Resyncing {
		t.LeftOut++
		return
	}
	wanted := t.Address.Versions || isNewest
	// A scan deletes nothing: where this bucket has a delete marker, an unversioned target may have its own object.
	if v.DeleteMarker {
		wanted = t.Address.Versions && rule.DeleteMarkers
	}
	if wanted {
		c.queueVersion(t, v, row)
	}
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

// replicationStatus returns the value of x-amz-replication-status for a version. It combines all targets that get the
// version, and the worst status wins. The result is "" if no target gets the version, or if the status is unknown.
func (c *call) replicationStatus(b *ompb.BucketInfo, v *ompb.KeyInfo) string {
	const ignoreTagFilters = false
	var pending, unknown, hasTarget bool
	for _, t := range c.replicatedTo(b) {
		rule := replicationrule.Match(t, v.Key, v.Meta.GetTags(), ignoreTagFilters)
		targetGetsVersion := t.Address.Versions || v.Latest
		if rule == nil || !targetGetsVersion {
			continue
		}
		unsent, failed := c.unsentCount(t, v.Key, sentAs(t, v))
		if failed > 0 {
			return "FAILED"
		}
		pending = pending || unsent > 0
		hasTarget = true
		// Nothing was queued for a version that is older than the rule (rule.Since). A target may also lack what is
		// older than a restore or an undo (t.Unchecked). For such a version, an empty queue proves nothing.
		unknown = unknown || v.Generation <= max(rule.Since, t.Unchecked)
	}
	switch {
	case pending:
		return "PENDING"
	case hasTarget && !unknown:
		return "COMPLETED"
	}
	return ""
}

// awaitsReplication reports whether the version that d deletes may not have been sent yet. Lifecycle rules spare it.
func (c *call) awaitsReplication(b *ompb.BucketInfo, d *ompb.KeyToDelete) bool {
	for _, t := range c.replicatedTo(b) {
		v := c.find(b, d.Key, d.VersionId)
		if v == nil || ruleForKey(t, v.Key) == nil {
			continue
		}
		if !t.Address.Versions && !v.Latest { // such a target gets only current versions
			continue
		}
		unsent, _ := c.unsentCount(t, v.Key, sentAs(t, v)) // unsent includes the failed rows
		// A scan queues the existing versions in the order of their keys, and has not passed this key yet.
		awaitsScan := t.Scan != nil && v.Key >= t.Scan.Key
		if unsent > 0 || awaitsScan {
			return true
		}
	}
	return false
}

// deletionIsUnsent reports whether a version that no longer exists still has rows in table.Unsent. If so, the other
// site may not know of the deletion, and a copy from that site must not bring the version back.
func (c *call) deletionIsUnsent(b *ompb.BucketInfo, key, id string) bool {
	return slices.ContainsFunc(c.replicatedTo(b), func(t *ompb.ReplicationTarget) bool {
		// Between stores, an id travels with dashes. If the version was written here, its rows have the id without.
		asSent, _ := c.unsentCount(t, key, id)
		asOwn, _ := c.unsentCount(t, key, strings.ReplaceAll(id, "-", ""))
		return id != nullVersion && asSent+asOwn > 0
	})
}
