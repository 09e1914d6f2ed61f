package sh

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/buckets"
)

func newBucketDeleteCommand(s *cli.Session) *cobra.Command {
	var recursive, yes bool
	cmd := &cobra.Command{
		Use:   "delete <bucket-uri>",
		Short: "Delete a bucket",
		Long: `Delete a bucket. It must be empty, unless -r is given: that first deletes its keys with all
versions and its unfinished uploads.

  ozone sh bucket delete vol1/bucket1
  ozone sh bucket delete -r -y vol1/bucket1`,
		RunE: s.OnURI(cli.ParseBucket, func(ctx context.Context, uri cli.URI, c cli.Cluster, _ []string) error {
			b, err := c.GetBucket(ctx, uri.BucketRef(), "")
			if err != nil {
				return err
			}
			// The URI may be a link, which is a bucket's second name in /s3v. A user who means to remove only that name
			// must not lose the bucket.
			if err = checkNoLink(ctx, c, uri, b); err != nil {
				return err
			}
			if recursive {
				// A bucket with snapshots cannot be deleted, so do not empty it in vain.
				if err := checkNoSnapshots(b); err != nil {
					return err
				}
				if !yes {
					err := cli.ConfirmBuckets(s, "the bucket "+uri.Volume+"/"+uri.Bucket+" with every key in it")
					if err != nil {
						return err
					}
				}
				bar := cli.NewCounter(s.Err, int64(b.Usage.Objects), "delete "+b.Name)
				defer bar.Close()
				if err := emptyBucket(ctx, uri.BucketRef(), c, bar); err != nil {
					return err
				}
			}
			err = c.DeleteBucket(ctx, uri.BucketRef(), "")
			return s.PrintIfOK(err, "Bucket %s is deleted\n", uri.Bucket)
		}),
	}
	f := cmd.Flags()
	f.BoolVarP(&recursive, "recursive", "r", false, "delete its keys too")
	f.BoolVarP(&yes, "yes", "y", false, "with -r: do not ask for confirmation")
	return cmd
}

// checkNoLink returns an error if uri, which the user wants to delete, is only a link to bucket.
//
// A link makes a bucket such as /vol1/photos visible to S3 clients, as /s3v/photos or under another name. In Apache
// Ozone, deleting the link leaves the bucket alone. Here it would delete the bucket, so the user must give the real
// path.
func checkNoLink(ctx context.Context, c cli.Cluster, uri cli.URI, bucket client.Bucket) error {
	if uri.Volume != cli.S3Volume {
		return nil // links exist only in /s3v
	}

	// An entry of /s3v is a link if it leads to a volume other than those in which S3 creates buckets, or if it gives
	// the bucket a different name. If neither is the case, the entry is the bucket itself.
	isInS3Volume, err := holdsBucketsCreatedByS3(ctx, c, bucket.Volume)
	if err != nil {
		return err
	}
	hasOwnName := bucket.LinkSource == ""
	if isInS3Volume && hasOwnName {
		return nil
	}

	realPath := "/" + bucket.Volume + "/" + bucket.Ref().Bucket
	return ozerr.New(ozerr.NotSupported,
		`%s is a link: "ozone sh bucket link" changes it, and deleting %s deletes the bucket with its link`,
		uri.Bucket, realPath)
}

// holdsBucketsCreatedByS3 reports whether the named volume is one into which S3 puts new buckets: s3v, the volume of
// anonymous clients, or a user's personal S3 volume.
func holdsBucketsCreatedByS3(ctx context.Context, c cli.Cluster, name string) (bool, error) {
	if name == cli.S3Volume || name == buckets.AnonymousVolume {
		return true, nil
	}
	v, err := c.GetVolume(ctx, name)
	return name == buckets.VolumeFor(v.Owner), err
}

// emptyBucket deletes all versions of all keys and the unfinished uploads. It fails with
// KEY_LOCKED if a version is locked.
func emptyBucket(ctx context.Context, ref client.BucketRef, c cli.Cluster, bar cli.Progress) error {
	if err := deleteAllVersions(ctx, ref, c, bar); err != nil {
		return err
	}
	return abortAllUploads(ctx, ref, c)
}

// deleteAllVersions deletes every version of every key. In a bucket without versioning each
// key has one version, "null".
func deleteAllVersions(ctx context.Context, ref client.BucketRef, c cli.Cluster, bar cli.Progress) error {
	next := client.VersionListOptions{Limit: cli.ListPage}
	for {
		page, err := c.ListVersions(ctx, ref, next)
		if err != nil {
			return err
		}
		doomed := make([]client.DeleteKey, 0, len(page.Versions))
		for _, v := range page.Versions {
			doomed = append(doomed, client.DeleteKey{Key: v.Key, VersionID: cmp.Or(v.VersionID, "null")})
		}
		if err := cli.DeleteKeys(ctx, c, ref, doomed); err != nil {
			return err
		}
		bar.Add(len(doomed))
		if !page.Truncated {
			return nil
		}
		next.AfterKey = page.NextKey
		next.AfterVersion = page.NextVersion
	}
}

func abortAllUploads(ctx context.Context, ref client.BucketRef, c cli.Cluster) error {
	o := client.UploadListOptions{Limit: cli.ListPage}
	for {
		page, err := c.ListUploads(ctx, ref, o)
		if err != nil {
			return err
		}
		for _, u := range page.Uploads {
			key := client.KeyRef{BucketRef: ref, Key: u.Key}
			if err := c.AbortUpload(ctx, client.UploadRef{KeyRef: key, ID: u.ID}); err != nil {
				return err
			}
		}
		if !page.Truncated {
			return nil
		}
		o.AfterKey = page.NextKey
		o.AfterUploadID = page.NextUploadID
	}
}

// checkNoSnapshots returns an error if b cannot be deleted because of its snapshots, so that it is not emptied
// in vain.
func checkNoSnapshots(b client.Bucket) error {
	if b.History == nil || b.History.Snapshots == 0 {
		return nil
	}
	return ozerr.New(ozerr.BucketNotEmpty, `%s has %s; "ozone sh snapshot delete" deletes them`, bucketPath(b),
		counted(uint64(b.History.Snapshots), "snapshot"))
}
