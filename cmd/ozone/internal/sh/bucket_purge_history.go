package sh

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

func newBucketPurgeCommand(s *cli.Session) *cobra.Command {
	var o client.PurgeOptions
	var all, deleted, yes bool
	cmd := &cobra.Command{
		Use:   "purge-history [bucket-uri]",
		Short: "Erase deleted and overwritten keys for good",
		Long: `Erase the deleted and overwritten keys that a bucket keeps for undo. The keys that it has now stay, and
so do copies in forks. Datanodes overwrite the bytes some minutes later, and within seconds if
space is short.

  ozone sh bucket purge-history vol1/photos
  ozone sh bucket purge-history vol1/customers --prefix 4711/ --snapshots -y
  ozone sh bucket purge-history --all`,
		ValidArgsFunction: s.CompleteURI(cli.BucketLevel),
		RunE: func(cmd *cobra.Command, args []string) error {
			if namesBucket := len(args) > 0; namesBucket == all {
				return cli.Usagef("name one bucket, or use --all")
			}
			if all {
				return s.WithCluster(cmd.Context(), "", func(ctx context.Context, c cli.Cluster) error {
					return purgeAll(ctx, s, c, o, yes)
				})
			}
			return s.OnURI(cli.ParsePrefix, func(ctx context.Context, uri cli.URI, c cli.Cluster, _ []string) error {
				return purgeNamed(ctx, s, c, uri, o, deleted, yes)
			})(cmd, args)
		},
	}
	f := cmd.Flags()
	f.StringVarP(&o.Prefix, "prefix", "p", "", "only keys that begin with this `prefix`")
	f.BoolVar(&o.Snapshots, "snapshots", false, "erase them in snapshots too")
	f.BoolVar(&deleted, "deleted", false, "erase the history of the deleted buckets with this name")
	f.BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	f.BoolVar(&all, "all", false, "erase the history of all buckets, including deleted ones")
	cmd.MarkFlagsMutuallyExclusive("all", "deleted")
	cmd.MarkFlagsMutuallyExclusive("all", "prefix")
	return cmd
}

// purgeNamed erases the history of one live bucket or, with deleted, of every deleted bucket that had the name.
func purgeNamed(ctx context.Context, s *cli.Session, c cli.Cluster, uri cli.URI, o client.PurgeOptions,
	deleted, yes bool) error {
	buckets, err := bucketsToPurge(ctx, c, uri, deleted)
	if err != nil {
		return err
	}
	o.Prefix = uri.Key + o.Prefix
	if !yes {
		what := fmt.Sprintf("the history of /%s/%s/%s*", uri.Volume, uri.Bucket, o.Prefix)
		if err := cli.Confirm(s, what); err != nil {
			return err
		}
	}
	for _, b := range buckets {
		if deleted {
			o.DeletedID = b.ID // the name alone would select the live bucket
		}
		done, err := c.PurgeHistory(ctx, uri.BucketRef(), o)
		if err != nil {
			return err
		}
		printPurged(s, done)
	}
	if err := printBackupNote(ctx, s, c); err != nil {
		return err
	}
	if deleted {
		return nil // printUnpurged inspects the live bucket, which was not purged and may not exist
	}
	return printUnpurged(ctx, s, c, uri.BucketRef(), o.Prefix)
}

// purgeAll erases the history of every bucket in every volume.
func purgeAll(ctx context.Context, s *cli.Session, c cli.Cluster, o client.PurgeOptions, yes bool) error {
	if !yes {
		if err := cli.Confirm(s, "the history of all buckets, including deleted ones"); err != nil {
			return err
		}
	}
	var sum client.Purged
	purge := func(b client.Bucket) error {
		done, err := c.PurgeHistory(ctx, client.BucketRef{Volume: b.Volume, Bucket: b.NameIn(b.Volume)}, o)
		sum.Objects += done.Objects
		sum.Bytes += done.Bytes
		sum.Kept += done.Kept
		sum.Locked += done.Locked
		sum.Shared += done.Shared
		if errors.Is(err, ozerr.BucketNotFound) {
			return nil // it was deleted, or its history has expired, since it was listed
		}
		return err
	}
	err := cli.Volumes(ctx, c, "").Each(func(v client.Volume) error {
		return cli.Buckets(ctx, c, v.Name, "").Each(purge)
	})
	if err != nil {
		return err
	}
	deleted, err := c.AllDeletedBuckets(ctx) // only now, to include those that were deleted meanwhile
	if err != nil {
		return err
	}
	for _, b := range deleted {
		o.DeletedID = b.ID
		if err := purge(b); err != nil {
			return err
		}
	}
	printPurged(s, sum)
	return printBackupNote(ctx, s, c)
}

