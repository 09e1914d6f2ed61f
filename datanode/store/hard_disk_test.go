package store_test

import (
	"context"
	"flag"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

const (
	mib      = 1 << 20
	diskRate = 200 // MB/s
	seek     = 8 * time.Millisecond
)

// hardDisk is a Set on a simulated hard disk with one head. Only a gap of up to 128 KiB in the same log is passed
// without a seek. Nothing is reordered, and only the prefetches of the last two seconds are cached. A write is waited
// for only by the next sync.
type hardDisk struct {
	*store.Set
	mu   sync.Mutex
	name string
	at   int64
	idle time.Time // when all accesses so far have ended

	cached map[time.Time]vfstest.Op // prefetches, by their end
	copied atomic.Int64             // MiB that other disks have read
}

func newHardDisk(t *testing.T, runMemory int64) *hardDisk {
	d := &hardDisk{cached: map[time.Time]vfstest.Op{}}
	files := vfstest.NewFault(vfstest.NewMem(0), func(op vfstest.Op) error {
		switch op.Kind {
		case vfstest.OpWrite:
			d.access(op)
		case vfstest.OpSync, vfstest.OpPrefetch:
			time.Sleep(d.access(op))
		}
		return nil
	})
	files.AfterRead(func(op vfstest.Op) { time.Sleep(d.access(op)) })
	opt := store.DefaultOptions()
	opt.MinFree, opt.ClientsFirst, opt.RunMemory = 0, true, runMemory
	var err error
	d.Set, err = store.Open([]store.Disk{{Dir: "/d1", FS: files}}, opt)
	must(t, err)
	t.Cleanup(func() { must(t, d.Close(ctx)) })
	return d
}

// access queues an operation, and returns the time until it has ended.
func (d *hardDisk) access(op vfstest.Op) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := op.Len + int64(len(op.Data))
	for end, c := range d.cached {
		if age := time.Since(end); op.Kind == vfstest.OpRead && age >= 0 && age < 2*time.Second &&
			op.Name == c.Name && op.Off >= c.Off && op.Off+n <= c.Off+c.Len {
			return 0
		}
	}
	wait := max(time.Until(d.idle), 0) + time.Duration(n)*time.Microsecond/diskRate
	if n > 0 {
		if op.Name != d.name || op.Off < d.at-128<<10 || op.Off > d.at+128<<10 {
			wait += seek
		}
		d.name, d.at = op.Name, op.Off+n
	}
	d.idle = time.Now().Add(wait)
	if op.Kind == vfstest.OpPrefetch {
		d.cached[d.idle] = op
	}
	return wait
}

// largeBlock is the content of all blocks here: the same MiB again and again.
func largeBlock(local uint64, mibs int) store.Block {
	b, sum := store.Block{Local: local, Length: uint64(mibs) * mib}, crc32c.Sum(pool[:mib])
	for range mibs {
		b.CRC = crc32c.Combine(b.CRC, sum, mib)
	}
	return b
}

// upload writes blocks 1 to n of a container like clients of equal speed.
func (d *hardDisk) upload(t *testing.T, container, n uint64, mibs int) {
	whole := largeBlock(0, mibs)
	for i := range mibs {
		for local := uint64(1); local <= n; local++ {
			req := chunkReq(block(container, local), i*mib, pool[:mib])
			if i == mibs-1 {
				req.Commit, req.BlockLength, req.BlockCrc32C = true, whole.Length, whole.CRC
			}
			must(t, d.Write(ctx, req, pool[:mib]))
		}
	}
	must(t, d.CloseContainer(ctx, container))
}

// abandon begins uploads that never end. They must not keep the memory for runs.
func (d *hardDisk) abandon(t *testing.T) {
	for local := uint64(1); local <= 40; local++ {
		must(t, d.Write(ctx, chunkReq(block(9, local), 0, pool[:mib]), pool[:mib]))
	}
	must(t, d.Maintain(ctx, time.Now().Add(time.Hour)))
}

func (d *hardDisk) readMiB(id *commonpb.BlockID, off uint64, background bool) ([]byte, error) {
	_, data, err := read(ctx, d.Set, &dnpb.ReadRequest{Block: id, Offset: off, Length: mib, Background: background})
	return data, err
}

func rateSince(began time.Time, mibs int64) int64 {
	return mibs * mib / time.Since(began).Microseconds()
}

