package store

import (
	"context"

	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// A rewrite builds a complete new log for a container, to repair or compact it, or to create
// a replica. The new log is named ID.new, which a start removes, and gets its final name by
// one rename when everything in it is durable. So a power loss never leaves half of it.

// startRewrite creates an empty log on the disk d, for a repair or a compaction to fill. Clients cannot see the log
// until it is passed to install.
//
// birthTime is the creation time in Unix milliseconds. If the datanode finds two logs of a container after a restart,
// their birth times show which is newer.
func (s *Set) startRewrite(ctx context.Context, id LogID, birthTime uint64, d *disk) (*container, error) {
	header := id.header()
	header.Born = birthTime
	// The log holds only copies of existing blocks. It is closed to clients' writes from the beginning.
	header.State = uint32(dnpb.ContainerState_CLOSED)

	var newLog *container
	err := d.do(ctx, func() (err error) {
		newLog, err = s.createLog(d, ".new", header)
		if err != nil {
			return err
		}
		newLog.state.role = roleBuilding // needs no lock, because the log is not shared yet
		return nil
	})
	if err != nil {
		return nil, err
	}
	return newLog, nil
}

// birthTimeAfter returns the creation time, in Unix milliseconds, to store in the log that replaces old. The result is
// later than old's creation time even if the clock has gone back.
func (s *Set) birthTimeAfter(old *container) uint64 {
	now := uint64(s.opt.Now().UnixMilli())
	return max(now, old.born+1)
}

// discardRewrite removes a new log that will not be used.
func (s *Set) discardRewrite(c *container) error {
	c.appendLock <- struct{}{} // free soon: a new log has no clients
	defer c.unlockAppend()
	s.stopAndClose(c, ozerr.New(ozerr.ContainerNotFound, "the new log of container %d was discarded", c.id))
	return removeFiles(c.disk, c.name, ".new")
}

// stopAndClose stops a container that clients no longer find. Its file is closed in the
// background, because the disk may hang; only Close waits for that. The caller holds
// appendLock.
func (s *Set) stopAndClose(c *container, cause error) {
	c.stopWrites(cause)
	c.disk.start(func() {
		c.loops.Wait()
		if err := c.file.Close(); err != nil {
			s.opt.Log.Warn().Err(err).Uint64("container", c.id).Msg("closing a replaced log")
		}
	})
}

// install completes newLog, which a repair or a compaction has built, and puts it into service instead of old. old is
// nil if there was no replica.
//
// After an error, old is normally unchanged, and the caller must discard newLog. But once swapLogs has renamed the
// file, newLog stays installed despite an error, as an unhealthy container.
func (s *Set) install(ctx context.Context, newLog, old *container) error {
	// Keep the container from being removed, and both logs from changing, until the swap is over.
	unlockID, err := s.lockID(ctx, newLog.id)
	if err != nil {
		return err
	}
	defer unlockID()
	if old != nil {
		if err := old.lockAppend(ctx); err != nil {
			return err
		}
		defer old.unlockAppend()
	}
	if err := newLog.lockAppend(ctx); err != nil {
		return err
	}
	defer newLog.unlockAppend()

	if err := s.checkCurrent(newLog, old); err != nil {
		return err
	}
	if err := s.finishLog(ctx, newLog, old); err != nil {
		return err
	}
	return s.swapLogs(ctx, newLog, old)
}

// swapLogs gives the file of newLog its final name, and switches over to it from old, which may be nil. The caller has
// locked the container's id, and holds appendLock of both logs.
func (s *Set) swapLogs(ctx context.Context, newLog, old *container) error {
	if old != nil {
		// A log file that disappears is normally reported as damage, but this time we are the cause.
		stopExpecting := old.expectFileToDisappear()
		defer stopExpecting()
	}

	failpoint.Hit("dn/before-swap")
	temporaryName := fileName(newLog.disk, newLog.name, ".new")
	finalName := fileName(newLog.disk, newLog.name, ".log")
	if err := newLog.disk.FS.Rename(temporaryName, finalName); err != nil {
		return ozerr.Wrap(diskCode(err), err, "naming the new log of container %d", newLog.id)
	}
	newLog.transition(eventInstall)

	// newLog is the replica from here on, so om must hear of it even after an error.
	err := s.switchToLog(ctx, newLog, old)
	newLog.measureSize()
	newLog.reportSoon()
	return err
}

// switchToLog directs all requests to newLog, whose file has just been renamed to its final name, and disposes of old,
// which may be nil. The rename cannot be undone, so the switch happens even if there is an error.
func (s *Set) switchToLog(ctx context.Context, newLog, old *container) error {
	diskErr := s.removeReplaced(newLog, old) // also makes the rename durable
	s.register(newLog)
	if old != nil {
		s.stopAndClose(old, errReplaced)
	}
	if diskErr != nil {
		// A power loss might still bring the old log back, and undo any deletion that newLog has acknowledged. So
		// newLog must refuse all writes.
		return newLog.fail(diskErr)
	}

	failpoint.Hit("dn/after-swap")
	// The checkpoint overwrites the index file of old, which is why old was stopped first. A failure is harmless,
	// because the index can be rebuilt from the log.
	if err := newLog.checkpoint(ctx, dnpb.ContainerState_CLOSED); err != nil {
		s.opt.Log.Warn().Err(err).Uint64("container", newLog.id).Msg("new log without a checkpoint")
	}
	newLog.punchDead() // frees the blocks that were deleted after they had been copied
	return nil
}

// checkCurrent returns an error if the container was removed or replaced while newLog was being built. old is the log
// that was in service when the building began, or nil if there was none.
func (s *Set) checkCurrent(newLog, old *container) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.closed {
		return errStopping
	}

	inService := s.byID[newLog.name]
	// Without an old log, a removal leaves no trace in s.byID. DeleteContainer takes newLog out of s.building instead.
	removedWhileBuilding := old == nil && s.building[newLog.name] != newLog
	if inService != old || removedWhileBuilding {
		return ozerr.New(ozerr.ContainerNotFound, "container %d was removed or replaced", newLog.id)
	}
	return nil
}

