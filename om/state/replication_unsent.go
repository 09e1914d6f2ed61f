package state

import (
	"encoding/binary"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	scanPage          = 500    // versions that one request looks at
	maxBacklogForScan = 10_000 // a scan pauses while this many untried entries are queued
)

// unsentPrefix returns the prefix of the waiting or the failed rows of a target in table.Unsent.
func unsentPrefix(t *ompb.ReplicationTarget, failed bool) []byte {
	if failed {
		return slices.Concat(table.U64(t.BucketId), table.U64(t.Id), []byte{1})
	}
	return slices.Concat(table.U64(t.BucketId), table.U64(t.Id), []byte{0})
}

func unsentCountRow(t *ompb.ReplicationTarget, key, id string) []byte {
	return append(table.AppendEscaped(append(table.U64(t.BucketId), table.U64(t.Id)...), key), id...)
}

// unsentCount returns how many changes of one version are in a replication target's queue, and how many of those the
// sender has tried and failed to send. versionID is "" for a target that gets only current versions.
func (c *call) unsentCount(target *ompb.ReplicationTarget, key, versionID string) (queued, failed uint32) {
	if target.Waiting == 0 { // the whole queue is empty
		return 0, 0
	}

	// The row holds the two counters, in four bytes each. A version without queued changes has no row.
	counters, _ := table.UnsentCount.Get(c.tx, unsentCountRow(target, key, versionID))
	if len(counters) != 8 {
		return 0, 0
	}
	return binary.BigEndian.Uint32(counters), binary.BigEndian.Uint32(counters[4:])
}

// isQueued reports whether any change of a version has yet to reach a replication target, including a change whose
// first attempt has failed.
func (c *call) isQueued(target *ompb.ReplicationTarget, key, versionID string) bool {
	queued, _ := c.unsentCount(target, key, versionID)
	return queued > 0
}

// countUnsent updates the counters of a replication target's queue after an entry was added (delta is 1) or removed
// (delta is -1). There are two sets of counters: the totals in target, which the caller must store, and those for the
// entry's version, which are stored here.
func (c *call) countUnsent(target *ompb.ReplicationTarget, entry *ompb.Unsent, delta int) {
	// As an unsigned number, -1 wraps around, so adding it subtracts 1.
	if entry.OnlyCheck { // there is nothing to send, so lifecycle rules and deletions need not wait for the entry
		target.Waiting += uint64(delta)
		if entry.Error != "" {
			target.Failed += uint64(delta)
			target.Awaited += uint64(delta)
		}
		return
	}

	queued, failed := c.unsentCount(target, entry.Key, entry.VersionId)
	queued += uint32(delta)
	target.Waiting += uint64(delta)
	if entry.Error != "" {
		failed += uint32(delta)
		target.Failed += uint64(delta)
	}

	row := unsentCountRow(target, entry.Key, entry.VersionId)
	if queued == 0 {
		table.UnsentCount.Delete(c.tx, row)
		return
	}
	counters := binary.BigEndian.AppendUint32(nil, queued)
	counters = binary.BigEndian.AppendUint32(counters, failed)
	table.UnsentCount.Put(c.tx, row, counters)
}

// putUnsent adds an entry to a replication target's queue. Entries that have failed are kept apart from untried ones.
func (c *call) putUnsent(target *ompb.ReplicationTarget, entry *ompb.Unsent) {
	hasFailed := entry.Error != ""
	table.Unsent.Put(c.tx, append(unsentPrefix(target, hasFailed), entry.Position...), entry)
	c.countUnsent(target, entry, 1)
}

// takeUnsent removes an entry from the queue of a replication target, and returns it, or nil if there is none. The
// entry may be waiting or have failed. The two kinds are stored under different prefixes, so both are tried.
func (c *call) takeUnsent(t *ompb.ReplicationTarget, position []byte) *ompb.Unsent {
	for _, failed := range []bool{false, true} {
		name := append(unsentPrefix(t, failed), position...)
		if row := table.Unsent.Get(c.tx, name); row != nil {
			table.Unsent.Delete(c.tx, name)
			c.countUnsent(t, row, -1)
			return row
		}
	}
	return nil
}