// One of eight concurrent uploads is read at 150 MB/s or more. That is also the rate at which the weekly scrub of 20 TB
// takes 22 % of the disk's time.
func TestHardDiskReadsConcurrentUploads(t *testing.T) {
	testenv.Medium(t)
	for _, runMemory := range []int64{0, 56 * mib} {
		synctest.Test(t, func(t *testing.T) {
			d := newHardDisk(t, runMemory)
			if runMemory > 0 {
				d.abandon(t)
			}
			d.upload(t, 1, 8, 16)
			began := time.Now()
			for off := uint64(0); off < 16*mib; off += mib {
				_, err := d.readMiB(block(1, 3), off, false)
				must(t, err)
			}
			get := rateSince(began, 16)
			time.Sleep(time.Minute) // the client is forgotten
			began = time.Now()
			must(t, d.Scrubber("/d1", unbounded).Pass(ctx))
			scrub := rateSince(began, 8*16)
			t.Logf("with %d MiB for runs: GET %d MB/s, scrub %d MB/s", runMemory/mib, get, scrub)
			if get >= 150 != (runMemory > 0) {
				t.Errorf("GET: got %v MB/s with %v MiB for runs, want at least 150 exactly if there are runs",
					get, runMemory/mib)
			}
			if scrub < 150 {
				t.Errorf("scrub: got %v MB/s, want at least 150", scrub)
			}
		})
	}
}

var rebuildSeconds = flag.Int("rebuild.seconds", 1, "for which TestHardDiskIsRebuilt measures beside a client")

// A rebuild copies two containers from one hard disk to another, four blocks of each at a time, as a datanode does.
func TestHardDiskIsRebuilt(t *testing.T) {
	testenv.Long(t)
	synctest.Test(t, func(t *testing.T) {
		const containers, blocks = 2, 4
		mibs := 8 * (*rebuildSeconds + 2)
		from := newHardDisk(t, 256*mib)
		for c := uint64(1); c <= containers; c++ {
			from.upload(t, c, blocks, mibs)
		}
		from.upload(t, 9, 1, mibs) // for the client
		rebuild := func() (percent int64) {
			began := time.Now()
			to := newHardDisk(t, 256*mib)
			var all sync.WaitGroup
			for c := uint64(1); c <= containers; c++ {
				all.Go(func() { to.copyFrom(t, from, c, blocks, mibs) })
			}
			all.Wait()
			return 100 * rateSince(began, int64(containers*blocks*mibs)) / diskRate
		}
		var got atomic.Int64
		client := func(running context.Context) {
			for ; running.Err() == nil; got.Add(1) {
				if _, err := from.readMiB(block(9, 1), uint64(got.Load()%int64(mibs))*mib, false); err != nil {
					t.Error(err)
					return
				}
			}
		}
		time.Sleep(time.Minute) // the clients that have written are forgotten
		alone := rebuild()
		second, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		client(second)
		usual := got.Swap(0) * mib / 1e6
		running, stop := context.WithCancel(ctx)
		var reading sync.WaitGroup
		time.Sleep(time.Second - time.Duration(time.Now().Nanosecond()))
		reading.Go(func() { client(running) })
		reading.Go(func() { rebuild() })
		time.Sleep(time.Second - 1) // the first turn also reads the manifests, and fills the cache for the next
		began := time.Now()
		got.Store(0)
		from.copied.Store(0)
		time.Sleep(time.Duration(*rebuildSeconds) * time.Second)
		beside, kept := 100*rateSince(began, from.copied.Load())/diskRate, 100*rateSince(began, got.Load())/usual
		stop()
		reading.Wait()
		t.Logf("of the disk's rate, a rebuild has %d %%; beside a client %d %%, which keeps %d %% of its %d MB/s",
			alone, beside, kept, usual)
		switch { // in a single second, one run more or less is 4 %
		case alone < 70:
			t.Errorf("a rebuild alone has %d %%, want at least 70", alone)
		case beside < 24:
			t.Errorf("a rebuild beside a client has %d %%, want at least 24", beside)
		case kept < 45:
			t.Errorf("the client keeps %d %%, want at least 45", kept)
		}
	})
}

func (d *hardDisk) copyFrom(t *testing.T, from *hardDisk, container, blocks uint64, mibs int) {
	repair, err := d.Repair(ctx, store.LogID{Container: container}, unbounded)
	if err != nil {
		t.Error(err)
		return
	}
	var all sync.WaitGroup
	for local := uint64(1); local <= blocks; local++ {
		all.Go(func() {
			if err := repair.Put(ctx, largeBlock(local, mibs), func(off uint64, _ int) ([]byte, error) {
				defer from.copied.Add(1)
				return from.readMiB(block(container, local), off, true)
			}); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	if err := repair.Finish(ctx); err != nil {
		t.Error(err)
	}
}
