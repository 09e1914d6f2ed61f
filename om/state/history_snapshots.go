package state

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/snapshotschedule"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Limits of the snapshots of a bucket. The index of each one is in the row of its history.
const (
	maxSnapshots    = 1000
	maxSnapshotName = 63 // bytes
)

func snapshotResponse(s *ompb.SnapshotInfo) *ompb.Response {
	return &ompb.Response{Result: &ompb.Response_Snapshot{Snapshot: s}}
}

func (c *call) snapshot(b *ompb.BucketInfo, name string) (*ompb.SnapshotInfo, error) {
	if s := table.Snapshots.Get(c.tx, table.ObjectKey(b.Id, name)); s != nil {
		return s, nil
	}
	return nil, ozerr.New(ozerr.SnapshotNotFound, "bucket %s has no snapshot %.80q", b.Name, name)
}

// checkSnapshotName checks that a name is valid and free.
func (c *call) checkSnapshotName(b *ompb.BucketInfo, name string) error {
	const alphanumeric = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
	validLength := name != "" && len(name) <= maxSnapshotName
	isForbidden := func(char rune) bool { return !strings.ContainsRune(alphanumeric+"._-", char) }
	startsAlphanumeric := name != "" && strings.Contains(alphanumeric, name[:1])
	validCharacters := startsAlphanumeric && !strings.ContainsFunc(name, isForbidden)
	if !validLength || !validCharacters {
		return ozerr.New(ozerr.InvalidArgument,
			`invalid snapshot name %.80q: use up to 63 letters and digits, and ".", "_" or "-" after the first`, name)
	}
	if table.Snapshots.Has(c.tx, table.ObjectKey(b.Id, name)) {
		return ozerr.New(ozerr.SnapshotAlreadyExists, "bucket %s already has a snapshot %s", b.Name, name)
	}
	return nil
}

// createSnapshot gives a name to the state of a bucket at r.At, and pins that state so that its versions do not expire.
func (c *call) createSnapshot(b *ompb.BucketInfo, r *ompb.CreateSnapshot) (*ompb.Response, error) {
	s := &ompb.SnapshotInfo{
		Name:   cmp.Or(r.Name, time.Unix(0, c.now()).UTC().Format("s20060102-150405.000")),
		TimeNs: c.timeOf(b, r.At), CreatedNs: c.now(), Creator: c.actor(), Schedule: r.Schedule,
	}
	index, resolveErr := c.resolve(b, r.At)
	if err := cmp.Or(c.checkSnapshotName(b, s.Name), checkShort(s.Schedule), resolveErr); err != nil {
		return nil, err
	}
	s.Index = index
	// Clients browse the snapshot under ".snapshot/NAME/", so real objects in that folder would hide it. A scheduled
	// snapshot is exempt, because the folders with such names are reserved for the schedule.
	isManual := s.Schedule == ""
	if err := c.checkFolderEmpty(b, s.Name); err != nil && isManual {
		return nil, err
	}
	h := c.history(b)
	if h.Snapshots >= maxSnapshots && isManual { // the schedule has its own limit
		return nil, ozerr.New(ozerr.QuotaExceeded, "bucket %s has %d snapshots, which is the limit",
			b.Name, h.Snapshots)
	}
	h.Snapshots++
	pin(h, s.Index)
	c.putHistory(b.Id, h)
	table.Snapshots.Put(c.tx, table.ObjectKey(b.Id, s.Name), s)
	return snapshotResponse(s), nil
}

// timeOf returns the timestamp, in nanoseconds, for a new snapshot that shows a bucket at the given point in its
// history.
func (c *call) timeOf(bucket *ompb.BucketInfo, at *ompb.At) int64 {
	switch point := at.GetPoint().(type) {
	case *ompb.At_TimeNs:
		// The history resolves times only to whole seconds, and a snapshot cannot show the future.
		wholeSecondNs := seconds(point.TimeNs) * int64(time.Second)
		return min(wholeSecondNs, c.now())
	case *ompb.At_Snapshot:
		return table.Snapshots.Get(c.tx, table.ObjectKey(bucket.Id, point.Snapshot)).GetTimeNs()
	default:
		// The point is the present, or a raft index. An index carries no time, so the time of the request stands in.
		return c.now()
	}
}

// deleteSnapshot deletes a snapshot, unless it is locked. With r.ProtectHistory, the deletion is only scheduled, so
// that an attacker with a stolen access key cannot destroy the snapshot at once.
func (c *call) deleteSnapshot(bucket *ompb.BucketInfo, r *ompb.DeleteSnapshot) (*ompb.Response, error) {
	snapshot, err := c.unlockedSnapshot(bucket, r.Name)
	if err != nil {
		return nil, err
	}
	if r.ProtectHistory {
		return c.scheduleSnapshotDeletion(bucket, snapshot)
	}

	// The bucket counts its snapshots that have an expiry. Clearing the expiry takes this one out of the count.
	const noExpiry = 0
	c.setExpiry(bucket, snapshot, noExpiry)

	history := c.history(bucket)
	history.Snapshots--
	unpin(bucket.Id, history, snapshot.Index) // the old versions that were kept for this snapshot may now expire
	c.putHistory(bucket.Id, history)
	table.Snapshots.Delete(c.tx, table.ObjectKey(bucket.Id, snapshot.Name))
	return snapshotResponse(snapshot), nil
}

