package store

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/internal/memory"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// Options of a Set. DefaultOptions returns the defaults.
type Options struct {
	// MinFree is how many bytes of each disk blocks may not use, so that deletions and
	// checkpoints always have space. MetadataReserve is the part of it that om needs if it shares the disk.
	// Small disks keep less, see package diskspace.
	MinFree, MetadataReserve uint64
	// RunMemory is how many bytes may wait in memory, so that concurrent blocks are stored in long runs.
	RunMemory int64
	// ResponseMemory is how many bytes of responses may wait for slow readers or for a disk.
	ResponseMemory int64
	// IndexMemory is the size in bytes of the cache for the indexes of closed containers.
	IndexMemory int64
	// IsFenced reports whether om is known to have fenced a container. Repairs then copy only blocks that om lists, so
	// a compaction may forget the deleted ones.
	IsFenced func(ctx context.Context, container uint64) bool
	// Idle is how long an uncommitted block is kept after its last write.
	Idle time.Duration
	// ClosingIdle is the same for a container that is closing, because unfinished blocks
	// delay that.
	ClosingIdle time.Duration
	// Quarantine is how long blocks are kept that om does not know.
	Quarantine time.Duration
	// ClientsFirst limits background work to 40 % of the time of a disk that clients use.
	ClientsFirst bool
	// Now is the clock for these times.
	Now func() time.Time
	// Check defines when a disk is isolated.
	Check Check
	Log   zerolog.Logger
	// OnSync is called after every sync with its duration and the number of commits it
	// made durable. It must be quick.
	OnSync func(took time.Duration, commits int)
	// OnChange is called after a container was created, removed, or changed its state. It
	// must not block or call the Set.
	OnChange func()
	// OnCreate is called likewise after a write has created a log.
	OnCreate func(LogID)
	// OnCheck is called after every check of a disk.
	OnCheck func(dir string, took time.Duration, err error)
	// OnBadBlock is called each time a stored block cannot be read or fails its checksums.
	// It must not block or call the Set.
	OnBadBlock func(id *commonpb.BlockID, why error)
}

// DefaultOptions returns options for a real disk.
func DefaultOptions() Options {
	return Options{
		MinFree: diskspace.Defaults().DatanodeReserve, MetadataReserve: diskspace.Defaults().MetadataReserve,
		Idle: 10 * time.Minute, ClosingIdle: 30 * time.Second, Quarantine: 7 * 24 * time.Hour,
		Now: time.Now, Check: conf.WithDefaults(Check{}), Log: zerolog.Nop(),
		ResponseMemory: memory.Ample.Responses(),
		IndexMemory:    memory.Ample.Indexes(),
		IsFenced:       func(context.Context, uint64) bool { return false },
		OnSync:         func(time.Duration, int) {},
		OnChange:       func() {},
		OnCreate:       func(LogID) {},
		OnCheck:        func(string, time.Duration, error) {},
		OnBadBlock:     func(*commonpb.BlockID, error) {},
	}
}

func (o *Options) reportBadBlock(container, local uint64, why error) {
	o.Log.Warn().Err(why).Uint64("container", container).Uint64("block", local).Msg("stored block is bad")
	o.OnBadBlock(&commonpb.BlockID{Container: container, Local: local}, why)
}

// Set manages all containers of a datanode. It is safe for concurrent use.
type Set struct {
	keepQuarantine atomic.Bool               // see KeepQuarantine
	draining       atomic.Bool               // see Drain
	drainProgress  atomic.Pointer[time.Time] // see DrainProgress
	writes         atomic.Int64              // calls of Write in progress

	opt   Options
	disks []*disk
	pages pageCache
	clock *atomic.Uint64 // counts changes; shared with the containers

	checkSoon        chan struct{} // receives when the disks should be checked
	picking          sync.Mutex    // held while a disk is picked; taken before mu
	seenShardNumbers sync.Map      // its keys are the LogID.Shard of all logs so far

	mu                 sync.RWMutex
	locked             map[uint64]chan struct{} // ids that are being created or removed; closed when done
	byID               map[LogID]*container
	tombstones         map[LogID]bool       // ids that must not be created: removed, or closed before they were here
	building           map[LogID]*container // replicas that are being created by a repair
	spares             map[LogID][]*disk    // disks with an unused second log of a container
	fullReportNeededAt uint64               // the clock when a container was last removed, or a disk failed
	closed             bool
}

