package sh

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

func newBucketLinkCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "link <bucket-uri> /s3v/<name>",
		Short: "Give a bucket a name in S3",
		Long: `Give a bucket a name in S3, for example because a bucket in another volume has taken its own name
there. The bucket keeps its name in its volume.

A bucket has only one name in S3, so the new name replaces an earlier one. The link is deleted
together with the bucket.

  ozone sh bucket link prod/logs /s3v/prod-logs`,
		RunE: s.OnURI(cli.ParseBucket, func(ctx context.Context, from cli.URI, c cli.Cluster, args []string) error {
			to, err := cli.ParseBucket(args[0]) // OnURI has consumed the first argument, and passes it as from
			if err != nil {
				return err
			}
			if from.Volume == cli.S3Volume || to.Volume != cli.S3Volume {
				return ozerr.New(ozerr.NotSupported,
					"a link can only give a bucket of another volume a name in /%s", cli.S3Volume)
			}

			const anyOwner = ""
			before, err := c.GetBucket(ctx, from.BucketRef(), anyOwner)
			if err != nil {
				return err
			}
			rename := client.BucketChange{S3Name: to.Bucket}
			if _, err := c.SetBucket(ctx, from.BucketRef(), rename, anyOwner); err != nil {
				return err
			}
			// If the bucket was already visible in S3, before.Name was its name there.
			if before.S3 && before.Name != to.Bucket {
				fmt.Fprintf(s.Err, "In S3 the bucket is now named %s instead of %s. "+
					"Update the clients and the policies that use the old name.\n", to.Bucket, before.Name)
			}
			return nil
		}),
	}
}
