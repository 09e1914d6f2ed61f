// Package diskprogress tells a slow disk from a disk that hangs. A single sync can take minutes if much data is queued
// ahead of it, but the kernel counts each request that the device completes in the meantime.
package diskprogress

import (
	"fmt"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// LongestWait is the time after which an operation counts as hanging even if its disk completes other operations.
const LongestWait = 10 * time.Minute

// Two samples of the counters are compared only if the time between them is in this range.
const (
	shortestInterval = 200 * time.Millisecond
	longestInterval  = 5 * time.Second
)

// Watch knows when one disk last made progress. The users of the disk in a process share it, and each has its own limit
// for the silence. A Watch never accesses the disk. The zero value is ready, and is safe for concurrent use.
type Watch struct {
	mu       sync.Mutex
	previous sample
	progress time.Time
}

// sample holds counters that Linux describes in Documentation/block/stat.rst.
type sample struct {
	at        time.Time
	completed uint64 // reads and writes
	busy      time.Duration
}

// DeviceOf returns the device number of a folder, or 0 if the folder cannot be examined.
func DeviceOf(dir string) uint64 {
	var stat unix.Stat_t
	if unix.Stat(dir, &stat) != nil {
		return 0
	}
	return uint64(stat.Dev) //nolint:unconvert // the type differs between systems
}

// NoteFlush records that the disk has just finished writing out data. Reads are no evidence of progress, because they
// may come from the page cache.
func (w *Watch) NoteFlush() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.progress = time.Now()
}

// Silence returns for how long a waiting operation has seen no progress of its disk. Once the operation has waited for
// more than LongestWait, the disk's progress is no longer an excuse, and the whole wait counts as silence.
func Silence(waited, sinceProgress time.Duration) time.Duration {
	if waited > LongestWait {
		return waited
	}
	return min(waited, sinceProgress)
}

// Last returns when the watched disk last made progress. device is the device number of that disk.
//
// Last detects progress by comparing the kernel's I/O counters with those of its previous call. So call it about once a
// second while an operation is waiting.
func (w *Watch) Last(device uint64) time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()

	now := time.Now()
	if now.Sub(w.previous.at) < shortestInterval { // too soon for a meaningful comparison
		return w.progress
	}
	counters, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(device), unix.Minor(device)))
	if err != nil {
		// ZFS, Btrfs, network file systems and macOS have no such counters. There, only NoteFlush records progress.
		return w.progress
	}
	w.observe(now, string(counters)) // may advance w.progress
	return w.progress
}

// observe takes a sample from stat, the content of the device's stat file in /sys. It records progress if the device is
// saturated and has completed requests since the previous sample. If a device has time to spare, a waiting operation is
// stuck rather than queued, so the other work of that device does not count.
func (w *Watch) observe(now time.Time, stat string) {
	var reads, writes, inFlight, busyMs, other uint64
	_, err := fmt.Sscan(stat, &reads, &other, &other, &other, &writes, &other, &other, &other, &inFlight, &busyMs)
	if err != nil {
		return
	}
	next := sample{at: now, completed: reads + writes, busy: time.Duration(busyMs) * time.Millisecond}
	interval := now.Sub(w.previous.at)
	// A device counts as saturated if it has requests now, and was busy for three quarters of the time.
	saturated := inFlight > 0 && next.busy-w.previous.busy >= interval/4*3
	completedRecently := interval <= longestInterval && next.completed != w.previous.completed
	if saturated && completedRecently {
		w.progress = now
	}
	w.previous = next
}
