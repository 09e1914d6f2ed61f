package store

import (
	"math"
	"time"
)

// loadMemory is the time after which work counts only 1/e as much for the load of a disk.
const loadMemory = 10 * time.Second

// load holds moving averages of the work of a disk. It is guarded by disk.opsMu.
type load struct {
	updated time.Time
	busy    float64 // the share of the time with an operation running
	rate    float64 // bytes per second
}

// advance accounts for the time since the last call, during which the disk was either busy or idle.
func (l *load) advance(now time.Time, busy bool) {
	kept := math.Exp(-now.Sub(l.updated).Seconds() / loadMemory.Seconds())
	l.updated, l.busy, l.rate = now, l.busy*kept, l.rate*kept
	if busy {
		l.busy += 1 - kept
	}
}

// noteTransfer records that n bytes were read or written.
func (d *disk) noteTransfer(n int) {
	d.opsMu.Lock()
	defer d.opsMu.Unlock()
	d.load.advance(time.Now(), len(d.ops) > 0)
	d.load.rate += float64(n) / loadMemory.Seconds()
}

// recentLoad returns the values of the same names in dnpb.Disk.
func (d *disk) recentLoad() (busyPercent uint32, speed uint64) {
	d.opsMu.Lock()
	defer d.opsMu.Unlock()
	d.load.advance(time.Now(), len(d.ops) > 0)
	const leastBusy = 0.001 // less work says nothing about the speed
	return uint32(math.Round(100 * d.load.busy)), uint64(d.load.rate / max(d.load.busy, leastBusy))
}
