package sh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

func newBucketUndeleteCommand(s *cli.Session) *cobra.Command {
	u := &undo{s: s}
	var id uint64
	var name string
	var merge bool
	cmd := &cobra.Command{
		Use:   "undelete <bucket-uri>",
		Short: "Bring back a deleted bucket with its keys",
		Long: `Bring back a deleted bucket with its settings, and the keys that were deleted to empty it. Keys
that were deleted earlier come back with --at, or with "ozone undo" afterwards.

  ozone sh bucket list vol1 --deleted
  ozone sh bucket undelete vol1/photos
  ozone sh bucket undelete s3v/photos --as photos-old --at 10:05
  ozone sh bucket undelete s3v/photos --merge`,
		RunE: s.OnURI(cli.ParseBucket, func(ctx context.Context, a cli.URI, c cli.Cluster, _ []string) error {
			u.store = c
			if err := takeAsTime(&u.options.At); err != nil { // a bucket with snapshots cannot have been deleted
				return err
			}
			deleted, err := deletedBuckets(ctx, c, a, id)
			if err != nil {
				return adviseIfBucketExists(ctx, c, a, err)
			}
			// Several deleted buckets may have had the name. --at selects the one that had it at that time.
			b := firstDeletedAfter(deleted, u.options.At)
			if !merge {
				return u.undelete(ctx, b, name)
			}
			if u.bucket, err = c.GetBucket(ctx, a.BucketRef(), ""); err != nil {
				return err
			}
			u.options.At = cmp.Or(u.options.At, b.History.BeforeEmptying)
			u.options.DeletedID = b.ID
			u.warnOfOlderVersions(b)
			return u.confirmAndRestore(ctx)
		}),
	}
	f := cmd.Flags()
	pointInTimeFlag(f, "at", &u.options.At, "bring back the keys that were deleted after this `time`")
	f.StringVar(&name, "as", "", "give the bucket another `name`")
	f.BoolVar(&merge, "merge", false, "bring the keys back into the new bucket with that name, where they are missing")
	f.Uint64Var(&id, "id", 0, "the `id` of the bucket, if several had the name (default: the last one)")
	cmd.MarkFlagsMutuallyExclusive("as", "merge")
	return cmd
}

// adviseIfBucketExists adds advice to searchErr, the error from looking for a deleted bucket, if a live bucket has that
// name. An earlier undelete may have brought the bucket back, and been interrupted before it restored all keys.
func adviseIfBucketExists(ctx context.Context, c cli.Cluster, uri cli.URI, searchErr error) error {
	live, err := c.GetBucket(ctx, uri.BucketRef(), "")
	exists := err == nil
	if exists && errors.Is(searchErr, ozerr.BucketNotFound) {
		return ozerr.Wrap(ozerr.BucketNotFound, searchErr,
			`the bucket exists, and "ozone undo %s" finishes an interrupted undelete`, bucketPath(live))
	}
	return searchErr
}

// warnOfOlderVersions is called before the objects of a deleted bucket are restored into a new bucket of the same name.
// Only one version of each key comes back that way, so it tells the user how to get the others.
func (u *undo) warnOfOlderVersions(deleted client.Bucket) {
	// By default, the undo goes back to just before the bucket was emptied for its deletion. Objects that were lost
	// before then need an undo of their own.
	restoresLastContents := u.options.At.Emptied
	if restoresLastContents {
		// "ozone undo BUCKET" lists the earlier changes line by line, and lets the user choose one.
		fmt.Fprintf(u.s.Out, "Each key gets its last version. For what was deleted or overwritten earlier, "+
			"choose its line in \"ozone undo %s\".\n", bucketPath(u.bucket))
	}

	// A versioned bucket also had noncurrent versions. Those return only if the bucket itself is undeleted.
	if deleted.Versioning != "" {
		fmt.Fprintf(u.s.Out, "The present bucket gets no older versions. For those, use: %s\n", u.undeleteCommand())
	}
}

