package store

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// Compaction defines when a closed container is rewritten without its dead bytes.
type Compaction struct {
	// MinDead is the least number of dead bytes on the disk.
	MinDead int64 `conf:"mini.datanode.compact.min.dead"`
	// Ratio is the least fraction of the log that is dead.
	Ratio float64

	needsSpace bool // the disk is short of space, so a compaction that frees nothing has to wait
}

const (
	// leastDead and leastRatio are the lowest values to which forDisk lowers a rule.
	leastDead  = 64 << 10
	leastRatio = 0.05
	// fenceTimeout is how long the compactions of a disk wait for om, without which they only free less.
	fenceTimeout = 5 * time.Second
)

// forDisk adapts the thresholds for compaction to a disk's free space. The less space is left, the lower they get, so
// that logs are compacted sooner. They never exceed the configured values in r.
//
// For example, with 1 GB of 10 GB free, a log is compacted once at least 2 MB and 20% of it are dead.
func (r Compaction) forDisk(capacity, free uint64) Compaction {
	// Dead bytes are worth reclaiming once they amount to 1/500 of the free space. This also suits small disks, whose
	// containers are small.
	const freeBytesPerDeadByte = 500
	minDead := max(int64(free/freeBytesPerDeadByte), leastDead)

	// The dead fraction of a log may grow to twice the free fraction of the disk.
	freeFraction := float64(free) / float64(max(capacity, 1))
	deadRatio := max(2*freeFraction, leastRatio)

	return Compaction{
		MinDead:    min(r.MinDead, minDead),
		Ratio:      min(r.Ratio, deadRatio),
		needsSpace: isShortOfSpace(capacity, free),
	}
}

// isShortOfSpace reports whether a disk is so full that repairs wait. A compaction then does not wait for its interval.
// The files of other programs count as used, because dead bytes are worth freeing whoever has filled the disk.
func isShortOfSpace(capacity, remaining uint64) bool {
	return diskspace.Datanode{Capacity: capacity, Used: capacity, Remaining: remaining}.Available(diskspace.Repair) < 0
}

// worthCompacting reports whether a container should be compacted. The container must be closed and healthy, and the
// compaction must gain one of three things: free space, a much shorter file, or a much smaller index. deadRatio is the
// fraction of the log's disk space that a compaction would free.
func (c *container) worthCompacting(rule Compaction) (deadRatio float64, worth bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if !c.state.isClosedReplica() {
		return 0, false
	}

	dead := c.deadSize()
	deadRatio = float64(dead) / float64(max(c.allocated, 1))
	freesSpace := dead >= rule.MinDead && deadRatio >= rule.Ratio
	if freesSpace {
		return deadRatio, true
	}

	// Rewriting a sparse file makes it shorter, but frees nothing and needs space for the copy. So it is not done on a
	// disk that is short of space.
	shrinksFile := c.isMostlyHoles(rule) && !rule.needsSpace

	// The index keeps a row for each deleted block, so that no repair brings the block back. These rows can go once the
	// container is fenced, meaning that om accepts no more blocks for it.
	shrinksIndex := c.fenced.Load() && c.hasManyDeletedRows(rule)
	return deadRatio, shrinksFile || shrinksIndex
}

// isMostlyHoles reports whether a copy of the log that fills its holes would be over twice as large as necessary.
// c.mu is held.
func (c *container) isMostlyHoles(rule Compaction) bool {
	holes := c.end - max(c.allocated, c.liveSize())
	return holes >= rule.MinDead && holes > c.end/2
}

// hasManyDeletedRows reports whether the rows of deleted blocks are worth a compaction by themselves. c.mu is held.
func (c *container) hasManyDeletedRows(rule Compaction) bool {
	bytes := int64(c.index.deleted) * (rowSize + 8) // in the checkpoint and in the log
	if bytes == 0 || bytes < min(rule.MinDead, leastDead) {
		return false
	}
	return float64(bytes) >= rule.Ratio*float64(c.liveSize())
}

