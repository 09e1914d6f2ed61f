package store

import (
	"context"
	"errors"
	"io/fs"
	"iter"
	"maps"
	"slices"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// Delete permanently deletes blocks from every replica and shard on this datanode, and returns once the deletions are
// durable. Unknown blocks and containers are not an error.
func (s *Set) Delete(ctx context.Context, blocks []*commonpb.BlockID) error {
	blocksByContainer := map[uint64][]uint64{}
	for _, block := range blocks {
		blocksByContainer[block.GetContainer()] = append(blocksByContainer[block.GetContainer()], block.GetLocal())
	}

	// The disks work in parallel, each on its own logs.
	logsByDisk := s.groupLogsByDisk(maps.Keys(blocksByContainer))
	err := s.eachDisk(func(d *disk) (errs error) {
		for _, id := range logsByDisk[d] {
			err := s.deleteFromLog(ctx, id, blocksByContainer[id.Container])
			if !errors.Is(err, ozerr.ContainerNotFound) {
				errs = errors.Join(errs, err)
			}
		}
		return errs
	})

	// A closed Set finds no logs. Without this check, we would report success although the blocks are still on disk.
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.closed {
		return errStopping
	}
	return err
}

// groupLogsByDisk returns the logs (replicas and shards) of the given containers, grouped by the disk that holds them.
// It includes new logs that a repair has not finished yet.
func (s *Set) groupLogsByDisk(containerIDs iter.Seq[uint64]) map[*disk][]LogID {
	byDisk := map[*disk][]LogID{}
	for containerID := range containerIDs {
		for _, id := range s.logsOf(containerID, withNewLogs) {
			c, err := s.findIncludingUnfinished(id)
			if err != nil {
				continue // the log has just been removed, or the Set has been closed
			}
			byDisk[c.disk] = append(byDisk[c.disk], id)
		}
	}
	return byDisk
}

// deleteFromLog deletes blocks from one replica or shard. If that leaves a closed log without blocks, it removes the
// log.
func (s *Set) deleteFromLog(ctx context.Context, id LogID, blockIDs []uint64) error {
	for {
		// A log that a repair is still filling must record the deletions too. Otherwise the repair could go on to copy
		// the deleted blocks from another datanode.
		c, err := s.findIncludingUnfinished(id)
		if err != nil {
			return err
		}
		if err := c.disk.hangErr(); err != nil {
			return err
		}

		err = c.disk.do(ctx, func() error {
			if err := c.delete(ctx, blockIDs); err != nil {
				return err
			}
			return s.removeIfEmpty(ctx, c)
		})
		if errors.Is(err, errReplaced) {
			continue // a repair or a compaction has replaced the log, so repeat the deletions in the new one
		}
		return err
	}
}

// removeIfEmpty removes a container if it is closed, healthy, and has no blocks. Quarantined blocks, which are kept for
// a grace period before their deletion, count as blocks too.
func (s *Set) removeIfEmpty(ctx context.Context, c *container) error {
	// Between the check and the removal, nobody may create or remove a log of this container (lockID), or append a
	// block to this log (lockAppend).
	release, err := s.lockID(ctx, c.id)
	if err != nil {
		return err
	}
	defer release()
	if err := c.lockAppend(ctx); err != nil {
		return err
	}
	defer c.unlockAppend()
	c.mu.RLock()
	isEmpty := c.index.blocks == 0 && len(c.index.quarantined) == 0
	mayRemove := isEmpty && c.state.isClosedReplica() // an unhealthy log does not count as closed
	c.mu.RUnlock()
	if !mayRemove {
		return nil
	}
	return s.removeLocked(c)
}

// removeLocked permanently removes a container from its disk and from the Set. The caller has locked the container's
// id, and holds appendLock.
func (s *Set) removeLocked(c *container) error {
	// A log file that disappears is normally reported as damage, but this time we are the cause.
	stopExpecting := c.expectFileToDisappear()
	defer stopExpecting()
	if err := erase(c.disk, c.name); err != nil {
		return ozerr.Wrap(ozerr.DiskFailed, err, "removing container %d", c.id)
	}

	s.mu.Lock()
	delete(s.byID, c.name)
	s.tombstones[c.name] = true
	// om learns of a removal only from a full report, by noticing that the container is missing.
	s.fullReportNeededAt = s.clock.Add(1)
	s.mu.Unlock()
	s.opt.OnChange()

	s.stopAndClose(c, ozerr.New(ozerr.ContainerClosed, "container %d was removed", c.id))
	return s.RemoveSpares(c.name) // unused duplicates of the log on other disks
}

// erase removes a container's files permanently. The .gone file that it leaves prevents a
// late write from creating the container again.
func erase(d *disk, id LogID) error {
	if err := writeTombstone(d, id); err != nil {
		return err
	}
	return removeFiles(d, id, replicaFiles...)
}

// writeTombstone durably creates the empty .gone file, which forbids creating the log again. The file may exist
// already.
func writeTombstone(d *disk, id LogID) error {
	f, err := d.FS.Create(fileName(d, id, ".gone"))
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err == nil {
		if err := f.Close(); err != nil {
			return err
		}
	}
	return d.FS.SyncDir(d.containersDir())
}

// DeleteContainer removes a replica or shard with all its blocks, or cancels the repair that is creating it. It is not
// an error if there is nothing to remove.
func (s *Set) DeleteContainer(ctx context.Context, id LogID) error {
	unlockID, err := s.lockID(ctx, id.Container)
	if err != nil {
		return err
	}

	s.mu.Lock()
	c := s.byID[id]
	// Cancel the repair, if there is one. In its last step it will find its entry gone, and discard its file.
	delete(s.building, id)
	s.mu.Unlock()

	if c == nil {
		unlockID()
		return nil
	}
	if err := c.disk.hangErr(); err != nil {
		unlockID()
		return err
	}

	// disk.do always runs the function, but may stop waiting for it. The id has to stay locked until the removal is
	// really over, so the function takes over the lock.
	return c.disk.do(ctx, func() error {
		defer unlockID()
		if err := c.lockAppend(ctx); err != nil {
			return err
		}
		defer c.unlockAppend()
		return s.removeLocked(c)
	})
}

// delete durably records the deletion of the blocks with the given ids, and then frees their disk space. Unknown ids
// are recorded too, so that a write that arrives after the deletion is refused.
func (c *container) delete(ctx context.Context, blockIDs []uint64) error {
	deleted, syncEnd, err := c.appendDeletes(ctx, blockIDs)
	if err != nil {
		return err
	}
	if err := c.syncTo(ctx, syncEnd); err != nil {
		return err
	}

	failpoint.Hit("dn/delete-before-punch")
	for _, block := range deleted {
		c.punchBlock(block)
		// Measure after every block, so that a heartbeat's size of the log agrees with its free space of the disk.
		c.measureSize()
	}
	return nil
}

// appendDeletes appends the delete records and removes the blocks from the index. It
// returns the rows of the committed ones, and up to where the log must be synced.
func (c *container) appendDeletes(ctx context.Context, locals []uint64) ([]row, int64, error) {
	if err := c.lockAppend(ctx); err != nil {
		return nil, 0, err
	}
	defer c.unlockAppend()
	rows, err := c.recordDeletions(locals)
	return rows, c.logEnd(), err
}

// recordDeletions appends delete records for the given block ids, and marks the blocks as deleted in the index. It
// returns the former index rows of the committed blocks among them, so that the caller can free their bytes after a
// sync. The caller holds appendLock, but not c.mu.
func (c *container) recordDeletions(locals []uint64) ([]row, error) {
	// Index rows can be changed only in memory, so load any that are still in the checkpoint file.
	if err := c.pinRows(locals...); err != nil {
		return nil, err
	}

	toDelete := c.undeleted(locals)
	for ids := range slices.Chunk(toDelete, format.MaxDelete) {
		if _, _, err := c.append(record{Record: format.NewDelete(ids)}); err != nil {
			return nil, err
		}
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	var committed []row
	for _, local := range toDelete {
		inProgress := c.pending[local] // nil unless the block is still being written
		c.dropPending(inProgress)
		if old, existed := c.index.remove(local); existed {
			committed = append(committed, old)
		} else if inProgress != nil && inProgress.commit != nil {
			// The commit is in the log, but is not synced yet, and so has not reached the index.
			committed = append(committed, inProgress.commit.row)
		}
	}
	c.markForReport()
	return committed, nil
}

// undeleted returns those block ids that have no delete record yet, sorted and without duplicates. That includes ids
// that the container has never seen. It looks only in memory, so the caller must have loaded the rows with pinRows.
func (c *container) undeleted(blockIDs []uint64) []uint64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	remaining := make([]uint64, 0, len(blockIDs))
	for _, id := range blockIDs {
		if r, ok := c.index.get(id); !ok || !r.deleted() {
			remaining = append(remaining, id)
		}
	}
	slices.Sort(remaining)
	return slices.Compact(remaining)
}
