package store

import (
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// usageAge is how long the free space of a disk is remembered. usageWait is how long callers wait
// for a new value: statfs can hang, and heartbeats must not. They use the old value until the
// disk has been silent for usageTimeout.
const (
	usageAge     = 200 * time.Millisecond
	usageWait    = time.Second
	usageTimeout = 10 * time.Second
)

// errStaleUsage means that the space of a disk is that of an earlier query. The disk may merely be slow.
var errStaleUsage = errors.New("the disk has not answered yet")

// usageQuery is a statfs call that is running.
type usageQuery struct {
	began    time.Time
	done     chan struct{}
	err      error
	reserved uint64 // since it began, so its result may lack these bytes
}

// Values of the parameter fresh of space.
const (
	askDisk     = true
	allowCached = false
)

// space returns the usage of the disk, and how many bytes are free beyond the reserve. It queries the file system if
// fresh is set or the cached usage has expired, unless the disk has failed. If the query is slow, space returns the
// cached values together with errStaleUsage.
func (d *disk) space(fresh bool) (usage vfs.Usage, free uint64, err error) {
	d.mu.Lock()
	isQueryDue := fresh || time.Since(d.usageAt) > usageAge
	if isQueryDue && d.failed == nil {
		err = d.queryUsage()
	}
	usage = d.usage
	d.mu.Unlock()
	return usage, usage.Free - min(usage.Free, d.reserveOf(usage)), err
}

// reserveFor returns how many bytes of the disk the given kind of work must leave free.
//
// A running compaction temporarily needs space for a second copy of its log. On a nearly full disk, that copy would
// crowd out other writers. So the compaction borrows its space from the reserve, which shrinks by the borrowed amount.
func (d *disk) reserveFor(work diskspace.Work, usage vfs.Usage) uint64 {
	levels := diskspace.Disk{Settings: d.reserves, Capacity: usage.Capacity}
	normalReserve := levels.KeptFrom(work)
	neededByOM := levels.KeptFrom(diskspace.Compaction) // not even a compaction may use this part
	return normalReserve - min(d.borrowed.Load(), normalReserve-neededByOM)
}

// reserveOf returns how many bytes of the disk do not count as free.
func (d *disk) reserveOf(u vfs.Usage) uint64 { return d.reserveFor(diskspace.BegunUpload, u) }

// lastSpace returns the size of the disk and its space above the reserve, without asking the disk.
func (d *disk) lastSpace() (capacity, free uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.usage.Capacity, d.usage.Free - min(d.usage.Free, d.reserveOf(d.usage))
}

// spacePriorityOf classifies a write to the given block. The class decides how much of the disk's reserved space the
// write may use when the disk is nearly full.
func (c *container) spacePriorityOf(block *pending, in *incoming) diskspace.Work {
	// A log that will replace an old one on the same disk may borrow from the reserve, because removing the old log
	// pays the space back. borrowLimit is the size to which the new log may grow in this way. The class for borrowing
	// is called Compaction, although repairs can borrow too.
	mayBorrow := c.isNewLog() && c.logEnd() < c.borrowLimit
	if mayBorrow {
		return diskspace.Compaction
	}

	// All other repair writes count as urgent, because om has weighed urgency against free space before ordering them.
	isRepair := in.replacesDamaged || c.isNewLog()
	if isRepair {
		return diskspace.UrgentRepair
	}

	// Refusing the last write to an erasure-coded block would waste the earlier writes, and other datanodes may already
	// have committed their shards. So that write gets extra space.
	isErasureCoded := c.name.Shard != 0
	isLastOfSeveralWrites := in.commit && block.length > 0
	if isErasureCoded && isLastOfSeveralWrites {
		return diskspace.EndOfUpload
	}

	// Even the first write to a block counts as begun: om applies the limit for new uploads when it places the block.
	return diskspace.BegunUpload
}

// queryUsage refreshes d.usage. The query runs in the background, because statfs can hang, and concurrent callers share
// it. If the query is slow but an earlier result is cached, the error is errStaleUsage.
//
// The caller holds d.mu, which queryUsage releases while it waits.
func (d *disk) queryUsage() error {
	hasCachedUsage := !d.usageAt.IsZero()
	query := d.query
	if query == nil {
		query = &usageQuery{began: time.Now(), done: make(chan struct{})}
		d.query = query
		d.start(func() { d.readUsage(query) })
	}

	d.mu.Unlock() // readUsage needs the lock to store its result
	err := d.awaitUsage(query, hasCachedUsage)
	d.mu.Lock()
	return err
}

// awaitUsage waits briefly for a running query of the disk's usage. If the query is merely slow, it returns
// errStaleUsage, which tells the caller to make do with the cached usage.
func (d *disk) awaitUsage(query *usageQuery, hasCachedUsage bool) error {
	// Count from the start of the query, so that callers who join an overdue query do not wait at all.
	overdue := time.NewTimer(time.Until(query.began.Add(usageWait)))
	defer overdue.Stop()

	select {
	case <-query.done:
		return query.err
	case <-d.hung:
		return d.noAnswerError()
	case <-overdue.C:
		// Only after the much longer usageTimeout do we stop regarding the disk as slow, and regard it as broken.
		if hasCachedUsage && time.Since(query.began) < usageTimeout {
			return errStaleUsage
		}
		return d.noAnswerError()
	}
}

func (d *disk) noAnswerError() error {
	return ozerr.New(ozerr.DiskFailed, "disk %s does not answer", d.Dir)
}

// readUsage asks the file system for the size and the free space of the disk, stores them in d.usage, and wakes the
// callers that are waiting for query.
func (d *disk) readUsage(query *usageQuery) {
	usage, err := d.FS.Usage(d.Dir)
	if err == nil {
		usage.Capacity, usage.Free = d.Limit.Apply(usage.Capacity, usage.Free)
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if err != nil {
		d.requestCheck() // the directory may be gone
	} else {
		// Subtract the space that we have promised to writers, but that the file system may not have seen used yet.
		reservedDuringQuery := query.reserved
		bufferedInMemory := uint64(d.inRuns.Load())
		usage.Free -= min(usage.Free, reservedDuringQuery+bufferedInMemory)
		d.usage = usage
		d.usageAt = time.Now()
	}

	query.err = err
	d.query = nil
	close(query.done)
}

// takeSpace claims size bytes for a coming write, by subtracting them from the cached free space. It returns DiskFull
// if the write would cut into the reserve that this kind of work must leave free.
func (d *disk) takeSpace(size int64, work diskspace.Work) error {
	if diskFailure := d.isolationErr(); diskFailure != nil {
		return diskFailure
	}
	if err := d.checkSpaceFor(uint64(size), work); err != nil {
		return err
	}

	// A compaction's temporary copy of a log must not crowd out other writers. So the reserve that they must leave free
	// shrinks by d.borrowed.
	if work == diskspace.Compaction {
		d.borrowed.Add(uint64(size))
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	d.usage.Free -= min(d.usage.Free, uint64(size))
	d.Limit.NoteWrite(uint64(size))
	// A running statfs query will overwrite d.usage with a result that may predate our write. Have it subtract these
	// bytes as well.
	if d.query != nil {
		d.query.reserved += uint64(size)
	}
	return nil
}

// checkSpaceFor returns DiskFull if writing size bytes would cut into the reserve that this kind of work must leave
// free. It trusts the cached free space if that is ample, and otherwise asks the disk.
func (d *disk) checkSpaceFor(size uint64, work diskspace.Work) error {
	cached, _, err := d.space(allowCached)
	if err != nil && err != errStaleUsage { // with errStaleUsage, the disk is only slow; its last known values will do
		return ozerr.Wrap(ozerr.DiskFailed, err, "free space of %s", d.Dir)
	}
	// Other datanodes on this file system may have written since the value was cached. Doubling the reserve leaves a
	// margin for them, so that together we do not take the space that om needs.
	if cached.Free >= 2*d.reserveFor(work, cached)+size {
		return nil
	}

	current, _, err := d.space(askDisk)
	if err != nil && err != errStaleUsage {
		return ozerr.Wrap(ozerr.DiskFailed, err, "free space of %s", d.Dir)
	}
	reserve := d.reserveFor(work, current)
	if current.Free >= reserve+size {
		return nil
	}
	return fmt.Errorf("disk %s: %w", d.Dir, ozerr.New(ozerr.DiskFull, "only the reserve of %d bytes is left", reserve))
}

func isFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// diskCode returns the error code for a disk error.
func diskCode(err error) ozerr.Code {
	if isFull(err) {
		return ozerr.DiskFull
	}
	return ozerr.DiskFailed
}
