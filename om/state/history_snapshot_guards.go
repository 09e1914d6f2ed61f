// This file protects snapshots: with locks, with delayed deletion, and by keeping objects out of their folders.

package state

import (
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// snapshotRoot is the folder in which clients see the snapshots of a bucket (package internal/client/snapshotpath).
const snapshotRoot = ".snapshot/"

// checkFolderEmpty fails if the bucket has objects in the virtual folder through which clients read the named snapshot.
// Real objects take precedence there, and would hide the snapshot. The name "" stands for the parent folder, which
// lists all snapshots.
func (c *call) checkFolderEmpty(b *ompb.BucketInfo, name string) error {
	folder := strings.TrimSuffix(snapshotRoot+name, "/") + "/" // one final slash, even if name is ""
	list, err := c.listVersions(b, &ompb.ListVersions{Prefix: folder, Limit: 1})
	if len(list.GetVersions().GetVersions()) > 0 {
		return ozerr.New(ozerr.InvalidArgument, "the bucket has objects in %s; choose another name", folder)
	}
	return err
}

// checkOutsideSnapshots returns an error if storing an object under key would hide snapshots from clients.
//
// Clients see each snapshot as a virtual folder, ".snapshot/NAME/", but only while no real object is stored in that
// folder. The client checks the key before it uploads. om has to check again, because the snapshot may have been taken
// during the upload.
func (c *call) checkOutsideSnapshots(bucket *ompb.BucketInfo, why cause, key string) error {
	relativeKey, isUnderRoot := strings.CutPrefix(key, snapshotRoot)
	if !isUnderRoot {
		return nil
	}
	// Only a folder's first object does harm. A folder that already has real objects is an ordinary folder.
	wouldBeFirstIn := func(folder string) bool { return c.checkFolderEmpty(bucket, folder) == nil }

	name, _, isInSubfolder := strings.Cut(relativeKey, "/")
	isInSnapshot := isInSubfolder && table.Snapshots.Has(c.tx, table.ObjectKey(bucket.Id, name))
	if isInSnapshot && wouldBeFirstIn(name) {
		return ozerr.New(ozerr.InvalidRequest, "%s%s/ shows an earlier state of the bucket, which cannot be changed",
			snapshotRoot, name)
	}

	// Likewise, the first object anywhere under ".snapshot/" would hide the list of snapshots. An undo may do that,
	// since it only brings back an object that the bucket has had before.
	if why.undo {
		return nil
	}
	const rootFolder = ""
	history := c.history(bucket)
	usesSnapshots := history.Snapshots > 0 || history.Schedule != nil
	if usesSnapshots && wouldBeFirstIn(rootFolder) {
		return ozerr.New(ozerr.InvalidRequest, "%s shows the snapshots of the bucket, and takes no objects",
			snapshotRoot)
	}
	return nil
}

func (c *call) isLocked(s *ompb.SnapshotInfo) bool { return s.GetLockedUntilNs() > c.earliestNow() }

func lockedError(s *ompb.SnapshotInfo) error {
	return ozerr.New(ozerr.InvalidRequest, "snapshot %s is locked until %s", s.Name, formatNS(s.LockedUntilNs))
}

// unlockedSnapshot returns a snapshot that may be deleted.
func (c *call) unlockedSnapshot(b *ompb.BucketInfo, name string) (*ompb.SnapshotInfo, error) {
	s, err := c.snapshot(b, name)
	if err == nil && c.isLocked(s) {
		return nil, lockedError(s)
	}
	return s, err
}

// lockSnapshot protects a snapshot from deletion until r.UntilNs. A lock can be extended, but not shortened.
func (c *call) lockSnapshot(b *ompb.BucketInfo, r *ompb.LockSnapshot) (*ompb.Response, error) {
	s, err := c.snapshot(b, r.Name)
	switch {
	case err != nil:
		return nil, err
	case r.UntilNs <= c.earliestNow(): // in the past, even allowing for a wrong clock
		return nil, ozerr.New(ozerr.InvalidArgument, "a lock must end in the future")
	case r.UntilNs < s.LockedUntilNs:
		return nil, lockedError(s)
	}
	s.LockedUntilNs = r.UntilNs
	// Nothing may delete the snapshot automatically. So detach it from its schedule, which prunes old snapshots, and
	// clear its expiry time.
	s.Schedule = ""
	const noExpiry = 0
	return c.putSnapshot(b, s, noExpiry)
}

// putSnapshot stores a changed snapshot. The leader deletes the snapshot at the time expires, unless that is 0.
func (c *call) putSnapshot(b *ompb.BucketInfo, s *ompb.SnapshotInfo, expires int64) (*ompb.Response, error) {
	c.setExpiry(b, s, expires)
	table.Snapshots.Put(c.tx, table.ObjectKey(b.Id, s.Name), s)
	return snapshotResponse(s), nil
}

// setExpiry sets when a snapshot expires, in Unix nanoseconds, and updates the bucket's count of expiring snapshots.
// The time 0 means never.
func (c *call) setExpiry(bucket *ompb.BucketInfo, snapshot *ompb.SnapshotInfo, expiresNs int64) {
	const never = 0
	history := c.history(bucket)
	if snapshot.ExpiresNs != never {
		history.ExpiringSnapshots--
	}
	snapshot.ExpiresNs = expiresNs
	if expiresNs != never {
		history.ExpiringSnapshots++
	} else {
		// A deleted snapshot lingers until it expires, so clearing the expiry undeletes it.
		snapshot.DeletedBy = nil
	}
	c.putHistory(bucket.Id, history)
}
