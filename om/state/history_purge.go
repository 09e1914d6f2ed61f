package state

import (
	"slices"
	"sort"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// purgeHistory permanently erases one page of a bucket's past (soft-deleted) versions, in key order. A user who purges
// wants the data gone, so the response also says where it may survive: in other objects, and in forks.
func (c *call) purgeHistory(r *ompb.PurgeHistory) (*ompb.Response, error) {
	bucket, err := c.bucketOrDeleted(r.Ref, r.DeletedId, r.ExpectedOwner)
	if err != nil {
		return nil, err
	}
	history := c.history(bucket)
	// A purge that includes snapshots also erases the versions that are kept for forks. It must wait until the forks
	// have copied those versions.
	includesSnapshots := r.Snapshots
	if copyingForks(history) > 0 && includesSnapshots {
		return nil, ozerr.New(ozerr.InvalidBucketState, "a fork of bucket %s is being copied: try again later",
			bucket.Name)
	}

	result, firstBlocks := c.purgePage(bucket, history, r)
	// Count the purged versions whose data lives on in a copy. The first block is only a sample, but the count must
	// stay as it is, because the response is stored. The leader completes the count with CountMayRemain.
	for _, id := range firstBlocks {
		if BlockReferenced(c.tx, id) {
			result.Shared++
		}
	}
	if isLastPage := result.Next == nil; isLastPage {
		result.Forks = c.forksOf(bucket)
	}

	// Tell the backup about the purge even if nothing was erased here. The backup may still hold deleted objects that
	// are not in the bucket's history.
	c.changeBackupNeeds(func(needs *ompb.BackupNeeds) { needs.PurgedNs = c.now() })
	c.putOrDeleteHistory(bucket.Id, history)
	return droppedResponse(result), nil
}

// purgePage permanently drops one page of the past (soft-deleted) versions under r.Prefix. It also returns the first
// block of each dropped version, with which the caller checks whether another object still shares the data.
func (c *call) purgePage(bucket *ompb.BucketInfo, history *ompb.BucketHistory,
	r *ompb.PurgeHistory) (result *ompb.Dropped, firstBlocks []*commonpb.BlockID) {
	result = &ompb.Dropped{}
	snapshots := Snapshots(c.tx, bucket.Id)
	for i, version := range c.pastVersions(bucket, r.Prefix, r.After) {
		deletion, blocks := c.readPastVersion(version)
		if i == dropPageSize { // pastVersions also returns the first version of the next page
			result.Next = version.row()
			break
		}

		snapshotsWithVersion := deletion.shownBy(snapshots)
		if slices.ContainsFunc(snapshotsWithVersion, c.isLocked) { // not even a purge may change a locked snapshot
			result.Locked++
			continue
		}
		// Unlocked snapshots and forks keep their versions too, unless the request says to purge snapshots.
		if isInSnapshotOrFork := deletion.pinned(history); isInSnapshotOrFork && !r.Snapshots {
			result.Kept++
			continue
		}

		if fitsRaftEntry := c.dropPastVersion(history, version, result); !fitsRaftEntry {
			result.Next = version.row()
			break
		}

		// Record the loss, so that nobody takes these snapshots, or the bucket's earlier states, to be complete.
		c.markIncomplete(bucket, snapshotsWithVersion)
		notePurged(history, deletion, r.Prefix)
		if len(blocks) > 0 {
			firstBlocks = append(firstBlocks, blocks[0].Id)
		}
	}
	return result, firstBlocks
}

// readPastVersion returns the record of how a past (soft-deleted) version was removed, and the version's blocks.
func (c *call) readPastVersion(version pastVersion) (removal, []*commonpb.Block) {
	blocks := table.Past.Get(c.tx, version.row()).GetBlocks()
	record := table.Removals.Get(c.tx, version.removalRow())
	return removal{pastVersion: version, Removal: record}, blocks
}

// notePurged records that a purge of the keys under prefix has erased a soft-deleted version. A view of the bucket from
// before the version's deletion may now lack an object.
func notePurged(history *ompb.BucketHistory, deletion removal, prefix string) {
	if prefix == "" {
		// All keys are being purged, so refuse to show the bucket at any time before the deletion.
		noteLostStates(history, deletion.removed.index, deletion.GetTimeNs())
		return
	}
	// Keys outside the prefix still have their history, so earlier times stay readable. An undo only warns.
	history.PurgedIndex = max(history.PurgedIndex, deletion.removed.index)
}

// shownBy returns the snapshots that show the removed version: those from the time when it was current. snapshots must
// be sorted by raft index.
func (r removal) shownBy(snapshots []*ompb.SnapshotInfo) []*ompb.SnapshotInfo {
	firstAtOrAfter := func(index uint64) int {
		return sort.Search(len(snapshots), func(i int) bool { return snapshots[i].Index >= index })
	}
	start := firstAtOrAfter(r.GetCurrentSince())
	end := firstAtOrAfter(r.removed.index)
	return snapshots[start:end]
}

func (c *call) markIncomplete(b *ompb.BucketInfo, snapshots []*ompb.SnapshotInfo) {
	for _, s := range snapshots {
		if !s.Incomplete {
			s.Incomplete = true
			table.Snapshots.Put(c.tx, table.ObjectKey(b.Id, s.Name), s)
		}
	}
}

// forksOf returns up to 20 direct or indirect forks of a bucket, including deleted forks that still have a history.
func (c *call) forksOf(b *ompb.BucketInfo) []string {
	family := []string{b.Volume + "/" + b.Name}
	for _, h := range table.Histories.Scan(c.tx, nil, table.U64(b.Id+1)) { // forks are newer than their source
		if len(family) <= 20 && slices.Contains(family, h.ForkedFrom) {
			family = append(family, h.Volume+"/"+h.Bucket)
		}
	}
	return family[1:]
}

// pastVersions returns a page of the past versions with a prefix, and the first one of the next page.
func (c *call) pastVersions(b *ompb.BucketInfo, prefix string, from []byte) (found []pastVersion) {
	it := table.Past.Iter(c.tx, table.NamePrefix(b.Id, prefix))
	defer it.Close()
	for ok := it.Seek(from); ok && len(found) <= dropPageSize; ok = it.Next() {
		found = append(found, pastVersion{b.Id, table.Past.Name(it), decodeTrailingPosition(it.Key())})
	}
	return found
}
