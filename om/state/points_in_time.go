package state

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// table.PointsInTime maps each second in which something changed to the raft index of its first change, and so
// translates times to states. Everything else uses raft indexes, whose order does not depend on any clock.

// present is a sentinel raft index that always refers to the newest state.
const present = math.MaxUint64

// seconds returns the second of a time, since 1970.
func seconds(ns int64) int64 { return ns / int64(time.Second) }

// nextSecond returns the beginning of the second after a time.
func nextSecond(ns int64) int64 { return (seconds(ns) + 1) * int64(time.Second) }

// notePointInTime records which raft index belongs to the present second, so that a time can later be translated to a
// state. Only the first entry of each second gets a row. One call per entry is enough, because all requests of the
// entry had arrived when the first of them got its timestamp.
func (c *call) notePointInTime() {
	all := c.clusterHistory()
	second := seconds(c.latestNow())
	if second == all.LastSecond {
		return
	}
	all.LastSecond = second
	all.LastIndex = c.index
	table.ClusterHistory.Put(c.tx, nil, all)
	table.PointsInTime.Put(c.tx, table.U64(uint64(second)), table.U64(c.index))
}

// newestIndex returns the raft index of the newest state. During a change, that is the state after the
// whole raft entry, which is correct because the requests of an entry are concurrent.
func (c *call) newestIndex() uint64 { return max(c.index, c.tx.Index()) }

// IndexAt returns the raft index of the state at the time ns, rounded down to a whole second. It returns 0
// if table.PointsInTime no longer reaches back that far.
func IndexAt(tx *table.Txn, ns int64) uint64 { return (&call{tx: tx}).indexAt(ns) }

// indexAt returns the raft index of the state at the time ns, rounded down to a whole second. It returns 0 if the
// history does not reach back that far.
func (c *call) indexAt(ns int64) uint64 {
	if ns < c.clusterHistory().GetOldestNs() {
		return 0
	}
	// The state at the beginning of a second is the one before the first change in or after that second.
	for _, index := range table.PointsInTime.Scan(c.tx, nil, table.U64(uint64(seconds(ns)))) {
		if len(index) == 8 {
			return binary.BigEndian.Uint64(index) - 1
		}
	}
	// Nothing has changed since then.
	return c.newestIndex()
}

// resolve returns the raft index of the state that at names. It fails unless the bucket's history covers that state.
func (c *call) resolve(b *ompb.BucketInfo, at *ompb.At) (uint64, error) {
	index, incomplete, err := c.resolveWhatIsLeft(b, at)
	err = cmp.Or(err, c.checkInWindow(b, at, index))
	switch {
	case err != nil:
		return 0, err
	case at.GetIndex() > index:
		// resolveWhatIsLeft has lowered the requested index to the newest one, so that state does not exist yet.
		return 0, ozerr.New(ozerr.InvalidRequest, "@%d is in the future", at.GetIndex())
	case incomplete && at.GetSnapshot() == "": // a snapshot passes: it lacks only what was purged on purpose
		return 0, ozerr.New(ozerr.HistoryExpired, "space was short, so the history of bucket %s is complete only "+
			`from %s on; "ozone undo" brings back what is left of earlier times`,
			b.Name, formatNS(c.history(b).ThinnedNs))
	}
	return index, nil
}

// checkInWindow returns an error if the point in time at precedes the creation of the bucket or lies
// outside its undo window. index is the raft index to which at resolves.
func (c *call) checkInWindow(b *ompb.BucketInfo, at *ompb.At, index uint64) error {
	h := c.history(b)
	// ns is 0 if at is a snapshot or a raft index.
	ns := at.GetTimeNs()
	oldest := c.clusterHistory().OldestNs
	switch {
	case ns != 0 && seconds(ns) <= seconds(b.CreatedNs):
		// A time stands for the beginning of its second, so the second of the creation is too early as well.
		return ozerr.New(ozerr.HistoryExpired, `bucket %s exists only since %s; if an earlier one had this name, `+
			`"ozone undo %[1]s" shows it`, b.Name, formatNS(nextSecond(b.CreatedNs)))
	case ns != 0 && ns < oldest, hasExpired(h, index):
		return ozerr.New(ozerr.HistoryExpired, "the history of bucket %s goes back only to %s", b.Name,
			formatNS(max(oldest, h.OldestNs)))
	}
	return nil
}

