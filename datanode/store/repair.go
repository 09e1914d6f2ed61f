package store

import (
	"context"
	"errors"
	"math"
	"sync"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// Repair brings a replica to the state that om wants. A healthy replica is repaired in
// place. Otherwise a new log is built, which becomes the replica in Finish. The methods may
// be called concurrently, except for Finish and Abort, which come last.
type Repair struct {
	s        *Set
	old      *container // the current replica; nil if there is none
	target   *container // where blocks go: old, or the new log
	throttle func(context.Context, int) error

	mayLackRows bool // see MayLackRows

	mu         sync.Mutex
	quarantine map[uint64]int64
}

// Repair starts to repair a container, or to create its replica. throttle is called before
// bytes are copied from the current replica. The error is Unavailable while another repair
// or a compaction of the container is running.
func (s *Set) Repair(ctx context.Context, id LogID, throttle func(context.Context, int) error) (*Repair, error) {
	old, err := s.find(id)
	if err != nil {
		if ozerr.CodeOf(err) == ozerr.ContainerNotFound {
			return s.repairMissing(ctx, id, throttle)
		}
		return nil, err
	}
	r, err := s.beginRepair(ctx, old, throttle)
	if err != nil || old.healthy() {
		return r, err
	}
	// An unhealthy log never becomes healthy again, so the blocks go to a new one.
	if r.target, err = s.startReplacement(ctx, old); err != nil {
		old.unlockRebuild()
		return nil, err
	}
	return r, nil
}

// BeginInPlaceRepair starts a repair that appends good copies of blocks to a damaged log, for when the log cannot be
// replaced. The blocks become readable again, but the file keeps its damage, and so is still reported as unhealthy.
//
// It returns nil, nil if there is no damaged log that could be repaired in this way.
func (s *Set) BeginInPlaceRepair(ctx context.Context, id LogID,
	throttle func(context.Context, int) error) (*Repair, error) {
	old, err := s.find(id)
	if err != nil {
		return nil, nil // the log does not exist, or the Set is closed
	}
	if old.healthy() {
		return nil, nil
	}
	if old.disk.isolationErr() != nil {
		return nil, nil // the disk has failed, and takes no more writes
	}
	return s.beginRepair(ctx, old, throttle)
}

// beginRepair starts the repair of an existing container, and locks out other repairs and compactions until it ends.
// The repair writes to old itself, unless the caller then points Repair.target at a replacement.
func (s *Set) beginRepair(ctx context.Context, old *container,
	throttle func(context.Context, int) error) (*Repair, error) {
	if err := old.tryLockRebuild(); err != nil {
		return nil, err
	}
	repair := &Repair{s: s, old: old, target: old, throttle: throttle, quarantine: old.quarantinedBlocks()}

	// The index has one row for each block, but bad sectors may have cost it some rows. Try to get them back. If that
	// fails, the repair goes on in the knowledge that the index may be incomplete.
	if err := old.recoverRows(ctx); err != nil {
		s.opt.Log.Warn().Err(err).Uint64("container", old.id).Msg("repairing a log that could not be read again")
		repair.mayLackRows = true
	}
	return repair, nil
}

// startReplacement picks a disk, and creates on it the empty log that will replace the unhealthy log old.
//
// If both logs are on the same disk, the replacement may borrow from the disk's reserved space, because removing the
// old log will give the space back.
func (s *Set) startReplacement(ctx context.Context, old *container) (*container, error) {
	old.mu.RLock()
	oldSize := max(old.allocated, old.liveSize()) // an upper estimate of what there is to copy
	recordsDeletions := old.state.isWritable()
	old.mu.RUnlock()

	target, err := s.pickDisk()
	if errors.Is(err, ozerr.DiskFull) && old.disk.isolationErr() == nil {
		// All disks are full. The old log's disk has not been isolated as faulty, so stay on it and borrow.
		target = old.disk
	} else if err != nil {
		return nil, err
	}
	mayBorrow := target == old.disk

	// Fail early if the old log's live blocks will not fit, even with the borrowed space. Skip this check for a log
	// that cannot record deletions: many of its blocks may only seem live, and will not be copied.
	if mayBorrow && recordsDeletions {
		if err := old.checkSpaceForRewrite(); err != nil {
			return nil, err
		}
	}

	createdAt := s.birthTimeAfter(old) // if a restart finds both logs, this time shows which is the newer one
	replacement, err := s.startRewrite(ctx, old.name, createdAt, target)
	if err != nil {
		return nil, err
	}
	if mayBorrow {
		const margin = copyStep // one chunk of the copy
		replacement.borrowLimit = oldSize + margin
	}
	return replacement, nil
}

// repairMissing starts a repair that creates a replica or shard which this datanode does not have.
func (s *Set) repairMissing(ctx context.Context, id LogID, throttle func(context.Context, int) error) (*Repair, error) {
	unlockID, err := s.lockID(ctx, id.Container)
	if err != nil {
		return nil, err
	}
	defer unlockID()
	if other, _ := s.findIncludingUnfinished(id); other != nil { // a write or another repair got here first
		return nil, errBusy(id.Container)
	}

	target, err := s.pickDisk()
	if err != nil {
		return nil, err
	}
	// There is no old log, but we build the new one just as in a rewrite: hidden from clients until it is complete.
	birthTime := uint64(s.opt.Now().UnixMilli())
	newLog, err := s.startRewrite(ctx, id, birthTime, target)
	if err != nil {
		return nil, err
	}

	s.mu.Lock()
	s.building[id] = newLog
	s.mu.Unlock()
	return &Repair{s: s, target: newLog, throttle: throttle, quarantine: map[uint64]int64{}}, nil
}

func errBusy(id uint64) error {
	return ozerr.New(ozerr.Unavailable, "container %d is being repaired or compacted already", id)
}

// tryLockRebuild takes rebuildLock, or fails if it is taken.
func (c *container) tryLockRebuild() error {
	select {
	case c.rebuildLock <- struct{}{}:
		return nil
	default:
		return errBusy(c.id)
	}
}

func (c *container) unlockRebuild() { <-c.rebuildLock }

// WritesNewLog reports whether the old log is replaced: then every block must be passed to Keep or
// Put.
func (r *Repair) WritesNewLog() bool { return r.old != r.target }

// MayDoWithoutIndex reports whether a new log is built even if the index of the old log cannot be read.
func (r *Repair) MayDoWithoutIndex() bool {
	replacesLog := r.old != nil && r.WritesNewLog()
	return replacesLog && r.old.isReplaceableWithoutIndex(r.target.disk)
}

// MayLackRows reports whether the old log may have blocks that Blocks omits, because the log could not be read again.
func (r *Repair) MayLackRows() bool { return r.mayLackRows }

// LeavesFailedDisk reports whether the new log replaces one on another disk, which is isolated.
func (r *Repair) LeavesFailedDisk() bool {
	return r.old != nil && r.old.leavesFailedDisk(r.target.disk)
}

func (c *container) leavesFailedDisk(target *disk) bool {
	return c.disk != target && c.disk.isolationErr() != nil
}

// isReplaceableWithoutIndex reports whether a repair may replace this log by one on the disk target even if it cannot
// read this log's index. That is allowed only where retrying would not help: the log failed to load at startup, or the
// repair is moving it off a failed disk.
func (c *container) isReplaceableWithoutIndex(target *disk) bool {
	return c.failedToLoad() || c.leavesFailedDisk(target)
}

// HasNoOldLog reports whether there was no replica.
func (r *Repair) HasNoOldLog() bool { return r.old == nil }

// Blocks returns the committed blocks of the current replica with ids in (after, last].
func (r *Repair) Blocks(ctx context.Context, after, last uint64) (map[uint64]Block, error) {
	out := map[uint64]Block{}
	if r.old == nil { // this datanode has no replica yet
		return out, nil
	}
	const noLimit = math.MaxInt
	rows, err := r.old.selectRows(ctx, after, last, noLimit, row.exists)
	for _, x := range rows {
		out[x.blockID] = Block{x.blockID, uint64(x.length), x.crc}
	}
	return out, err
}

// Verify reads the block with the id local from the old log, the one under repair, and checks every byte. It returns
// ChecksumMismatch if the block is damaged.
func (r *Repair) Verify(ctx context.Context, local uint64) error {
	block, err := r.old.awaitLookup(ctx, local)
	if err != nil {
		return err
	}
	return r.old.disk.do(ctx, func() error {
		buf := make([]byte, min(copyStep, block.length))
		throttleChunk := func(_ uint64, chunk []byte) error { return r.throttle(ctx, len(chunk)) }
		err := r.old.verify(ctx, block, buf, throttleChunk)
		if errors.Is(err, ozerr.ChecksumMismatch) {
			// The damage may extend to the header of the file. Appending a good copy of the block is not enough then,
			// because the log might be unreadable after a restart. Marking the log as damaged gets it replaced.
			if headerErr := r.old.checkHeader(); errors.Is(headerErr, format.ErrInvalid) {
				r.old.markDamaged(headerErr)
			}
		}
		return err
	})
}

// Keep copies a block of the current replica to the new log, if all its bytes are good.
func (r *Repair) Keep(ctx context.Context, local uint64) error {
	return r.copyToNewLog(ctx, local, r.old.readVerified)
}

// KeepDamaged preserves a block that cannot be repaired, so that its intact parts stay readable. It returns
// ChecksumMismatch if the block's bytes cannot even be located in the old log.
func (r *Repair) KeepDamaged(ctx context.Context, blockID uint64) error {
	if r.WritesNewLog() {
		readUnverified := r.old.readRemains
		return r.copyToNewLog(ctx, blockID, readUnverified)
	}

	// The old log stays, so there is nothing to copy. Just confirm that readers can still locate the bytes, for which
	// they need the block's manifest.
	block, err := r.old.awaitLookup(ctx, blockID)
	if err != nil {
		return err
	}
	return r.old.disk.do(ctx, func() error {
		if _, err := r.old.cachedManifest(r.old.file, block); err != nil {
			return r.old.readError(err)
		}
		return nil
	})
}

// copyToNewLog looks up the block with the id local in the old log, and copies it to the new log. read fetches the
// bytes from the old log, with or without verifying them.
func (r *Repair) copyToNewLog(ctx context.Context, local uint64, read unitReader) error {
	failpoint.Hit("dn/reconcile-mid")
	block, err := r.old.awaitLookup(ctx, local)
	if err != nil {
		return err
	}
	return r.target.disk.do(ctx, func() error { return r.target.copyBlock(ctx, r.old, block, read, r.throttle) })
}

// Put stores a block from another datanode, in place of the current one. read returns n
// bytes of it from an offset, up to 1 MiB at a time and in order; they are verified against
// b. The block is durable and visible when Finish has returned nil. A block that was
// deleted here stays deleted, which is not an error.
func (r *Repair) Put(ctx context.Context, b Block, read func(off uint64, n int) ([]byte, error)) error {
	failpoint.Hit("dn/reconcile-mid")
	return r.target.disk.do(ctx, func() error { return r.target.importBlock(ctx, b, crcKnown, summing(read)) })
}

// PutPiece is like Put, for a piece that read computes from verified bytes. Its checksum is not known before.
func (r *Repair) PutPiece(ctx context.Context, local, length uint64, read func(n int) ([]byte, error)) error {
	failpoint.Hit("dn/piece-mid")
	return r.target.disk.do(ctx, func() error {
		return r.target.importBlock(ctx, Block{Local: local, Length: length}, crcUnknown,
			summing(func(_ uint64, n int) ([]byte, error) { return read(n) }))
	})
}

// remainsTimestamp is the time of quarantine that marks the remains of a block. It is so far ahead that they never
// expire.
const remainsTimestamp = 1 << 40

// PutRemains stores what could be salvaged of a damaged block in the new log. read returns n bytes of the block from
// the offset off, together with the checksums to store for them.
func (r *Repair) PutRemains(ctx context.Context, local, length uint64,
	read func(off uint64, n int) ([]byte, []uint32, error)) error {
	// Quarantine the block: it stays readable, but om never counts it as a good copy. The map holds the time at which
	// each quarantine began. remainsTimestamp lies in the far future, so this quarantine never expires.
	r.mu.Lock()
	r.quarantine[local] = remainsTimestamp
	r.mu.Unlock()

	return r.target.disk.do(ctx, func() error {
		return r.target.importBlock(ctx, Block{Local: local, Length: length}, crcUnknown, read)
	})
}

// HasRemains reports whether a block was stored by PutRemains, and has not left the quarantine since.
func (r *Repair) HasRemains(local uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.quarantine[local] == remainsTimestamp
}

// Delete deletes blocks permanently.
func (r *Repair) Delete(ctx context.Context, locals []uint64) error {
	if len(locals) == 0 {
		return nil
	}
	return r.target.disk.do(ctx, func() error { return r.target.delete(ctx, locals) })
}

// Quarantine starts the grace period after which a block that om does not know is deleted. If the period is already
// running, it is not restarted.
func (r *Repair) Quarantine(blockID uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	since, isQuarantined := r.quarantine[blockID]
	// The salvaged remains of a damaged block have no deadline. They get one now, as no object uses them any more.
	hasNoDeadline := since == remainsTimestamp
	isPeriodRunning := isQuarantined && !hasNoDeadline
	if !isPeriodRunning {
		r.quarantine[blockID] = r.s.opt.Now().Unix()
	}
}

// EndQuarantine takes a block out of quarantine, if it is there.
func (r *Repair) EndQuarantine(local uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.quarantine, local)
}

