package backup

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/backup/restore"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// newWaitCommand returns "ozone backup wait".
//
// The "trial" in its help is a freshly restored store that still serves its objects from the backup, and does not yet
// act in place of the original store. To "fill its disks" is to copy those objects from the backup.
func newWaitCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "wait",
		Short: "Show the progress of a restore until all objects are on the disks",
		Long: `Show the progress of a restore, and exit when the store does not need the backup any more. A
trial begins to fill its disks, but stays a trial. The restore continues if this command is
interrupted.

  ozone backup wait && umount /mnt/usb`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withStore(cmd.Context(), s, func(store runningStore) error {
				return wait(cmd.Context(), s, store.Client)
			})
		},
	}
}

// wait waits for the end of a restore, and shows its progress.
func wait(ctx context.Context, s *cli.Session, c *client.Client) error {
	bar := cli.ShowWork(ctx, s.Err, c, cli.WorkOfKinds(ompb.WorkRestore, ompb.WorkRebuild))
	err := restore.Wait(ctx, c, bar)
	bar.Close()
	return s.PrintIfOK(err, "All objects are on the disks. The backup is not read any more.\n")
}

// newResumeCommand returns "ozone backup resume", which lets a restored store take over from the original store and
// copy the remaining objects from the backup ("fill its disks").
//
// The two stores must never both be active. A running original adds restore points at a regular interval, or heartbeat
// files while its backups are slow or fail. Two intervals with neither are taken as evidence that it has stopped.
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
			return withStore(cmd.Context(), s, func(store runningStore) error {
				return resume(cmd.Context(), s, store.Client, overwrite, force)
			})
		},
	}
	cmd.Flags().BoolVar(&overwrite, "overwrite-replicas", false, "send old changes even if a replica may be newer")
	cmd.Flags().BoolVar(&force, "force", false, "resume although the original may have written since the restore")
	return cmd
}

// resume lets a restored store take over from its original. Until then the store is a "trial", whose backups, bucket
// replication, events and lifecycle rules are paused.
//
// Two checks come first. Replication must not overwrite newer objects in its target buckets (the replicas), and the
// original must have stopped writing to the backup. overwriteReplicas skips the first check, and force the second.
func resume(ctx context.Context, s *cli.Session, c *client.Client, overwriteReplicas, force bool) error {
	state, err := c.BackupState(ctx, &ompb.GetBackupState{})
	if err != nil {
		return err
	}
	if state.Restore == nil {
		return ozerr.New(ozerr.InvalidRequest, "this store was not restored from a backup")
	}
	isTrial := state.Restore.Paused
	if isTrial && !overwriteReplicas {
		if err := checkReplicasSafe(ctx, c); err != nil {
			return err
		}
	}
	if isTrial && !force {
		if err := checkOriginalStopped(ctx, c); err != nil {
			return err
		}
	}
	if err := c.ResumeAfterRestore(ctx); err != nil {
		return err
	}
	if err := s.Printf("The store is not a trial any more.\n"); err != nil {
		return err
	}
	return printUnverifiedReplicas(ctx, s, c)
}

// checkOriginalStopped fails if the original may still write to the backup.
func checkOriginalStopped(ctx context.Context, c *client.Client) error {
	if err := backup.CheckOriginalStopped(ctx, c); err != nil {
		return ozerr.New(ozerr.InvalidRequest, "%v. If the original is stopped for good, and this store has all that "+
			"you want, add --force", err)
	}
	return nil
}

// printUnverifiedReplicas prints each target of bucket replication that may lack objects, with the reason.
func printUnverifiedReplicas(ctx context.Context, s *cli.Session, c *client.Client) error {
	allBuckets := client.BucketRef{}
	targets, err := c.ListTargets(ctx, allBuckets)
	if err != nil {
		return err
	}
	for _, target := range targets {
		if !target.Enabled || target.WhyUnverified == "" {
			continue
		}
		if err := s.Printf("%s/%s: %s.\n", target.URL, target.Bucket, target.WhyUnverified); err != nil {
			return err
		}
	}
	return nil
}

// checkReplicasSafe returns an error if resuming bucket replication in a restored store could destroy data.
//
// The store will send the changes that were queued when the backup was made. A target may have received newer objects
// since then. Unless the target keeps versions, the old changes would replace or delete those objects for good.
func checkReplicasSafe(ctx context.Context, c *client.Client) error {
	allBuckets := client.BucketRef{}
	targets, err := c.ListTargets(ctx, allBuckets)
	if err != nil {
		return err
	}
	for _, target := range targets {
		getsOldChanges := target.Enabled && target.Waiting+target.Failed > 0
		if getsOldChanges && !target.Versions {
			return ozerr.New(ozerr.InvalidRequest, "old changes of bucket %s would replace or delete newer objects at "+
				"%s/%s: copy those back first and add --overwrite-replicas, or remove the rule", target.Source.Bucket,
				target.URL, target.Bucket)
		}
	}
	return nil
}