func formatNS(ns int64) string { return time.Unix(0, ns).UTC().Format(time.RFC3339) }

// hasExpired reports whether versions of the state at a raft index may have left the undo window.
func hasExpired(h *ompb.BucketHistory, index uint64) bool {
	if index == 0 { // see IndexAt
		return true
	}
	return index < h.OldestIndex && !slices.Contains(h.Pins, index)
}

// isThinned reports whether versions of the state at a raft index may have been evicted to free space.
func isThinned(h *ompb.BucketHistory, index uint64) bool {
	inThinnedRange := h.ThinnedFrom <= index && index < h.ThinnedIndex
	return inThinnedRange && !slices.Contains(h.Pins, index)
}

// resolveWhatIsLeft returns the raft index of the state that at names, or of the newest state if at is nil. Unlike
// resolve, it accepts a state that may have lost versions, and reports it as incomplete. A time before the beginning of
// the history yields the oldest known state.
func (c *call) resolveWhatIsLeft(b *ompb.BucketInfo, at *ompb.At) (index uint64, incomplete bool, err error) {
	all := c.clusterHistory()
	h := c.history(b)
	index = c.newestIndex()
	switch p := at.GetPoint().(type) {
	case *ompb.At_Snapshot:
		s, err := c.snapshot(b, p.Snapshot)
		return s.GetIndex(), s.GetIncomplete(), err
	case *ompb.At_Index:
		index = min(index, p.Index)
	case *ompb.At_TimeNs:
		if p.TimeNs < all.OldestNs {
			return c.indexAt(all.OldestNs), true, nil
		}
		// A time after the last change means the newest state. It is not looked up, because a clock that was ahead may
		// have left rows for later seconds.
		if seconds(p.TimeNs) <= all.LastSecond {
			index = c.indexAt(p.TimeNs)
		}
	}
	return index, hasExpired(h, index) || isThinned(h, index), nil
}

// maxPointsInTime is the number of rows of table.PointsInTime that one request drops.
const maxPointsInTime = 10_000

// expirePointsInTime drops the named changes of settings, and a page of the rows of table.PointsInTime before a time.
func (c *call) expirePointsInTime(r *ompb.ExpireMoments) (*ompb.Response, error) {
	for _, row := range r.SettingChanges {
		table.SettingChanges.Delete(c.tx, row)
	}
	all := c.clusterHistory()
	for _, row := range pointsInTimeBefore(c.tx, r.BeforeNs, maxPointsInTime) {
		table.PointsInTime.Delete(c.tx, row)
		second := int64(binary.BigEndian.Uint64(row))
		// Times up to the end of this second can no longer be translated to a raft index.
		all.OldestNs = max(all.OldestNs, (second+1)*int64(time.Second))
		table.ClusterHistory.Put(c.tx, nil, all)
	}
	return nil, nil
}

// HasPointInTimeBefore reports whether ExpireMoments with this time has something to do.
func HasPointInTimeBefore(tx *table.Txn, ns int64) bool {
	return len(pointsInTimeBefore(tx, ns, 1)) > 0
}

// pointsInTimeBefore returns the row keys of the oldest seconds that ended before a time.
func pointsInTimeBefore(tx *table.Txn, ns int64, most int) [][]byte {
	from := table.U64(uint64(max(seconds(table.ClusterHistory.Get(tx, nil).GetOldestNs())-1, 0)))
	return rowsBefore(table.PointsInTime.Scan(tx, nil, from), table.U64(uint64(max(seconds(ns), 0))), most)
}
