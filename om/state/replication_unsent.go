package state

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	scanPage   = 500    // versions that one request looks at
	scanBehind = 10_000 // a scan pauses at this backlog of rows, so that new changes do not wait for the whole scan
)

// unsentRows returns the prefix of the waiting or the failed rows of a target in table.Unsent.
func unsentRows(t *ompb.ReplicationTarget, failed bool) []byte {
	if failed {
		return slices.Concat(table.U64(t.BucketId), table.U64(t.Id), []byte{1})
	}
	return slices.Concat(table.U64(t.BucketId), table.U64(t.Id), []byte{0})
}

func unsentCountRow(t *ompb.ReplicationTarget, key, id string) []byte {
	return append(table.AppendEscaped(append(table.U64(t.BucketId), table.U64(t.Id)...), key), id...)
}

// unsentCount returns how many rows a target has about a version, and how many of them have failed.
func (c *call) unsentCount(t *ompb.ReplicationTarget, key, id string) (rows, failed uint32) {
	if t.Waiting == 0 {
		return 0, 0
	}
	if raw, _ := table.UnsentCount.Get(c.tx, unsentCountRow(t, key, id)); len(raw) == 8 {
		return binary.BigEndian.Uint32(raw), binary.BigEndian.Uint32(raw[4:])
	}
	return 0, 0
}

// countUnsent adds n, which is 1 or -1, to the row counts of the row's version and of the target.
func (c *call) countUnsent(t *ompb.ReplicationTarget, row *ompb.Unsent, n int) {
	rows, failed := c.unsentCount(t, row.Key, row.VersionId)
	// As an unsigned number, -1 wraps around, so adding it subtracts 1.
	rows += uint32(n)
	t.Waiting += uint64(n)
	if row.Error != "" {
		failed += uint32(n)
		t.Failed += uint64(n)
	}
	name := unsentCountRow(t, row.Key, row.VersionId)
	if rows == 0 {
		table.UnsentCount.Delete(c.tx, name)
	} else {
		value := binary.BigEndian.AppendUint32(nil, rows)
		value = binary.BigEndian.AppendUint32(value, failed)
		table.UnsentCount.Put(c.tx, name, value)
	}
}

func (c *call) putUnsent(t *ompb.ReplicationTarget, row *ompb.Unsent) {
	table.Unsent.Put(c.tx, append(unsentRows(t, row.Error != ""), row.Position...), row)
	c.countUnsent(t, row, 1)
}

// takeUnsent removes the row at a position and returns it, or nil. Waiting and failed rows have different prefixes, so
// both are tried.
func (c *call) takeUnsent(t *ompb.ReplicationTarget, position []byte) *ompb.Unsent {
	for _, failed := range []bool{false, true} {
		name := append(unsentRows(t, failed), position...)
		if row := table.Unsent.Get(c.tx, name); row != nil {
			table.Unsent.Delete(c.tx, name)
			c.countUnsent(t, row, -1)
			return row
		}
	}
	return nil
}

// finishUnsent removes the rows that a sender has sent to a target, and moves those with an error to the failed rows.
// While few rows wait, it also advances the scan of existing versions.
func (c *call) finishUnsent(r *ompb.FinishUnsent) (*ompb.Response, error) {
	isMalformed := func(result *ompb.FinishUnsent_Result) bool {
		return len(result.GetPosition()) != positionSize || checkShort(result.Error) != nil
	}
	if len(r.Results) > 1000 || slices.ContainsFunc(r.Results, isMalformed) {
		return nil, ozerr.New(ozerr.InvalidArgument, "want up to 1000 results with a position and a short error")
	}
	all := c.targets(r.BucketId)
	t := targetWithID(all, r.Target)
	if t == nil {
		return nil, nil
	}
	for _, result := range r.Results {
		row := c.takeUnsent(t, result.Position)
		if row == nil {
			continue
		}
		if result.Error != "" {
			row.Error = result.Error
			c.putUnsent(t, row)
		} else {
			t.Sent++
			t.SentBytes += result.Bytes
		}
	}
	// Waiting includes the failed rows, so the difference is the backlog that the sender has not tried yet.
	if t.Scan != nil && t.Waiting-t.Failed < scanBehind {
		c.queueExisting(t)
	}
	c.putTargets(r.BucketId, all)
	return nil, nil
}

func (c *call) listUnsent(r *ompb.ListUnsent) (*ompb.Response, error) {
	t := targetWithID(c.targets(r.BucketId), r.Target)
	list := &ompb.UnsentList{}
	list.Target = proto.CloneOf(t)
	if t != nil {
		list.Rows = c.firstUnsent(t, r.Failed, r.After[:min(len(r.After), positionSize)], pageSize(r.Limit))
	}
	return &ompb.Response{Result: &ompb.Response_Unsent{Unsent: list}}, nil
}

// firstUnsent returns the first waiting or failed rows after a position.
func (c *call) firstUnsent(t *ompb.ReplicationTarget, failed bool, after []byte, limit int) []*ompb.Unsent {
	count := t.Waiting - t.Failed // Waiting includes the failed rows
	if failed {
		count = t.Failed
	}
	if count == 0 { // saves a walk over removed rows
		return nil
	}
	prefix := unsentRows(t, failed)
	rows, _ := firstRows(table.Unsent.Scan(c.tx, prefix, slices.Concat(prefix, after, []byte{0})), limit)
	return rows
}

// withBacklog fills in the fields of t that only responses have: the time of the oldest unsent change, the first
// failure, and whether the target may have missed deletions for good.
func (c *call) withBacklog(t *ompb.ReplicationTarget) *ompb.ReplicationTarget {
	// Both sides are raft indexes: t.Id is where the target was added, and ThinnedUnsent is the last deletion that was
	// evicted from the history without having been sent. No undo can send that deletion any more.
	t.LostDeletions = t.Id < table.Histories.Get(c.tx, table.U64(t.BucketId)).GetThinnedUnsent()
	const waitingRows, failedRows = false, true
	firstWaiting := c.firstUnsent(t, waitingRows, nil, 1)
	firstFailed := c.firstUnsent(t, failedRows, nil, 1)
	for _, row := range slices.Concat(firstWaiting, firstFailed) {
		t.OldestNs = min(cmp.Or(t.OldestNs, row.TimeNs), row.TimeNs)
		if row.Error != "" {
			t.Failure = fmt.Sprintf("%.200q: %s", row.Key, row.Error)
		}
	}
	return t
}
