package store

import (
	"context"
	"errors"
	"io/fs"
	"slices"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// Delete deletes blocks permanently, from the replica and all shards that are here, and returns when that is durable.
// Unknown blocks and containers are not an error. A closed container is removed with its last block. All disks work at
// the same time.
func (s *Set) Delete(ctx context.Context, blocks []*commonpb.BlockID) error {
	byContainer := map[uint64][]uint64{}
	for _, b := range blocks {
		byContainer[b.GetContainer()] = append(byContainer[b.GetContainer()], b.GetLocal())
	}
	byDisk := map[*disk][]LogID{}
	for container := range byContainer {
		for _, id := range s.logsOf(container, withNewLogs) {
			if c, err := s.findOrBuilding(id); err == nil {
				byDisk[c.disk] = append(byDisk[c.disk], id)
			}
		}
	}
	err := s.eachDisk(func(d *disk) (errs error) {
		for _, id := range byDisk[d] {
			if err := s.deleteIn(ctx, id, byContainer[id.Container]); !errors.Is(err, ozerr.ContainerNotFound) {
				errs = errors.Join(errs, err)
			}
		}
		return errs
	})
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.closed { // a closed Set finds no logs, which must not pass for a deletion
		return errStopping
	}
	return err
}

// deleteIn deletes blocks of one container. It includes a replica that is being created, so
// that the repair does not copy them from another datanode.
func (s *Set) deleteIn(ctx context.Context, id LogID, locals []uint64) error {
	for {
		c, err := s.findOrBuilding(id)
		if err != nil {
			return err
		}
		if err := c.disk.hangErr(); err != nil {
			return err
		}
		err = c.disk.do(ctx, func() error {
			if err := c.delete(ctx, locals); err != nil {
				return err
			}
			return s.removeIfEmpty(ctx, c)
		})
		// If a repair or a compaction has replaced the log meanwhile, the deletion is repeated in the new log.
		if !errors.Is(err, errReplaced) {
			return err
		}
	}
}

// removeIfEmpty removes a closed, healthy container that has no blocks, not even in quarantine.
func (s *Set) removeIfEmpty(ctx context.Context, c *container) error {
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
	mayRemove := isEmpty && c.state.isClosedReplica()
	c.mu.RUnlock()
	if !mayRemove {
		return nil
	}
	return s.removeLocked(c)
}

// removeLocked removes a container permanently. The caller has locked the id and holds
// appendLock.
func (s *Set) removeLocked(c *container) error {
	// While the log is retiring, its missing file is not taken for a deletion by another program.
	c.transition(eventBeginRetire)
	defer c.transition(eventAbortRetire) // has an effect only if erase fails
	if err := erase(c.disk, c.name); err != nil {
		return ozerr.Wrap(ozerr.DiskFailed, err, "removing container %d", c.id)
	}
	s.mu.Lock()
	delete(s.byID, c.name)
	s.gone[c.name] = true
	s.removedAt = s.clock.Add(1) // the next report is a full one, from which om learns of the removal
	s.mu.Unlock()
	s.opt.OnChange()
	s.stopAndClose(c, ozerr.New(ozerr.ContainerClosed, "container %d was removed", c.id))
	return s.RemoveSpares(c.name)
}

// erase removes a container's files permanently. The .gone file that it leaves prevents a
// late write from creating the container again.
func erase(d *disk, id LogID) error {
	if err := writeTombstone(d, id); err != nil {
		return err
	}
	return removeFiles(d, id, replicaFiles...)
}

// writeTombstone creates the .gone file.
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
func (c *container) delete(ctx context.Context, locals []uint64) error {
	deleted, syncEnd, err := c.appendDeletes(ctx, locals)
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

// undeleted returns those ids that have no delete record yet, sorted and without duplicates. It looks only in memory,
// so the caller must have loaded the rows with pinRows.
func (c *container) undeleted(locals []uint64) []uint64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	fresh := make([]uint64, 0, len(locals))
	for _, local := range locals {
		if r, ok := c.index.get(local); !ok || !r.deleted() {
			fresh = append(fresh, local)
		}
	}
	slices.Sort(fresh)
	return slices.Compact(fresh)
}
