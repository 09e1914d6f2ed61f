package sh

import (
	"context"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
)

func newKeyPutCommand(s *cli.Session) *cobra.Command {
	var o client.PutOptions
	cmd := &cobra.Command{
		Use:   "put <key-uri> <file>",
		Short: "Store a file under a key",
		Long: `Store a file under a key: the key first, then the file; "-" is standard input.
An existing key is replaced after all bytes are stored. It prints nothing on success.

  ozone sh key put vol1/bucket1/notes.txt ./notes.txt
  tar c dir | ozone sh key put vol1/bucket1/dir.tar -

The key gets an ETag, the MD5 of its bytes, so S3 clients can read and verify it.`,
		RunE: s.OnURI(cli.ParseKey, func(ctx context.Context, a cli.URI, c cli.Cluster, args []string) error {
			info, err := os.Stat(args[0])
			hasContent := err == nil && info.Size() > 0 // an empty key with a slash at the end is a valid folder
			if hasContent && strings.HasSuffix(a.Key, "/") {
				return cli.Usagef("the key %s names a folder: add the name of the file", a.Key)
			}
			return cli.StoreFile(ctx, s, c, args[0], a.KeyRef(), o)
		}),
	}
	cli.ReplicationFlags(cmd.Flags(), &o.Storage, "key")
	cmd.Flags().Uint64Var(&o.Condition.IfGeneration, "expected-generation", 0,
		"store only if the current generation of the key (see key info) is `N`")
	return cmd
}
