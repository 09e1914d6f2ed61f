// Package s3 provides the commands of "ozone s3", which manage S3 users and their secrets, and import
// buckets from other S3 stores.
package s3

import (
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/sh"
)

// NewCommand returns "ozone s3".
func NewCommand(s *cli.Session) *cobra.Command {
	return cli.NewGroup("s3", "Manage S3 users and their secrets, find and import S3 buckets",
		`Manage S3 users and their secrets, find S3 buckets, and import buckets from other S3 stores.

  ozone s3 getsecret -u alice
  ozone s3 user list
  ozone s3 explain --user alice --action s3:GetObject --resource bucket1/key
  ozone s3 share bucket1/reports --user alice
  ozone s3 path bucket1
  ozone s3 import --from http://minio:9000 --access-key minioadmin`,
		newS3PathCommand(s), newImportCommand(s), newUserCommand(s), newExplainCommand(s), newShareCommand(s),
		newGetSecretCommand(s), newSetSecretCommand(s), newRevokeSecretCommand(s))
}

func newS3PathCommand(s *cli.Session) *cobra.Command {
	cmd := sh.NewBucketPathCommand(s)
	cmd.Long = `Show the volume of an S3 bucket and its Ozone file system URI, as "ozone sh bucket
path" does.

  ozone s3 path bucket1`
	return cmd
}
