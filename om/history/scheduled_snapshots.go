package history

import (
	"context"
	"errors"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// schedule takes the current hourly and daily snapshots if they are missing, and deletes the oldest ones.
// Retention is by count rather than by age, so a clock jump costs only one snapshot. schedule also deletes
// expired snapshots.
func (s *Service) schedule(ctx context.Context, b bucket) error {
	var all []*ompb.SnapshotInfo
	err := s.node.View(func(tx *table.Txn) error {
		all = state.Snapshots(tx, b.id)
		return tx.Err()
	})
	if err != nil {
		return err
	}
	now := s.clock.Now().Date.UTC() // the best estimate of the time is good enough for names
	hourlyErr := s.rotate(ctx, b, all, "hourly", now.Format("20060102-15"), int(b.Schedule.GetHourly()))
	dailyErr := s.rotate(ctx, b, all, "daily", now.Format("20060102"), int(b.Schedule.GetDaily()))
	// Expiry goes by the earliest possible time, so that an uncertain clock deletes nothing too soon.
	var expired []*ompb.SnapshotInfo
	for _, snapshot := range all {
		hasExpiry := snapshot.ExpiresNs != 0
		if hasExpiry && snapshot.ExpiresNs <= s.clock.Now().Earliest.UnixNano() {
			expired = append(expired, snapshot)
		}
	}
	deleteErr := s.deleteSnapshots(ctx, b, expired)
	return errors.Join(hourlyErr, dailyErr, deleteErr)
}

// rotate takes one scheduled snapshot unless it exists, such as "daily-20260131" for the kind "daily" and the period
// "20260131". Then it deletes the oldest snapshots of that kind, until only keep are left.
// all must list the bucket's snapshots, the oldest first.
func (s *Service) rotate(ctx context.Context, b bucket, all []*ompb.SnapshotInfo, kind, period string, keep int) error {
	if keep == 0 { // this kind is not scheduled, and any existing snapshots of it stay
		return nil
	}
	name := kind + "-" + period
	ofKind := slices.DeleteFunc(slices.Clone(all), func(s *ompb.SnapshotInfo) bool { return s.Schedule != kind })
	if !slices.ContainsFunc(all, func(s *ompb.SnapshotInfo) bool { return s.Name == name }) {
		op := &ompb.CreateSnapshot{Ref: b.ref(), Name: name, Schedule: kind}
		resp, err := s.node.Change(ctx, ompb.New(op))
		if err != nil {
			return err
		}
		ofKind = append(ofKind, resp.GetSnapshot())
	}
	return s.deleteSnapshots(ctx, b, ofKind[:max(len(ofKind)-keep, 0)])
}

func (s *Service) deleteSnapshots(ctx context.Context, b bucket, snapshots []*ompb.SnapshotInfo) error {
	for _, old := range snapshots {
		op := &ompb.DeleteSnapshot{Ref: b.ref(), Name: old.Name}
		_, err := s.node.Change(ctx, ompb.New(op))
		if err != nil && !errors.Is(err, ozerr.SnapshotNotFound) {
			return err
		}
	}
	return nil
}