// Open loads the containers of all disks. A disk that fails is isolated, that is, taken out of use. Open returns an
// error if no disk works.
func Open(disks []Disk, opt Options) (*Set, error) {
	s := &Set{
		opt: opt, clock: new(atomic.Uint64), checkSoon: make(chan struct{}, 1), pages: newPageCache(opt.IndexMemory),
		locked: map[uint64]chan struct{}{}, byID: map[LogID]*container{}, tombstones: map[LogID]bool{},
		building: map[LogID]*container{}, spares: map[LogID][]*disk{},
	}
	// The clock counts changes. It begins at 1, because Reports takes 0 as a request for all containers.
	s.clock.Store(1)
	for _, config := range disks {
		onFailure := func(err error) { s.diskFailed(config.Dir, err) }
		s.disks = append(s.disks, newDisk(config, opt, len(disks), s.checkSoon, onFailure))
	}

	// Watching for disks that hang is normally the caller's job, but the caller does not have the Set yet.
	stopWatching := ticks.Start(max(opt.Check.Timeout/4, time.Millisecond), s.IsolateHanging)
	defer stopWatching()
	if opened, err := s.openAllDisks(); opened == 0 {
		return nil, errors.Join(err, s.Close(context.Background()))
	}

	// After a disk has failed and come back, a container can be on two disks, with one copy set aside as a spare. If
	// the spare is the only copy that we have found, put it back into use.
	s.restoreSpares()
	// A returning disk can also bring back a container that was removed meanwhile. It must not accept new blocks.
	s.closeReappeared()
	return s, nil
}

// openAllDisks loads the containers of each disk, and returns how many disks it could load. If none works, or the
// process runs out of file descriptors, it returns 0 and the reason.
func (s *Set) openAllDisks() (int, error) {
	opened := 0
	lastErr := errors.New("none is configured") // stays only if the list of disks is empty
	for _, disk := range s.disks {
		err := disk.isolationErr() // set if the disk was already known to have failed
		if err == nil {
			err = disk.do(context.Background(), func() error { return s.openDisk(disk) })
		}
		if lacksDescriptors(err) { // the disk is fine, and going on would make its containers look lost
			return 0, err
		}
		if err != nil {
			disk.refuseWrites(err)
			lastErr = err
			continue
		}

		opened++
		if disk.ReadOnly { // it still counts, because its containers can be read
			disk.refuseWrites(syscall.EROFS)
		}
	}
	if opened == 0 {
		return 0, ozerr.Wrap(ozerr.DiskFailed, lastErr, "no usable disk")
	}
	return opened, nil
}

// refuseWrites isolates a disk that still responds. It takes no more writes until the next start, but can serve reads.
func (d *disk) refuseWrites(cause error) { d.isolate(cause, diskResponds) }

// diskFailed makes the next report a full one, in which the containers of the failed disk
// are unhealthy.
func (s *Set) diskFailed(dir string, err error) {
	s.opt.Log.Error().Err(err).Str("dir", dir).Msg("disk isolated")
	s.mu.Lock()
	s.fullReportNeededAt = s.clock.Add(1)
	s.mu.Unlock()
	s.opt.OnChange()
}

// Close writes checkpoints and closes all files. It returns when that is done or ctx ends.
// It does not wait for a disk that is known to hang.
func (s *Set) Close(ctx context.Context) error {
	s.mu.Lock()
	all := s.byID
	s.byID = map[LogID]*container{}
	s.closed = true
	s.mu.Unlock()
	return s.eachDisk(func(d *disk) error {
		if err := d.hangErr(); err != nil {
			return err
		}
		// d.do runs stopAll in a goroutine, so that we can give up if the disk begins to hang.
		err := d.do(ctx, func() error { return stopAll(ctx, d, all) })
		// Goroutines of earlier requests may still be using the disk, whether or not stopAll has succeeded.
		return cmp.Or(err, d.waitIdle(ctx))
	})
}

