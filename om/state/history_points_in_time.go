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

// notePointInTime records the raft index of the first change in each second. Reads of the past use these records to
// translate a time into a raft index.
//
// One call per raft entry is enough. An entry holds a batch of requests, which share its index, and all of them had
// arrived by the time in the first request.
func (c *call) notePointInTime() {
	cluster := c.clusterHistory()
	second := seconds(c.latestNow())  // the upper bound of the uncertain clock
	if second == cluster.LastSecond { // already recorded
		return
	}

	if FeatureLevel(c.tx) >= ompb.ClockStepLevel {
		c.noteStepBack(cluster, second)
	}
	cluster.LastSecond = second
	cluster.LastIndex = c.index
	table.ClusterHistory.Put(c.tx, nil, cluster)
	table.PointsInTime.Put(c.tx, table.U64(uint64(second)), table.U64(c.index))
}

// newestIndex returns the raft index of the newest state. During a change, that is the state after the
// whole raft entry, which is correct because the requests of an entry are concurrent.
func (c *call) newestIndex() uint64 { return max(c.index, c.tx.Index()) }

// IndexAt returns the raft index of the state at the time ns, rounded down to a whole second. It returns 0
// if table.PointsInTime no longer reaches back that far.
func IndexAt(tx *table.Txn, ns int64) uint64 { return (&call{tx: tx}).indexAt(ns) }

// indexAt returns the raft index of the state at the time ns, rounded down to a whole second. It returns 0 if the
// history does not reach back that far. If the clock was set back, it errs towards an earlier state, as expiry must.
func (c *call) indexAt(ns int64) uint64 {
	if ns < c.clusterHistory().GetOldestNs() {
		return 0
	}
	index := c.stateBefore(seconds(ns), 0 /* minIndex */)
	for _, step := range c.stepsBack() {
		if step.ToSecond >= seconds(ns) { // the changes with future dates may be as recent as the step
			index = min(index, step.FirstAheadIndex-1)
		}
	}
	return index
}

// stateBefore returns the raft index of the state at the beginning of a second. It ignores the rows below minIndex.
func (c *call) stateBefore(second int64, minIndex uint64) uint64 {
	nextChange, found := c.firstChangeSince(second, minIndex)
	if !found { // nothing has changed since then
		return c.newestIndex()
	}
	return nextChange - 1
}

// firstChangeSince returns the raft index of the first change in or after the given second of Unix time. It ignores
// the rows below minIndex.
func (c *call) firstChangeSince(second int64, minIndex uint64) (index uint64, found bool) {
	// Only seconds in which something changed have a row, so scan forward to the nearest one.
	const uint64Size = 8
	for _, encodedIndex := range table.PointsInTime.Scan(c.tx, nil /* prefix */, table.U64(uint64(second))) {
		if len(encodedIndex) != uint64Size {
			continue // the row is damaged, and cannot be decoded
		}
		if index := binary.BigEndian.Uint64(encodedIndex); index >= minIndex {
			return index, true
		}
	}
	return 0, false
}

// resolve translates a point in time (a date, a snapshot or a raft index) into a raft index. It fails unless the
// history still has what it takes to show the bucket as it was then.
func (c *call) resolve(bucket *ompb.BucketInfo, point *ompb.At) (uint64, error) {
	index, lacksVersions, resolveErr := c.resolveAllowingIncomplete(bucket, point)

	// resolveErr takes precedence, since index means nothing after that error.
	if err := cmp.Or(resolveErr, c.checkInWindow(bucket, point, index)); err != nil {
		return 0, err
	}

	// A raft index that does not exist yet was resolved to the newest index, which is lower than the requested one.
	if requested := point.GetIndex(); requested > index {
		return 0, ozerr.New(ozerr.InvalidRequest, "@%d is in the future", requested)
	}

	if point.GetSnapshot() != "" {
		// A snapshot lacks versions only if somebody has deliberately erased them. The rest stays readable.
		return index, nil
	}
	if lacksVersions {
		// The point in time is recent enough, but versions were evicted early ("thinned") to free space. ThinnedNs is
		// the end of the resulting gap in the history.
		history := c.history(bucket)
		completeSince := formatNS(c.correctedDate(history.ThinnedNs, history.ThinnedIndex))
		return 0, ozerr.New(ozerr.HistoryExpired, "space was short, so the history of bucket %s is complete only "+
			`from %s on; "ozone undo" brings back what is left of earlier times`, bucket.Name, completeSince)
	}
	return index, nil
}

// checkInWindow returns an error if a point in time is too early: before the bucket was created, or further back than
// its history is kept (the undo window). index is the same point in time, translated into a raft index.
func (c *call) checkInWindow(bucket *ompb.BucketInfo, point *ompb.At, index uint64) error {
	history := c.history(bucket)
	oldestKnownNs := c.clusterHistory().OldestNs
	dateNs := point.GetTimeNs()
	isDate := dateNs != 0 // as opposed to a snapshot or a raft index

	// Dates are rounded down to a whole second, so the second in which the bucket was created is too early as well.
	if isDate && seconds(dateNs) <= seconds(bucket.CreatedNs) {
		return ozerr.New(ozerr.HistoryExpired, `bucket %s exists only since %s; if an earlier one had this name, `+
			`"ozone undo %[1]s" shows it`, bucket.Name, formatNS(nextSecond(bucket.CreatedNs)))
	}

	dateIsTooOld := isDate && dateNs < oldestKnownNs
	if dateIsTooOld || hasExpired(history, index) {
		return ozerr.New(ozerr.HistoryExpired, "the history of bucket %s goes back only to %s", bucket.Name,
			formatNS(max(oldestKnownNs, c.correctedDate(history.OldestNs, history.OldestIndex))))
	}
	return nil
}

