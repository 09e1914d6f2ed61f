package sh

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
)

func newBucketReplicationCommand(s *cli.Session) *cobra.Command {
	var config client.ReplicationConfig
	cmd := &cobra.Command{
		Use:   "set-replication-config <bucket-uri>",
		Short: "Choose copies or erasure coding for a bucket",
		Long: `Choose copies or erasure coding for a bucket. It prints nothing on success. Existing data
are converted in the background, and "ozone admin status" shows how far that is.
Data with a single copy get more only if you name a scheme or THREE, not with "default".

  ozone sh bucket set-replication-config vol1/bucket1 -t EC -r rs-4-2-1024k
  ozone sh bucket set-replication-config vol1/bucket1 -t EC -r auto      as the cluster allows
  ozone sh bucket set-replication-config vol1/bucket1 -t RATIS -r THREE  back to copies
  ozone sh bucket set-replication-config vol1/bucket1 -r default         as the cluster's default

rs-4-2-1024k has 4 data and 2 parity shards: it needs 6 datanodes or disks, takes 1.5 times
the size of the data, and survives the loss of any 2. See docs/guides/erasure-coding.md.`,
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			if !cmd.Flags().Changed("replication") && !cmd.Flags().Changed("type") {
				return cli.Usagef("missing flag --replication, such as -r auto")
			}
			return nil
		},
		RunE: s.OnURI(cli.ParseBucket, func(ctx context.Context, a cli.URI, c cli.Cluster, _ []string) error {
			_, err := c.SetBucket(ctx, a.BucketRef(), client.BucketChange{ReplicationConfig: &config}, "")
			return err
		}),
	}
	cli.ReplicationFlags(cmd.Flags(), &config, "keys of the bucket")
	return cmd
}
