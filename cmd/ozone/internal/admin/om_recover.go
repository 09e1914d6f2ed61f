package admin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
)

func newOMRecoverCommand(s *cli.Session) *cobra.Command {
	var dir string
	var yes bool
	cmd := &cobra.Command{
		Use:   "recover --dir <metadata directory>",
		Short: "Continue with one metadata server after the quorum was lost permanently",
		Long: `Continue with one metadata server after the quorum was lost permanently. Run the command on the
machine of the metadata server that survived, while that server is stopped. If there are several
survivors, choose the one with the newest log entry. Without confirmation, the command only
shows this entry.

Afterwards, start this metadata server and run "ozone admin om adopt", so that the datanodes
follow it. The other metadata servers join it when they are started with empty directories.

  ozone admin om recover --dir /data/om`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return recoverOM(cmd.Context(), s, dir, yes)
		},
	}
	cli.FolderFlag(cmd.Flags(), &dir, "dir", "the `directory` of the stopped metadata server (ozone.om.db.dirs)")
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	return cmd
}

// nextSteps follow a recovery or a restore.
const nextSteps = `Next:
  1. Start this metadata server, and run "ozone admin om adopt". A store on one server does that by itself.
  2. Start the other metadata servers with empty directories; in secure mode, with secret.key and admin.key in them.`

// errNotConfirmed is the error of a command that was not confirmed.
var errNotConfirmed = ozerr.New(ozerr.Canceled, "not confirmed, nothing was changed")

// recoverOM makes the stopped om in dir the only raft member of its group. Unless yes is set, it asks first.
func recoverOM(ctx context.Context, s *cli.Session, dir string, yes bool) error {
	var at raftnode.Position
	err := cli.AsOwner(dir, func() (err error) {
		at, err = raftnode.Inspect(dir)
		return err
	})
	if err != nil {
		return ozerr.Wrap(ozerr.InvalidArgument, err, "recover")
	}
	if at.Removed {
		return ozerr.New(ozerr.InvalidRequest,
			"%s was removed from the group, so its metadata in %s is old: recover one of the other metadata servers, "+
				"or restore the newest backup (ozone admin om restore)", at.ID, dir)
	}
	if err := checkNoLeader(ctx, s, at.Cluster); err != nil {
		return err
	}
	fmt.Fprintf(s.Out, `%s in %s has the metadata up to entry %d of term %d, written on %s.

This makes it the only member of its group. Do it only if the quorum is lost for good: if the other
metadata servers can be started again, start them instead. Changes that this server had not received
are lost, although they were acknowledged. Never start the other servers with their old directories.
`, at.ID, dir, at.Index, at.Term, at.Time.Local().Format(time.DateTime))
	if !yes && !cli.AskYes(s) {
		return errNotConfirmed
	}
	if err := cli.AsOwner(dir, func() error { return raftnode.Recover(dir, time.Now()) }); err != nil {
		return ozerr.Wrap(ozerr.Internal, err, "recover %s", dir)
	}
	fmt.Fprintf(s.Out, "%s is the only member of its group now. %s\n", at.ID, nextSteps)
	return nil
}

// checkNoLeader refuses a recovery while the raft group of the oms still has a leader. Nothing is lost in that case,
// and the recovered om would form a second group beside the first. clusterID is "" if it is unknown.
func checkNoLeader(ctx context.Context, s *cli.Session, clusterID string) error {
	conn, err := connectToOMs(s)
	if err != nil {
		return err
	}
	if clusterID != "" {
		// Oms that have lost their disks form a new, empty cluster, whose leader must not count. Join restricts the
		// connection to the oms of our cluster.
		conn.Join(clusterID)
	}

	hasLeader := anyIsLeader(ctx, conn.OMs())
	// The refusal tells the operator to let this om rejoin the others. With only one om configured, there are no
	// others.
	hasPeers := len(conn.OMs()) > 1
	if hasLeader && hasPeers {
		err = ozerr.New(ozerr.InvalidRequest, "the metadata servers have a leader, so nothing is lost: "+
			"start this metadata server, with an empty directory if it cannot use this one")
	}
	return errors.Join(err, conn.Close())
}

// anyIsLeader reports whether one of the oms is the raft leader. It borrows ombackup.Sources, which asks each om for
// its role.
func anyIsLeader[OM ombackup.Source](ctx context.Context, oms []OM) bool {
	_, _, hasLeader := ombackup.Sources(ctx, oms)
	return hasLeader
}
