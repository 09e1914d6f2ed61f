package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/security/securemode"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
)

func newOMRestoreCommand(s *cli.Session) *cobra.Command {
	var to, id string
	cmd := &cobra.Command{
		Use:   "restore <file or directory> --to <metadata directory>",
		Short: "Make a metadata directory from a backup",
		Long: `Make a new metadata directory from a backup: a file, or a directory with backups, of which
the newest undamaged one is used, with its changes. Datanodes keep such backups in om-backup in a
data directory.

A metadata server that is started with the metadata directory leads alone. Others join it when
they are started with empty directories. The datanodes follow it after "ozone admin om adopt".
They keep all their blocks, also those that the backup does not know.

  ozone admin om restore /backups --to /data/om
  ozone admin om restore /data/datanode/om-backup --to /data/om --id om1`,
		RunE: func(cmd *cobra.Command, args []string) error {
			settings, err := s.Config()
			if err != nil {
				return err
			}
			id = cmp.Or(id, settings.String("ozone.om.node.id"))
			oms, err := settings.OMs()
			if err != nil {
				return err
			}
			if len(oms) > 1 && !slices.ContainsFunc(oms, func(om conf.OM) bool { return om.ID == id }) {
				return ozerr.New(ozerr.InvalidArgument,
					"no metadata server with the id %s is configured: "+
						"set --id to ozone.om.node.id of the metadata server", id)
			}
			return restoreOM(cmd.Context(), s, args[0], to, id)
		},
	}
	cli.FolderFlag(cmd.Flags(), &to, "to", "the new metadata `directory` (ozone.om.db.dirs)")
	cmd.Flags().StringVar(&id, "id", "", "the `id` of the metadata server that will use it (default: ozone.om.node.id)")
	return cmd
}

// restoreOM makes the metadata directory "to" for the om with this id. from is a backup file or a directory.
// In a directory, it takes the newest undamaged backup.
func restoreOM(ctx context.Context, s *cli.Session, from, to, id string) error {
	path, h, skipped, err := ombackup.Find(from)
	if err != nil {
		return ozerr.Wrap(ozerr.InvalidArgument, err, "find a backup")
	}
	for _, damage := range skipped {
		fmt.Fprintln(s.Err, "Warning: skipped", damage)
	}
	if err := checkNoLeader(ctx, s, h.Cluster); err != nil {
		return err
	}
	h, stream, err := ombackup.Open(path)
	if err != nil {
		return err
	}
	// If root runs the command, the files must still belong to the user of the server.
	err = cli.AsOwner(to, func() error {
		if err := raftnode.Restore(to, id, stream, time.Now()); err != nil {
			return err
		}
		return securemode.Mode{Secure: h.Secure}.Record(to)
	})
	if err := errors.Join(err, stream.Close()); err != nil {
		return ozerr.Wrap(ozerr.InvalidArgument, err, "restore %s", path)
	}
	fmt.Fprintf(s.Out, "Restored %s to %s for %s: cluster %s as of %s.\n", path, to, id, h.Cluster,
		h.Time.Local().Format(time.DateTime))
	if h.Secure {
		fmt.Fprintf(s.Out,
			"If the keys were in the metadata directory, "+
				"put secret.key and admin.key into %s before you start the metadata server.\n"+
				"A store on one folder needs no such step, because it has a spare of secret.key.\n",
			to)
	}
	fmt.Fprintln(s.Out, nextSteps+"\n  3. \"ozone admin container report\" lists what is missing.")
	return nil
}
