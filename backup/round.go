package backup

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/mini-ozone/mini-ozone/backup/backend"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/backuppb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Round makes a restore point with everything that the store had acknowledged before the call. If the repository is
// full, Round deletes unneeded files and tries once more.
//
// Normally a block that the store cannot read fails the round. acceptLost allows a point without such blocks, for
// which Round returns ErrIncomplete.
func (w *Writer) Round(ctx context.Context, acceptLost bool) error {
	err := w.tryRound(ctx, acceptLost)
	if !backend.IsFull(err) {
		return err
	}

	freed, freeErr := w.freeUnneeded(ctx)
	if freeErr != nil {
		return fmt.Errorf("%w, and no space could be freed: %w", err, freeErr)
	}
	if freed {
		err = w.tryRound(ctx, acceptLost)
	}
	if backend.IsFull(err) {
		return fmt.Errorf("%w; give the repository more space, or leave a bucket out (mini.backup.exclude)", err)
	}
	return err
}

// tryRound makes one attempt to add a restore point. acceptLost allows the point to omit blocks that the store cannot
// read.
func (w *Writer) tryRound(ctx context.Context, acceptLost bool) (err error) {
	defer func() {
		w.lastRoundFailed = err != nil
		// Let the store repair lost blocks from the pack files uploaded so far, even if the round has failed.
		w.publishPacks()
	}()

	// If the store has just been restored, om first needs time to find out whether any blocks are missing.
	state, err := w.awaitState(ctx)
	if err != nil {
		return err
	}
	if err := w.checkDiskNotSwapped(ctx); err != nil { // another backup disk would lack the points that we build on
		return err
	}
	// Decide whether the new point must be a full backup rather than an increment.
	if err := w.forceFullPointIfNeeded(ctx, state); err != nil {
		return err
	}

	if err := w.backUpChanges(ctx, round{state, acceptLost}); err != nil {
		return err
	}
	return w.checkComplete() // a point that omits blocks is saved, but still reported as an error
}

// backUpChanges fetches the store's changes from om, and writes them to the repository as a new restore point. If the
// store has not changed, it does not access the repository.
func (w *Writer) backUpChanges(ctx context.Context, thisRound round) error {
	if w.lastRoundFailed {
		// addPoint stores the metadata before the blocks, so repeated failures would fill the repository with useless
		// metadata. Get the blocks across first: they need not be sent again after a failure.
		if err := w.sendBlocksOnly(ctx, thisRound); err != nil {
			return err
		}
	}

	return w.withChanges(ctx, func(header ombackup.Header, blocks []ombackup.BlockPage, metadata io.Reader) error {
		if err := w.addPoint(ctx, thisRound, header, blocks, metadata); err != nil {
			return err
		}
		// If a restored copy of this store has begun to write to the same backup, this store must stop doing so.
		return w.checkNotTakenOver(ctx)
	})
}

// checkDiskNotSwapped fails if the repository is on a disk that has been exchanged for another one.
//
// Users rotate their backup disks. Every write detects a swap, but an idle store writes nothing, so the new disk would
// stay out of date. The error makes the service reopen the repository, and write a full restore point to the new disk.
func (w *Writer) checkDiskNotSwapped(ctx context.Context) error {
	if !w.repo.OnDisk() {
		return nil
	}
	if w.mustWriteFullPoint() { // that write will detect a swap
		return nil
	}
	// The repository is recognized by its key files or, if both are damaged, by the file of our last point. The call
	// also repairs damaged key files and returns their names, which do not matter here.
	_, err := w.repo.CheckIdentityAndMendKey(ctx, w.lastPoint.Name())
	return err
}

// forceFullPointIfNeeded makes the next restore point a full one if an incremental point would inherit something bad
// from the earlier points: a damaged file, an outdated key, or a gap.
func (w *Writer) forceFullPointIfNeeded(ctx context.Context, state *ompb.BackupState) error {
	// Blocks that a restore could not fetch hint at damaged pack files. verifySuspectPacks calls forceFullPoint if it
	// finds such a file.
	if state.Restoring || lacksBlocksAfterRestore(state) {
		if err := w.verifySuspectPacks(ctx); err != nil {
			return err
		}
	}

	if !bytes.Equal(state.SecretKey, w.secretKey) { // only a full point stores om's secret key
		w.forceFullPoint()
		w.secretKey = state.SecretKey
	}

	if w.lostBlocksHaveChanged(ctx) { // only a full point revisits the blocks that earlier points had to omit
		w.forceFullPoint()
	}
	return nil
}

// sendBlocksOnly uploads the blocks that the next restore point will need, but neither its metadata nor the point.
func (w *Writer) sendBlocksOnly(ctx context.Context, thisRound round) error {
	return w.withChanges(ctx, func(header ombackup.Header, blocks []ombackup.BlockPage, _ io.Reader) error {
		var noRetiredPacks map[*backuppb.Pack]bool
		_, err := w.sendBlocks(ctx, thisRound, w.nextPoint(header), blocks, noRetiredPacks)
		return err
	})
}

