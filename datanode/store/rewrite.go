package store

import (
	"context"
	"math"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// A rewrite builds a complete new log for a container, to repair or compact it, or to create
// a replica. The new log is named ID.new, which a start removes, and gets its final name by
// one rename when everything in it is durable. So a power loss never leaves half of it.

// startRewrite creates a new log for container id on d. Clients do not find the returned
// container until install.
// born is the time of creation in Unix milliseconds, by which a start tells the later of two logs.
func (s *Set) startRewrite(ctx context.Context, id LogID, born uint64, d *disk) (*container, error) {
	h := id.header()
	h.State = uint32(dnpb.ContainerState_CLOSED)
	h.Born = born
	var c *container
	err := d.do(ctx, func() (err error) {
		if c, err = s.createLog(d, ".new", h); err == nil {
			c.state.role = roleBuilding // needs no lock, because nobody else knows c yet
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return c, nil
}

// nextBorn returns a time of birth later than that of old, which may be nil.
func (s *Set) nextBorn(old *container) uint64 {
	born := uint64(s.opt.Now().UnixMilli())
	if old != nil {
		born = max(born, old.born+1)
	}
	return born
}

// discardRewrite removes a new log that will not be used.
func (s *Set) discardRewrite(c *container) error {
	c.appendLock <- struct{}{} // free soon: a new log has no clients
	defer c.unlockAppend()
	s.retire(c, ozerr.New(ozerr.ContainerNotFound, "the new log of container %d was discarded", c.id))
	return removeFiles(c.disk, c.name, ".new")
}

// retire stops a container that clients no longer find. Its file is closed in the
// background, because the disk may hang; only Close waits for that. The caller holds
// appendLock.
func (s *Set) retire(c *container, cause error) {
	c.stopWrites(cause)
	c.disk.start(func() {
		c.loops.Wait()
		if err := c.file.Close(); err != nil {
			s.opt.Log.Warn().Err(err).Uint64("container", c.id).Msg("closing a replaced log")
		}
	})
}

// install replaces old, which is nil if there was no replica, with the new log c. It first
// copies the deletions that old received in the meantime. On failure old is unchanged, and
// the caller discards c. The exception is an error after the rename: either log may be on
// the disk then, and c replaces old as an unhealthy container.
func (s *Set) install(ctx context.Context, c, old *container) error {
	release, err := s.lockID(ctx, c.id)
	if err != nil {
		return err
	}
	defer release()
	if old != nil {
		if err := old.lockAppend(ctx); err != nil {
			return err
		}
		defer old.unlockAppend()
	}
	if err := c.lockAppend(ctx); err != nil {
		return err
	}
	defer c.unlockAppend()
	if err := s.checkCurrent(c, old); err != nil {
		return err
	}
	if err := s.finishLog(ctx, c, old); err != nil {
		return err
	}
	if old != nil {
		// While the old log is retiring, the loss of its file is not taken for the work of another program.
		old.transition(eventBeginRetire)
		defer old.transition(eventAbortRetire) // has an effect only if the rename fails
	}
	failpoint.Hit("dn/before-swap")
	if err := c.disk.FS.Rename(fileName(c.disk, c.name, ".new"), fileName(c.disk, c.name, ".log")); err != nil {
		return ozerr.Wrap(diskCode(err), err, "naming the new log of container %d", c.id)
	}
	c.transition(eventInstall)
	// There is no way back now. removeReplaced also makes the rename durable, and its error is handled below.
	err = s.removeReplaced(c, old)
	s.register(c)
	if old != nil { // before the checkpoint replaces the file from which old reads its index
		s.retire(old, errReplaced)
	}
	// If the rename is not durable, a power loss may bring the old log back. So c must not acknowledge any deletion.
	if err != nil {
		err = c.fail(err)
	} else {
		failpoint.Hit("dn/after-swap")
		if cerr := c.checkpoint(ctx, dnpb.ContainerState_CLOSED); cerr != nil {
			s.opt.Log.Warn().Err(cerr).Uint64("container", c.id).Msg("new log without a checkpoint")
		}
		c.punchDead() // the blocks that were deleted during the rewrite
	}
	c.measureSize()
	c.reportSoon()
	return err
}

// checkCurrent returns an error if the container was removed or replaced since the rewrite
// began.
// c is the new log, and old the log that it is to replace, or nil.
func (s *Set) checkCurrent(c, old *container) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	wasCanceled := old == nil && s.building[c.name] != c // by DeleteContainer
	switch {
	case s.closed:
		return errStopping
	case s.byID[c.name] != old || wasCanceled:
		return ozerr.New(ozerr.ContainerNotFound, "container %d was removed or replaced", c.id)
	}
	return nil
}

// finishLog prepares the new log c to replace old, which may be nil. It copies the deletions of old, writes the
// quarantine file, and syncs c. The caller holds appendLock of both.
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

// copyDeletions records in the new log c the deletions that old knows, so that no late write or repair can bring those
// blocks back. The caller holds appendLock of both.
//
// Invariant: a compaction forgets a deleted block only if nothing can store the block again.
func (c *container) copyDeletions(ctx context.Context, old *container) error {
	deletions, err := old.deletedRows(ctx, c.disk)
	if err != nil {
		return err
	}
	// Once om has fenced the container, nothing can store a deleted block again: the new log is closed to writes, and
	// repairs copy only what om lists. So only blocks that were copied to c before their deletion need a record.
	if c.fenced.Load() {
		deletions = slices.DeleteFunc(deletions, func(r row) bool { return c.isGone(r.local) })
	}
	copiedInVain, err := c.deleteLocked(localsOf(deletions)) // returns no rows if it fails
	c.mu.Lock()
	defer c.mu.Unlock()
	// The bytes of the blocks that were copied in vain are punched later.
	for _, r := range copiedInVain {
		c.dead = append(c.dead, deadRange{row: r, until: c.end})
	}
	return err
}

// deletedRows returns the rows of the deleted blocks, for a new log on the disk target.
func (c *container) deletedRows(ctx context.Context, target *disk) ([]row, error) {
	rows, err := c.selectRows(ctx, 0, math.MaxUint64, math.MaxInt, row.deleted)
	isIndexUnreadable := err != nil && ctx.Err() == nil
	if !isIndexUnreadable || !c.mayLeaveWithoutIndex(target) {
		return rows, err
	}
	// The start could not read this log, or its disk has failed. It must be replaceable without its index, so the rows
	// in memory have to do. They include all deletions since the failure.
	c.mu.RLock()
	defer c.mu.RUnlock()
	return slices.DeleteFunc(slices.Clone(c.index.rows), row.exists), nil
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
	delete(s.gone, c.name)
	delete(s.building, c.name)
}
