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
// disk has been silent for usageSilence.
const (
	usageAge     = 200 * time.Millisecond
	usageWait    = time.Second
	usageSilence = 10 * time.Second
)

// errOldUsage means that the space of a disk is that of an earlier query. The disk may merely be slow.
var errOldUsage = errors.New("the disk has not answered yet")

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

// space returns the space of the disk, and what is free above the reserve. With fresh set
// it asks the disk first. If the disk does not answer soon, the last known values are
// returned with errOldUsage.
func (d *disk) space(fresh bool) (u vfs.Usage, free uint64, err error) {
	d.mu.Lock()
	isQueryDue := fresh || time.Since(d.usageAt) > usageAge
	if isQueryDue && d.failed == nil {
		err = d.queryUsage()
	}
	u = d.usage
	d.mu.Unlock()
	return u, u.Free - min(u.Free, d.reserveOf(u)), err
}

// reserveFor returns how many bytes of the disk some work must leave free.
//
// The new log of a running compaction lies in the reserve, as far as om can spare that. Otherwise each compaction on a
// nearly full disk would take the space of writers.
func (d *disk) reserveFor(work diskspace.Work, u vfs.Usage) uint64 {
	levels := diskspace.Disk{Settings: d.reserves, Capacity: u.Capacity}
	kept := levels.KeptFrom(work)
	lendable := kept - levels.KeptFrom(diskspace.Compaction)
	return kept - min(d.borrowed.Load(), lendable)
}

// reserveOf returns how many bytes of the disk do not count as free.
func (d *disk) reserveOf(u vfs.Usage) uint64 { return d.reserveFor(diskspace.BegunUpload, u) }

// lastSpace returns the size of the disk and its space above the reserve, without asking the disk.
func (d *disk) lastSpace() (capacity, free uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.usage.Capacity, d.usage.Free - min(d.usage.Free, d.reserveOf(d.usage))
}

// workOf classifies a write to the given block. The class decides how much of the disk's reserved space the write may
// use when the disk is nearly full.
func (c *container) workOf(block *pending, in *incoming) diskspace.Work {
	// A new log that is built to replace an old one may borrow up to borrowLimit bytes from the reserve, because
	// removing the old log will pay them back.
	if c.isNewLog() && c.logEnd() < c.borrowLimit {
		return diskspace.Compaction
	}

	// Every repair counts as urgent here. om has already weighed its urgency against the free space before ordering it.
	isRepair := in.heals || c.isNewLog()
	if isRepair {
		return diskspace.UrgentRepair
	}

	// The last write to an erasure-coded block gets extra space, because other datanodes may already have committed
	// their shards of the block.
	isShard := c.name.Shard != 0
	endsBegunBlock := in.commit && block.length > 0
	if isShard && endsBegunBlock {
		return diskspace.EndOfUpload
	}
	return diskspace.BegunUpload
}

// queryUsage asks the disk for its space, and waits up to usageWait. Concurrent callers
// share one call. d.mu is held, but released while waiting.
func (d *disk) queryUsage() error {
	hasOldUsage := !d.usageAt.IsZero()
	query := d.query
	if query == nil {
		query = &usageQuery{began: time.Now(), done: make(chan struct{})}
		d.query = query
		d.start(func() { d.readUsage(query) })
	}
	d.mu.Unlock()
	defer d.mu.Lock()
	t := time.NewTimer(time.Until(query.began.Add(usageWait)))
	defer t.Stop()
	select {
	case <-query.done:
		return query.err
	case <-t.C:
		// For a while the disk counts as merely slow, and callers go on with the last known values.
		if hasOldUsage && time.Since(query.began) < usageSilence {
			return errOldUsage
		}
	case <-d.hung:
	}
	return ozerr.New(ozerr.DiskFailed, "disk %s does not answer", d.Dir)
}

// readUsage asks the file system for the size and the free space of the disk, stores them in d.usage, and wakes the
// callers that are waiting for query.
func (d *disk) readUsage(query *usageQuery) {
	usage, err := d.FS.Usage(d.Dir)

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

// takeSpace subtracts n bytes from the known free space before they are written. It returns DiskFull if the write would
// cut into the reserve. The size of the reserve depends on the kind of work.
func (d *disk) takeSpace(n int64, work diskspace.Work) error {
	if err := d.isolationErr(); err != nil {
		return err
	}
	if err := d.checkSpaceFor(uint64(n), work); err != nil {
		return err
	}
	if work == diskspace.Compaction {
		d.borrowed.Add(uint64(n)) // lowers the reserve during the compaction, so that writers lose no space
	}
	d.mu.Lock()
	d.usage.Free -= min(d.usage.Free, uint64(n))
	if d.query != nil { // a running query of the disk will replace d.usage, and may not see these bytes
		d.query.reserved += uint64(n)
	}
	d.mu.Unlock()
	return nil
}

// checkSpaceFor returns DiskFull if writing size bytes would cut into the reserve that this kind of work must leave
// free. It trusts the cached free space if that is ample, and otherwise asks the disk.
func (d *disk) checkSpaceFor(size uint64, work diskspace.Work) error {
	cached, _, err := d.space(allowCached)
	if err != nil && err != errOldUsage { // errOldUsage means that the disk is slow; its last known values will do
		return ozerr.Wrap(ozerr.DiskFailed, err, "free space of %s", d.Dir)
	}
	// Other datanodes on this file system may have written since the value was cached. Doubling the reserve leaves a
	// margin for them, so that together we do not take the space that om needs.
	if cached.Free >= 2*d.reserveFor(work, cached)+size {
		return nil
	}

	current, _, err := d.space(askDisk)
	if err != nil && err != errOldUsage {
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