// noteFences asks om which containers on a disk are fenced, meaning that om accepts no more blocks for them, and
// records the answers in the containers.
//
// A compaction can free more in a fenced container. The index normally keeps a row for each deleted block, so that no
// repair copies the block back from another replica. After the fence, repairs copy only what om lists, so those rows
// can be dropped.
func (s *Set) noteFences(ctx context.Context, dir string, rule Compaction) {
	ctx, cancel := context.WithTimeout(ctx, fenceTimeout)
	defer cancel()
	for _, c := range s.containers() {
		if c.disk.Dir != dir || c.fenced.Load() {
			continue
		}
		// Each question is a request to om, so ask only where the answer matters.
		if c.isCompactionCandidate(rule) && ctx.Err() == nil {
			c.fenced.Store(s.opt.IsFenced(ctx, c.id))
		}
	}
}

// isCompactionCandidate reports whether a container is worth compacting now, or will be once om has fenced it.
//
// The index keeps a row for each deleted block, so that no repair brings the block back. A compaction may drop these
// rows only after om has fenced the container, that is, stopped accepting blocks for it.
func (c *container) isCompactionCandidate(rule Compaction) bool {
	_, isWorthItNow := c.worthCompacting(rule.forDisk(c.disk.lastSpace()))
	c.mu.RLock()
	defer c.mu.RUnlock()
	if !c.state.isClosed() { // only closed containers are compacted
		return false
	}
	if isWorthItNow {
		return true
	}
	isWorthItOnceFenced := c.hasManyDeletedRows(rule)
	return isWorthItOnceFenced
}

// liveSize estimates how large the log would be after a compaction. c.mu is held.
//
// The estimate errs on the high side. Otherwise a freshly compacted log would still seem to have dead bytes, and could
// be compacted over and over.
func (c *container) liveSize() int64 {
	payloadBytes := int64(c.index.bytes)
	blocks := int64(c.index.blocks)

	// These totals omit quarantined and unfinished blocks, whose bytes are not dead either.
	for blockID := range c.index.quarantined {
		block, _ := c.index.get(blockID) // the rows of quarantined blocks are always in memory
		payloadBytes += int64(block.length)
		blocks++
	}
	for _, unfinished := range c.pending {
		payloadBytes += int64(unfinished.length)
	}

	// At worst, there is a record for every format.Unit bytes, and one more to commit each block.
	records := payloadBytes/format.Unit + blocks
	const bytesPerRecord = format.RecordHeaderSize + 16 // with a checksum and the alignment
	const bytesPerDeletedID = 8                         // the log also lists the ids of deleted blocks
	return format.NewLogSize + payloadBytes + bytesPerRecord*records + bytesPerDeletedID*int64(c.index.deleted)
}

// deadSize estimates how many bytes of the disk a compaction would free. c.mu is held.
func (c *container) deadSize() int64 { return max(min(c.allocated, c.end)-c.liveSize(), 0) }

// Compact rewrites the containers of a disk that hold enough dead bytes, one at a time. It
// returns how many bytes of the disk it freed. throttle is called before bytes are copied. A
// container with a bad block is left unchanged, and the block is reported.
func (s *Set) Compact(ctx context.Context, dir string, rule Compaction,
	throttle func(context.Context, int) error) (freed int64, err error) {
	s.noteFences(ctx, dir, rule)
	return s.compactAll(ctx, s.dueForCompaction(dir, rule, false), throttle)
}

// CompactIfShort is Compact for a disk that is short of space, and does nothing on other disks. It can be called every
// second, because it leaves the containers whose compaction has failed to Compact.
func (s *Set) CompactIfShort(ctx context.Context, dir string, rule Compaction,
	throttle func(context.Context, int) error) (freed int64, err error) {
	return s.compactAll(ctx, s.dueForCompaction(dir, rule, true), throttle)
}