// bucketsToPurge returns the buckets whose history is to be purged: the one that the URI names or, with deleted, all
// deleted buckets with that name.
func bucketsToPurge(ctx context.Context, c cli.Cluster, a cli.URI, deleted bool) ([]client.Bucket, error) {
	if deleted {
		const anyID = 0
		return deletedBuckets(ctx, c, a, anyID)
	}
	b, err := c.GetBucket(ctx, a.BucketRef(), "")
	if errors.Is(err, ozerr.BucketNotFound) {
		err = ozerr.Wrap(ozerr.BucketNotFound, err, "use --deleted for a deleted bucket")
	}
	return []client.Bucket{b}, err
}

// printPurged prints what is erased and where copies remain.
func printPurged(s *cli.Session, done client.Purged) {
	fmt.Fprintf(s.Out, "Erased %s (%s).\n", counted(done.Objects, "soft-deleted object"), humanize.IBytes(done.Bytes))
	// Shared counts the erased objects of which another object may still use some bytes.
	freesSpace := done.Bytes > 0 && done.Shared < done.Objects
	if freesSpace {
		fmt.Fprintln(s.Out, "The space returns within seconds if it is short. Otherwise that takes about six minutes "+
			"(ozone.om.block.deleting.grace), and a restart of the metadata server begins the wait anew.")
	}
	if done.Kept > 0 {
		fmt.Fprintf(s.Out, "Snapshots keep %s; --snapshots erases them too.\n",
			counted(done.Kept, "soft-deleted object"))
	}
	if done.Locked > 0 {
		fmt.Fprintf(s.Out, "Locked snapshots keep %s.\n", counted(done.Locked, "soft-deleted object"))
	}
	if done.Shared > 0 {
		fmt.Fprintf(s.Out, "The bytes of %s may remain in copies, in other versions, or under earlier names. "+
			"Delete and purge those too.\n", counted(done.Shared, "soft-deleted object"))
	}
	if len(done.Forks) > 0 {
		fmt.Fprintf(s.Out, "Forks may have copies; delete and purge those too: %s\n", strings.Join(done.Forks, " "))
	}
}

// printBackupNote says how long a backup of the whole store keeps what was purged.
func printBackupNote(ctx context.Context, s *cli.Session, c cli.Cluster) error {
	status, err := c.Status(ctx)
	// A failed call returns an empty status, which has no backup either.
	if !status.HasBackup() {
		return err // nil if Status succeeded and the store just has no backup
	}
	return s.Printf("The backup keeps the data for mini.backup.keep, which is 30 days by default, and two more days; " +
		"with object lock, for twice that time.\n")
}

// printUnpurged says where data remains that the user probably wants to erase.
func printUnpurged(ctx context.Context, s *cli.Session, c cli.Cluster, ref client.BucketRef, prefix string) error {
	if prefix != "" {
		left, err := c.ListVersions(ctx, ref, client.VersionListOptions{Prefix: prefix, Limit: 1})
		if err != nil {
			return err
		}
		if len(left.Versions) > 0 {
			fmt.Fprintln(s.Out,
				"The bucket still has keys or versions with this prefix. To erase them, delete them and purge again.")
		}
	}
	open, err := c.ListUploads(ctx, ref, client.UploadListOptions{Prefix: prefix, Limit: 1})
	if err != nil {
		return err
	}
	if len(open.Uploads) > 0 {
		fmt.Fprintln(s.Out, "Unfinished multipart uploads keep their parts until they are aborted.")
	}
	earlier, err := c.ListDeletedBuckets(ctx, ref, "")
	if err != nil {
		return err
	}
	if len(earlier) > 0 {
		fmt.Fprintln(s.Out, "A deleted bucket with this name has a history too; --deleted erases it.")
	}
	return nil
}