// eachDisk calls f for all disks at the same time and returns the errors.
func (s *Set) eachDisk(f func(*disk) error) error {
	errs := make([]error, len(s.disks))
	var wg sync.WaitGroup
	for i, d := range s.disks {
		wg.Go(func() { errs[i] = f(d) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

func stopAll(ctx context.Context, d *disk, all map[LogID]*container) error {
	var errs []error
	for _, c := range all {
		if c.disk == d {
			errs = append(errs, c.stop(ctx))
		}
	}
	return errors.Join(errs...)
}

// lockID waits for the exclusive right to create or remove a container, until release is called.
func (s *Set) lockID(ctx context.Context, id uint64) (release func(), err error) {
	done := make(chan struct{})
	for {
		s.mu.Lock()
		other := s.locked[id]
		if other == nil {
			s.locked[id] = done
			s.mu.Unlock()
			return func() {
				s.mu.Lock()
				defer s.mu.Unlock()
				delete(s.locked, id)
				close(done)
			}, nil
		}
		s.mu.Unlock()
		select {
		case <-other:
		case <-ctx.Done():
			return nil, ozerr.Wrap(ozerr.Timeout, ctx.Err(), "waiting for container %d", id)
		}
	}
}

var errStopping = ozerr.New(ozerr.Unavailable, "the datanode is stopping")

func (s *Set) find(id LogID) (*container, error) { return s.search(id, withoutNewLogs) }

// findIncludingUnfinished is like find, but includes replicas that are being created.
func (s *Set) findIncludingUnfinished(id LogID) (*container, error) { return s.search(id, withNewLogs) }

// search returns the container of a log. With building, it also finds a log that a repair is still creating.
func (s *Set) search(id LogID, building bool) (*container, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	c := s.byID[id]
	if c == nil && building {
		c = s.building[id]
	}
	switch {
	case s.closed:
		return nil, errStopping
	case c == nil:
		return nil, ozerr.New(ozerr.ContainerNotFound, "%v", id)
	}
	return c, nil
}

// findResponding is like find, but fails if the disk of the container is known to hang.
func (s *Set) findResponding(id LogID) (*container, error) {
	c, err := s.find(id)
	if err == nil {
		err = c.disk.hangErr()
	}
	return c, err
}

// List returns a page of the committed blocks of a container.
func (s *Set) List(ctx context.Context, req *dnpb.ListBlocksRequest) (*dnpb.ListBlocksResponse, error) {
	c, err := s.find(LogID{req.GetContainer(), dnpb.Shard(req.GetShard())})
	if err != nil {
		return nil, err
	}
	limit := pageSize(req)
	// One row more than the limit shows whether another page follows.
	rows, err := c.selectRows(ctx, req.GetAfterLocal(), math.MaxUint64, limit+1, c.isLive)
	if errors.Is(err, errReplaced) {
		return s.List(ctx, req) // from the log that has replaced c
	} else if err != nil {
		return nil, err
	}
	resp := &dnpb.ListBlocksResponse{Truncated: len(rows) > limit}
	for _, r := range rows[:min(len(rows), limit)] {
		resp.Blocks = append(resp.Blocks, &dnpb.StoredBlock{Local: r.blockID, Length: uint64(r.length), Crc32C: r.crc})
	}
	return resp, nil
}

// pageSize returns how many blocks the response to req may have.
func pageSize(req *dnpb.ListBlocksRequest) int {
	const defaultSize = 1000
	const maxSize = 100_000
	return int(min(cmp.Or(req.GetLimit(), defaultSize), maxSize))
}

// containers returns all containers, ordered by id.
func (s *Set) containers() []*container {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.SortedFunc(maps.Values(s.byID), func(a, b *container) int {
		return cmp.Or(cmp.Compare(a.id, b.id), cmp.Compare(a.name.Shard, b.name.Shard))
	})
}
