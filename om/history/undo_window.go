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

// windowEnds determines which past versions have left the undo window. It uses the earliest possible
// current time, and lets nothing expire by age while the clock is unreliable.
type windowEnds struct {
	tx    *table.Txn
	now   time.Time
	good  bool
	known map[time.Duration]uint64 // results of index
}

func (s *Service) windowEnds(tx *table.Txn) windowEnds {
	known := map[time.Duration]uint64{0: tx.Index()} // without a window, the clock does not matter
	return windowEnds{tx, s.clock.Now().Earliest, s.clock.Good(), known}
}

// index returns the raft index up to which removals have left a window of this length.
func (e windowEnds) index(window time.Duration) uint64 {
	if _, ok := e.known[window]; !ok && e.good {
		e.known[window] = state.IndexAt(e.tx, e.now.Add(-window).UnixNano())
	}
	return e.known[window]
}

// pointsInTime returns the time before which the rows of table.PointsInTime can be dropped, or 0 if none are due yet.
func (e windowEnds) pointsInTime(longest time.Duration) int64 {
	if before := e.now.Add(-longest - pointsInTimeKept); e.good && state.HasPointInTimeBefore(e.tx, before.UnixNano()) {
		return before.Add(pointsInTimeKept / 2).UnixNano()
	}
	return 0
}

// expireDue drops a page of the past versions that have left the window, and reports whether there are more.
func (s *Service) expireDue(ctx context.Context, b bucket) (bool, error) {
	dropped, err := s.expire(ctx, "age", &ompb.ExpireHistory{BucketId: b.id, ToIndex: b.expiredUpTo})
	return len(dropped.GetNext()) > 0, err
}

// expire drops a page of past versions. reason is the label for the metrics.
func (s *Service) expire(ctx context.Context, reason string, r *ompb.ExpireHistory) (*ompb.Dropped, error) {
	resp, err := s.node.Change(ctx, ompb.New(r))
	dropped := resp.GetDropped()
	s.metrics.expired.WithLabelValues(reason).Add(float64(dropped.GetObjects()))
	return dropped, err
}

// settingsPage is the number of changes of settings that one request drops.
const settingsPage = 10_000

// expirePointsInTime drops a page of the records that only an undo to a time before beforeNs would need. There are two
// kinds: the points in time, which map times to raft indexes, and the changes of settings. One ExpireMoments request
// drops both.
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
	// This function is called only while old points in time exist. So they must go last, with the final page of
	// settings.
	if !moreSettings {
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
