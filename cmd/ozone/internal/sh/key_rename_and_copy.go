package sh

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
)

func newKeyRenameCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "rename <bucket-uri> <old-key> <new-key>",
		Short: "Rename a key within its bucket",
		Long: `Rename a key within its bucket, atomically. The new name must not exist. It
prints nothing on success.

  ozone sh key rename vol1/bucket1 draft.txt final.txt`,
		RunE: s.OnURI(cli.ParseBucket, func(ctx context.Context, a cli.URI, c cli.Cluster, keys []string) error {
			from := client.KeyRef{BucketRef: a.BucketRef(), Key: keys[0]}
			if err := c.RenameObject(ctx, from, keys[1], client.RenameOptions{}); err != nil {
				return err
			}
			if !s.Verbose {
				return nil
			}
			return s.Printf("Renamed Key : %s to %s\n", keys[0], keys[1])
		}),
	}
}

func newKeyCopyCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "cp <bucket-uri> <key> <new-key>",
		Short: "Copy a key within its bucket",
		Long: `Copy a key within its bucket, with its metadata. Both keys share the bytes, so a copy of
any size takes neither time nor space. It prints nothing on success.

  ozone sh key cp vol1/bucket1 notes.txt backup/notes.txt`,
		RunE: s.OnURI(cli.ParseBucket, func(ctx context.Context, a cli.URI, c cli.Cluster, keys []string) error {
			from := client.KeyRef{BucketRef: a.BucketRef(), Key: keys[0]}
			to := client.KeyRef{BucketRef: a.BucketRef(), Key: keys[1]}
			if _, err := c.CopyObject(ctx, from, to, client.CopyOptions{}); err != nil {
				return err
			}
			if !s.Verbose {
				return nil
			}
			return s.Printf("Copied Key : %s to %s\n", keys[0], keys[1])
		}),
	}
}