// Finish returns nil when everything is durable and visible.
func (r *Repair) Finish(ctx context.Context) error {
	return r.target.disk.do(ctx, func() error { return r.finish(ctx) })
}

// finish puts the repair into effect and ends it. If the changes cannot be applied, it aborts the repair.
func (r *Repair) finish(ctx context.Context) error {
	if err := r.applyChanges(ctx); err != nil {
		r.Abort()
		return err
	}
	r.release()

	// The repair may have deleted the last block, and a closed container without blocks is not kept.
	return r.s.removeIfEmpty(ctx, r.target)
}

// applyChanges makes the work of the repair durable, and visible to clients. The repair has written its blocks to
// r.target, which is either a new log or, for a repair in place, the existing log.
func (r *Repair) applyChanges(ctx context.Context) error {
	if err := r.target.syncTo(ctx, r.target.logEnd()); err != nil {
		return err
	}
	// Save the repair's updated list of quarantined blocks, which stay on disk but no longer count as live.
	if err := r.target.setQuarantine(ctx, r.quarantine); err != nil {
		return err
	}

	if r.WritesNewLog() {
		return r.s.install(ctx, r.target, r.old)
	}
	// A repair in place has appended good copies of the damaged blocks. Free the damaged ones by punching holes.
	return r.target.punchReplaced(ctx)
}

