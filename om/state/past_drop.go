package state

import (
	"iter"
	"slices"
	"sort"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// dropPage is the number of past versions that one request drops or skips.
const dropPage = 1000

// removal is a past version with the row of its removal.
type removal struct {
	pastVersion
	*ompb.Removal
}

func (r removal) pinned(h *ompb.BucketHistory) bool {
	return pinned(h, r.GetCurrentSince(), r.removed.index)
}

// NextRemoval returns the raft index of a bucket's first removal at or after the row key from, or 0 if there is none.
func NextRemoval(tx *table.Txn, bucket uint64, from []byte) uint64 {
	for row := range table.Removals.Scan(tx, table.U64(bucket), from) {
		return lastPosition(row).index
	}
	return 0
}

// expireHistory drops a page of past versions in the order of their removal, up to r.ToIndex. With r.WrittenFrom, it
// thins the history to free space early. Otherwise the oldest versions expire.
func (c *call) expireHistory(r *ompb.ExpireHistory) (*ompb.Response, error) {
	out := &ompb.Dropped{}
	h := table.Histories.Get(c.tx, table.U64(r.BucketId))
	if h == nil {
		return droppedResponse(out), nil
	}
	if r.WrittenFrom > 0 {
		c.thinPage(h, r, out)
	} else {
		c.expirePage(h, r, out)
	}
	c.putOrDeleteHistory(r.BucketId, h)
	return droppedResponse(out), nil
}

// expirePage drops a page of the oldest past versions, and counts them in out. It keeps what a snapshot or a fork has
// pinned. h.SweptTo stores where the next page begins.
func (c *call) expirePage(h *ompb.BucketHistory, r *ompb.ExpireHistory, out *ompb.Dropped) {
	// One removal more than a page is read, because the response names the beginning of the next page.
	for i, rm := range slices.Collect(removals(c.tx, r.BucketId, h.SweptTo, r.ToIndex, dropPage+1)) {
		if i == dropPage || hasDroppedEnough(r, out) {
			out.Next = rm.removalRow()
			return
		}
		if rm.pinned(h) || isSpared(r, rm, nil) { // nil: only thinning reads the version itself
			out.Kept++
		} else {
			if dropped := c.drop(h, rm.pastVersion, out); !dropped { // the raft entry is full
				out.Next = rm.removalRow()
				return
			}
			noteLostStates(h, rm.removed.index, rm.TimeNs)
		}
		h.SweptTo = rowKeyAfter(rm.removalRow())
	}
}

// thinPage evicts a page of past versions early, and counts them in out. It keeps what a snapshot or a fork has
// pinned, and what the filters of r spare. The leader remembers the progress, and sends it in r.From.
func (c *call) thinPage(h *ompb.BucketHistory, r *ompb.ExpireHistory, out *ompb.Dropped) {
	// One removal more than a page is read, because the response names the beginning of the next page.
	for i, rm := range slices.Collect(removals(c.tx, r.BucketId, r.From, r.ToIndex, dropPage+1)) {
		v := table.Past.Head(c.tx, rm.row())
		if i == dropPage || hasDroppedEnough(r, out) {
			out.Next = rm.removalRow()
			return
		}
		switch {
		case rm.pinned(h):
			out.Kept++
		case isSpared(r, rm, v):
			out.Kept++
			// A version that is spared for its age can still lose the bytes that were appended recently.
			if losesAppends(r, rm, v) {
				c.dropAppends(h, rm, r.WrittenFrom, out)
			}
		default:
			if dropped := c.drop(h, rm.pastVersion, out); !dropped { // the raft entry is full
				out.Next = rm.removalRow()
				return
			}
			noteThinned(h, rm, v.GetWrittenIndex())
			c.noteLossForUndo(h, rm, v)
		}
	}
}

func hasDroppedEnough(r *ompb.ExpireHistory, out *ompb.Dropped) bool {
	enoughObjects := r.MaxObjects > 0 && out.Objects >= r.MaxObjects
	enoughBytes := r.MaxBytes > 0 && out.FreedBytes >= r.MaxBytes
	return enoughObjects || enoughBytes
}

// isSpared reports whether a filter of the request excludes the past version v from eviction.
func isSpared(r *ompb.ExpireHistory, rm removal, v *ompb.KeyInfo) bool {
	if v.GetWrittenIndex() < r.WrittenFrom {
		return true
	}
	livedLong := r.MaxLifeNs > 0 && rm.TimeNs-v.GetWrittenNs() >= r.MaxLifeNs
	reversesUndo := r.KeepUndone && rm.Unlisted // what an administrator's undo has replaced is unlisted
	return livedLong || reversesUndo
}

// losesAppends reports whether a spared version still loses its recent appends. That happens in the last pass of
// thinning, which has no limit on the lifetime.
func losesAppends(r *ompb.ExpireHistory, rm removal, v *ompb.KeyInfo) bool {
	sparedOnlyForAge := v.GetWrittenIndex() < r.WrittenFrom && !rm.Unlisted
	return sparedOnlyForAge && r.MaxLifeNs == 0
}

// dropAppends truncates a past version to its content before the raft index from. Only the older bytes are protected,
// because a writer could otherwise keep any amount of new data for a day by appending it to old objects.
func (c *call) dropAppends(h *ompb.BucketHistory, rm removal, from uint64, out *ompb.Dropped) {
	if table.Past.Head(c.tx, rm.row()).GetGeneration() < from { // each append raises the generation to its index
		return
	}
	whole := table.Past.Get(c.tx, rm.row())
	v := withoutAppends(proto.CloneOf(whole), from-1)
	// A raft entry may change only MaxMoved blocks, and that is checked for each item.
	c.beginNextItem()
	if v.Size == whole.Size { // there is nothing to cut off
		return
	}
	if err := c.reserveMoves(len(whole.Blocks)); err != nil { // the raft entry is full
		return
	}
	// Release the blocks that only the whole version has, and store the truncated version in its row.
	c.removeReference(rm.reference(), whole.Blocks, v.Blocks)
	detached := table.Past.Detach(c.tx, rm.row())
	c.freeLayout(detached)
	table.Past.Put(c.tx, c.index, rm.row(), v)
	h.Bytes -= whole.Size - v.Size
	out.Bytes += whole.Size - v.Size
	out.FreedBytes = c.freed
	noteThinned(h, rm, from)
	// Another user may have appended these bytes, so an undo for one user may now be incomplete too.
	h.ThinnedOthers = max(h.ThinnedOthers, rm.removed.index)
}

// noteThinned records that a past version was evicted early, and so is missing from the states between the raft index
// written and its removal rm. The history keeps one range for all such states, from ThinnedFrom to ThinnedIndex, which
// this call widens.
func noteThinned(h *ompb.BucketHistory, rm removal, written uint64) {
	rangeHasExpired := h.ThinnedIndex <= h.OldestIndex // any earlier thinning has left the undo window
	if rangeHasExpired || written < h.ThinnedFrom {
		h.ThinnedFrom = written
	}
	if rm.removed.index > h.ThinnedIndex {
		h.ThinnedIndex = rm.removed.index
		h.ThinnedNs = nextSecond(rm.TimeNs)
	}
}

// noteLossForUndo records that v was evicted, so that a later undo can warn that it is incomplete. Three kinds of undo
// need more than the versions of their point in time. For each kind, h keeps the raft index of the last lost removal.
func (c *call) noteLossForUndo(h *ompb.BucketHistory, rm removal, v *ompb.KeyInfo) {
	if v.Author() != rm.User { // an undo of rm.User's changes would restore the version
		h.ThinnedOthers = max(h.ThinnedOthers, rm.removed.index)
	}
	if rm.Erased { // an undo would put the version back, if only as a noncurrent one
		h.ThinnedErased = max(h.ThinnedErased, rm.removed.index)
	}
	// An exact undo would send the removal to the targets of replication that have missed it.
	onlyOverwritten := rm.Overwritten && !rm.Erased
	if len(c.targets(rm.bucket).Targets) == 0 || onlyOverwritten {
		return
	}
	// A target may have missed it if the bucket has no rules now, or if fewer targets were told than the rules select.
	if b := BucketOf(c.tx, h); c.replicatedTo(b) == nil || rm.SentTo < c.targetsOfRemoval(b, v) {
		h.ThinnedUnsent = max(h.ThinnedUnsent, rm.removed.index)
	}
}

// removals yields the removals of a bucket, the oldest first. The range includes the row key "from" and the raft index
// "to", but has at most limit removals.
func removals(tx *table.Txn, bucket uint64, from []byte, to uint64, limit int) iter.Seq[removal] {
	return func(yield func(removal) bool) {
		for row, r := range table.Removals.Scan(tx, table.U64(bucket), from) {
			rm := removal{pastVersion{bucket, r.Key, lastPosition(row)}, r}
			limit--
			if limit < 0 || rm.removed.index > to {
				return
			}
			if !yield(rm) {
				return
			}
		}
	}
}

// purgeHistory drops past versions in key order. If the purge is limited to a prefix, the bucket's past
// states remain readable, but lack the purged versions.
func (c *call) purgeHistory(r *ompb.PurgeHistory) (*ompb.Response, error) {
	b, err := c.bucketOrDeleted(r.Ref, r.DeletedId, r.ExpectedOwner)
	if err != nil {
		return nil, err
	}
	h := c.history(b)
	// With r.Snapshots, the purge also drops pinned versions, and an unfinished fork still has to copy those.
	if copyingForks(h) > 0 && r.Snapshots {
		return nil, ozerr.New(ozerr.InvalidBucketState, "a fork of bucket %s is being copied: try again later", b.Name)
	}
	out, firstBlocks := c.purgePage(b, h, r)
	// If a copy or a fork still refers to the blocks of a purged version, its bytes stay. The caller must learn that.
	for _, id := range firstBlocks {
		if BlockReferenced(c.tx, id) {
			out.Shared++
		}
	}
	// The last page names the forks, which may have their own copies of the purged objects.
	if out.Next == nil {
		out.Forks = c.forksOf(b)
	}
	// Record the purge even if nothing was dropped, because the backup may hold data that the bucket did not keep.
	c.changeBackupNeeds(func(n *ompb.BackupNeeds) { n.PurgedNs = c.now() })
	c.putOrDeleteHistory(b.Id, h)
	return droppedResponse(out), nil
}

// purgePage drops a page of past versions. It also returns the first block of each dropped version.
func (c *call) purgePage(b *ompb.BucketInfo, h *ompb.BucketHistory,
	r *ompb.PurgeHistory) (out *ompb.Dropped, firstBlocks []*commonpb.BlockID) {
	out = &ompb.Dropped{}
	snapshots := Snapshots(c.tx, b.Id)
	for i, p := range c.pastVersions(b, r.Prefix, r.After) {
		blocks := table.Past.Get(c.tx, p.row()).GetBlocks()
		rm := removal{p, table.Removals.Get(c.tx, p.removalRow())}
		// pastVersions returns one version more than a page: the beginning of the next page.
		if i == dropPage {
			out.Next = p.row()
			break
		}
		showing := rm.shownBy(snapshots)
		if slices.ContainsFunc(showing, c.isLocked) {
			out.Locked++
			continue
		}
		// What a snapshot or a fork shows goes only if the request includes snapshots.
		if rm.pinned(h) && !r.Snapshots {
			out.Kept++
			continue
		}
		if dropped := c.drop(h, p, out); !dropped { // the raft entry is full
			out.Next = p.row()
			break
		}
		c.markIncomplete(b, showing)
		// After a purge of the whole bucket, the earlier states can no longer be read. After that of a prefix they can,
		// and PurgedIndex tells an undo that they may lack keys.
		if r.Prefix == "" {
			noteLostStates(h, p.removed.index, rm.GetTimeNs())
		} else {
			h.PurgedIndex = max(h.PurgedIndex, p.removed.index)
		}
		if len(blocks) > 0 {
			firstBlocks = append(firstBlocks, blocks[0].Id)
		}
	}
	return out, firstBlocks
}

// shownBy returns the snapshots that show the version. snapshots must be sorted by raft index.
func (r removal) shownBy(snapshots []*ompb.SnapshotInfo) []*ompb.SnapshotInfo {
	from := func(index uint64) int {
		return sort.Search(len(snapshots), func(i int) bool { return snapshots[i].Index >= index })
	}
	return snapshots[from(r.GetCurrentSince()):from(r.removed.index)]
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
	for ok := it.Seek(from); ok && len(found) <= dropPage; ok = it.Next() {
		found = append(found, pastVersion{b.Id, table.Past.Name(it), lastPosition(it.Key())})
	}
	return found
}

func droppedResponse(d *ompb.Dropped) *ompb.Response {
	return &ompb.Response{Result: &ompb.Response_Dropped{Dropped: d}}
}

// drop permanently removes a past version, and counts it in out. It returns false if the removal would take the raft
// entry beyond MaxMoved.
func (c *call) drop(h *ompb.BucketHistory, p pastVersion, out *ompb.Dropped) bool {
	v := table.Past.Get(c.tx, p.row())
	if v == nil {
		c.tx.Corrupt("a soft-deleted object is missing")
		return false
	}
	// A raft entry may change only MaxMoved blocks, and that is checked for each item.
	c.beginNextItem()
	if c.reserveMoves(len(v.Blocks)) != nil {
		return false
	}
	c.removeReference(p.reference(), v.Blocks, nil)
	c.freeLayout(table.Past.Detach(c.tx, p.row()))
	table.Removals.Delete(c.tx, p.removalRow())
	h.Objects--
	h.Bytes -= v.Size
	out.Objects++
	out.Bytes += v.Size
	// c.freed is already the total of the whole request.
	out.FreedBytes = c.freed
	return true
}

// replacePastLocks releases locks in the history, so that no undo brings them back. It checks all versions before it
// changes any. Left has the lock changes that remain.
func (c *call) replacePastLocks(versions []*ompb.ReplaceLocks_Version) error {
	past := make([]*ompb.KeyInfo, len(versions))
	for i, version := range versions {
		past[i] = table.Past.Brief(c.tx, version.PastRow)
		if !version.Matches(past[i]) {
			return ozerr.New(ozerr.PreconditionFailed, "the history of key %q has changed: try again", version.Key)
		}
	}
	for i, version := range versions {
		past[i].SetLocks(version.Left)
		table.Past.Change(c.tx, version.PastRow, past[i])
	}
	return nil
}