// dueForCompaction returns the containers in the data directory dir that are worth compacting. The emptiest come first,
// because they free space for the others.
//
// onlyIfShort is for the quick check that runs every second between the regular compactions. That check finds nothing
// unless the disk is short of space.
func (s *Set) dueForCompaction(dir string, rule Compaction, onlyIfShort bool) (due []*container) {
	i := slices.IndexFunc(s.disks, func(d *disk) bool { return d.Dir == dir && d.isolationErr() == nil })
	if i < 0 { // the disk is unknown or has failed
		return nil
	}
	disk := s.disks[i]
	capacity, free := disk.lastSpace()
	if onlyIfShort && !isShortOfSpace(capacity, free) {
		return nil
	}
	rule = rule.forDisk(capacity, free) // the fuller the disk, the lower the thresholds

	deadRatios := map[*container]float64{}
	for _, c := range s.containers() {
		if c.disk != disk {
			continue
		}
		if onlyIfShort && c.compactionFailed.Load() {
			continue // do not retry every second, but leave it to the next regular compaction
		}
		if deadRatio, worth := c.worthCompacting(rule); worth {
			due = append(due, c)
			deadRatios[c] = deadRatio
		}
	}
	slices.SortStableFunc(due, func(a, b *container) int { return cmp.Compare(deadRatios[b], deadRatios[a]) })
	return due
}

// compactAll compacts the containers one at a time, and returns the bytes freed. It carries on after a failure. If ctx
// ends, it stops without treating that as an error.
func (s *Set) compactAll(ctx context.Context, containers []*container,
	throttle func(context.Context, int) error) (freed int64, err error) {
	var errs []error
	for _, c := range containers {
		// Compactions take long, so the list may be out of date. Check that c is still the log registered under its
		// name, in whatever state. A failed lookup returns nil.
		if current, _ := s.findIncludingUnfinished(c.name); current != c {
			continue // removed or replaced
		}
		if c.disk.isolationErr() != nil {
			continue // the disk has failed or hangs
		}
		start := time.Now()
		var n int64
		err := c.disk.do(ctx, func() (err error) {
			n, err = s.compact(ctx, c, throttle)
			return err
		})
		if err != nil && ctx.Err() != nil {
			break
		}
		if err != nil {
			c.compactionFailed.Store(true) // CompactIfShort, which runs every second, skips it from now on
			errs = append(errs, err)
			continue
		}
		freed += n
		s.opt.Log.Info().Uint64("container", c.id).Int64("freed", n).Dur("took", time.Since(start)).
			Msg("container compacted")
	}
	return freed, errors.Join(errs...)
}

// compact replaces a log with a copy on the same disk that has only the live blocks. It returns the bytes freed.
func (s *Set) compact(ctx context.Context, old *container,
	throttle func(context.Context, int) error) (freed int64, err error) {
	if err := old.tryLockRebuild(); err != nil {
		return 0, nil // the log is being repaired, so skip it this time
	}
	defer old.unlockRebuild()

	// Do not begin a copy that is bound to fail, either at the same bad block as last time or for lack of space.
	if err := old.recheckBadBlock(ctx); err != nil {
		return 0, err
	}
	if err := old.checkSpaceForRewrite(); err != nil {
		return 0, err
	}

	sizeBefore := old.allocatedBytes()
	compacted, err := s.newLogForCompaction(ctx, old)
	if err != nil {
		return 0, err
	}

	// Each disk keeps a reserve of free space that ordinary writes cannot use. The copy may borrow from the reserve,
	// because removing the old log gives the space back.
	compacted.borrowLimit = math.MaxInt64
	// Each write to the copy adds to disk.borrowed. When we return, only one of the logs is left, so the debt is paid.
	defer old.disk.borrowed.Store(0)

	err = s.copyAndInstall(ctx, compacted, old, throttle)
	// An error can occur even after the copy has replaced the old log. So err does not tell whether to clean up.
	if !compacted.wasInstalled() {
		err = errors.Join(err, s.discardRewrite(compacted))
	}
	if err != nil {
		return 0, err
	}
	return sizeBefore - compacted.allocatedBytes(), nil
}

