// Another program can fill a disk for a moment, with a temporary file for example. Evicting history would only feed
// that program, and could not be reversed. So writes fail instead, unless the shortage lasts.

package history

import (
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
)

// foreignPatience is how long a shortage that the store has not caused evicts nothing.
const foreignPatience = 15 * time.Minute

// ForeignUse finds out whether the free space of some disks has recently gone to something other than the store. The
// zero value is ready, and all methods are safe for concurrent use.
type ForeignUse struct {
	mu     sync.Mutex
	disks  diskspace.ForeignUse
	levels []level // within foreignPatience, the present one last
}

// level is a state of the disks, in bytes.
type level struct {
	free, own uint64
	until     time.Time // when the state was last seen
}

// Note records the bytes that are free now. own returns the bytes of the store. It may use the disk, so it is called
// only after a considerable change.
func (f *ForeignUse) Note(now time.Time, capacity, free uint64, own func() uint64) {
	if f.extend(now, capacity, free) {
		return
	}
	next := level{free, own(), now}
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.levels) == 0 && f.disks.Filled(next.own, free) {
		// The disks are full of other files, which may have come just before the start.
		f.levels = append(f.levels, level{capacity - next.own, next.own, now})
	}
	f.levels = append(f.levels, next)
}

// extend forgets old levels, and reports whether the last level still holds approximately.
func (f *ForeignUse) extend(now time.Time, capacity, free uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if capacity > f.disks.Capacity+f.disks.AddedDisk() { // further disks have reported, and their data are no growth
		f.levels = nil
	}
	f.disks.Capacity = capacity
	f.levels = slices.DeleteFunc(f.levels, func(l level) bool { return now.Sub(l.until) > foreignPatience })
	if len(f.levels) == 0 {
		return false
	}
	last := &f.levels[len(f.levels)-1]
	last.until = now
	return max(free, last.free)-min(free, last.free) <= f.disks.Noise()
}

// Recent reports whether the store's own growth explains less than half of a recent loss of free space. The figures
// lag behind each other, so a small loss counts only if that holds for the whole period.
func (f *ForeignUse) Recent() (unexplained bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.levels) == 0 {
		return false
	}
	now := f.levels[len(f.levels)-1]
	mostFree, leastOwn := now.free, now.own
	for _, l := range slices.Backward(f.levels) {
		mostFree, leastOwn = max(mostFree, l.free), min(leastOwn, l.own)
		lost := mostFree - now.free
		unexplained = lost > 2*(now.own-leastOwn)
		if unexplained && lost > f.disks.Certain() {
			return true
		}
	}
	return unexplained
}
