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

// rowOf returns the index row of a block. A deleted block has a row too, which marks it as deleted.
//
// Recently changed rows are in memory, and all others are in the checkpoint file. If allowed is fromMemory, rowOf uses
// only cached pages of that file, and returns vfs.ErrNotCached rather than read the disk.
func (c *container) rowOf(blockID uint64, allowed source) (_ row, found bool, _ error) {
	for {
		c.mu.RLock()
		recent, isInMemory := c.index.get(blockID)
		checkpoint := c.index.stored
		c.mu.RUnlock()
		if isInMemory || checkpoint == nil {
			// A log that failed to load has an empty index. Return that failure, if any, rather than "no such block".
			return recent, isInMemory, c.loadErr
		}

		page, err := c.page(checkpoint, checkpoint.pageOf(blockID), allowed)
		if err == errSuperseded {
			continue // a newer checkpoint has just replaced the file
		}
		if err != nil {
			return row{}, false, err
		}
		if i, ok := slices.BinarySearchFunc(page, blockID, byBlockID); ok {
			return page[i], true, nil
		}
		return row{}, false, nil
	}
}

// awaitRow looks up a block in the container's index, and reports whether it has a row there. It returns when ctx ends,
// even if the disk hangs. For that, useIndex has to read the disk in another goroutine, so memory is tried first.
func (c *container) awaitRow(ctx context.Context, blockID uint64) (row, bool, error) {
	if r, found, err := c.rowOf(blockID, fromMemory); err != vfs.ErrNotCached {
		return r, found, err
	}
	var r row
	var found bool
	err := c.useIndex(ctx, func() (err error) {
		r, found, err = c.rowOf(blockID, fromDisk)
		return err
	})
	if err != nil { // after a timeout the function above may still be running, so r must not be read
		return row{}, false, err
	}
	return r, found, nil
}

// useIndex runs read, a function that reads the index file, without the risk of blocking on a hanging disk. If ctx ends
// or the disk hangs, useIndex returns an error while read may still be running.
func (c *container) useIndex(ctx context.Context, read func() error) error {
	if err := c.disk.hangErr(); err != nil {
		return err
	}
	return c.disk.do(ctx, read)
}

// lookup returns the index row of a block, or BlockNotFound if the block is unknown or deleted. allowed says whether
// the lookup may read the disk.
func (c *container) lookup(blockID uint64, allowed source) (row, error) {
	block, found, err := c.rowOf(blockID, allowed)
	if err != nil {
		return block, err
	}
	if !found || block.deleted() {
		return block, c.blockNotFound(blockID)
	}
	return block, nil
}

// awaitLookup returns the index row of a block, or BlockNotFound if the block is unknown or deleted. It may have to
// wait for the disk, but returns when ctx ends, even if the disk hangs.
func (c *container) awaitLookup(ctx context.Context, blockID uint64) (row, error) {
	block, found, err := c.awaitRow(ctx, blockID)
	if err != nil {
		return block, err
	}
	if !found || block.deleted() {
		return block, c.blockNotFound(blockID)
	}
	return block, nil
}

// isGone reports whether the container is known not to have a block. It may read the disk.
func (c *container) isGone(local uint64) bool {
	_, err := c.lookup(local, fromDisk)
	return errors.Is(err, ozerr.BlockNotFound)
}

// pinRows loads the index rows of the given blocks from the checkpoint file into memory, where they can be changed
// until the next checkpoint. Unknown blocks are skipped.
//
// The caller holds appendLock, which keeps other writers away while the file is read.
func (c *container) pinRows(blockIDs ...uint64) error {
	var rows []row
	for _, blockID := range c.notInMemory(blockIDs) {
		r, known, err := c.rowOf(blockID, fromDisk)
		if err != nil {
			return err
		} else if known {
			rows = append(rows, r)
		}
	}
	// Lookups need c.mu, so take it only now that the slow disk reads are over.
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(rows) > 0 {
		c.index.rows = merge(c.index.rows, rows)
	}
	return nil
}

// notInMemory returns the block ids whose index rows are not in memory, and must be looked up in the checkpoint file.
// The result is sorted and has no duplicates.
func (c *container) notInMemory(blockIDs []uint64) (rest []uint64) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if hasCheckpoint := c.index.stored != nil; !hasCheckpoint {
		return nil // all rows are in memory
	}
	for _, blockID := range blockIDs {
		if _, inMemory := c.index.get(blockID); !inMemory {
			rest = append(rest, blockID)
		}
	}
	slices.Sort(rest)
	return slices.Compact(rest)
}

// rowsFrom returns the next batch of a scan through the index: all rows with block ids from firstID through lastID. It
// chooses lastID so that the batch is about one page long.
//
// The index consists of the checkpoint file and of more recent rows in memory, which take precedence.
func (c *container) rowsFrom(firstID uint64) (rows []row, lastID uint64, err error) {
	c.mu.RLock()
	checkpoint := c.index.stored
	if checkpoint == nil { // all rows are in memory
		rows, lastID = c.index.copyBatch(firstID, math.MaxUint64)
		c.mu.RUnlock()
		return rows, lastID, c.loadErr // a log that failed to load must not look empty
	}
	pageNumber := checkpoint.pageOf(firstID)
	inMemory, lastID := c.index.copyBatch(firstID, checkpoint.lastOf(pageNumber))
	c.mu.RUnlock()

	page, err := c.page(checkpoint, pageNumber, fromDiskOnce) // a scan needs each page only once, so do not cache it
	if err == errSuperseded {
		return c.rowsFrom(firstID) // a newer checkpoint has just replaced the file
	}
	if err != nil {
		return nil, lastID, err
	}
	inCheckpoint := between(page, firstID, lastID)
	return merge(inMemory, inCheckpoint), lastID, nil
}

// copyBatch returns a copy of the in-memory rows with block ids from firstID through lastID. lastID is normally maxID,
// but is lower if the batch would otherwise exceed pageRows rows.
func (x *index) copyBatch(firstID, maxID uint64) (batch []row, lastID uint64) {
	batch = between(x.rows, firstID, maxID)
	lastID = maxID
	if len(batch) > pageRows {
		batch = batch[:pageRows]
		lastID = batch[pageRows-1].blockID
	}
	return slices.Clone(batch), lastID
}

// allRows iterates over the container's index in the order of block ids, starting at after+1. It includes deleted
// blocks, and stops at the first error. It may read the disk, and holds no lock while it yields.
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
			if r.blockID > last || len(rows) == limit {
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

// selectAllRows returns all index rows for which isWanted is true, in the order of their block ids.
func (c *container) selectAllRows(ctx context.Context, isWanted func(row) bool) ([]row, error) {
	const (
		afterID = 0 // block ids start at 1
		lastID  = math.MaxUint64
		noLimit = math.MaxInt
	)
	return c.selectRows(ctx, afterID, lastID, noLimit, isWanted)
}

// isLive reports whether a row is of a block that is neither deleted nor in quarantine.
func (c *container) isLive(r row) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	_, isInQuarantine := c.index.quarantined[r.blockID]
	return !r.deleted() && !isInQuarantine
}
