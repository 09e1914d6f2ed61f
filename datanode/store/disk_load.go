package store

import (
	"math"
	"time"
)

// loadMemory is the time after which work counts only 1/e as much for the load of a disk.
const loadMemory = 10 * time.Second

// load holds a moving average of the work of a disk. It is guarded by disk.opsMu.
type load struct {
	updated time.Time
	busy    float64 // the share of the time with an operation running
}

// advance accounts for the time since the last call, during which the disk was either busy or idle.
func (l *load) advance(now time.Time, busy bool) {
	kept := math.Exp(-now.Sub(l.updated).Seconds() / loadMemory.Seconds())
	l.updated = now
	l.busy *= kept
	if busy {
		l.busy += 1 - kept
	}
}

// busyPercent returns the value of the same name in dnpb.Disk.
func (d *disk) busyPercent() uint32 {
	d.opsMu.Lock()
	defer d.opsMu.Unlock()
	d.load.advance(time.Now(), len(d.ops) > 0)
	return uint32(math.Round(100 * d.load.busy))
}
