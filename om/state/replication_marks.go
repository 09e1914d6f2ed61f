package state

import (
	"cmp"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Invariant: if a target may lack a change that one of its rules selects, it has a row in table.Unsent that makes the
// sender look at that version. The row is written in the entry of the change. Changes that came from another store
// get none, so two sites cannot send a change back and forth. As in AWS, neither do those of lifecycle rules.

// marking returns the targets for which the changes of this request are marked.
func (c *call) marking(b *ompb.BucketInfo) []*ompb.ReplicationTarget {
	if c.req.Replica || c.req.GetDeleteKeys().GetLifecycle() {
		return nil
	}
	return c.replicatedTo(b)
}

// markWritten marks a version or a delete marker that is being stored. newest is false if it is put among older ones.
func (c *call) markWritten(b *ompb.BucketInfo, v *ompb.KeyInfo, newest bool) {
	targets := c.marking(b)
	if c.req.Replica && !v.Imported { // it only claims to be a copy, and will have the status of an original
		targets = c.replicatedTo(b)
	}
	for _, t := range targets {
		rule := t.Rule(v.Key, v.Meta.GetTags(), v.DeleteMarker)
		switch {
		case rule == nil || (v.DeleteMarker && !rule.DeleteMarkers):
		case newest:
			c.mark(t, v, &ompb.Unsent{Written: true, Removed: v.DeleteMarker && !t.Address.Versions})
		case t.Address.Versions:
			c.mark(t, v, &ompb.Unsent{Written: true, DateNs: c.dateOfOlder(b, v)})
		}
	}
}

// keepDateOrder raises the date of a version that is about to become the newest, if it is not the latest date of its
// key. Targets sort versions by date, and must find the same one current.
func (c *call) keepDateOrder(b *ompb.BucketInfo, v *ompb.KeyInfo) {
	if !(c.req.Replica && v.Imported) && c.replicatesVersions(b) {
		v.ModifiedNs = max(v.ModifiedNs, c.newest(b, v.Key).GetModifiedNs()+1)
	}
}

// dateBefore returns the date with which v is sent so that it comes before a newer version; 0: its own.
func dateBefore(v *ompb.KeyInfo, newer int64) int64 {
	if v.ModifiedNs < newer {
		return 0
	}
	return newer - 1
}

// dateOfOlder is dateBefore the newest version of the key, if that is another one.
func (c *call) dateOfOlder(b *ompb.BucketInfo, v *ompb.KeyInfo) int64 {
	if newest := c.newest(b, v.Key); positionOf(v).older(positionOf(newest)) {
		return dateBefore(v, newest.ModifiedNs)
	}
	return 0
}

// markChanged marks a version whose tags or lock have changed.
func (c *call) markChanged(b *ompb.BucketInfo, v *ompb.KeyInfo) {
	for _, t := range c.marking(b) {
		rule := t.Rule(v.Key, v.Meta.GetTags(), false)
		if rule != nil && (rule.ReplicaChanges || !v.Imported) && (t.Address.Versions || isCurrent(v)) {
			c.mark(t, v, &ompb.Unsent{DateNs: c.dateOfOlder(b, v)})
		}
	}
}

// markRemoved marks a version that is about to be removed, and that nothing replaces.
func (c *call) markRemoved(b *ompb.BucketInfo, v *ompb.KeyInfo) {
	for _, t := range c.marking(b) {
		rule := t.Rule(v.Key, nil, true)
		switch {
		case rule == nil:
		case t.Address.Versions && rule.Deletes, b.Versioning == "" && rule.DeleteMarkers:
			c.mark(t, v, &ompb.Unsent{Removed: true})
		case !t.Address.Versions && b.Versioning != "" && c.isNewest(b, v) && (rule.Deletes || v.DeleteMarker):
			// An older version may become current. It would replace the deleted one at the target.
			c.mark(t, v, &ompb.Unsent{Written: true, Removed: rule.Deletes})
		}
	}
}

// mark adds a row about v. t belongs to the row of targets in this transaction.
func (c *call) mark(t *ompb.ReplicationTarget, v *ompb.KeyInfo, row *ompb.Unsent) {
	row.Position = table.PositionKey(c.index, c.tx.Ordinal(c.index))
	row.Key, row.VersionId, row.TimeNs = v.Key, sentAs(t, v), c.now()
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

// markExisting marks the next versions of a scan.
func (c *call) markExisting(t *ompb.ReplicationTarget) {
	w, at := c.walkVersions(&ompb.BucketInfo{Id: t.BucketId}, ""), t.Scan
	defer w.close()
	w.metadata = true
	w.seekOlder(at.Key, position{at.Generation, at.Ordinal})
	for range scanPage {
		if w.key() == "" {
			t.Scan, t.ScanEndedNs, t.Resyncing = nil, c.now(), false
			for _, r := range t.Rules {
				if r.Scanning {
					r.Since, r.Scanning = 0, false
				}
			}
			return
		}
		v, row := w.take(), &ompb.Unsent{Scanned: FeatureLevel(c.tx) >= BackupLevel}
		newest := v.Key != at.Key
		if !newest {
			row.DateNs = dateBefore(v, at.DateNs)
		}
		at.Key, at.Generation, at.Ordinal, at.DateNs = v.Key, v.Generation, v.Ordinal, cmp.Or(row.DateNs, v.ModifiedNs)
		rule := t.Rule(v.Key, v.Meta.GetTags(), v.DeleteMarker)
		existing := rule.GetScanning() && v.Generation <= rule.Since
		if existing && v.Imported && v.Replicated && !t.Resyncing { // it may be stale, if it came from this target
			t.LeftOut++
			continue
		}
		// A scan deletes nothing. What a target without versions has in place of a marker may be its own.
		if existing && (t.Address.Versions || newest) &&
			(!v.DeleteMarker || (rule.DeleteMarkers && t.Address.Versions)) {
			c.mark(t, v, row)
		}
	}
}

// replicationStatus returns the value of x-amz-replication-status for a version.
func (c *call) replicationStatus(b *ompb.BucketInfo, v *ompb.KeyInfo) string {
	var pending, unknown, completed bool
	for _, t := range c.replicatedTo(b) {
		rule := t.Rule(v.Key, v.Meta.GetTags(), false)
		if rule == nil || (!t.Address.Versions && !v.Latest) {
			continue
		}
		rows, failed := c.unsentCount(t, v.Key, sentAs(t, v))
		if failed > 0 {
			return "FAILED"
		}
		pending, completed = pending || rows > 0, true
		unknown = unknown || v.Generation <= max(rule.Since, t.Unchecked)
	}
	switch {
	case pending:
		return "PENDING"
	case completed && !unknown:
		return "COMPLETED"
	}
	return ""
}

// awaitsReplication reports whether the version that d deletes may not have been sent yet. Lifecycle rules spare it.
func (c *call) awaitsReplication(b *ompb.BucketInfo, d *ompb.KeyToDelete) bool {
	for _, t := range c.replicatedTo(b) {
		v := c.find(b, d.Key, d.VersionId)
		if v == nil || t.Rule(v.Key, nil, true) == nil || (!t.Address.Versions && !v.Latest) {
			continue
		}
		if rows, _ := c.unsentCount(t, v.Key, sentAs(t, v)); rows > 0 || (t.Scan != nil && v.Key >= t.Scan.Key) {
			return true
		}
	}
	return false
}

// deletionIsUnsent reports whether a version that does not exist still has rows. Then the other site may not know that
// it was deleted, and its copy must not bring it back.
func (c *call) deletionIsUnsent(b *ompb.BucketInfo, key, id string) bool {
	return slices.ContainsFunc(c.replicatedTo(b), func(t *ompb.ReplicationTarget) bool {
		asSent, _ := c.unsentCount(t, key, id)
		asOwn, _ := c.unsentCount(t, key, strings.ReplaceAll(id, "-", ""))
		return id != nullVersion && asSent+asOwn > 0
	})
}