// finishUnsent updates a replication target's queue with a sender's report on the entries that it has tried to send.
//
// These reports also drive the background scan that queues the bucket's existing versions, for example for a new rule.
func (c *call) finishUnsent(r *ompb.FinishUnsent) (*ompb.Response, error) {
	isMalformed := func(result *ompb.FinishUnsent_Result) bool {
		return len(result.GetPosition()) != positionSize || checkShort(result.Error) != nil
	}
	if len(r.Results) > 1000 || slices.ContainsFunc(r.Results, isMalformed) {
		return nil, ozerr.New(ozerr.InvalidArgument, "want up to 1000 results with a position and a short error")
	}
	targets := c.targets(r.BucketId)
	target := targetWithID(targets, r.Target)
	if target == nil { // removed in the meantime
		return nil, nil
	}

	for _, result := range r.Results {
		c.recordSendResult(target, result)
	}

	// Scan another page only while the queue is short, so that new changes do not have to wait behind the whole bucket.
	untried := target.Waiting - target.Failed // Waiting includes the failed entries
	isScanRunning := target.Scan != nil
	if isScanRunning && untried < maxBacklogForScan {
		c.queueExisting(target)
	}
	c.putTargets(r.BucketId, targets)
	return nil, nil
}

// recordSendResult takes an entry off a replication target's queue after an attempt to send it. If the attempt has
// failed, the entry is stored again with its error, to be retried later.
func (c *call) recordSendResult(target *ompb.ReplicationTarget, result *ompb.FinishUnsent_Result) {
	entry := c.takeUnsent(target, result.Position)
	if entry == nil { // an earlier report has finished it
		return
	}
	if result.Error != "" {
		entry.Error = result.Error
		c.putUnsent(target, entry)
		return
	}
	if !entry.OnlyCheck {
		target.Sent++
		target.SentBytes += result.Bytes
	}
}

// listUnsent returns a replication target with one page of its queue: the entries that could not be sent if r.Failed is
// set, and otherwise those not tried yet. The list is empty if the target no longer exists.
func (c *call) listUnsent(r *ompb.ListUnsent) (*ompb.Response, error) {
	target := targetWithID(c.targets(r.BucketId), r.Target)
	list := &ompb.UnsentList{Target: proto.CloneOf(target)}
	if target != nil {
		// The client's cursor becomes part of a row key, so bound its length. All positions have positionSize bytes, so
		// further bytes make no difference to which entries follow the cursor.
		after := r.After[:min(len(r.After), positionSize)]
		list.Rows = c.firstUnsent(target, r.Failed, after, pageSize(r.Limit))
	}
	return &ompb.Response{Result: &ompb.Response_Unsent{Unsent: list}}, nil
}

// firstUnsent returns up to limit entries of a replication target's queue that follow the position after. failed
// selects the entries that could not be sent, instead of those not tried yet.
func (c *call) firstUnsent(target *ompb.ReplicationTarget, failed bool, after []byte, limit int) []*ompb.Unsent {
	count := target.Waiting - target.Failed // Waiting includes the failed rows
	if failed {
		count = target.Failed
	}

	// Even an empty queue can be slow to scan, because the database has to skip the tombstones of deleted entries.
	if count == 0 {
		return nil
	}
	prefix := unsentPrefix(target, failed)
	start := slices.Concat(prefix, after, []byte{0})                    // the 0 excludes the position after itself
	rows, _ := firstRows(table.Unsent.Scan(c.tx, prefix, start), limit) // callers need not know whether more follow
	return rows
}

// withBacklog fills in the fields of a replication target that only responses have: whether the target may have missed
// deletions for good, the time of its oldest unsent change, and its first failure. It returns the same target.
func (c *call) withBacklog(target *ompb.ReplicationTarget) *ompb.ReplicationTarget {
	target.LostDeletions = c.mayHaveLostDeletions(target)

	// Untried and failed changes are in separate queues, so the oldest change is at the front of one of the two.
	firstUntried := c.firstUnsent(target, false /* failed */, nil /* after */, 1)
	firstFailed := c.firstUnsent(target, true /* failed */, nil /* after */, 1)
	for _, entry := range slices.Concat(firstUntried, firstFailed) {
		if target.OldestNs == 0 || entry.TimeNs < target.OldestNs {
			target.OldestNs = entry.TimeNs
		}
		if entry.Error != "" {
			target.Failure = fmt.Sprintf("%.200q: %s", entry.Key, entry.Error)
		}
	}
	return target
}

// mayHaveLostDeletions reports whether a replication target may have missed a deletion that can no longer be sent.
//
// Normally "ozone undo --exact" repairs such a target: it finds the missed deletions in the bucket's history, and sends
// them. That becomes impossible once the history has evicted them to free space.
func (c *call) mayHaveLostDeletions(target *ompb.ReplicationTarget) bool {
	history := table.Histories.Get(c.tx, table.U64(target.BucketId))
	lastLostIndex := history.GetThinnedUnsent() // the raft index of the latest unsent deletion that was evicted
	addedIndex := target.Id                     // a target's id is the raft index at which it was added
	return addedIndex < lastLostIndex
}
