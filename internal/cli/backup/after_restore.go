package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/internal/backup"
	"github.com/mini-ozone/mini-ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/keytrial"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// patience is how long the backup may be unreadable before "ozone backup wait" gives up.
const patience = 30 * time.Second

func newWaitCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "wait",
		Short: "Show the progress of a restore until all objects are on the disks",
		Long: `Show the progress of a restore, and exit when the store does not need the backup any more. A
trial begins to fill its disks, but stays a trial. The restore continues if this command is
interrupted.

  ozone backup wait && umount /mnt/usb`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withStore(cmd.Context(), s, func(store backup.Store, _ string) error {
				return Wait(cmd.Context(), s, store.Client)
			})
		},
	}
}

// Wait fills the disks of a restored store, and returns nil when the store does not need the backup any more.
func Wait(ctx context.Context, s *cli.Session, c *client.Client) error {
	if err := c.FillDisks(ctx); err != nil {
		return err
	}
	var bar cli.Progress
	defer func() { bar.Close() }()
	var room roomWatch
	for worked := (time.Time{}); ; {
		state, err := c.BackupState(ctx, &ompb.GetBackupState{})
		all := state.GetRestore().GetBytes()
		switch {
		case err != nil:
			return err
		case state.Restore == nil:
			return ozerr.New(ozerr.InvalidRequest, "this store was not restored from a backup")
		case !state.Restoring:
			bar.Close()
			return reportEnd(ctx, s, c)
		case worked.IsZero():
			bar, worked = cli.NewProgress(s.Err, int64(all), "restoring"), time.Now()
		case state.Trouble == "":
			worked = time.Now()
		case time.Since(worked) > patience:
			return ozerr.New(ozerr.Unavailable, "the restore cannot go on: %s", state.Trouble)
		}
		if err := room.check(ctx, c, state.BytesLeft); err != nil {
			return err
		}
		if bar.Set(int64(all - min(all, state.BytesLeft))); !ticks.Sleep(ctx, time.Second/2) {
			return ctx.Err()
		}
	}
}

// roomWatch notices that a restore stands still because the disks are too small.
type roomWatch struct {
	left  uint64    // bytes that are only in the backup
	since time.Time // of the last progress, or of the last look at the status
}

// check fails if the restore has made no progress for repairPatience, and the rest does not fit on the disks.
func (w *roomWatch) check(ctx context.Context, c statusSource, left uint64) error {
	if left != w.left {
		w.left, w.since = left, time.Now()
	}
	if time.Since(w.since) < repairPatience {
		return nil
	}
	w.since = time.Now()
	status, err := c.Status(ctx)
	if err != nil || status.CheckFigures() != nil || status.Copies > 0 || status.RoomBytes >= left {
		return err
	}
	return ozerr.New(ozerr.DiskFull, "%s are only in the backup, and the disks that work have room for %s: "+
		"keep the backup, add disks, and repeat this command",
		humanize.IBytes(left), humanize.IBytes(status.RoomBytes))
}

// awaitChecks returns when om knows which blocks are missing. After a start or an election it has to find out again.
func awaitChecks(ctx context.Context, s *cli.Session, c *client.Client) (waited bool, err error) {
	for polls := 0; ; polls++ {
		if state, err := c.BackupState(ctx, &ompb.GetBackupState{}); err != nil || !state.Checking {
			return polls > 0, err
		}
		if polls == 20 {
			_, _ = fmt.Fprintln(s.Err, "Waiting until all datanodes have compared their blocks with the metadata.")
		}
		if !ticks.Sleep(ctx, time.Second/2) {
			return true, ctx.Err()
		}
	}
}

// statusSource is the part of *client.Client that awaitCopies needs.
type statusSource interface {
	Status(ctx context.Context) (client.ClusterStatus, error)
}

// repairPatience is how long copies may be missing while om makes none, before "ozone backup wait" gives up.
const repairPatience = time.Minute

// awaitCopies waits until the datanodes confirm every copy and shard. A restore fetches only one copy from the backup,
// and the datanode with that copy may have failed since.
func awaitCopies(ctx context.Context, s *cli.Session, c statusSource) error {
	worked, before := time.Now(), uint64(0)
	for polls := 0; ; polls++ {
		status, err := c.Status(ctx)
		incomplete := status.Safety.IncompleteContainers
		switch {
		case err != nil || (incomplete == 0 && !status.Safety.Unknown):
			return err
		case status.Copies > 0 || incomplete != before:
			worked, before = time.Now(), incomplete
		case time.Since(worked) > repairPatience:
			return ozerr.New(ozerr.Unavailable, "some objects have too few copies or none on the disks that work, "+
				`so keep the backup: "ozone admin status" says what to do`)
		}
		if polls == 10 {
			fmt.Fprintln(s.Err, "Waiting until all objects have their further copies.")
		}
		if !ticks.Sleep(ctx, time.Second) {
			return ctx.Err()
		}
	}
}