// finishLog prepares the new log c to replace old, which may be nil. It repeats the deletions of old, so that deleted
// blocks do not come back. Then it makes c durable, along with the separate file that lists its quarantined blocks. The
// caller holds appendLock of both.
func (s *Set) finishLog(ctx context.Context, c, old *container) error {
	if old != nil {
		if err := c.copyDeletions(ctx, old); err != nil {
			return err
		}
	}
	c.mu.RLock()
	quarantined := c.index.quarantined
	c.mu.RUnlock()
	if err := writeQuarantine(c.disk, c.name, quarantined); err != nil {
		return ozerr.Wrap(diskCode(err), err, "quarantine of container %d", c.id)
	}
	return c.syncAll(ctx)
}

// copyDeletions repeats the deletions of the log old in its replacement c, so that the deleted blocks do not come back.
// The caller holds appendLock of both logs.
func (c *container) copyDeletions(ctx context.Context, old *container) error {
	deletions, err := old.deletedRows(ctx, c.disk)
	if err != nil {
		return err
	}
	// deletionsToKeep leaves out the blocks that nothing can bring back any more.
	removedBlocks, err := c.recordDeletions(c.deletionsToKeep(deletions))
	if err != nil {
		return err
	}

	// removedBlocks had already been copied to c when they were deleted from old. Queue them in c.dead, so that holes
	// are punched in their place. That must wait until a checkpoint covers the log up to its present end, or a restart
	// would mistake the holes for torn writes.
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, block := range removedBlocks {
		c.dead = append(c.dead, deadRange{row: block, minCheckpoint: c.end})
	}
	return nil
}

// deletionsToKeep takes the deletions of an old log, and returns the block ids of those that its replacement c must
// record. Normally that is all of them, because the record keeps a late write or a repair from storing the block again.
//
// Invariant: a compaction forgets a deleted block only if nothing can store the block again.
func (c *container) deletionsToKeep(deletions []row) (blockIDs []uint64) {
	if !c.fenced.Load() {
		return localsOf(deletions)
	}

	// om has fenced the container: clients cannot add blocks, and repairs copy only the blocks that om lists. So no
	// deleted block can arrive from outside. But a block that was deleted during the compaction may already have been
	// copied to c, and has to be deleted there too.
	for _, deletion := range deletions {
		if mayHaveBeenCopied := !c.isGone(deletion.blockID); mayHaveBeenCopied {
			blockIDs = append(blockIDs, deletion.blockID)
		}
	}
	return blockIDs
}

// deletedRows returns the index rows of c's deleted blocks, so that they can be carried over to a log that replaces c.
// target is the disk of that replacement.
func (c *container) deletedRows(ctx context.Context, target *disk) ([]row, error) {
	rows, err := c.selectAllRows(ctx, row.deleted)
	if err == nil {
		return rows, nil
	}
	// The index is unreadable. Normally we fail, so that a later attempt can read it. Retrying is futile only if c
	// failed to load at startup, or if c's disk has failed and the container is moving to a different target.
	if ctx.Err() != nil || !c.isReplaceableWithoutIndex(target) {
		return nil, err
	}

	// The index file will stay unreadable, so make do with the recent deletions, which are in memory. At worst, a
	// repair copies a block whose deletion we have lost. No object refers to that block, so it is removed again later.
	c.mu.RLock()
	defer c.mu.RUnlock()
	return onlyDeletions(c.index.rows), nil
}

// removeReplaced cleans up after c has replaced old, which may be nil. It removes the files that would mislead the next
// start: the mark of an unhealthy log (.bad), a tombstone (.gone), and the old log if that is on another disk.
func (s *Set) removeReplaced(c, old *container) error {
	// The rename of the new log must be durable before anything is removed.
	if err := c.disk.FS.SyncDir(c.disk.containersDir()); err != nil {
		return err
	}
	if err := removeFiles(c.disk, c.name, ".bad", ".gone"); err != nil {
		return err
	}
	if old != nil && old.disk != c.disk {
		// A failure does no harm: a start that finds both logs prefers the new one.
		if err := removeFiles(old.disk, old.name, replicaFiles...); err != nil {
			s.opt.Log.Warn().Err(err).Uint64("container", c.id).Str("dir", old.disk.Dir).
				Msg("the replaced log could not be removed")
		}
	}
	return nil
}

// register makes c the container of its id.
func (s *Set) register(c *container) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.byID[c.name] = c
	delete(s.tombstones, c.name)
	delete(s.building, c.name)
}
