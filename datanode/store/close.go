package store

import (
	"context"
	"errors"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// ErrClosing means that a container accepts no new blocks, only the rest of unfinished ones. It
// closes by itself when these are committed, or have been idle for too long.
var ErrClosing = errors.New("the container waits for unfinished blocks")

// CloseContainer closes all logs (the replica and any shards) that this datanode has of a container, so that they
// accept no new blocks. It returns nil once the logs are durable and checkpointed.
//
// Writers that are in the middle of a block may still finish it. In that case CloseContainer returns ErrClosing, and
// Maintain completes the closing later.
func (s *Set) CloseContainer(ctx context.Context, container uint64) error {
	// Ignore any log that a repair is still building. Clients can never write to such a log, so it needs no closing.
	if len(s.logsOf(container, withoutNewLogs)) == 0 {
		// The container does not exist here yet. Leave a tombstone, so that a late write cannot create it.
		if err := s.forbidCreation(ctx, LogID{Container: container}); err != nil {
			return err
		}
	}

	// List the logs again, because a write may have created one just before the tombstone.
	var errs []error
	for _, id := range s.logsOf(container, withoutNewLogs) {
		errs = append(errs, s.CloseLog(ctx, id))
	}
	return errors.Join(errs...)
}

// CloseLog closes a single replica or shard, as described at CloseContainer, and removes it if it is empty. It does
// nothing if the log does not exist.
func (s *Set) CloseLog(ctx context.Context, id LogID) error {
	c, err := s.findResponding(id)
	if errors.Is(err, ozerr.ContainerNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	return c.disk.do(ctx, func() error {
		if err := c.close(ctx); err != nil {
			return err
		}
		return s.removeIfEmpty(ctx, c)
	})
}

// forbidCreation writes a tombstone for a replica that is not here, so that no late write can create the replica or any
// shard of its container. It does nothing if the replica or its tombstone exists.
func (s *Set) forbidCreation(ctx context.Context, id LogID) error {
	unlockID, err := s.lockID(ctx, id.Container) // keeps writers from creating the container meanwhile
	if err != nil {
		return err
	}
	disk, isNeeded, err := s.planTombstone(id)
	if err != nil || !isNeeded {
		unlockID()
		return err
	}

	// disk.do always runs the function, but stops waiting for it when ctx ends. The lock has to be held until the
	// write is over, so it is the function that unlocks.
	return disk.do(ctx, func() error {
		defer unlockID()
		if err := writeTombstone(disk, id); err != nil {
			return err
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.tombstones[id] = true
		return nil
	})
}

// planTombstone decides whether a tombstone is needed to keep a log from being created and, if so, picks a disk for it.
func (s *Set) planTombstone(id LogID) (target *disk, isNeeded bool, err error) {
	s.mu.RLock()
	logExists := s.byID[id] != nil || s.building[id] != nil
	hasTombstone := s.tombstones[id]
	isStopping := s.closed
	s.mu.RUnlock()

	if isStopping {
		return nil, false, errStopping
	}
	if logExists || hasTombstone {
		return nil, false, nil
	}
	target, err = s.pickDiskForTombstone()
	return target, true, err
}

// close closes the container for writing, which may take several calls. The first call marks it as closing. While
// clients are still writing blocks, close returns ErrClosing. Once those blocks are committed or abandoned, finishClose
// makes the log durable and writes the checkpoint.
func (c *container) close(ctx context.Context) error {
	if err := c.lockAppend(ctx); err != nil {
		return err
	}
	defer c.unlockAppend()
	if c.transition(eventBeginClose) {
		c.reportSoon()
	}
	if !c.currentState().isClosing() { // it is closed already, or unhealthy
		return nil
	}
	if unfinished := c.dropIdleAndCountRest(c.opt.Now()); unfinished > 0 {
		return ErrClosing
	}
	return c.finishClose(ctx)
}

// finishClose changes a CLOSING container without unfinished blocks to CLOSED. The caller
// holds appendLock.
func (c *container) finishClose(ctx context.Context) error {
	if err := c.checkpoint(ctx, dnpb.ContainerState_CLOSED); err != nil {
		return err
	}
	c.mu.Lock()
	c.state.apply(eventFinishClose)
	// Only writers need this memory, and a map never shrinks.
	c.pending = map[uint64]*pending{}
	c.cached = cachedWrites{}
	c.mu.Unlock()
	c.reportSoon()
	return nil
}

// stop shuts the container down when the datanode stops. It saves what the next start needs, and then closes the log
// file, even if saving has failed.
func (c *container) stop(ctx context.Context) error {
	if err := c.lockAppend(ctx); err != nil {
		return err
	}
	defer c.unlockAppend()

	saveErr := c.saveForNextStart(ctx)
	releaseErr := c.release(ozerr.New(ozerr.Unavailable, "the datanode is stopping"))
	return errors.Join(saveErr, releaseErr)
}

// saveForNextStart writes a final checkpoint, if the container needs one and is fit to write it. It returns an error if
// the next start will not find the log file at all. The caller holds appendLock.
func (c *container) saveForNextStart(ctx context.Context) error {
	c.mu.RLock()
	state := c.state
	hasNewRecords := c.checkpointed < c.end
	c.mu.RUnlock()

	if c.willLoseFileOnClose() {
		return ozerr.New(ozerr.DiskFailed,
			"blocks of %v may be lost: the disk was unmounted, or another program has deleted or replaced %s",
			c.name, fileName(c.disk, c.name, ".log"))
	}

	// Only a checkpoint records the state CLOSING, which tells the next start to finish closing the container.
	needsCheckpoint := hasNewRecords || state.isClosing()
	mayCheckpoint := state.isWritable() && !state.isUnhealthy()
	if !needsCheckpoint || !mayCheckpoint {
		return nil
	}
	err := c.checkpoint(ctx, state.toProto())
	if isFull(err) { // the next start replays the log instead, as it would after a crash
		return nil
	}
	return err
}

// willLoseFileOnClose reports whether the open log file has disappeared from its directory. A deleted file keeps
// working while it is open, but is lost for good once it is closed.
func (c *container) willLoseFileOnClose() bool {
	if c.disk.isolationErr() != nil { // the disk is already known to have failed, so it is not examined
		return false
	}
	if !c.isFileGone() {
		return false
	}
	// If the whole data directory has disappeared too, the file was not deleted. It is safe on an unmounted disk.
	isDataDirPresent := c.disk.checkMounted() == nil
	return isDataDirPresent
}

// release waits for the sync loop and closes the file. Later writes fail with cause. The
// caller holds appendLock.
func (c *container) release(cause error) error {
	c.stopWrites(cause)
	c.loops.Wait()
	return c.file.Close()
}

// stopWrites takes the log out of service for the given cause, so that all later writes fail. The caller holds
// appendLock.
func (c *container) stopWrites(cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state.apply(eventStop)
	c.stopCause = cause
	// Free the memory of the cached index pages, and of the chunks that were waiting to be appended.
	c.pages.forget(c.index.stored)
	for _, p := range c.pending {
		c.freeBufferedChunks(p, len(p.run))
	}
	// writeErr is what writers are told. If the log had already failed, they keep getting that original error. Only
	// errReplaced overrides it, because errReplaced sends the writers on to the new log.
	if c.writeErr == nil || errors.Is(cause, errReplaced) {
		c.writeErr = cause
	}
}