// scheduleSnapshotDeletion gives a snapshot an expiry, at which the leader deletes it. The grace period is the bucket's
// undo window, but at least a day. Deleting the snapshot again does not postpone the expiry.
func (c *call) scheduleSnapshotDeletion(bucket *ompb.BucketInfo, snapshot *ompb.SnapshotInfo) (*ompb.Response, error) {
	isFirstDeletion := snapshot.ExpiresNs == 0
	if isFirstDeletion && c.recordsAuthors() {
		snapshot.DeletedBy = c.newAuthor()
	}

	undoWindow := Window(c.clusterHistory(), c.history(bucket))
	const oneDay = Guarded
	gracePeriod := max(undoWindow, oneDay)
	expiresNs := snapshot.ExpiresNs
	if isFirstDeletion {
		// Start from the upper bound of the uncertain clock, so that the grace period is never too short.
		expiresNs = c.latestNow() + int64(gracePeriod)
	}
	return c.putSnapshot(bucket, snapshot, expiresNs)
}

// renameSnapshot gives a snapshot a new name. A renamed snapshot is kept until somebody deletes it: its schedule no
// longer rotates it out, and it loses any expiry.
func (c *call) renameSnapshot(bucket *ompb.BucketInfo, r *ompb.RenameSnapshot) (*ompb.Response, error) {
	snapshot, lookupErr := c.unlockedSnapshot(bucket, r.Name)
	nameErr := c.checkSnapshotName(bucket, r.To)
	// Clients see a snapshot as the virtual folder ".snapshot/NAME/". Real objects in that folder would hide it.
	folderErr := c.checkFolderEmpty(bucket, r.To)
	if err := cmp.Or(lookupErr, nameErr, folderErr); err != nil {
		return nil, err
	}

	table.Snapshots.Delete(c.tx, table.ObjectKey(bucket.Id, snapshot.Name))
	snapshot.Name = r.To
	snapshot.Schedule = ""
	const neverExpires = 0
	return c.putSnapshot(bucket, snapshot, neverExpires)
}

func (c *call) listSnapshots(b *ompb.BucketInfo, r *ompb.ListSnapshots) (*ompb.Response, error) {
	if r.Name == "" {
		all := Snapshots(c.tx, b.Id)
		if r.Sizes && len(all) > 0 {
			c.measureSnapshots(b, all)
		}
		return snapshotsResponse(all...), nil
	}
	s, err := c.snapshot(b, r.Name)
	if err != nil {
		return nil, err
	}
	return snapshotsResponse(s), nil
}

func snapshotsResponse(all ...*ompb.SnapshotInfo) *ompb.Response {
	return &ompb.Response{Result: &ompb.Response_Snapshots{Snapshots: &ompb.SnapshotList{Snapshots: all}}}
}

// Snapshots returns the snapshots of a bucket, the oldest state first.
func Snapshots(tx *table.Txn, bucket uint64) []*ompb.SnapshotInfo {
	all := allRows(table.Snapshots.Scan(tx, table.U64(bucket), nil))
	slices.SortStableFunc(all, func(a, b *ompb.SnapshotInfo) int { return cmp.Compare(a.Index, b.Index) })
	return all
}

// setSchedule sets how many hourly and daily snapshots a bucket keeps. Two zeros remove the schedule. With protect,
// CheckKeepsHistory may refuse lower limits, depending on the snapshots that exist.
func (c *call) setSchedule(b *ompb.BucketInfo, s *ompb.SnapshotSchedule, protect bool) error {
	newLimits := snapshotschedule.Counts{Hourly: s.GetHourly(), Daily: s.GetDaily()}
	if err := snapshotschedule.CheckSize(newLimits); err != nil {
		return err
	}
	h := c.history(b)
	if protect {
		var existing snapshotschedule.Counts
		for _, snapshot := range Snapshots(c.tx, b.Id) {
			existing.Add(snapshot.Schedule)
		}
		oldLimits := snapshotschedule.Counts{Hourly: h.Schedule.GetHourly(), Daily: h.Schedule.GetDaily()}
		if err := snapshotschedule.CheckKeepsHistory(BucketPath(b), newLimits, oldLimits, existing); err != nil {
			return err
		}
	}
	h.Schedule = nil
	if newLimits.Hourly > 0 || newLimits.Daily > 0 {
		h.Schedule = &ompb.SnapshotSchedule{Hourly: s.Hourly, Daily: s.Daily}
	}
	c.putHistory(b.Id, h)
	return nil
}
