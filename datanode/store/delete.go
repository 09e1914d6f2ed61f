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
	s.retire(c, ozerr.New(ozerr.ContainerClosed, "container %d was removed", c.id))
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

// DeleteContainer removes a log and all its blocks. It returns nil if the log does not
// exist. A repair that is creating it fails.
func (s *Set) DeleteContainer(ctx context.Context, id LogID) error {
	release, err := s.lockID(ctx, id.Container)
	if err != nil {
		return err
	}
	s.mu.Lock()
	c := s.byID[id]
	// A repair may be creating the log. Without this entry, it fails at its end and removes its file.
	delete(s.building, id)
	s.mu.Unlock()
	if c == nil {
		release()
		return nil
	}
	if err := c.disk.hangErr(); err != nil {
		release()
		return err
	}
	return c.disk.do(ctx, func() error {
		defer release()
		if err := c.lockAppend(ctx); err != nil {
			return err
		}
		defer c.unlockAppend()
		return s.removeLocked(c)
	})
}

// delete deletes blocks permanently and returns when that is durable. Unknown ids are
// remembered too, so that a write that arrives later is refused.
func (c *container) delete(ctx context.Context, locals []uint64) error {
	rows, end, err := c.appendDeletes(ctx, locals)
	if err != nil {
		return err
	}
	if err := c.syncTo(ctx, end); err != nil {
		return err
	}
	failpoint.Hit("dn/delete-before-punch")
	for _, r := range rows {
		c.punchBlock(r)
		// The size must shrink in step with the freed space. om attributes any change of free space that the sizes of
		// the logs do not explain to another program. When writers fill the disk again, om would blame that program,
		// and would not evict history to make space for them.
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
	rows, err := c.deleteLocked(locals)
	return rows, c.logEnd(), err
}

// deleteLocked appends delete records, and marks the blocks as deleted in the index. It returns the rows of those that
// were committed, whose bytes the caller can free after a sync. The caller holds appendLock.
func (c *container) deleteLocked(locals []uint64) ([]row, error) {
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
	var rows []row
	for _, local := range toDelete {
		p := c.pending[local]
		c.dropPending(p)
		if old, existed := c.index.remove(local); existed {
			rows = append(rows, old)
		} else if p != nil && p.commit != nil { // committed, and waiting for the sync
			rows = append(rows, p.commit.row)
		}
	}
	c.markForReport()
	return rows, nil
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
