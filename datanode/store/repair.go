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
	to       *container // where blocks go: old, or the new log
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
		// If the log was not found, it is created. Any other error is passed on.
		return s.repairMissing(ctx, id, err, throttle)
	}
	r, err := s.beginRepair(ctx, old, throttle)
	if err != nil || old.healthy() {
		return r, err
	}
	// An unhealthy log never becomes healthy again, so the blocks go to a new one.
	if r.to, err = s.startReplacement(ctx, old); err != nil {
		old.unlockRebuild()
		return nil, err
	}
	return r, nil
}

// RepairDamagedInPlace is like Repair for an unhealthy log, but builds no new log. The log stays unhealthy. The result
// is nil if there is no such log.
func (s *Set) RepairDamagedInPlace(ctx context.Context, id LogID,
	throttle func(context.Context, int) error) (*Repair, error) {
	old, err := s.find(id)
	isDamaged := err == nil && !old.healthy()
	if isDamaged && old.disk.isolationErr() == nil {
		return s.beginRepair(ctx, old, throttle)
	}
	return nil, nil
}

// beginRepair locks old against other repairs and compactions. The returned Repair appends to old itself, unless the
// caller gives it a new log.
func (s *Set) beginRepair(ctx context.Context, old *container,
	throttle func(context.Context, int) error) (*Repair, error) {
	if err := old.tryLockRebuild(); err != nil {
		return nil, err
	}
	r := &Repair{s: s, old: old, to: old, throttle: throttle, quarantine: old.quarantine()}
	// Blocks that bad sectors have hidden from the index may be readable by now.
	if err := old.recoverRows(ctx); err != nil {
		s.opt.Log.Warn().Err(err).Uint64("container", old.id).Msg("repairing a log that could not be read again")
		r.mayLackRows = true
	}
	return r, nil
}

// startReplacement creates the new log for an unhealthy one. On the same disk, the new log may borrow from the reserve
// about as much as the old log will give back.
func (s *Set) startReplacement(ctx context.Context, old *container) (*container, error) {
	old.mu.RLock()
	oldSize := max(old.allocated, old.liveSize())
	writable := old.state.isWritable()
	old.mu.RUnlock()
	d, err := s.pickDisk()
	if errors.Is(err, ozerr.DiskFull) && old.disk.isolationErr() == nil {
		d = old.disk // all disks are full, but the reserve of this one may hold the copy
	} else if err != nil {
		return nil, err
	}
	if d != old.disk {
		return s.startRewrite(ctx, old.name, s.nextBorn(old), d)
	}
	// An unwritable log could not record its deletions, so the check would overestimate the size of its copy.
	if writable {
		if err := old.checkSpaceForRewrite(); err != nil {
			return nil, err
		}
	}
	to, err := s.startRewrite(ctx, old.name, s.nextBorn(old), d)
	if err != nil {
		return nil, err
	}
	to.borrowLimit = oldSize + copyStep
	return to, nil
}

