package sh

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/conf"
)

func newBucketForkCommand(s *cli.Session) *cobra.Command {
	var o client.ForkOptions
	var owner string
	cmd := &cobra.Command{
		Use:   "fork <bucket-uri> <new-bucket-uri>",
		Short: "Create a writable copy of a bucket without copying bytes",
		Long: `Create a bucket with the keys that another one has, or had at a point in time. Both share the
stored bytes, and changes to one do not affect the other. The fork can be used at once. It gets
the default encryption and the replication of the bucket, but no policy, ACLs, locks or other
settings.

` + pointInTimeHelp + `

  ozone sh bucket fork vol1/photos vol1/photos-test
  ozone sh bucket fork vol1/photos vol1/photos-before --at 10:05`,
	}
	cmd.RunE = s.OnURI(cli.ParseBucket, func(ctx context.Context, a cli.URI, c cli.Cluster, args []string) error {
		to, err := cli.ParseBucket(args[0])
		if err != nil {
			return err
		}
		source, err := c.GetBucket(ctx, a.BucketRef(), "")
		if err != nil {
			return err
		}
		if err := resolveNames(ctx, c, a.BucketRef(), &o.At); err != nil {
			return err
		}
		o.Volume = to.Volume
		o.Bucket = to.Bucket
		o.S3 = to.Volume == cli.S3Volume
		o.Owner = cmp.Or(owner, source.Owner)
		fork, err := c.ForkBucket(ctx, a.BucketRef(), o)
		if err != nil {
			return err
		}
		fmt.Fprintf(s.Out, "Bucket %s is a fork of %s.\n", bucketPath(fork), bucketPath(source))
		cli.WarnIfHiddenFromS3(s.Err, fork)
		if _, ok := source.Documents[client.DocumentPolicy]; ok {
			fmt.Fprintln(s.Out, "The policy of the bucket, with what it denies, does not apply to the fork.")
		}
		return nil
	})
	cmd.Flags().Var(cli.Parsed(&o.Lifetime, "duration", "", conf.ParseDuration), "expires",
		"delete the fork with all its keys after this `time`, such as 2h or 7d")
	pointInTimeFlag(cmd.Flags(), "at", &o.At, "copy the bucket as it was at this `time` (default: now)")
	cmd.Flags().StringVarP(&owner, "user", "u", "", "`owner` of the fork (default: that of the bucket)")
	return cmd
}
