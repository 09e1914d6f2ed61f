package freon

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/freon/load"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/conf"
)

// metadataLoad holds the flags of ommg.
type metadataLoad struct {
	keyLoad
	size      int64 // of the keys that CREATE_KEY writes
	batchSize int   // the number of keys that LIST_KEYS requests
}

func newMetadataLoadCommand(s *cli.Session) *cobra.Command {
	var k metadataLoad
	var operation string
	cmd := &cobra.Command{
		Use: "ommg", Aliases: []string{"om-metadata-generator"},
		Short: "Repeat one operation on the metadata server, without datanodes",
		Long: `Repeat one operation on the metadata server, without datanodes and gateways.

  CREATE_KEY   create an empty key, or with --size one whose bytes go to datanodes
  READ_KEY     look up a key made by CREATE_KEY with the same prefix
  GET_KEYINFO  the same as READ_KEY
  LIST_KEYS    list --batch-size keys of the prefix, from a different key each time
  INFO_BUCKET  look up the bucket
  INFO_VOLUME  look up the volume

  ozone freon ommg --operation CREATE_KEY -n 100000 -t 32 -p run1
  ozone freon ommg --operation READ_KEY -n 100000 -t 32 -p run1`,
		PreRunE: k.complete,
		RunE: func(cmd *cobra.Command, _ []string) error {
			name := strings.ToUpper(operation)
			do := k.metadataOperation(name)
			if do == nil {
				return cli.Usagef("unknown operation %q for --operation", operation)
			}
			return s.WithCluster(cmd.Context(), "", func(ctx context.Context, c cli.Cluster) error {
				if err := k.ensureBucket(ctx, c); err != nil {
					return err
				}
				return k.run(ctx, s, name,
					func(ctx context.Context, n int64) (int64, error) { return 0, do(ctx, c, n) })
			})
		},
	}
	k.addFlags(cmd)
	cmd.Flags().StringVar(&operation, "operation", "CREATE_KEY", "the `operation`")
	cmd.Flags().VarP(cli.Parsed(&k.size, "size", "0", conf.ParseSize), "size", "s", "`size` of the keys of CREATE_KEY")
	cli.PositiveFlag(cmd.Flags(), &k.batchSize, "batch-size", "", 100, "number of keys that LIST_KEYS requests, `N`")
	return cmd
}

// metadataOperation returns the operation of ommg with that name, nil if there is none.
func (k *metadataLoad) metadataOperation(name string) func(ctx context.Context, c cli.Cluster, n int64) error {
	content := load.NewContent(k.size)
	lookUp := func(ctx context.Context, c cli.Cluster, n int64) error {
		_, err := c.GetObject(ctx, k.key(n), anyOwner)
		return err
	}
	return map[string]func(context.Context, cli.Cluster, int64) error{
		"CREATE_KEY": func(ctx context.Context, c cli.Cluster, n int64) error {
			_, err := putKey(ctx, c, k.key(n), content, "")
			return err
		},
		"READ_KEY":    lookUp,
		"GET_KEYINFO": lookUp,
		"LIST_KEYS": func(ctx context.Context, c cli.Cluster, n int64) error {
			o := client.ListOptions{Prefix: k.prefix + "/", After: k.keyName(n), Limit: k.batchSize}
			_, err := c.ListObjects(ctx, k.BucketRef, o)
			return err
		},
		"INFO_BUCKET": func(ctx context.Context, c cli.Cluster, _ int64) error {
			_, err := c.GetBucket(ctx, k.BucketRef, anyOwner)
			return err
		},
		"INFO_VOLUME": func(ctx context.Context, c cli.Cluster, _ int64) error {
			_, err := c.GetVolume(ctx, cmp.Or(k.Volume, cli.S3Volume))
			return err
		},
	}[name]
}
