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

// clusterHistory returns what the histories of all buckets share. It is nil until ConfigureHistory,
// which needs a feature level. Until then, changes must write the same rows as in an older om.
func (c *call) clusterHistory() *ompb.ClusterHistory { return table.ClusterHistory.Get(c.tx, nil) }

// checkHistory returns an error if the cluster keeps no history yet.
func (c *call) checkHistory() error {
	switch {
	case c.clusterHistory() != nil:
		return nil
	case FeatureLevel(c.tx) < HistoryLevel:
		return ozerr.New(ozerr.NotSupported,
			"buckets have no history until all oms are upgraded and `ozone admin om finalize` was run")
	}
	return ozerr.New(ozerr.Unavailable, "om has not begun to keep the history of buckets, try again")
}

// HistoryLevel is the feature level from which a cluster can keep history.
const HistoryLevel = 2

// ThinningLevel is the feature level from which the history can be thinned, and an undo renews dates.
const ThinningLevel = 3

// UndoLevel is the feature level of exact undos, of accidents, and of forks with a lifetime or a filter.
const UndoLevel = 4

// GuardLevel is the feature level from which om keeps objects out of the folders of snapshots, snapshots keep tags, and
// thinning prefers short-lived versions.
const GuardLevel = 4

// StrictLevel is the feature level from which appends have a user and an age of their own, and S3 clients can neither
// end a schedule of snapshots nor hide their list.
const StrictLevel = 6

// AgeLevel is the feature level from which no change in place makes a version seem younger, an undo replaces no
// null version that has been a noncurrent one, and no copy from another store passes for an old version.
const AgeLevel = 7

// Guarded is for how long a past version stays whatever S3 clients do, if it was at least as old.
const Guarded = 24 * time.Hour

func (c *call) configureHistory(r *ompb.ConfigureHistory) (*ompb.Response, error) {
	all := c.clusterHistory()
	if all == nil {
		all = &ompb.ClusterHistory{}
		if NextID(c.tx, "block") > 1 { // objects were written before, and their past is unknown
			all.OldestNs = nextSecond(c.latest())
		}
	}
	all.DefaultWindowNs, all.Paused = r.DefaultWindowNs, r.Paused
	table.ClusterHistory.Put(c.tx, nil, all)
	return nil, nil
}

// history returns the state of a bucket's history. Change it only if putHistory follows.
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

// windowOpen reports whether what is removed now stays for the undo window.
func (c *call) windowOpen(h *ompb.BucketHistory) bool {
	all := c.clusterHistory()
	return all != nil && !all.Paused && Window(all, h) > 0
}

// AddsToUndoWindow reports whether the request deletes, renames or completes an object in a bucket that keeps what is
// removed for an undo. Other requests that replace objects make the state grow in any bucket.
func AddsToUndoWindow(tx *table.Txn, req *ompb.Request) bool {
	ref := cmp.Or(req.GetDeleteKeys().GetRef(), req.GetRenameKey().GetRef(), req.GetCompleteUpload().GetRef())
	if ref == nil {
		return false
	}
	c := &call{tx: tx, req: req}
	b, err := c.sharedBucket(ref, "")
	return err == nil && c.clusterHistory() != nil && Window(c.clusterHistory(), c.history(b)) > 0
}

// keepsHistory reports whether a version that is removed now can become a past version.
func (c *call) keepsHistory(b *ompb.BucketInfo) bool {
	h := c.history(b)
	return c.windowOpen(h) || len(h.Pins) > 0
}

func (c *call) setWindow(b *ompb.BucketInfo, ns int64, protect bool) error {
	if ns > int64(MaxWindow) {
		return ozerr.New(ozerr.InvalidArgument, "the undo window cannot be longer than 366 days")
	}
	all, h, to := c.clusterHistory(), c.history(b), &ompb.BucketHistory{}
	if ns >= 0 {
		to.WindowNs = &ns
	}
	if protect && Window(all, to) < Window(all, h) {
		return ozerr.New(ozerr.InvalidRequest, "A shorter undo window would erase history, so it needs the admin key: "+
			"ozone sh bucket update %s --undo-window LENGTH", BucketPath(b))
	}
	h.WindowNs = to.WindowNs
	c.putHistory(b.Id, h)
	return nil
}

// BucketPath returns the name of a bucket in commands, such as /s3v/photos.
func BucketPath(b *ompb.BucketInfo) string {
	return "/" + bucketname.PathVolume(b.Volume, b.S3) + "/" + b.Name
}

// historyInfo describes the history of a bucket for a response.
func (c *call) historyInfo(b *ompb.BucketInfo) *ompb.HistoryInfo {
	all, h := c.clusterHistory(), c.history(b)
	if all == nil {
		return nil
	}
	info := &ompb.HistoryInfo{
		WindowNs: int64(Window(all, h)), DefaultWindow: h.WindowNs == nil,
		Objects: h.Objects, Bytes: h.Bytes, Snapshots: h.Snapshots, Schedule: h.Schedule, ForkedFrom: h.ForkedFrom,
		ExpiresNs: h.ExpiresNs,
		OldestNs:  max(all.OldestNs, h.OldestNs, h.ThinnedNs),
	}
	if h.Deleted != nil {
		info.DeletedNs, info.DeletedBy = h.DeletedNs, h.DeletedBy
		info.EmptiedIndex, info.EmptiedNs = max(h.EmptiedIndex, h.OldestIndex), cmp.Or(h.EmptiedNs, h.DeletedNs)
	}
	return info
}

// loseStates records that the states before a removal at this raft index and time are incomplete.
func loseStates(h *ompb.BucketHistory, index uint64, ns int64) {
	if index > h.OldestIndex {
		h.OldestIndex, h.OldestNs = index, nextSecond(ns)
	}
}
