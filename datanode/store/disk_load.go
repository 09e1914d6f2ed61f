package store

import (
	"math"
	"time"
)

// loadTimeConstant is the time after which work counts only 1/e as much for the load of a disk.
const loadTimeConstant = 10 * time.Second

// load holds a moving average of the work of a disk. It is guarded by disk.opsMu.
type load struct {
	updated time.Time
	busy    float64 // the share of the time with an operation running
}

// advance updates l.busy, an exponential moving average of the fraction of time in which the disk is busy. wasBusy
// says whether the disk has been busy (a sample of 1) or idle (a sample of 0) since the previous call.
func (l *load) advance(now time.Time, wasBusy bool) {
	elapsed := now.Sub(l.updated)
	l.updated = now

	oldWeight := math.Exp(-elapsed.Seconds() / loadTimeConstant.Seconds())
	l.busy *= oldWeight
	if wasBusy {
		l.busy += 1 - oldWeight
	}
}

// busyPercent returns the value of the same name in dnpb.Disk.
func (d *disk) busyPercent() uint32 {
	d.opsMu.Lock()
	defer d.opsMu.Unlock()
	d.load.advance(time.Now(), len(d.ops) > 0)
	return uint32(math.Round(100 * d.load.busy))
}
