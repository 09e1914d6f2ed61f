package sh

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

func newBucketCommand(s *cli.Session) *cobra.Command {
	cmd := cli.NewGroup("bucket", "Create, list, show and delete buckets",
		`Create, list, show and delete buckets.

  ozone sh bucket create vol1/bucket1
  ozone sh bucket list vol1
  ozone sh bucket path bucket1          the volume of an S3 bucket`,
		newBucketCreateCommand(s), newBucketListCommand(s), newBucketInfoCommand(s),
		newBucketDeleteCommand(s), newBucketUpdateCommand(s), newBucketLinkCommand(s), NewBucketPathCommand(s),
		newBucketUndoCommand(s), newBucketUndeleteCommand(s), newBucketForkCommand(s), newBucketPurgeCommand(s),
		newBucketReplicationCommand(s), newACLCommand(s, "bucket", "vol1/bucket1", cli.ParseBucket, bucketACL))
	cmd.AddCommand(cli.NewQuotaCommands(s, cli.QuotaTarget{
		Kind: "bucket", Argument: "bucket-uri", Example: "sh bucket %s vol1/bucket1",
		Parse: func(arg string) (client.UsageScope, string, error) {
			a, err := cli.ParseBucket(arg)
			return client.UsageScope{Bucket: a.BucketRef()}, a.Host, err
		},
	})...)
	return cmd
}

func newBucketCreateCommand(s *cli.Session) *cobra.Command {
	var owner string
	var config client.ReplicationConfig
	var quota client.QuotaChange
	var window *time.Duration
	cmd := &cobra.Command{
		Use:   "create <bucket-uri>",
		Short: "Create a bucket",
		Long: `Create a bucket in a volume. S3 clients can use the bucket under the same name, unless the name is
invalid or already taken in S3. In that case the command prints a warning, and otherwise nothing.

  ozone sh bucket create vol1/bucket1
  ozone sh bucket create vol1/bucket1 -r THREE
  ozone sh bucket create vol1/bucket1 -t EC -r rs-4-2-1024k`,
		ValidArgsFunction: s.CompleteURI(cli.VolumeLevel),
		RunE: s.OnURI(cli.ParseBucket, func(ctx context.Context, a cli.URI, c cli.Cluster, _ []string) error {
			b, err := c.CreateBucket(ctx, client.CreateBucketOptions{
				Volume: a.Volume, Bucket: a.Bucket, Owner: owner, S3: a.Volume == cli.S3Volume,
				Replication: config.Replication, Scheme: config.Scheme,
			})
			if err != nil {
				return err
			}
			cli.WarnIfHiddenFromS3(s.Err, b)
			// The undo window and the quota need requests of their own.
			if window != nil {
				if _, err := c.SetBucket(ctx, a.BucketRef(), client.BucketChange{UndoWindow: window}, ""); err != nil {
					return ozerr.Wrap(ozerr.CodeOf(err), err,
						"bucket %s exists now, but with the default undo window", a.Bucket)
				}
			}
			if quota.Bytes != nil || quota.Objects != nil {
				if _, err := c.SetQuota(ctx, client.UsageScope{Bucket: a.BucketRef()}, quota); err != nil {
					return ozerr.Wrap(ozerr.CodeOf(err), err, "bucket %s exists now, but without a quota", a.Bucket)
				}
			}
			return nil
		}),
	}
	f := cmd.Flags()
	f.StringVarP(&owner, "user", "u", "", "owner of the bucket (default: you)")
	f.FuncP("layout", "l", "`layout` of the keys; all buckets have OBJECT_STORE (obs)",
		func(layout string) error { return checkLayout(layout, s.Err) })
	cli.ReplicationFlags(f, &config, "keys of the bucket")
	cli.QuotaFlags(f, &quota)
	windowFlag(f, &window)
	return cmd
}

func newBucketListCommand(s *cli.Session) *cobra.Command {
	var o listOptions
	var deleted bool
	cmd := &cobra.Command{
		Use:     "list <volume-uri>",
		Aliases: []string{"ls"},
		Short:   "List the buckets of a volume",
		Long: `List the buckets of a volume as a JSON array, in order of name.

  ozone sh bucket list vol1
  ozone sh bucket list vol1 -p log- -s log-2025`,
		RunE: s.OnURI(cli.ParseVolume, func(ctx context.Context, uri cli.URI, c cli.Cluster, _ []string) error {
			// The output names the volume as the user has typed it. Requests use ref, the form that om expects.
			ref := uri.BucketRef()
			show := func(b client.Bucket) bucketJSON { return bucketJSONIn(uri.Volume, b) }
			if !deleted {
				return printPages(s, o, cli.Buckets(ctx, c, ref.Volume, o.prefix), show)
			}

			const anyOwner = ""
			all, err := c.ListDeletedBuckets(ctx, ref, anyOwner)
			if err != nil {
				return err
			}
			name := func(b client.Bucket) string { return b.NameIn(ref.Volume) }
			return printSlice(s, o, all, name, show)
		}),
	}
	o.addFlags(cmd, "buckets")
	cmd.Flags().BoolVar(&deleted, "deleted", false, "list the deleted buckets that can be brought back, the last first")
	return cmd
}

func newBucketInfoCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "info <bucket-uri>",
		Short: "Show a bucket",
		Long: `Show a bucket as a JSON object.

  ozone sh bucket info vol1/bucket1`,
		RunE: s.OnURI(cli.ParseBucket, func(ctx context.Context, a cli.URI, c cli.Cluster, _ []string) error {
			b, err := c.GetBucket(ctx, a.BucketRef(), "")
			if err != nil {
				return err
			}
			return cli.PrintJSON(s.Out, bucketJSONIn(a.Volume, b))
		}),
	}
}

// checkLayout accepts Ozone's layouts for file systems too, because "ozone fs" works with all buckets here.
func checkLayout(layout string, notes io.Writer) error {
	switch strings.ToUpper(layout) {
	case "OBS", "OBJECT_STORE":
		return nil
	case "FSO", "FILE_SYSTEM_OPTIMIZED", "LEGACY":
		_, err := fmt.Fprintln(notes,
			`All buckets have the layout OBJECT_STORE. "ozone fs" works with it, but renames folders file by file.`)
		return err
	}
	return errors.New("use OBJECT_STORE")
}
