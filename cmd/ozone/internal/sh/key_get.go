package sh

import (
	"context"
	"io"
	"os"
	"path"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

func newKeyGetCommand(s *cli.Session) *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "get <key-uri> [file]",
		Short: "Fetch a key into a file",
		Long: `Fetch a key into a file. In a directory, by default the working directory, the file gets
the last part of the key's name; "-" is standard output. An existing file is kept unless
-f is given. The file appears only when it is complete.

  ozone sh key get vol1/bucket1/notes.txt
  ozone sh key get -f vol1/bucket1/notes.txt /tmp/notes.txt`,
		RunE: s.OnURI(cli.ParseKey, func(ctx context.Context, a cli.URI, c cli.Cluster, args []string) error {
			file := "."
			if len(args) > 0 {
				file = args[0]
			}
			if file == "-" {
				return runKeyCat(ctx, a.KeyRef(), c, s.Out)
			}
			if info, err := os.Stat(file); err == nil && info.IsDir() {
				base := path.Base(a.Key)
				if base == "." || base == ".." || base == "/" {
					return ozerr.New(ozerr.InvalidArgument, "%s has no file name at its end; name the file", a.Key)
				}
				file = filepath.Join(file, base)
			}
			return cli.FetchKey(ctx, s, c, a.KeyRef(), file, force, nil /* meter */)
		}),
	}
	cmd.Flags().BoolVarP(&force, "force", "f", false, "overwrite an existing file")
	return cmd
}

func newKeyCatCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "cat <key-uri>",
		Short: "Write a key to standard output",
		Long: `Write the bytes of a key to standard output.

  ozone sh key cat vol1/bucket1/notes.txt
  ozone sh key cat vol1/bucket1/dir.tar | tar t`,
		RunE: s.OnURI(cli.ParseKey, func(ctx context.Context, a cli.URI, c cli.Cluster, _ []string) error {
			return runKeyCat(ctx, a.KeyRef(), c, s.Out)
		}),
	}
}

func runKeyCat(ctx context.Context, ref client.KeyRef, c cli.Cluster, out io.Writer) error {
	object, err := c.GetObject(ctx, ref, "")
	if err != nil {
		return err
	}
	return cli.ReadKey(ctx, c, object, 0, -1, out)
}
