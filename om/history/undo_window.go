package history

import (
	"bytes"
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// pointsInTimeKept is how long the rows of table.PointsInTime, which map times to raft indexes, outlive the
// longest undo window. They expire in steps of half this duration.
const pointsInTimeKept = time.Hour

// expiryCutoffs determines which past versions have left the undo window. It uses the earliest possible
// current time, and lets nothing expire by age while the clock is unreliable.
type expiryCutoffs struct {
	tx          *table.Txn
	now         time.Time
	isClockGood bool
	known       map[time.Duration]uint64 // results of indexAtAge
}

// expiryCutoffs returns a helper that converts the length of an undo window into the raft index at which the window now
// begins. History up to that index has expired.
func (s *Service) expiryCutoffs(tx *table.Txn) expiryCutoffs {
	return expiryCutoffs{
		tx: tx,
		// known caches the index for each length. A window of length 0 keeps nothing, so it begins at the current
		// index, whatever the clock says.
		known:       map[time.Duration]uint64{0: tx.Index()},
		now:         s.clock.Now().Earliest, // if the time is uncertain, expire late rather than early
		isClockGood: s.clock.Good(),
	}
}

// indexAtAge returns the raft index that was current one window ago, for example 24 hours ago. Versions that were
// removed up to that index have left the undo window. It returns 0 if the index is unknown.
func (e expiryCutoffs) indexAtAge(window time.Duration) uint64 {
	if index, isKnown := e.known[window]; isKnown {
		return index
	}
	if !e.isClockGood {
		return 0 // a wrong clock must not make anything expire
	}
	index := state.IndexAt(e.tx, e.now.Add(-window).UnixNano())
	e.known[window] = index
	return index
}

// forPointsInTime returns the time before which the rows of table.PointsInTime can be dropped, or 0 if none are due.
// A row is due when it has outlived the longest undo window by a margin of pointsInTimeKept.
func (e expiryCutoffs) forPointsInTime(longestWindow time.Duration) int64 {
	if !e.isClockGood {
		return 0 // a wrong clock must not make anything expire
	}
	dueBefore := e.now.Add(-longestWindow - pointsInTimeKept)
	if !state.HasPointInTimeBefore(e.tx, dueBefore.UnixNano()) {
		return 0
	}
	// Drop half of the margin too, so that rows expire in batches rather than one at a time.
	return dueBefore.Add(pointsInTimeKept / 2).UnixNano()
}

// expireDue drops a page of the past versions that have left the window, and reports whether there are more.
func (s *Service) expireDue(ctx context.Context, b bucket) (bool, error) {
	dropped, err := s.expire(ctx, "age", &ompb.ExpireHistory{BucketId: b.id, ToIndex: b.windowStartIndex})
	return len(dropped.GetNext()) > 0, err
}

// expire drops a page of past versions. reason is the label for the metrics.
func (s *Service) expire(ctx context.Context, reason string, r *ompb.ExpireHistory) (*ompb.Dropped, error) {
	resp, err := s.node.Change(ctx, ompb.New(r))
	dropped := resp.GetDropped()
	s.deductDropped(r.BucketId, dropped)
	s.metrics.expired.WithLabelValues(reason).Add(float64(dropped.GetObjects()))
	return dropped, err
}

// settingsPage is the number of changes of settings that one request drops.
const settingsPage = 10_000

// expirePointsInTime drops two kinds of rows that only an undo to a time before beforeNs would need: past changes of
// settings, and points in time, which map times to raft indexes. It drops at most one page of settings. Round calls it
// again for as long as old points in time exist.
func (s *Service) expirePointsInTime(ctx context.Context, beforeNs int64) error {
	var settingRows [][]byte
	var moreSettings bool
	err := s.node.View(func(tx *table.Txn) error {
		settingRows, moreSettings = settingChangesUpTo(tx, state.IndexAt(tx, beforeNs))
		return tx.Err()
	})
	if err != nil {
		return err
	}

	request := &ompb.ExpireMoments{SettingChanges: settingRows}
	// Drop the points in time only with the last page of settings, because there is no further call once they are gone.
	if dropPointsInTime := !moreSettings; dropPointsInTime {
		request.BeforeNs = beforeNs
	}
	_, err = s.node.Change(ctx, ompb.New(request))
	return err
}

// settingChangesUpTo returns the row keys of one page of the changes of settings that were made up to a raft index.
// more is true if the page was full before the end of the table.
func settingChangesUpTo(tx *table.Txn, lastIndex uint64) (rows [][]byte, more bool) {
	for row, change := range table.SettingChanges.Scan(tx, nil, nil) {
		if len(rows) == settingsPage {
			return rows, true
		}
		if change.By.Index() <= lastIndex {
			rows = append(rows, bytes.Clone(row))
		}
	}
	return rows, false
}
