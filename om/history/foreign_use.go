// Another program can fill a disk for a moment, with a temporary file for example. Evicting history would only feed
// that program, and could not be reversed. So writes fail instead, unless the shortage lasts.

package history

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
)

// foreignPatience is how long a shortage that the store has not caused evicts nothing.
const foreignPatience = 15 * time.Minute

// ForeignUse finds out whether the free space of some disks has recently gone to something other than the store. The
// zero value is ready, and all methods are safe for concurrent use.
type ForeignUse struct {
	mu     sync.Mutex
	disks  diskspace.ForeignUse
	levels []level // within foreignPatience, the present one last
	// beforeStart is how many bytes other files took for good when the store last ran; nil: unknown.
	beforeStart *uint64
	saved       *uint64 // what the file says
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
	if len(f.levels) == 0 && f.wasFilledWhileStopped(next) {
		f.levels = append(f.levels, level{capacity - next.own - *f.beforeStart, next.own, now})
	}
	f.levels = append(f.levels, next)
}

// foreign returns the bytes that are neither free nor the store's. They include the reserves.
func (f *ForeignUse) foreign(l level) uint64 {
	return f.disks.Capacity - min(f.disks.Capacity, l.free+l.own)
}

// wasFilledWhileStopped reports whether the disks are full of files that were not there when the store last ran.
func (f *ForeignUse) wasFilledWhileStopped(first level) bool {
	hasNewFiles := f.beforeStart != nil && f.foreign(first) > *f.beforeStart+f.disks.Noise()
	return hasNewFiles && f.disks.Filled(first.own, first.free)
}

// Load reads the file that Save has written. Without that file, as in a new store, no other file counts as new. If the
// file is damaged, all of them do.
func (f *ForeignUse) Load(path string) error {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.beforeStart = new(uint64)
	if err == nil {
		_, err = fmt.Sscan(string(text), f.beforeStart)
	}
	return err
}

// Save records how many bytes other files take for good, so that the next start does not wait for them to go away. It
// writes only after a considerable change, and must not run concurrently with itself.
func (f *ForeignUse) Save(path string) error {
	lasting, hasChanged := f.lasting()
	if !hasChanged {
		return nil
	}
	f.saved = &lasting // also after a failure: the figure is not worth retries on a full disk
	return atomicfile.ReplaceFile(path, fmt.Appendln(nil, lasting), atomicfile.Sync)
}

// lasting returns the fewest foreign bytes within foreignPatience, and whether the file says something else.
func (f *ForeignUse) lasting() (bytes uint64, hasChanged bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.disks.Capacity == 0 || len(f.levels) == 0 { // no disk has reported yet
		return 0, false
	}
	bytes = f.disks.Capacity
	for _, l := range f.levels {
		bytes = min(bytes, f.foreign(l))
	}
	return bytes, f.saved == nil || max(bytes, *f.saved)-min(bytes, *f.saved) > f.disks.Noise()/2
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