// Abort gives up the repair. If the repair was building a new log, that log is discarded. Changes to an existing log
// are not undone.
func (r *Repair) Abort() {
	if r.WritesNewLog() {
		r.discardNewLog()
	}

	r.s.mu.Lock()
	if r.s.building[r.target.name] == r.target { // the entry may belong to a later repair by now
		delete(r.s.building, r.target.name)
	}
	r.s.mu.Unlock()
	r.release()
}

// discardNewLog removes the log that an aborted repair was building. This is best effort, because the datanode also
// removes unfinished logs when it starts.
func (r *Repair) discardNewLog() {
	if isInService := !r.target.isNewLog(); isInService {
		return // the repair failed only after the switch to this log, which cannot be undone
	}
	if r.target.disk.hangErr() != nil {
		return // the removal would hang too
	}
	err := r.target.disk.do(context.Background(), func() error { return r.s.discardRewrite(r.target) })
	if err != nil {
		r.s.opt.Log.Warn().Err(err).Uint64("container", r.target.id).Msg("removing an unfinished log")
	}
}

// release gives up what the repair holds, so that the next repair or compaction can begin.
func (r *Repair) release() {
	// A repair that copies a log (r.old) to a new file (r.target) on the same disk may borrow from the disk's reserved
	// space. One of the two files is gone by now, so restore the full reserve. Borrowed bytes are counted only per
	// disk, not per repair.
	mayHaveBorrowed := r.WritesNewLog() && r.target.borrowLimit > 0
	if mayHaveBorrowed {
		r.target.disk.borrowed.Store(0)
	}

	if r.old != nil {
		r.old.unlockRebuild()
	}
}
