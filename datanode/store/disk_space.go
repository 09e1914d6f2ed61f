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

// askDisk is the argument of space for a fresh value.
const askDisk = true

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

// workOf returns the kind of work to which a write belongs. That decides how much of the disk's reserve it may use.
func (c *container) workOf(p *pending, in *incoming) diskspace.Work {
	endsBegunBlock := in.commit && p.length > 0
	endsPiece := c.name.Shard != 0 && endsBegunBlock
	switch {
	case c.isNewLog() && c.logEnd() < c.borrowLimit: // the old log will give this much space back
		return diskspace.Compaction
	case in.heals, c.isNewLog(): // any repair counts as urgent, because om decides which ones a full disk gets
		return diskspace.UrgentRepair
	case endsPiece: // the last chunk of a shard's piece of a block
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

// readUsage runs the query, and stores its result in d.usage.
func (d *disk) readUsage(query *usageQuery) {
	u, err := d.FS.Usage(d.Dir)
	d.mu.Lock()
	defer d.mu.Unlock()
	query.err = err
	if err == nil {
		// The file system may not have counted two kinds of accepted bytes yet: those that writers have reserved during
		// the call, and the chunks that wait in memory to be appended as a run.
		u.Free -= min(u.Free, query.reserved+uint64(d.inRuns.Load()))
		d.usage = u
		d.usageAt = time.Now()
	} else {
		d.requestCheck() // the directory may be gone
	}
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

// checkSpaceFor returns DiskFull if n more bytes would cut into the reserve for this kind of work. It trusts the
// remembered free space if that is ample, and otherwise asks the disk.
func (d *disk) checkSpaceFor(n uint64, work diskspace.Work) error {
	remembered, _, err := d.space(!askDisk)
	if err != nil && err != errOldUsage { // with errOldUsage, the disk is only slow and the last values count
		return ozerr.Wrap(ozerr.DiskFailed, err, "free space of %s", d.Dir)
	}
	// Twice the reserve, because other datanodes on this file system may have written since. Together they could
	// otherwise take the space that om needs.
	if remembered.Free >= 2*d.reserveFor(work, remembered)+n {
		return nil
	}
	current, _, err := d.space(askDisk)
	if err != nil && err != errOldUsage {
		return ozerr.Wrap(ozerr.DiskFailed, err, "free space of %s", d.Dir)
	}
	reserve := d.reserveFor(work, current)
	if current.Free >= reserve+n {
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
