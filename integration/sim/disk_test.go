package sim

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
)

// syncTime is how long a healthy disk takes for a sync. Without it, power would never fail during one.
const syncTime = 4 * time.Millisecond

// disk is the disk of a datanode. It can lose power, become slow or full, and hang.
type disk struct {
	files    *vfstest.Mem
	home     string      // of a machine's disk: the folder in the paths of files, wherever the disk is mounted now
	serial   int         // of a machine's disk: tells the disk from all others, also from its clones
	noInodes atomic.Bool // the file system reports that its inodes are used up
	instant  bool        // a sync takes no time, so that none is under way when the clock skips

	mu      sync.Mutex
	slow    time.Duration         // added to each sync
	hanging chan struct{}         // closed when the disk responds again; nil: it responds
	trap    func(vfstest.Op) bool // see hangAt
	broken  func(vfstest.Op) bool // see breakAt
	filled  bool                  // see leaveFree
	rate    int                   // see limit; 0: none
	idle    time.Time             // when all transfers so far will have ended
	dirty   map[string]int        // with a rate: the bytes of each file that are only in the page cache
	cached  sync.Map              // with a rate: for each range that was read, the time from which the page cache has it

	badSectors []func(vfstest.Op) error
}

// diskSize is the capacity of a disk, in bytes.
const diskSize = 1 << 40

func newDisk() *disk { return &disk{files: vfstest.NewMem(diskSize)} }

// fs returns the file system for a datanode.
func (d *disk) fs() vfs.FS {
	files := vfstest.NewFault(withInodes{d.files, &d.noInodes}, func(op vfstest.Op) error {
		d.mu.Lock()
		if d.trap != nil && d.hanging == nil && d.trap(op) {
			d.trap, d.hanging = nil, make(chan struct{})
		}
		slow, hanging, broken, badSectors := d.slow, d.hanging, d.broken, d.badSectors
		d.mu.Unlock()
		if broken != nil && broken(op) {
			return syscall.EIO
		}
		for _, sector := range badSectors {
			if err := sector(op); err != nil {
				return err
			}
		}
		if hanging != nil && op.Kind != vfstest.OpClose {
			<-hanging
		}
		if n := d.writtenOut(op); op.Kind == vfstest.OpSync && !d.instant {
			time.Sleep(syncTime + slow + d.transfer(n))
		} else if n > 0 {
			time.Sleep(d.transfer(n))
		}
		return nil
	})
	files.AfterRead(func(op vfstest.Op) { time.Sleep(d.readTime(op)) })
	return files
}

// withInodes is a file system that can report a lack of inodes.
type withInodes struct {
	vfs.FS
	usedUp *atomic.Bool
}

func (f withInodes) Usage(dir string) (vfs.Usage, error) {
	usage, err := f.FS.Usage(dir)
	usage.NoInodes = f.usedUp.Load()
	return usage, err
}

// breakAt makes the matching operations fail with an I/O error. nil repairs the disk.
func (d *disk) breakAt(matches func(vfstest.Op) bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.broken = matches
}

// limit sets the speed of the disk in bytes per second. Reads and syncs wait for all earlier transfers.
func (d *disk) limit(rate int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.rate, d.dirty = rate, map[string]int{}
}

// writtenOut keeps track of the page cache, and returns how many bytes an operation sends to the disk.
func (d *disk) writtenOut(op vfstest.Op) (n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.rate == 0 {
		return 0
	}
	switch op.Kind {
	case vfstest.OpWrite:
		d.dirty[op.Name] += len(op.Data)
	case vfstest.OpWriteOut:
		n = min(d.dirty[op.Name], 4<<20) // the step on a slow disk
	case vfstest.OpSync:
		n = d.dirty[op.Name]
	}
	d.dirty[op.Name] -= n
	return n
}

// readTime returns how long a read takes. As with a page cache, a repeated read only waits for the first one.
func (d *disk) readTime(op vfstest.Op) time.Duration {
	name := fmt.Sprint(op.Name, op.Off, len(op.Data))
	if ready, ok := d.cached.Load(name); ok {
		return time.Until(ready.(time.Time))
	}
	wait := d.transfer(len(op.Data))
	if wait > 0 {
		d.cached.Store(name, time.Now().Add(wait))
	}
	return wait
}

// transfer queues n bytes, and returns the time until the disk has transferred them.
func (d *disk) transfer(n int) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.rate == 0 {
		return 0
	}
	wait := max(time.Until(d.idle), 0) + time.Duration(n)*time.Second/time.Duration(d.rate)
	d.idle = time.Now().Add(wait)
	return wait
}

// afterPowerLoss returns a copy that has what was synced, and a random part of the rest.
func (d *disk) afterPowerLoss(seed uint64) *disk {
	return &disk{files: d.files.Crash(rand.New(rand.NewPCG(seed, 0))), filled: d.filled, instant: d.instant,
		badSectors: d.badSectors, home: d.home, serial: d.serial}
}

// breakSector makes the sector with a byte of a file unreadable.
func (d *disk) breakSector(file string, offset int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.badSectors = append(d.badSectors, vfstest.BadSector(file, offset))
}

func (d *disk) slowDown(by time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.slow = by
}

func (d *disk) hang() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.hanging == nil {
		d.hanging = make(chan struct{})
	}
}

// hangAt makes the disk hang before the first operation for which trap returns true.
func (d *disk) hangAt(trap func(vfstest.Op) bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.trap = trap
}

// leaveFree makes the disk so small that only this many bytes are free.
func (d *disk) leaveFree(bytes int64) {
	usage, _ := d.files.Usage("/") // the root always exists
	d.files.SetCapacity(int64(usage.Capacity-usage.Free) + bytes)
	d.filled = true
}

// heal ends all faults of the disk.
func (d *disk) heal() {
	if d.filled {
		d.files.SetCapacity(diskSize)
		d.filled = false
	}
	d.resume()
}

// resume makes a slow or hanging disk respond again.
func (d *disk) resume() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.hanging != nil {
		close(d.hanging)
	}
	d.slow, d.rate, d.hanging = 0, 0, nil
}