// reportEnd fails if the restore has ended without some objects.
func reportEnd(ctx context.Context, s *cli.Session, c *client.Client) error {
	lost := func(client.MissingObject) error {
		return ozerr.New(ozerr.BlockNotFound, "the restore has ended, but some objects cannot be read: "+
			`"ozone admin container report" lists them. If a disk has failed, the store fetches them again: keep `+
			`the backup, and repeat this command. Otherwise the backup lacks them, and "ozone backup verify" lists `+
			"the damaged files. Put good copies back: the store reads them within an hour, or within a minute "+
			"of a restart")
	}
	if err := c.TestDisks(ctx); err != nil {
		return err
	}
	again := true
	_, err := awaitChecks(ctx, s, c)
	for err == nil && again { // a new leader may have answered meanwhile
		if err = cmp.Or(c.MissingObjects(ctx, lost), c.MissingPastVersions(ctx, lost)); err == nil {
			again, err = awaitChecks(ctx, s, c)
		}
	}
	if err == nil {
		err = awaitCopies(ctx, s, c)
	}
	if err == nil {
		err = checkKeys(ctx, c)
	}
	return s.Done(err, "All objects are on the disks. The backup is not read any more.\n")
}

// checkKeys fails unless every running gateway can use each encryption key that the objects need.
func checkKeys(ctx context.Context, c *client.Client) error {
	failures, err := c.UnusableKeys(ctx)
	if errors.Is(err, keytrial.ErrNoGateway) {
		return ozerr.New(ozerr.Unavailable, "%v: start a gateway, and repeat this command", err)
	} else if len(failures) == 0 {
		return err
	}
	advice := "Add the key to OZONE_SSE_KEYS or to the key file and restart the gateway"
	if failures[0].Key.InVault() {
		advice = "Check that Vault works and that mini.s3g.kms.vault.* is set as in the original store"
	}
	return ozerr.New(ozerr.InvalidArgument, "all objects are on the disks, but %s. %s. If the key is lost for good, "+
		"delete and purge the objects that cannot be read", failures[0].Text(), advice)
}

func newResumeCommand(s *cli.Session) *cobra.Command {
	var overwrite, force bool
	cmd := &cobra.Command{
		Use:   "resume",
		Short: "Let a restored store take the place of its original",
		Long: `Let a restored store make backups, replicate, send events and apply lifecycle rules again, and
fill its disks. The original must not run any more: the command refuses if the backup has gained
restore points since the restore, or if this store has not yet watched the backup for two
intervals. A restore point of "ozone backup run" has no interval, and needs --force.

The changes that were waiting for a replication target at the time of the backup are sent again.
At a target without versions they could replace or delete newer objects, so the command then
refuses. Targets count as not checked until you run "ozone replicate resync".

  ozone backup resume`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withStore(cmd.Context(), s, func(store backup.Store, _ string) error {
				state, err := store.Client.BackupState(cmd.Context(), &ompb.GetBackupState{})
				if err == nil && state.Restore == nil {
					return ozerr.New(ozerr.InvalidRequest, "this store was not restored from a backup")
				} else if err == nil && state.Restore.Paused && !overwrite {
					err = spareReplicas(cmd.Context(), store.Client)
				}
				if err == nil && state.Restore.Paused && !force {
					err = spareOriginal(cmd.Context(), store.Client)
				}
				if err == nil {
					err = store.Client.ResumeAfterRestore(cmd.Context())
				}
				if err = s.Done(err, "The store is not a trial any more.\n"); err == nil {
					err = nameUnchecked(cmd.Context(), s, store.Client)
				}
				return err
			})
		},
	}
	cmd.Flags().BoolVar(&overwrite, "overwrite-replicas", false, "send old changes even if a replica may be newer")
	cmd.Flags().BoolVar(&force, "force", false, "resume although the original may have written since the restore")
	return cmd
}

// spareOriginal fails if the original may still write to the backup.
func spareOriginal(ctx context.Context, c *client.Client) error {
	if err := backup.CheckOriginalStopped(ctx, c); err != nil {
		return ozerr.New(ozerr.InvalidRequest, "%v. If the original is stopped for good, and this store has all that "+
			"you want, add --force", err)
	}
	return nil
}

// nameUnchecked names each replica that may lack objects.
func nameUnchecked(ctx context.Context, s *cli.Session, c *client.Client) error {
	targets, err := c.ListTargets(ctx, client.BucketRef{})
	for _, t := range targets {
		if err == nil && t.Enabled && t.Doubt != "" {
			err = s.Printf("%s/%s: %s.\n", t.URL, t.Bucket, t.Doubt)
		}
	}
	return err
}

// spareReplicas fails if old changes wait for a target that keeps no versions.
func spareReplicas(ctx context.Context, c *client.Client) error {
	targets, err := c.ListTargets(ctx, client.BucketRef{})
	for _, t := range targets {
		if t.Enabled && !t.Versions && t.Waiting+t.Failed > 0 {
			return ozerr.New(ozerr.InvalidRequest, "old changes of bucket %s would replace or delete newer objects at "+
				"%s/%s: copy those back first and add --overwrite-replicas, or remove the rule", t.Source.Bucket,
				t.URL, t.Bucket)
		}
	}
	return err
}
