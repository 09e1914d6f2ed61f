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

// expirePointsInTime drops a page of the setting changes that are older than before. Once it reaches their
// last page, it also drops a page of the old rows of table.PointsInTime.
func (s *Service) expirePointsInTime(ctx context.Context, before int64) error {
	op := &ompb.ExpireMoments{BeforeNs: before}
	err := s.node.View(func(tx *table.Txn) error {
		last := state.IndexAt(tx, before)
		for row, change := range table.SettingChanges.Scan(tx, nil, nil) {
			if len(op.SettingChanges) == settingsPage {
				op.BeforeNs = 0 // the points in time stay, so the next round continues
				break
			}
			if change.By.Index() <= last {
				op.SettingChanges = append(op.SettingChanges, bytes.Clone(row))
			}
		}
		return tx.Err()
	})
	if err != nil {
		return err
	}
	_, err = s.node.Change(ctx, ompb.New(op))
	return err
}