// firstDeletedAfter returns the first bucket that was deleted at or after a given time. If there is no such bucket, or
// no time is given, it returns the most recently deleted bucket. newestFirst is sorted by the time of deletion.
func firstDeletedAfter(newestFirst []client.Bucket, at client.PointInTime) client.Bucket {
	mostRecent := newestFirst[0]
	if at.Time.IsZero() {
		return mostRecent
	}
	for _, bucket := range slices.Backward(newestFirst) {
		if bucket.History.Deleted.Compare(at.Time) >= 0 {
			return bucket
		}
	}
	return mostRecent
}

// undelete brings back a deleted bucket and then its keys. If newName is "", the bucket keeps its old name.
func (u *undo) undelete(ctx context.Context, deleted client.Bucket, newName string) (err error) {
	u.bucket, err = u.store.UndeleteBucket(ctx, deleted.ID, newName)
	if errors.Is(err, ozerr.BucketAlreadyExists) || errors.Is(err, ozerr.BucketAlreadyOwned) {
		return ozerr.New(ozerr.BucketAlreadyExists,
			"the name %s is taken; choose another with --as, or add the keys to the new bucket with --merge",
			cmp.Or(newName, deleted.Name))
	}
	if err != nil {
		return err
	}

	if err := u.printUndeleted(ctx, deleted); err != nil {
		return err
	}
	return u.refillUndeleted(ctx, deleted)
}

// printUndeleted tells the user that u.bucket is back, and which of its settings need attention.
func (u *undo) printUndeleted(ctx context.Context, deleted client.Bucket) error {
	fmt.Fprintf(u.s.Out, "Bucket %s is back. For what was deleted or overwritten earlier, run an undo.\n",
		bucketPath(u.bucket))
	cli.WarnIfHiddenFromS3(u.s.Err, u.bucket)
	// om gives the policy the new name, unless an upgrade has not been finalized yet.
	policy, hasPolicy := u.bucket.Documents[client.DocumentPolicy]
	if hasPolicy && u.bucket.Name != deleted.Name && policy == deleted.Documents[client.DocumentPolicy] {
		fmt.Fprintln(u.s.Out, "Its policy has the old name, so it neither allows nor denies anything: write it again.")
	}
	return u.describeUndeletedSettings(ctx)
}

// refillUndeleted restores the keys of u.bucket, which has just been undeleted and is still empty. It goes back to the
// time of --at or, by default, to just before the bucket was emptied for its deletion.
//
// deleted is the same bucket as it was listed before the undelete. That record says who had deleted the bucket.
func (u *undo) refillUndeleted(ctx context.Context, deleted client.Bucket) error {
	u.options.At = cmp.Or(u.options.At, u.bucket.History.BeforeEmptying)
	u.options.DeletedBy = deleted.History.DeletedBy // lets om warn of keys that another user has deleted
	if u.options.At.IsZero() {
		return nil // there is no --at, and the history records no emptying, so there are no keys to bring back
	}

	// The bucket's settings may be newer than the restored keys, and could make those keys public.
	if err := u.confirmLaterSettings(ctx); err != nil {
		return err
	}
	outcome := u.restore(ctx)
	if err := u.report(ctx, outcome); err != nil {
		// Some keys are still missing. The bucket exists now, so the user cannot simply repeat the undelete.
		return ozerr.Wrap(ozerr.Internal, err, `"ozone undo" brings back the other keys`)
	}
	return nil
}

// deletedBuckets returns the deleted buckets with a name, or an error if there is none. An id other than 0 selects one.
func deletedBuckets(ctx context.Context, c cli.Cluster, a cli.URI, id uint64) ([]client.Bucket, error) {
	all, err := c.ListDeletedBuckets(ctx, a.BucketRef(), "")
	all = slices.DeleteFunc(all, func(b client.Bucket) bool { return id != 0 && b.ID != id })
	if err == nil && len(all) == 0 {
		err = ozerr.New(ozerr.BucketNotFound,
			`no deleted bucket /%s/%s is kept; "ozone sh bucket list %[1]s --deleted" shows those that are`,
			a.Volume, a.Bucket)
	}
	return all, err
}
