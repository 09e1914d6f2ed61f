// Package sh provides the commands of "ozone sh", which work with volumes, buckets and keys.
package sh

import (
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
)

const shellLong = `Work with volumes, buckets and keys.

A volume holds buckets, a bucket holds keys. They are named by URIs:

  vol1/bucket1/dir/key                   at the configured metadata server
  /vol1/bucket1/dir/key                  the same
  o3:///vol1/bucket1/dir/key             the same
  o3://host:9862/vol1/bucket1/dir/key    at that metadata server
  o3://host/vol1/bucket1/dir/key         at that metadata server, on the default port
  s3://photos/dir/key                    in the S3 bucket photos
  photos                                 that bucket itself

Everything after the bucket is the key; "?", "#" and "%" have no special meaning.

  ozone sh volume create vol1
  ozone sh bucket create vol1/bucket1
  ozone sh key put vol1/bucket1/notes.txt ./notes.txt
  ozone sh key list vol1/bucket1`

// NewCommand returns "ozone sh".
func NewCommand(s *cli.Session) *cobra.Command {
	cmd := cli.NewGroup("sh", "Work with volumes, buckets and keys", shellLong,
		newVolumeCommand(s), newBucketCommand(s), newKeyCommand(s), newSnapshotCommand(s))
	cmd.Aliases = []string{"shell"}
	return cmd
}
