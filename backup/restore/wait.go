package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/keytrial"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// patience is how long the backup may be unreadable before "ozone backup wait" gives up.
const patience = 30 * time.Second

// Wait fills the disks of a restored store, and returns nil when the store does not need the backup any more.
// Each check that takes long is announced to notices.
func Wait(ctx context.Context, c *client.Client, notices io.Writer) error {
	if err := c.FillDisks(ctx); err != nil {
		return err
	}
	var space spaceWatch
	var worked time.Time // when the backup was last readable, or the wait began
	for {
		state, err := c.BackupState(ctx, &ompb.GetBackupState{})
		switch {
		case err != nil:
			return err
		case state.Restore == nil:
			return ozerr.New(ozerr.InvalidRequest, "this store was not restored from a backup")
		case !state.Restoring:
			return verifyRestored(ctx, notices, c)
		case worked.IsZero() || state.Trouble == "":
			worked = time.Now()
		case time.Since(worked) > patience:
			return ozerr.New(ozerr.Unavailable, "the restore cannot go on: %s", state.Trouble)
		}
		if err := space.check(ctx, c, state.BytesLeft); err != nil {
			return err
		}
		if !ticks.Sleep(ctx, time.Second/2) {
			return ctx.Err()
		}
	}
}

// spaceWatch notices that a restore stands still because the disks are too small.
type spaceWatch struct {
	left  uint64    // bytes that are only in the backup
	since time.Time // of the last progress, or of the last look at the status
}

// check fails if the restore has made no progress for repairPatience, and the rest does not fit on the disks.
// left is how many bytes are still only in the backup.
func (w *spaceWatch) check(ctx context.Context, c statusSource, left uint64) error {
	if left != w.left {
		w.left = left
		w.since = time.Now()
	}
	if time.Since(w.since) < repairPatience {
		return nil
	}
	w.since = time.Now()
	status, err := c.Status(ctx)
	if err != nil {
		return err
	}
	// Copies counts the copy jobs that are under way, and RoomBytes is the space for further objects.
	mayContinue := status.Copies > 0 || status.RoomBytes >= left
	if status.CheckFigures() != nil || mayContinue { // while om is down, the status lacks these figures
		return nil
	}
	return ozerr.New(ozerr.DiskFull, "%s are only in the backup, and the disks that work have space for %s: "+
		"keep the backup, add disks, and repeat this command",
		humanize.IBytes(left), humanize.IBytes(status.RoomBytes))
}

// awaitMissingBlocksKnown returns when om knows which blocks are missing. After a start or an election it has to find
// out again.
func awaitMissingBlocksKnown(ctx context.Context, notices io.Writer, c *client.Client) (waited bool, err error) {
	for polls := 0; ; polls++ {
		waited = polls > 0
		state, err := c.BackupState(ctx, &ompb.GetBackupState{})
		if err != nil {
			return waited, err
		}
		if !state.Checking {
			return waited, nil
		}
		if polls == 20 { // after ten seconds; a short wait needs no notice
			_, _ = fmt.Fprintln(notices, "Waiting until all datanodes have compared their blocks with the metadata.")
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
func awaitCopies(ctx context.Context, notices io.Writer, c statusSource) error {
	lastProgress := time.Now()
	incompleteBefore := uint64(0)
	for polls := 0; ; polls++ {
		status, err := c.Status(ctx)
		if err != nil {
			return err
		}
		incomplete := status.Safety.IncompleteContainers
		allConfirmed := incomplete == 0 && !status.Safety.Unknown
		switch {
		case allConfirmed:
			return nil
		case status.Copies > 0 || incomplete != incompleteBefore: // Copies counts the running copy jobs
			lastProgress = time.Now()
			incompleteBefore = incomplete
		case time.Since(lastProgress) > repairPatience:
			return ozerr.New(ozerr.Unavailable, "some objects have too few copies or none on the disks that work, "+
				`so keep the backup: "ozone admin status" says what to do`)
		}
		if polls == 10 { // after ten seconds; a short wait needs no notice
			fmt.Fprintln(notices, "Waiting until all objects have their further copies.")
		}
		if !ticks.Sleep(ctx, time.Second) {
			return ctx.Err()
		}
	}
}

// verifyRestored confirms that a store can do without the backup once its restore has ended. Every object must be on
// the disks, have all its redundant copies, and have an encryption key that the gateways can use.
func verifyRestored(ctx context.Context, notices io.Writer, c *client.Client) error {
	// A disk may have failed unnoticed. Have the datanodes test their disks, so that the checks below see the failure.
	if err := c.TestDisks(ctx); err != nil {
		return err
	}
	if err := checkNoObjectMissing(ctx, notices, c); err != nil {
		return err
	}
	if err := awaitCopies(ctx, notices, c); err != nil {
		return err
	}
	return checkKeys(ctx, c)
}

// checkNoObjectMissing fails if an object, or a past version of an object, lacks blocks after the restore.
func checkNoObjectMissing(ctx context.Context, notices io.Writer, c *client.Client) error {
	failAtFirst := func(client.MissingObject) error {
		return ozerr.New(ozerr.BlockNotFound, "the restore has ended, but some objects cannot be read: "+
			`"ozone admin container report" lists them. If a disk has failed, the store fetches them again: keep `+
			`the backup, and repeat this command. Otherwise the backup lacks them, and "ozone backup verify" lists `+
			"the damaged files. Put good copies back: the store reads them within an hour, or within a minute "+
			"of a restart")
	}

	// After a start or an election, om needs some time to learn from the datanodes which blocks are missing.
	if _, err := awaitMissingBlocksKnown(ctx, notices, c); err != nil {
		return err
	}
	for {
		if err := cmp.Or(c.MissingObjects(ctx, failAtFirst), c.MissingPastVersions(ctx, failAtFirst)); err != nil {
			return err
		}
		// If we have to wait again, a new leader has taken over. Its empty answers prove nothing, so ask once more.
		hadToWait, err := awaitMissingBlocksKnown(ctx, notices, c)
		if err != nil || !hadToWait {
			return err
		}
	}
}

// checkKeys fails unless every running gateway can use each encryption key that the objects need.
func checkKeys(ctx context.Context, c *client.Client) error {
	failures, err := c.UnusableKeys(ctx)
	if errors.Is(err, keytrial.ErrNoGateway) {
		return ozerr.New(ozerr.Unavailable, "%v: start a gateway, and repeat this command", err)
	}
	if err != nil {
		return err
	}
	if len(failures) == 0 {
		return nil
	}
	advice := "Add the key to OZONE_SSE_KEYS or to the key file and restart the gateway"
	if failures[0].Key.InVault() {
		advice = "Check that Vault works and that mini.s3g.kms.vault.* is set as in the original store"
	}
	return ozerr.New(ozerr.InvalidArgument, "all objects are on the disks, but %s. %s. If the key is lost for good, "+
		"delete and purge the objects that cannot be read", failures[0].Text(), advice)
}
