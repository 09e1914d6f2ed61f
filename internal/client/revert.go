package client

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// UndoSettings restores the settings of a bucket to a point in time. It uses the options At, Until, By and
// Exact. Without At, it only lists who has changed settings. With DeletedID, it only compares the bucket
// with the deleted one. No policy is checked, so gateways must not offer this operation to clients.
func (c *Client) UndoSettings(ctx context.Context, ref BucketRef, o UndoOptions,
	dryRun bool) (*ompb.SettingsUndo, error) {
	resp, err := c.submit(ctx, ompb.New(&ompb.UndoSettings{
		Ref: bucketRefTo(ref), At: pointInTimeTo(o.At), Until: pointInTimeTo(o.Until), By: o.By, Exact: o.Exact,
		DryRun: dryRun, DeletedId: o.DeletedID,
	}))
	return resp.GetSettingsUndo(), err
}

// ChangedSettings returns the names of the settings that an undo of objects with these options leaves
// changed. With DeletedID, it returns the settings in which the two buckets differ. For an undeleted bucket
// that is being refilled, it returns every setting that has changed in the bucket's history.
func (c *Client) ChangedSettings(ctx context.Context, ref BucketRef, o UndoOptions) ([]string, error) {
	if o.At.Emptied { // an undeleted bucket; without At, om lists all changes of settings
		o.At = PointInTime{}
	}
	const dryRun = true
	found, err := c.UndoSettings(ctx, ref, o, dryRun)
	if err != nil {
		return nil, err
	}
	names := found.GetDiffering()
	for _, step := range found.GetSteps() {
		names = append(names, step.Setting)
	}
	for _, user := range found.GetUsers() {
		names = append(names, user.Settings...)
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// ReleaseOptions select which of the last day's lock changes to revert.
type ReleaseOptions struct {
	AccessKey string
	User      string // in place of AccessKey; without either, the versions are only counted, by access key
	Since     time.Time
	Until     time.Time // changes from then on stay; zero: no end
	DeletedID uint64    // the id of the bucket, if it is deleted
	DryRun    bool
}

// ReleaseLocks reverts changes to the retentions and legal holds in a bucket, even in COMPLIANCE mode.
// Gateways must not offer this operation to clients. After an error, the result counts what was done
// before, and the call can be repeated.
func (c *Client) ReleaseLocks(ctx context.Context, ref BucketRef, o ReleaseOptions) (*ompb.ReleasedLocks, error) {
	sum := &ompb.ReleasedLocks{}
	for {
		page, err := c.releasePage(ctx, &ompb.ReleaseLocks{
			Ref: bucketRefTo(ref), DeletedId: o.DeletedID, AccessKey: o.AccessKey, User: o.User,
			SinceNs: toNS(o.Since), UntilNs: toNS(o.Until), DryRun: o.DryRun, From: sum.Next,
		})
		if err != nil {
			return sum, err
		}
		for _, count := range page.GetCounts() {
			sum.Add(count)
		}
		sum.Next = page.GetNext()
		sum.DefaultRemains = page.GetDefaultRemains()
		if len(sum.Next) == 0 {
			return sum, nil
		}
	}
}

// releasePage sends one request. An older om would ignore the end of the period and release too much, so a request with
// an end is first sent as a dry run.
func (c *Client) releasePage(ctx context.Context, op *ompb.ReleaseLocks) (*ompb.ReleasedLocks, error) {
	if op.UntilNs != 0 && !op.DryRun {
		trial := proto.CloneOf(op)
		trial.DryRun = true
		if _, err := c.releasePage(ctx, trial); err != nil {
			return nil, err
		}
	}
	resp, err := c.submit(ctx, ompb.New(op))
	if err != nil {
		return nil, err
	}
	// An om that knows the end of the period repeats it in its response.
	if resp.GetReleasedLocks().GetUntilNs() != op.UntilNs {
		return nil, ozerr.New(ozerr.NotSupported,
			"the metadata server cannot limit a release of locks to a period: upgrade all metadata servers first")
	}
	return resp.GetReleasedLocks(), nil
}