// repairMissing handles findErr, the failure to find a log. If the log does not exist, it starts a repair that creates
// the log. Any other error is returned as it is.
func (s *Set) repairMissing(ctx context.Context, id LogID, findErr error,
	throttle func(context.Context, int) error) (*Repair, error) {
	if ozerr.CodeOf(findErr) != ozerr.ContainerNotFound {
		return nil, findErr
	}
	release, err := s.lockID(ctx, id.Container)
	if err != nil {
		return nil, err
	}
	defer release()
	if other, _ := s.findOrBuilding(id); other != nil {
		return nil, errBusy(id.Container)
	}
	d, err := s.pickDisk()
	if err != nil {
		return nil, err
	}
	c, err := s.startRewrite(ctx, id, s.nextBorn(nil), d)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	s.building[id] = c
	s.mu.Unlock()
	return &Repair{s: s, to: c, throttle: throttle, quarantine: map[uint64]int64{}}, nil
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
func (r *Repair) WritesNewLog() bool { return r.old != r.to }

// MayDoWithoutIndex reports whether a new log is built even if the index of the old log cannot be read.
func (r *Repair) MayDoWithoutIndex() bool {
	replacesLog := r.old != nil && r.WritesNewLog()
	return replacesLog && r.old.mayLeaveWithoutIndex(r.to.disk)
}

// MayLackRows reports whether the old log may have blocks that Blocks omits, because the log could not be read again.
func (r *Repair) MayLackRows() bool { return r.mayLackRows }

// LeavesFailedDisk reports whether the new log replaces one on another disk, which is isolated.
func (r *Repair) LeavesFailedDisk() bool {
	return r.old != nil && r.old.leavesFailedDisk(r.to.disk)
}

func (c *container) leavesFailedDisk(target *disk) bool {
	return c.disk != target && c.disk.isolationErr() != nil
}

// mayLeaveWithoutIndex reports whether waiting for the index is useless for a new log on the disk target: the start
// could not read this log, or the new log leaves an isolated disk.
func (c *container) mayLeaveWithoutIndex(target *disk) bool {
	return c.isUnread() || c.leavesFailedDisk(target)
}

// Missing reports whether there was no replica.
func (r *Repair) Missing() bool { return r.old == nil }

// Blocks returns the committed blocks of the current replica with ids in (after, last].
func (r *Repair) Blocks(ctx context.Context, after, last uint64) (map[uint64]Block, error) {
	out := map[uint64]Block{}
	if r.old == nil {
		return out, nil
	}
	rows, err := r.old.selectRows(ctx, after, last, math.MaxInt, row.exists)
	for _, x := range rows {
		out[x.local] = Block{x.local, uint64(x.length), x.crc}
	}
	return out, err
}

// Verify reads a block of the current replica and checks every byte. If the damage includes the header of the
// log, the replica becomes unhealthy, because the next start might not find blocks that are repaired in place.
func (r *Repair) Verify(ctx context.Context, local uint64) error {
	x, err := r.old.awaitLookup(ctx, local)
	if err != nil {
		return err
	}
	return r.old.disk.do(ctx, func() error {
		buf := make([]byte, min(copyStep, x.length))
		err := r.old.verify(ctx, x, buf, func(_ uint64, p []byte) error { return r.throttle(ctx, len(p)) })
		if errors.Is(err, ozerr.ChecksumMismatch) {
			if damage := r.old.checkHeader(); errors.Is(damage, format.ErrInvalid) {
				r.old.markDamaged(damage)
			}
		}
		return err
	})
}

// Keep copies a block of the current replica to the new log, if all its bytes are good.
func (r *Repair) Keep(ctx context.Context, local uint64) error {
	return r.keep(ctx, local, r.old.readVerified)
}

// KeepDamaged copies a block to the new log as it is, with its good and its bad units. A repair in place has nothing to
// copy, and only checks that the block's manifest, which locates the units, is readable. The error is ChecksumMismatch
// if the units cannot be located.
func (r *Repair) KeepDamaged(ctx context.Context, local uint64) error {
	if r.WritesNewLog() {
		return r.keep(ctx, local, r.old.readRemains)
	}
	x, err := r.old.awaitLookup(ctx, local)
	if err != nil {
		return err
	}
	return r.old.disk.do(ctx, func() error {
		if _, err := r.old.rememberedManifest(r.old.file, x); err != nil {
			return r.old.readError(err)
		}
		return nil
	})
}

func (r *Repair) keep(ctx context.Context, local uint64, read unitReader) error {
	failpoint.Hit("dn/reconcile-mid")
	x, err := r.old.awaitLookup(ctx, local)
	if err != nil {
		return err
	}
	return r.to.disk.do(ctx, func() error { return r.to.copyBlock(ctx, r.old, x, read, r.throttle) })
}

// Put stores a block from another datanode, in place of the current one. read returns n
// bytes of it from an offset, up to 1 MiB at a time and in order; they are verified against
// b. The block is durable and visible when Finish has returned nil. A block that was
// deleted here stays deleted, which is not an error.
func (r *Repair) Put(ctx context.Context, b Block, read func(off uint64, n int) ([]byte, error)) error {
	failpoint.Hit("dn/reconcile-mid")
	return r.to.disk.do(ctx, func() error { return r.to.importBlock(ctx, b, crcKnown, summing(read)) })
}

// PutPiece is like Put, for a piece that read computes from verified bytes. Its checksum is not known before.
func (r *Repair) PutPiece(ctx context.Context, local, length uint64, read func(n int) ([]byte, error)) error {
	failpoint.Hit("dn/piece-mid")
	return r.to.disk.do(ctx, func() error {
		return r.to.importBlock(ctx, Block{Local: local, Length: length}, crcUnknown,
			summing(func(_ uint64, n int) ([]byte, error) { return read(n) }))
	})
}

// remainsTime is the time of quarantine that marks the remains of a block. It is so far ahead that they never expire.
const remainsTime = 1 << 40

// PutRemains stores in a new log what is left of a damaged block or piece. read returns the bytes, and the checksums to
// store for their units. The remains can be read, but stay in quarantine, so om never takes them for a good copy.
func (r *Repair) PutRemains(ctx context.Context, local, length uint64,
	read func(off uint64, n int) ([]byte, []uint32, error)) error {
	r.mu.Lock()
	r.quarantine[local] = remainsTime
	r.mu.Unlock()
	return r.to.disk.do(ctx, func() error {
		return r.to.importBlock(ctx, Block{Local: local, Length: length}, crcUnknown, read)
	})
}

// HasRemains reports whether a block was stored by PutRemains, and has not left the quarantine since.
func (r *Repair) HasRemains(local uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.quarantine[local] == remainsTime
}

// Delete deletes blocks permanently.
func (r *Repair) Delete(ctx context.Context, locals []uint64) error {
	if len(locals) == 0 {
		return nil
	}
	return r.to.disk.do(ctx, func() error { return r.to.delete(ctx, locals) })
}

// Quarantine puts a block in quarantine, where it expires. A time that is already running does not change.
func (r *Repair) Quarantine(local uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if since, was := r.quarantine[local]; !was || since == remainsTime {
		r.quarantine[local] = r.s.opt.Now().Unix()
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
	return r.to.disk.do(ctx, func() error { return r.finish(ctx) })
}

// finish makes the repair durable. Then a new log takes the place of the old one, or a log that was repaired in place
// frees the bytes of its replaced blocks.
func (r *Repair) finish(ctx context.Context) error {
	if err := r.to.syncTo(ctx, r.to.logEnd()); err != nil {
		return r.abortWith(err)
	}
	if err := r.to.setQuarantine(ctx, r.quarantine); err != nil {
		return r.abortWith(err)
	}
	if r.WritesNewLog() {
		if err := r.s.install(ctx, r.to, r.old); err != nil {
			return r.abortWith(err)
		}
	} else if err := r.to.punchReplaced(ctx); err != nil {
		return r.abortWith(err)
	}
	r.release()
	return r.s.removeIfEmpty(ctx, r.to)
}

func (r *Repair) abortWith(err error) error {
	r.Abort()
	return err
}

// Abort ends the repair without Finish. Changes made in place remain; a new log is removed. On a disk that
// hangs it stays until the next start, and the next repair uses another disk.
func (r *Repair) Abort() {
	hasUnfinishedLog := r.WritesNewLog() && r.to.isNewLog() // false once the new log is installed
	if hasUnfinishedLog && r.to.disk.hangErr() == nil {
		if err := r.to.disk.do(context.Background(), func() error { return r.s.discardRewrite(r.to) }); err != nil {
			r.s.opt.Log.Warn().Err(err).Uint64("container", r.to.id).Msg("removing an unfinished log")
		}
	}
	r.s.mu.Lock()
	if r.s.building[r.to.name] == r.to {
		delete(r.s.building, r.to.name)
	}
	r.s.mu.Unlock()
	r.release()
}

// release lets the next repair or compaction begin.
func (r *Repair) release() {
	if r.WritesNewLog() && r.to.borrowLimit > 0 {
		r.to.disk.borrowed.Store(0)
	}
	if r.old != nil {
		r.old.unlockRebuild()
	}
}