func formatNS(ns int64) string { return time.Unix(0, ns).UTC().Format(time.RFC3339) }

// hasExpired reports whether the history may have dropped, because of their age, versions that the bucket had at a raft
// index.
func hasExpired(history *ompb.BucketHistory, index uint64) bool {
	if index == 0 { // stands for a time that is too old to be translated into a raft index
		return true
	}
	isTooOld := index < history.OldestIndex
	return isTooOld && !slices.Contains(history.Pins, index) // a snapshot or a fork preserves the state that it pins
}

// isThinned reports whether the history may have evicted, to free space, versions that the bucket had at a raft index.
func isThinned(history *ompb.BucketHistory, index uint64) bool {
	gapStart := history.ThinnedFrom
	gapEnd := history.ThinnedIndex
	isInGap := gapStart <= index && index < gapEnd
	return isInGap && !slices.Contains(history.Pins, index) // a snapshot or a fork preserves the state that it pins
}

// resolveAllowingIncomplete translates a point in time (a date, a snapshot or a raft index) into a raft index. A point
// that is nil or in the future stands for the present.
//
// Unlike resolve, it succeeds even if the history may have lost versions that the bucket had then. It sets incomplete
// in that case.
func (c *call) resolveAllowingIncomplete(bucket *ompb.BucketInfo,
	point *ompb.At) (index uint64, incomplete bool, err error) {
	cluster := c.clusterHistory()
	history := c.history(bucket)

	index = c.newestIndex()
	switch requested := point.GetPoint().(type) {
	case *ompb.At_Snapshot:
		snapshot, err := c.snapshot(bucket, requested.Snapshot)
		return snapshot.GetIndex(), snapshot.GetIncomplete(), err
	case *ompb.At_Index:
		index = min(index, requested.Index)
	case *ompb.At_TimeNs:
		if requested.TimeNs < cluster.OldestNs { // go back as far as possible
			oldest := seconds(cluster.OldestNs)
			return c.stateBefore(oldest, c.lastStepBackUpTo(oldest)), true, nil
		}
		index = c.indexOfDate(cluster, requested.TimeNs)
	}

	lostToAge := hasExpired(history, index)
	lostToLackOfSpace := isThinned(history, index)
	return index, lostToAge || lostToLackOfSpace, nil
}

// indexOfDate is like indexAt, but believes the most recent setting of the clock.
//
// The two differ after the clock was set back. Suppose that one change is recorded at 15:00, the clock is corrected,
// and the most recent change is recorded at 12:00. Asked for 13:00, indexAt would find the entry for 15:00, and return
// an outdated state.
func (c *call) indexOfDate(cluster *ompb.ClusterHistory, dateNs int64) uint64 {
	if isAfterLastChange := seconds(dateNs) > cluster.LastSecond; isAfterLastChange {
		return c.newestIndex()
	}
	return c.stateBefore(seconds(dateNs), c.lastStepBackUpTo(seconds(dateNs)))
}

// maxPointsInTime is the number of rows of table.PointsInTime that one request drops.
const maxPointsInTime = 10_000

// expirePointsInTime deletes two kinds of records that are too old for any undo: records of changed bucket settings,
// which the request lists, and one page of the rows that translate times before r.BeforeNs into raft indexes. The
// protocol's name for this request is ExpireMoments.
func (c *call) expirePointsInTime(r *ompb.ExpireMoments) (*ompb.Response, error) {
	for _, row := range r.SettingChanges {
		table.SettingChanges.Delete(c.tx, row)
	}

	cluster := c.clusterHistory()
	for _, row := range pointsInTimeBefore(c.tx, r.BeforeNs, maxPointsInTime) {
		table.PointsInTime.Delete(c.tx, row)

		// The row stood for one second. The oldest time that can still be translated is the end of that second.
		second := int64(binary.BigEndian.Uint64(row))
		cluster.OldestNs = max(cluster.OldestNs, (second+1)*int64(time.Second))
		table.ClusterHistory.Put(c.tx, nil, cluster)
	}
	return nil, nil
}

// HasPointInTimeBefore reports whether ExpireMoments with this time has something to do.
func HasPointInTimeBefore(tx *table.Txn, ns int64) bool {
	return len(pointsInTimeBefore(tx, ns, 1)) > 0
}

// pointsInTimeBefore returns up to limit row keys of table.PointsInTime, oldest first, for seconds that ended by the
// time ns.
func pointsInTimeBefore(tx *table.Txn, ns int64, limit int) [][]byte {
	rowOfSecond := func(second int64) []byte { return table.U64(uint64(max(second, 0))) } // row keys are unsigned

	// Skip the rows that have expired already. If the last of them was that of second 41, OldestNs is at second 42.
	lastExpiredSecond := seconds(table.ClusterHistory.Get(tx, nil).GetOldestNs()) - 1
	rows := table.PointsInTime.Scan(tx, nil /* prefix */, rowOfSecond(lastExpiredSecond))
	return rowsBefore(rows, rowOfSecond(seconds(ns)), limit)
}
