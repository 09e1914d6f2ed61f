package dirsize

import (
	"sync"
	"sync/atomic"
	"time"
)

// A folder with many files is measured less often, so that measuring takes only a small share of the time.
const (
	pauseFactor  = 100
	longestPause = time.Minute
)

// Limit is the size that the user has stated for a disk whose file system does not show it (mini.disk.capacity). It is
// safe for concurrent use.
type Limit struct {
	dir      string
	capacity uint64
	written  atomic.Uint64 // since the last measurement began

	mu         sync.Mutex
	used       uint64 // by the folder, as last measured
	freeThen   uint64 // on the file system, at that time
	validUntil time.Time
}

// NewLimit limits the files below dir to capacity bytes. For 0 it returns nil, which limits nothing.
func NewLimit(dir string, capacity uint64) *Limit {
	if capacity == 0 {
		return nil
	}
	return &Limit{dir: dir, capacity: capacity}
}

// NoteWrite counts bytes that are being written to the folder. The file system's figure may hide them: Btrfs, for one,
// gives back the space of earlier deletions at any time.
func (l *Limit) NoteWrite(bytes uint64) {
	if l != nil {
		l.written.Add(bytes)
	}
}

// Apply takes the present size and free space of the file system, and returns those that the store must go by.
func (l *Limit) Apply(realCapacity, realFree uint64) (capacity, free uint64) {
	if l == nil {
		return realCapacity, realFree
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	// A change of the file system may come from another server of the store, or from any other program. Only a new
	// measurement can tell.
	change := max(l.freeThen, realFree) - min(l.freeThen, realFree)
	left := l.capacity - min(l.capacity, l.used)
	mayMatter := change > max(left/8, 1<<20)
	if began := time.Now(); mayMatter || !began.Before(l.validUntil) {
		l.written.Store(0)
		l.used = Of(l.dir)
		l.freeThen = realFree
		l.validUntil = time.Now().Add(min(pauseFactor*time.Since(began), longestPause))
	}
	used := l.used + l.written.Load()
	return min(realCapacity, l.capacity), min(realFree, l.capacity-min(l.capacity, used))
}
