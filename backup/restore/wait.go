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

// unreadablePatience is how long the backup may be unreadable before "ozone backup wait" gives up.
const unreadablePatience = 30 * time.Second

// pollEvery is the pause between two questions for the state of the restore, which om has in memory.
const pollEvery = 50 * time.Millisecond

// Wait has a restored store copy all its data from the backup to its disks, and returns nil when the store does not
// need the backup any more. If the final verification takes long, Wait writes to notices what it is waiting for.
func Wait(ctx context.Context, c *client.Client, notices io.Writer) error {
	if err := c.FillDisks(ctx); err != nil { // only starts the copying
		return err
	}
	if err := awaitDisksFilled(ctx, c); err != nil {
		return err
	}
	return verifyRestored(ctx, notices, c)
}

// awaitDisksFilled polls a restored store until it has finished copying data from the backup. It gives up if the
// copying is stuck, because the backup stays unreadable or the disks are too small.
func awaitDisksFilled(ctx context.Context, c *client.Client) error {
	var outage outageWatch
	var space spaceWatch
	for {
		state, err := c.BackupState(ctx, &ompb.GetBackupState{})
		if err != nil {
			return err
		}
		if state.Restore == nil {
			return ozerr.New(ozerr.InvalidRequest, "this store was not restored from a backup")
		}
		if !state.Restoring {
			return nil
		}

		if err := outage.failIfLasting(state.Trouble); err != nil {
			return err
		}
		if err := space.failIfOutOfSpace(ctx, c, state.BytesLeft); err != nil {
			return err
		}
		if !ticks.Sleep(ctx, pollEvery) {
			return ctx.Err()
		}
	}
}

// outageWatch notices that a restore stands still because the backup cannot be read.
type outageWatch struct{ lastReadable time.Time }

// failIfLasting is called for each poll of a restore, and fails once the backup has been unreadable for too long.
// trouble says why the backup cannot be read right now, and is "" if it can.
func (w *outageWatch) failIfLasting(trouble string) error {
	isFirstPoll := w.lastReadable.IsZero() // an outage that began earlier is timed from now
	if trouble == "" || isFirstPoll {
		w.lastReadable = time.Now()
		return nil
	}
	if time.Since(w.lastReadable) > unreadablePatience {
		return ozerr.New(ozerr.Unavailable, "the restore cannot go on: %s", trouble)
	}
	return nil
}

// spaceWatch notices that a restore stands still because the disks are too small.
type spaceWatch struct {
	left  uint64    // bytes that are only in the backup
	since time.Time // of the last progress, or of the last look at the status
}

// failIfOutOfSpace fails if the restore has made no progress for repairPatience, and the rest does not fit on the
// disks. left is how many bytes are still only in the backup.
func (w *spaceWatch) failIfOutOfSpace(ctx context.Context, c statusSource, left uint64) error {
	if left != w.left {
		w.left = left
		w.since = time.Now()
	}
	if time.Since(w.since) < repairPatience {
		return nil
	}
	w.since = time.Now() // so that we ask for the status only once per repairPatience
	status, err := c.Status(ctx)
	if err != nil {
		return err
	}
	isCopying := status.Copies > 0
	restFits := status.RoomBytes >= left
	mayContinue := isCopying || restFits
	figuresAreUnknown := status.CheckFigures() != nil // om is down
	if figuresAreUnknown || mayContinue {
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
		if polls == int(10*time.Second/pollEvery) { // a short wait needs no notice
			_, _ = fmt.Fprintln(notices, "Waiting until all datanodes have compared their blocks with the metadata.")
		}
		if !ticks.Sleep(ctx, pollEvery) {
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
//
// A newly elected om must first learn from the datanodes which blocks are missing, and until then it may report none.
// So a clean report counts only if om had that knowledge both before and after we asked.
func checkNoObjectMissing(ctx context.Context, notices io.Writer, c *client.Client) error {
	if _, err := awaitMissingBlocksKnown(ctx, notices, c); err != nil {
		return err
	}
	for {
		if err := checkNoneReportedMissing(ctx, c); err != nil {
			return err
		}
		hadToWait, err := awaitMissingBlocksKnown(ctx, notices, c)
		if err != nil {
			return err
		}
		if !hadToWait {
			return nil
		}
		// A new leader took over while we were asking. Now that it has caught up, ask again.
	}
}

// checkNoneReportedMissing fails if om lists any object or past version as lacking blocks.
func checkNoneReportedMissing(ctx context.Context, c *client.Client) error {
	failAtFirst := func(client.MissingObject) error {
		return ozerr.New(ozerr.BlockNotFound, "the restore has ended, but some objects cannot be read: "+
			`"ozone admin container report" lists them. If a disk has failed, the store fetches them again: keep `+
			`the backup, and repeat this command. Otherwise the backup lacks them, and "ozone backup verify" lists `+
			"the damaged files. Put good copies back: the store reads them within an hour, or within a minute "+
			"of a restart")
	}
	return cmp.Or(c.MissingObjects(ctx, failAtFirst), c.MissingPastVersions(ctx, failAtFirst))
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
		"delete and purge the objects that cannot be read, which destroys them", failures[0].Text(), advice)
}
