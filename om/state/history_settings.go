package state

import (
	"cmp"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketname"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// MaxWindow is the longest undo window.
const MaxWindow = 366 * 24 * time.Hour

// Guarded is how long a past version is protected from S3 clients, if it was at least that old when it was removed.
const Guarded = 24 * time.Hour

// clusterHistory returns the history state common to all buckets. A caller that modifies the result must store it.
func (c *call) clusterHistory() *ompb.ClusterHistory {
	return table.ClusterHistory.GetOrEmpty(c.tx, nil)
}

func (c *call) configureHistory(r *ompb.ConfigureHistory) (*ompb.Response, error) {
	all := c.clusterHistory()
	all.DefaultWindowNs = r.DefaultWindowNs
	table.ClusterHistory.Put(c.tx, nil, all)
	return nil, nil
}

// history returns the state of a bucket's history. A caller that modifies the result must call putHistory.
func (c *call) history(b *ompb.BucketInfo) *ompb.BucketHistory {
	if h := table.Histories.Get(c.tx, table.U64(b.Id)); h != nil {
		return h
	}
	return &ompb.BucketHistory{Volume: b.Volume, Bucket: b.Name}
}

func (c *call) putHistory(bucket uint64, h *ompb.BucketHistory) {
	table.Histories.Put(c.tx, table.U64(bucket), h)
}

// Window returns the undo window of a bucket.
func Window(all *ompb.ClusterHistory, h *ompb.BucketHistory) time.Duration {
	if h.WindowNs != nil {
		return time.Duration(*h.WindowNs)
	}
	return time.Duration(all.GetDefaultWindowNs())
}

// windowOpen reports whether a bucket has an undo window, and so keeps the versions that are removed.
func (c *call) windowOpen(h *ompb.BucketHistory) bool {
	return Window(c.clusterHistory(), h) > 0
}

// AddsToUndoWindow reports whether the request deletes or renames an object, or completes an upload, in a bucket with
// an undo window.
//
// When its disk is full, om refuses the requests that make the metadata grow. These three normally do not. But with an
// undo window they do, because the history keeps each version that they remove.
func AddsToUndoWindow(tx *table.Txn, req *ompb.Request) bool {
	// PUTs and copies can remove a version too, but a full disk refuses them in any bucket.
	ref := cmp.Or(req.GetDeleteKeys().GetRef(), req.GetRenameKey().GetRef(), req.GetCompleteUpload().GetRef())
	if ref == nil {
		return false
	}
	c := &call{tx: tx, req: req}
	bucket, err := c.sharedBucket(ref, "" /* expectedOwner */)
	return err == nil && c.windowOpen(c.history(bucket))
}

// keepsHistory reports whether a version that is removed now can become a past version.
func (c *call) keepsHistory(b *ompb.BucketInfo) bool {
	h := c.history(b)
	return c.windowOpen(h) || len(h.Pins) > 0
}

// setWindow sets a bucket's undo window: how long it keeps deleted and overwritten objects. A negative windowNs selects
// the default of the store. Unless schedule is nil, setWindow sets the schedule of snapshots too, or neither.
func (c *call) setWindow(bucket *ompb.BucketInfo, windowNs int64, schedule *ompb.SnapshotSchedule,
	refuseShorter bool) error {
	if windowNs > int64(MaxWindow) {
		return ozerr.New(ozerr.InvalidArgument, "the undo window cannot be longer than 366 days")
	}
	cluster := c.clusterHistory()
	history := c.history(bucket)

	setting := &windowNs
	newWindow := time.Duration(windowNs)
	if usesDefault := windowNs < 0; usesDefault {
		setting = nil
		newWindow = time.Duration(cluster.GetDefaultWindowNs())
	}
	oldWindow := Window(cluster, history)
	if refuseShorter && newWindow < oldWindow {
		return ozerr.New(ozerr.InvalidRequest, "A shorter undo window would erase history, so it needs the admin key: "+
			"ozone sh bucket update %s --undo-window LENGTH", BucketPath(bucket))
	}

	if schedule != nil {
		if err := c.setSchedule(bucket, schedule, refuseShorter); err != nil {
			return err
		}
		history = c.history(bucket)
	}
	history.WindowNs = setting
	c.putHistory(bucket.Id, history)
	return nil
}

// BucketPath returns the name of a bucket in commands, such as /s3v/photos.
func BucketPath(b *ompb.BucketInfo) string {
	return "/" + bucketname.PathVolume(b.Volume, b.S3) + "/" + b.S3Name()
}

// historyInfo describes the history of a bucket for a response.
func (c *call) historyInfo(bucket *ompb.BucketInfo) *ompb.HistoryInfo {
	cluster := c.clusterHistory()
	history := c.history(bucket)
	oldestReadableNs := max(
		cluster.OldestNs, // earlier times can no longer be translated to a raft index
		c.correctedDate(history.OldestNs, history.OldestIndex),   // earlier states lack versions that have expired
		c.correctedDate(history.ThinnedNs, history.ThinnedIndex), // earlier states may lack evicted versions
	)
	info := &ompb.HistoryInfo{
		WindowNs: int64(Window(cluster, history)), DefaultWindow: history.WindowNs == nil, OldestNs: oldestReadableNs,
		Objects: history.Objects, Bytes: history.Bytes, Snapshots: history.Snapshots, Schedule: history.Schedule,
		ForkedFrom: history.ForkedFrom, ExpiresNs: history.ExpiresNs,
	}

	if bucketIsDeleted := history.Deleted != nil; bucketIsDeleted {
		info.DeletedNs = history.DeletedNs
		info.DeletedBy = history.DeletedBy
		// An undelete returns to the state before the bucket was emptied, or as far back as the history still reaches.
		info.EmptiedIndex = max(history.EmptiedIndex, history.OldestIndex)
	}
	return info
}

// noteLostStates records that the states before a removal at this raft index and time are incomplete.
func noteLostStates(h *ompb.BucketHistory, index uint64, ns int64) {
	if index > h.OldestIndex {
		h.OldestIndex = index
		h.OldestNs = nextSecond(ns)
	}
}