// awaitState returns om's backup state. If the store was restored recently, it first waits up to 30 seconds for om to
// find out which blocks are missing, as om must after each start or election.
//
// A block that is missing after a restore points to a damaged file in the backup. Without that knowledge, the next
// restore point would reuse the file.
func (w *Writer) awaitState(ctx context.Context) (*ompb.BackupState, error) {
	const patienceSeconds = 30
	for range patienceSeconds {
		state, err := w.store.Client.BackupState(ctx, &ompb.GetBackupState{WantSecretKey: true})
		if err != nil {
			return state, err
		}

		restoredRecently := time.Since(restoreTime(state)) <= w.keep
		knowsMissingBlocks := !state.Checking
		if knowsMissingBlocks || !restoredRecently {
			return state, nil
		}
		if !ticks.Sleep(ctx, time.Second) {
			return nil, ctx.Err()
		}
	}
	return nil, errors.New("no restore point was made, because this store was restored, " +
		"and not all of its disks and datanodes have said yet which blocks they have: " +
		"start those that are down, or try again in a few minutes")
}

// lacksBlocksAfterRestore reports whether a restored store lacks blocks, which suggests that their packs are damaged.
func lacksBlocksAfterRestore(state *ompb.BackupState) bool {
	return state.Lacking && state.Restore != nil
}

// round holds the state that the steps of a round share.
type round struct {
	*ompb.BackupState
	acceptLost bool
}

// withChanges fetches from om what the next restore point must contain, a list of blocks and a stream of metadata, and
// passes both to use. If there is nothing to back up, use is not called.
func (w *Writer) withChanges(ctx context.Context,
	use func(header ombackup.Header, blocks []ombackup.BlockPage, metadata io.Reader) error) error {
	asked := time.Now()
	header, stream, err := w.fetch(ctx)
	if stream == nil { // err is nil if nothing has changed
		return err
	}
	defer stream.Close()

	// Different oms may answer, each with its own clock. Accept the timestamp only if it agrees with our clock.
	if answered := time.Now(); header.Time.Before(asked) || header.Time.After(answered) {
		header.Time = answered
	}

	// The stream begins with the list of blocks. The rest is the metadata.
	in := bufio.NewReader(stream)
	blocks, err := ombackup.ReadBlocks(in)
	if err != nil {
		return err
	}
	// The upload skips blocks whose ids are in the backup already, so those ids must not stand for other data there.
	if err := w.resolveBlockIDConflicts(header, blocks); err != nil {
		return err
	}
	return use(header, blocks, in)
}

// isIncremental reports whether om is sending only the changes after an earlier backup, rather than all its metadata.
func isIncremental(header ombackup.Header) bool { return header.After != 0 }

// fetch asks om for the changes since the last restore point, or for a full backup (a base) if one is due. om may send
// a full backup in either case. The stream is nil if nothing has changed.
func (w *Writer) fetch(ctx context.Context) (header ombackup.Header, stream io.ReadCloser, err error) {
	oms, leaderIndex, hasLeader := ombackup.Sources(ctx, w.store.OMs)
	if !hasLeader {
		return header, nil, errors.New("no metadata server leads")
	}

	request := &ompb.GetBackup{WithBlocks: true, AtLeast: leaderIndex, ExcludedBuckets: w.exclude}
	if !w.baseDue(leaderIndex) { // tell om what we have, so that it sends only the rest
		request.Have = w.header.Index
		request.Term = w.header.Term
		request.Cluster = w.header.Cluster
		request.Recovery = w.header.Recovery
	}
	for _, om := range oms {
		if header, stream, err = ombackup.Stream(ctx, om, request); err == nil {
			break
		}
	}

	// If a bucket is no longer excluded, its old blocks must be backed up, and an increment does not list them.
	gotIncrement := stream != nil && isIncremental(header)
	exclusionsChanged := header.Excluded != w.header.Excluded
	if gotIncrement && exclusionsChanged {
		_, _ = io.Copy(io.Discard, stream) // so that om frees its file
		_ = stream.Close()
		w.forceFullPoint() // clears w.header, so the second call gets a full backup and does not recurse
		return w.fetch(ctx)
	}
	return header, stream, err
}

// baseDue reports whether the next restore point should be a full backup (a base) rather than another increment.
// logIndex is om's current raft index.
func (w *Writer) baseDue(logIndex uint64) bool {
	// Writing a base renews the S3 object locks on the backup's files. Even an idle store must do so well within the
	// retention period, w.keep.
	baseAge := time.Since(w.lastFullPointTime())
	if baseAge >= w.keep/4 {
		return true
	}
	if indexOfLastPoint := w.header.Index; logIndex == indexOfLastPoint { // nothing has changed
		return false
	}
	if baseAge >= day {
		return true
	}
	incrementsTooLarge := w.incrementBytesOverLimit > 0 // their limit is half the size of the base
	return incrementsTooLarge && baseAge >= shortestChain
}

// forceFullPoint makes the next round write a full restore point (a base), even if the store has not changed. It
// forgets the position in om's log from which an incremental point would continue.
func (w *Writer) forceFullPoint() { w.header = ombackup.Header{} }

// mustWriteFullPoint reports whether there is no point to build on, as in a new Writer or after forceFullPoint.
func (w *Writer) mustWriteFullPoint() bool { return w.header.Index == 0 }
