package store

import (
	"cmp"
	"context"
	"path"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/internal/fairqueue"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/system/dirsize"
	"github.com/mini-ozone/mini-ozone/internal/system/diskprogress"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// Disk is a data directory on a disk.
type Disk struct {
	Dir string
	FS  vfs.FS
	// Mark is a file that Dir always has. If it is missing, the disk is not mounted. Empty
	// means no such file.
	Mark string
	// Failed is the reason why the disk is reported but not used; nil: it is used.
	Failed error
	// ReadOnly says that the file system refuses all writes. The containers are opened as they are, and the disk is
	// isolated from the beginning, so it is only read.
	ReadOnly bool
	// Watch is shared with the other users of the disk; nil: there are none.
	Watch *diskprogress.Watch

	Limit *dirsize.Limit // nil: the whole disk may be used
}

// disk is a disk of a Set. An operation on a disk may never return, so it runs in do, and only
// callers that need this disk wait for it.
type disk struct {
	Disk          // its FS is monitored
	unmonitoredFS vfs.FS
	reserves      diskspace.Settings
	buffers       *buffers // of responses to clients
	manifests     simplelru.LRUCache[manifestKey, format.Manifest]
	rebuilds      rebuilds // of indexes
	onFail        func(error)
	checkSoon     chan<- struct{} // receives when the disks should be checked

	reads      *fairqueue.Queue // see awaitRead
	syncWindow atomic.Int64     // bytes, see minWindow

	runMemory    int64         // its share of Options.RunMemory
	inRuns       atomic.Int64  // bytes of that in use
	borrowed     atomic.Uint64 // bytes that the running compaction or rewrite has written
	copyTurn     ticks.Mutex   // see takeTurn
	spareRecords sync.Pool     // for runs

	hung         chan struct{} // closed when the disk is known to hang
	lostLog      atomic.Bool   // a sync has found its log deleted, so Maintain looks up the other logs
	namesSeen    time.Time     // when Maintain has last looked up all logs
	maintaining  atomic.Bool
	checking     atomic.Bool
	checkFileMu  ticks.Mutex               // checks and probes use the same file
	speedFileMu  ticks.Mutex               // guards speedFile
	lastClient   atomic.Pointer[time.Time] // see yieldToClients; nil: none yet
	importing    chan struct{}             // semaphore, see importSteps
	lastPickedAt time.Time                 // for a new log; guarded by Set.picking

	mu          sync.Mutex
	failed      error // why the disk is isolated; nil: it is not
	hanging     bool  // isolated because it does not respond
	usage       vfs.Usage
	usageAt     time.Time   // time of usage, from which later reservations are subtracted
	query       *usageQuery // running; nil: none
	checkFailed []bool      // results of the last ones; true: failed

	opsMu        sync.Mutex
	ops          map[uint64]time.Time // running operations by number, with their start
	opSeq        uint64
	load         load
	lastProgress time.Time     // end of the last operation that waited for the disk
	tasks        int           // running goroutines of start
	idle         chan struct{} // closed when there are none; nil: no caller waits

	scratch sync.Pool // of *[scratchSize]byte, for encoding records; idle containers hold none
}

// newDisk sets up the state of one of the datanode's diskCount disks. The disk sends on checkSoon when it needs a
// health check, and calls onFail when it is taken out of use.
func newDisk(config Disk, opt Options, diskCount int, checkSoon chan<- struct{}, onFail func(error)) *disk {
	d := &disk{
		Disk:     config,
		reserves: diskspace.Settings{DatanodeReserve: opt.MinFree, MetadataReserve: opt.MetadataReserve},

		// Each disk gets an equal share of the memory.
		buffers:   newBuffers(opt.ResponseMemory / int64(diskCount)),
		runMemory: opt.RunMemory / int64(diskCount),

		// Limits on concurrent work.
		reads:     fairqueue.New(maxReadBytesInFlight),
		importing: make(chan struct{}, importSteps),

		// Failure detection.
		failed:    config.Failed,
		onFail:    onFail,
		checkSoon: checkSoon,
		hung:      make(chan struct{}),
		ops:       map[uint64]time.Time{},
	}
	d.manifests, _ = lru.New[manifestKey, format.Manifest](maxManifests) // fails only for a size below 1
	// The limit on unsynced bytes starts small, and then adapts to the disk's speed.
	d.syncWindow.Store(firstWindow)

	// Monitor all file operations, so that we notice when the disk fails or hangs. If other components use the same
	// disk, config supplies a shared progress tracker.
	d.Watch = cmp.Or(config.Watch, new(diskprogress.Watch))
	d.unmonitoredFS = config.FS
	d.FS = monitored{config.FS, d}
	return d
}

func (d *disk) containersDir() string { return path.Join(d.Dir, "containers") }

// do runs f, which uses the disk, and waits for it until ctx ends or the disk is known to hang. Then f continues in the
// background, so it must not use memory that the caller reuses. do starts f even on a disk that hangs already, so
// callers check hangErr first.
func (d *disk) do(ctx context.Context, f func() error) error {
	done := make(chan error, 1)
	d.start(func() { done <- f() })
	select {
	case err := <-done:
		return err
	case <-d.hung:
		return d.hangErr()
	case <-ctx.Done():
		return ozerr.Wrap(ozerr.Timeout, ctx.Err(), "waiting for disk %s", d.Dir)
	}
}

// start runs f on a goroutine that waitIdle waits for.
func (d *disk) start(f func()) {
	d.opsMu.Lock()
	d.tasks++
	d.opsMu.Unlock()
	go func() {
		f()
		d.opsMu.Lock()
		defer d.opsMu.Unlock()
		d.tasks--
		if d.tasks == 0 && d.idle != nil {
			close(d.idle)
			d.idle = nil
		}
	}()
}

// waitIdle waits for the goroutines of the disk, unless it hangs.
func (d *disk) waitIdle(ctx context.Context) error {
	d.opsMu.Lock()
	if d.tasks == 0 {
		d.opsMu.Unlock()
		return nil
	}
	if d.idle == nil {
		d.idle = make(chan struct{})
	}
	idle := d.idle
	d.opsMu.Unlock()
	select {
	case <-idle:
		return nil
	case <-d.hung:
		return d.hangErr()
	case <-ctx.Done():
		return ozerr.Wrap(ozerr.Timeout, ctx.Err(), "waiting for disk %s", d.Dir)
	}
}
