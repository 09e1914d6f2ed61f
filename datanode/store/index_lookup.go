// This file finds rows, whether they are in memory or in the checkpoint. An error never means that a block is absent.

package store

import (
	"context"
	"errors"
	"iter"
	"math"
	"slices"

	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// rowOf returns the row of a block, which may be a deleted one. It looks in memory first, which has the newer rows,
// and then in the checkpoint. It begins again if the checkpoint is replaced meanwhile.
func (c *container) rowOf(local uint64, from source) (r row, known bool, err error) {
	for {
		c.mu.RLock()
		r, known = c.index.get(local)
		stored := c.index.stored
		c.mu.RUnlock()
		if known || stored == nil {
			return r, known, c.unreadErr // nil, unless the start could not read the log
		}
		rows, err := c.page(stored, stored.pageOf(local), from)
		if err == errSuperseded {
			continue
		}
		if err != nil {
			return row{}, false, err
		}
		if i, ok := slices.BinarySearchFunc(rows, local, byLocal); ok {
			return rows[i], true, nil
		}
		return row{}, false, nil
	}
}

// awaitRow returns the row of a block, and whether there is one. Unlike rowOf, it returns when ctx ends, even if the
// disk hangs. That costs a goroutine, so it tries the memory first.
func (c *container) awaitRow(ctx context.Context, local uint64) (row, bool, error) {
	if r, known, err := c.rowOf(local, fromMemory); err != vfs.ErrNotCached {
		return r, known, err
	}
	var r row
	var known bool
	err := c.useIndex(ctx, func() (err error) {
		r, known, err = c.rowOf(local, fromDisk)
		return err
	})
	if err != nil { // after a timeout the function above may still be running, so r must not be read
		return row{}, false, err
	}
	return r, known, nil
}

// useIndex is disk.do for a function that reads the index. After an error, the function may still be running.
func (c *container) useIndex(ctx context.Context, read func() error) error {
	if err := c.disk.hangErr(); err != nil {
		return err
	}
	return c.disk.do(ctx, read)
}

// lookup returns the row of a live block, or BlockNotFound.
func (c *container) lookup(local uint64, from source) (row, error) {
	r, known, err := c.rowOf(local, from)
	exists := known && r.exists()
	if err == nil && !exists {
		err = c.blockNotFound(local)
	}
	return r, err
}

// awaitLookup is lookup for a caller that must not hang with the disk.
func (c *container) awaitLookup(ctx context.Context, local uint64) (row, error) {
	r, known, err := c.awaitRow(ctx, local)
	exists := known && r.exists()
	if err == nil && !exists {
		err = c.blockNotFound(local)
	}
	return r, err
}

// isGone reports whether the container is known not to have a block. It may read the disk.
func (c *container) isGone(local uint64) bool {
	_, err := c.lookup(local, fromDisk)
	return errors.Is(err, ozerr.BlockNotFound)
}

// pinRows copies the stored rows of blocks into memory, where they can be changed until the next checkpoint. It may
// read the disk. The caller holds appendLock.
func (c *container) pinRows(locals ...uint64) error {
	var rows []row
	for _, local := range c.notInMemory(locals) {
		r, known, err := c.rowOf(local, fromDisk)
		if err != nil {
			return err
		} else if known {
			rows = append(rows, r)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(rows) > 0 {
		c.index.rows = merge(c.index.rows, rows)
	}
	return nil
}

// notInMemory returns those of the ids that must be looked up in the checkpoint, sorted and without duplicates.
// Without a checkpoint there are none, because all rows are in memory.
func (c *container) notInMemory(locals []uint64) (rest []uint64) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if c.index.stored == nil {
		return nil
	}
	for _, local := range locals {
		if _, inMemory := c.index.get(local); !inMemory {
			rest = append(rest, local)
		}
	}
	slices.Sort(rest)
	return slices.Compact(rest)
}

// rowsFrom returns about a page of rows: all those with ids from first up to the returned id last. It merges a page of
// the checkpoint with the rows in memory.
func (c *container) rowsFrom(first uint64) (rows []row, last uint64, err error) {
	c.mu.RLock()
	stored := c.index.stored
	pageNumber := 0
	last = math.MaxUint64
	if stored != nil {
		pageNumber = stored.pageOf(first)
		last = stored.lastOf(pageNumber)
	}
	changed := between(c.index.rows, first, last)
	if len(changed) > pageRows { // the range ends earlier, so that the result stays small
		changed = changed[:pageRows]
		last = changed[pageRows-1].local
	}
	changed = slices.Clone(changed) // for use without the lock
	c.mu.RUnlock()
	if stored == nil {
		// Without a checkpoint, all rows are in memory. unreadErr is nil unless the start could not read the log.
		return changed, last, c.unreadErr
	}
	page, err := c.page(stored, pageNumber, fromDiskOnce)
	if err == errSuperseded { // a newer checkpoint was written meanwhile
		return c.rowsFrom(first)
	}
	if err != nil {
		return nil, last, err
	}
	return merge(changed, between(page, first, last)), last, nil
}

// allRows yields the rows with ids above after in order, also those of deleted blocks, and ends after an error. It may
// read the disk, and holds no lock while it yields.
func (c *container) allRows(after uint64) iter.Seq2[row, error] {
	return func(yield func(row, error) bool) {
		for after < math.MaxUint64 {
			rows, last, err := c.rowsFrom(after + 1)
			if err != nil {
				yield(row{}, err)
				return
			}
			for _, r := range rows {
				if !yield(r, nil) {
					return
				}
			}
			after = last
		}
	}
}

// selectRows returns up to limit wanted rows with ids in (after, last]. It returns when ctx ends, even if the disk
// hangs.
func (c *container) selectRows(ctx context.Context, after, last uint64, limit int,
	isWanted func(row) bool) ([]row, error) {
	var rows []row
	err := c.useIndex(ctx, func() error {
		for r, err := range c.allRows(after) {
			if err != nil {
				return err
			}
			if r.local > last || len(rows) == limit {
				return nil
			}
			if isWanted(r) {
				rows = append(rows, r)
			}
		}
		return nil
	})
	if err != nil { // after a timeout the function above may still be running, so rows must not be read
		return nil, err
	}
	return rows, nil
}

// isLive reports whether a row is of a block that is neither deleted nor in quarantine.
func (c *container) isLive(r row) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	_, isInQuarantine := c.index.quarantined[r.local]
	return !r.deleted() && !isInQuarantine
}