// newLogForCompaction creates the empty log that is going to replace old, on the same disk.
func (s *Set) newLogForCompaction(ctx context.Context, old *container) (*container, error) {
	creationTime := s.birthTimeAfter(old) // if a start ever finds two logs of a container, it prefers the later one
	compacted, err := s.startRewrite(ctx, old.name, creationTime, old.disk)
	if err != nil {
		return nil, err
	}
	// If om has fenced the container (accepts no more blocks for it), deleted blocks cannot come back, and the new log
	// need not remember their ids.
	compacted.fenced.Store(old.fenced.Load())
	return compacted, nil
}

// wasInstalled reports whether the log that a compaction or a repair has built has taken over from the old log.
func (c *container) wasInstalled() bool { return !c.isNewLog() }

// copyAndInstall copies the live blocks and the list of quarantined blocks from old to compacted, and then replaces old
// with compacted.
func (s *Set) copyAndInstall(ctx context.Context, compacted, old *container,
	throttle func(context.Context, int) error) error {
	if err := s.copyLive(ctx, compacted, old, throttle); err != nil {
		return err
	}
	if err := compacted.setQuarantine(ctx, old.quarantinedBlocks()); err != nil {
		return err
	}
	return s.install(ctx, compacted, old)
}

// allocatedBytes returns how much disk space the log took when it was last measured.
func (c *container) allocatedBytes() int64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.allocated
}

// checkSpaceForRewrite returns DiskFull if the log's disk cannot hold a second copy of its live blocks. Without this
// check, a hopeless copy would fill the disk before failing, and meanwhile starve everything else that writes there.
func (c *container) checkSpaceForRewrite() error {
	c.mu.RLock()
	needed := uint64(c.liveSize())
	c.mu.RUnlock()

	usage, _, err := c.disk.space(askDisk)
	// With errStaleUsage, the disk is merely slow to answer, and we make do with its previous figures.
	if err != nil && !errors.Is(err, errStaleUsage) {
		return err
	}
	mustStayFree := c.disk.reserveFor(diskspace.Compaction, usage)
	if usage.Free < mustStayFree+needed {
		return ozerr.New(ozerr.DiskFull, "no space to rewrite the %d bytes of container %d", needed, c.id)
	}
	return nil
}

// recheckBadBlock returns an error if the last compaction has failed at a bad block (c.lastBadBlock), and that block is
// still bad. Without this check, each further attempt would copy all earlier blocks in vain.
func (c *container) recheckBadBlock(ctx context.Context) error {
	if c.lastBadBlock == nil {
		return nil
	}
	r, err := c.lookup(c.lastBadBlock.blockID, fromDisk)
	if errors.Is(err, ozerr.BlockNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	return c.verify(ctx, r, make([]byte, min(copyStep, r.length)), nil)
}

// copyLive copies every live block of c to the new log, and makes the copies durable. It stops at the first bad block.
func (s *Set) copyLive(ctx context.Context, to, c *container, throttle func(context.Context, int) error) error {
	for r, err := range c.allRows(0) {
		if err != nil {
			return err
		} else if r.deleted() {
			continue
		}
		failpoint.Hit("dn/compact-mid")
		err := to.copyBlock(ctx, c, r, c.readVerified, throttle)
		if err == nil {
			continue
		}
		if c.isGone(r.blockID) {
			continue // deleted in the meantime
		}
		if errors.Is(err, ozerr.ChecksumMismatch) {
			c.lastBadBlock = new(r) // the next compaction verifies this block before it copies anything
			c.opt.reportBadBlock(c.id, r.blockID, err)
		}
		return err
	}
	// If the old log has turned out to be damaged, the loop may have missed blocks. The new log would look healthy and
	// hide the loss. So give up, and leave the container to a repair, which compares it with om's list of blocks.
	if !c.healthy() {
		return ozerr.New(ozerr.DiskFailed, "container %d has become unhealthy", c.id)
	}
	return to.syncTo(ctx, to.logEnd())
}
