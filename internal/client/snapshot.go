package client

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Snapshot is a name for a state of a bucket, which stays until the snapshot is deleted.
type Snapshot struct {
	Name     string
	Time     time.Time // of the state
	Created  time.Time
	Creator  string
	Schedule string // "hourly" or "daily" if the schedule made it and will delete it

	LockedUntil    time.Time // see LockSnapshot; zero: it was never locked
	Expires        time.Time // see ExpireSnapshot; zero: it stays
	Incomplete     bool      // a purge has erased some of its objects
	ExclusiveBytes uint64    // see MeasureSnapshots
}

// SnapshotSchedule says how many hourly and daily snapshots om keeps. With 0, it neither takes nor deletes any of
// that kind.
type SnapshotSchedule struct{ Hourly, Daily uint32 }

func snapshotFrom(s *ompb.SnapshotInfo) Snapshot {
	return Snapshot{
		Name: s.GetName(), Time: fromNS(s.GetTimeNs()), Created: fromNS(s.GetCreatedNs()), Creator: s.GetCreator(),
		Schedule: s.GetSchedule(), LockedUntil: fromNS(s.GetLockedUntilNs()), Expires: fromNS(s.GetExpiresNs()),
		Incomplete: s.GetIncomplete(), ExclusiveBytes: s.GetExclusiveBytes(),
	}
}

// CreateSnapshot names a state of a bucket. With the name "", om chooses one. It returns
// ozerr.SnapshotAlreadyExists if the name is taken.
func (c *Client) CreateSnapshot(ctx context.Context, ref BucketRef, name string, at PointInTime) (Snapshot, error) {
	op := &ompb.CreateSnapshot{Ref: bucketRefTo(ref), Name: name, At: pointInTimeTo(at)}
	resp, err := c.submitOnce(ctx, ompb.New(op))
	return snapshotFrom(resp.GetSnapshot()), err
}

// DeleteSnapshot deletes a snapshot, or returns ozerr.SnapshotNotFound.
func (c *Client) DeleteSnapshot(ctx context.Context, ref BucketRef, name string) error {
	op := &ompb.DeleteSnapshot{Ref: bucketRefTo(ref), Name: name}
	_, err := c.submitOnce(ctx, ompb.New(op))
	return err
}

// ExpireSnapshot makes om delete a snapshot when the undo window has passed, after a day at the earliest.
func (c *Client) ExpireSnapshot(ctx context.Context, ref BucketRef, name string) (Snapshot, error) {
	op := &ompb.DeleteSnapshot{Ref: bucketRefTo(ref), Name: name, ProtectHistory: true}
	resp, err := c.submitOnce(ctx, ompb.New(op))
	return snapshotFrom(resp.GetSnapshot()), err
}

// LockSnapshot keeps everybody from deleting, renaming and purging a snapshot until a time. A lock can only be
// extended. The snapshot no longer expires, and the schedule no longer deletes it.
func (c *Client) LockSnapshot(ctx context.Context, ref BucketRef, name string, until time.Time) error {
	if until.After(LatestTime()) {
		return ozerr.New(ozerr.InvalidArgument, "a lock must end by %s", LatestTime().Format(time.RFC3339))
	}
	op := &ompb.LockSnapshot{Ref: bucketRefTo(ref), Name: name, UntilNs: toNS(until)}
	_, err := c.submitOnce(ctx, ompb.New(op))
	return err
}

// RenameSnapshot gives a snapshot another name. It no longer expires, and the schedule no longer deletes it.
func (c *Client) RenameSnapshot(ctx context.Context, ref BucketRef, name, to string) error {
	op := &ompb.RenameSnapshot{Ref: bucketRefTo(ref), Name: name, To: to}
	_, err := c.submitOnce(ctx, ompb.New(op))
	return err
}

// ListSnapshots returns all snapshots of a bucket, the oldest state first.
func (c *Client) ListSnapshots(ctx context.Context, ref BucketRef) ([]Snapshot, error) {
	op := &ompb.ListSnapshots{Ref: bucketRefTo(ref)}
	resp, err := c.submit(ctx, ompb.New(op))
	return mapSlice(resp.GetSnapshots().GetSnapshots(), snapshotFrom), err
}

// MeasureSnapshots is ListSnapshots with ExclusiveBytes: the sizes of the deleted and overwritten objects that no other
// snapshot shows. om examines a million past versions at most.
func (c *Client) MeasureSnapshots(ctx context.Context, ref BucketRef) ([]Snapshot, error) {
	resp, err := c.submit(ctx, ompb.New(&ompb.ListSnapshots{Ref: bucketRefTo(ref), Sizes: true}))
	return mapSlice(resp.GetSnapshots().GetSnapshots(), snapshotFrom), err
}

// Difference is a key whose version differs between two states of a bucket.
type Difference struct {
	Key      string
	From, To *ObjectInfo // nil: the key does not exist in that state
}

// Diff calls f for the keys with a prefix that differ between two states of a bucket, in order. It stops at
// the first error from f.
func (c *Client) Diff(ctx context.Context, ref BucketRef, from, to PointInTime, prefix string,
	f func(Difference) error) error {
	after := ""
	for {
		op := &ompb.DiffKeys{
			Ref:    bucketRefTo(ref),
			From:   pointInTimeTo(from),
			To:     pointInTimeTo(to),
			Prefix: prefix,
			After:  after,
		}
		resp, err := c.submit(ctx, ompb.New(op))
		if err != nil {
			return err
		}
		for _, change := range resp.GetDiff().GetChanges() {
			if err := f(differenceFrom(change)); err != nil {
				return err
			}
		}
		after = resp.GetDiff().GetNext()
		if after == "" {
			return nil
		}
	}
}

func differenceFrom(change *ompb.KeyChange) (d Difference) {
	if k := change.GetFrom(); k != nil {
		d.Key = k.GetKey()
		d.From = new(infoFrom(k))
	}
	if k := change.GetTo(); k != nil {
		d.Key = k.GetKey()
		d.To = new(infoFrom(k))
	}
	return d
}

// ForkOptions describe a fork.
type ForkOptions struct {
	CreateBucketOptions
	At          PointInTime   // of the source
	SourceOwner string        // as expectedOwner
	Lifetime    time.Duration // after it, om deletes the fork with all its objects; 0: never
	NoTags      bool          // the objects lose their tags
	Owners      []string      // the fork gets only the objects of these users; none: of all
}

// ForkBucket creates a bucket with the objects that source had at the point in time o.At, without copying
// their bytes. The fork can be used at once. It gets the default encryption and the replication of source,
// but no other settings, and its objects have no ACLs and no locks.
func (c *Client) ForkBucket(ctx context.Context, source BucketRef, o ForkOptions) (Bucket, error) {
	op := &ompb.ForkBucket{
		Source: bucketRefTo(source), SourceExpectedOwner: o.SourceOwner, At: pointInTimeTo(o.At),
		Bucket: createBucketRequest(o.CreateBucketOptions), LifetimeNs: int64(o.Lifetime),
	}
	if o.NoTags || len(o.Owners) > 0 {
		op.Filter = &ompb.ForkFilter{NoTags: o.NoTags, Owners: o.Owners}
	}
	resp, err := c.submitOnce(ctx, ompb.New(op))
	return bucketFrom(resp.GetBucket()), err
}
