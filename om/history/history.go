// Package history does the background work for the undo windows, snapshots and forks of buckets. It runs on
// the leader: it expires past versions, shrinks the windows when space is short, takes scheduled snapshots
// and copies forks. All its progress is in the tables, so the next leader continues. The rules are in om/state.
package history

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/truetime"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// A round reads the histories of all buckets, including deleted buckets, of which test jobs can
	// leave thousands. For every bucketsPerStep histories, up to maxSteps times, the pause between
	// rounds grows by one interval and the work per bucket grows by one page.
	bucketsPerStep, maxSteps = 1000, 30
)

// Config of the history. internal/conf/settings.go describes the settings.
type Config struct {
	Window    time.Duration `conf:"mini.om.undo.window"`
	Unwatched []string      `conf:"mini.om.mass.change.ignore"`
	// WindowIsDefault says that nobody has chosen Window, which then never shortens the window of the store.
	WindowIsDefault bool
}

// Log is the replicated log with its tables, see raftnode.Node.
type Log interface {
	Leading() (term uint64, ok bool)
	View(read func(*table.Txn) error) error
	Change(ctx context.Context, req *ompb.Request) (*ompb.Response, error)
}

// Clock is the clock of om.
type Clock interface {
	Now() truetime.Reading
	Good() bool // while it is false, nothing is deleted because of its date
}

// Service does the background work. Configure, Shortage, Held, HasExamined, Evictable, OwnBytes and PastBytes are
// safe for concurrent use.
type Service struct {
	cfg       Config
	log       zerolog.Logger
	node      Log
	clock     Clock
	freeSpace func() Space
	metrics   *metrics

	steps     int                // of the last round, see bucketsPerStep
	resting   int                // intervals until the next round
	ledgers   map[uint64]*ledger // by bucket
	shortage  atomic.Pointer[shortage]
	held      atomic.Pointer[[]string] // see Held
	pastBytes atomic.Pointer[uint64]   // see PastBytes
	examined  atomic.Uint64            // see HasExamined

	sharing   sharing
	shared    atomic.Pointer[map[uint64]measured] // the result of the last complete measurement, see OwnBytes
	evictable atomic.Uint64                       // see Evictable

	watched     map[uint64]*watched      // by bucket
	massChanges atomic.Pointer[[]string] // see MassChanges
}

// New returns a Service. freeSpace returns the free space.
func New(cfg Config, log zerolog.Logger, node Log, clock Clock, freeSpace func() Space,
	r prometheus.Registerer) *Service {
	return &Service{
		cfg: cfg, log: log, node: node, clock: clock, freeSpace: freeSpace, metrics: newMetrics(r, node),
		ledgers: map[uint64]*ledger{},
	}
}

// Batch does one round of the background work, and reports whether there is more to do at once. The leader calls it at
// each interval.
func (s *Service) Batch(ctx context.Context) (more bool, err error) {
	// A round reads all histories. So with thousands of buckets, s.steps intervals are skipped after each round, unless
	// the store is about to be full. s.resting counts them down.
	if s.resting > 0 && !s.freeSpace().endsSoon() {
		s.resting--
		return false, s.Configure(ctx)
	}
	if more, err = s.Round(ctx); !more {
		s.resting = s.steps
	}
	return more, err
}

// Configure writes this om's setting for the store's undo window to the raft log, unless the metadata already has that
// value.
func (s *Service) Configure(ctx context.Context) error {
	var all *ompb.ClusterHistory
	err := s.node.View(func(tx *table.Txn) error {
		all = table.ClusterHistory.Get(tx, nil)
		return nil
	})
	if err != nil {
		return err
	}
	want := &ompb.ConfigureHistory{DefaultWindowNs: int64(s.cfg.Window)}
	stored := all.GetDefaultWindowNs()
	// An om that merely lacks the setting must not erase the history that another om was told to keep.
	defaultWouldShorten := s.cfg.WindowIsDefault && stored > want.DefaultWindowNs
	if stored == want.DefaultWindowNs || defaultWouldShorten {
		return nil
	}
	_, err = s.node.Change(ctx, ompb.New(want))
	return err
}

// bucket is the history of a bucket at the beginning of a round.
type bucket struct {
	*ompb.BucketHistory
	id          uint64
	nextRemoval uint64 // raft index of the oldest removal that may expire; 0: there is none
	expiredUpTo uint64 // removals up to this raft index have left the window

	// These fields are set only if the bucket has past versions.
	firstRecent uint64 // raft index of the first removal of the last day within the window; 0: there is none
	path        string // such as /s3v/photos
	quota       uint64 // in bytes, see state.SpaceQuota
	unprotected uint64 // see byUnprotected
	disposable  bool   // it is a fork with an expiry, and younger than a day
}

func (b bucket) ref() *ompb.BucketRef { return &ompb.BucketRef{Volume: b.Volume, Bucket: b.Bucket} }

// hasTimedSnapshots reports whether snapshots of the bucket have to be taken or deleted as time passes.
func (b bucket) hasTimedSnapshots() bool {
	if b.Deleted != nil {
		return false
	}
	return b.Schedule != nil || b.ExpiringSnapshots > 0
}

func (s *Service) maySchedule(a agenda) bool { return !a.paused && s.clock.Good() }

// agenda is what a round has to do.
type agenda struct {
	space              Space
	buckets            []bucket
	applied            uint64
	dayAgo             uint64 // raft index a day ago; 0: unknown
	oldUpTo            uint64 // versions written up to this raft index may be older than a day; 0: unknown
	paused             bool   // om's disk has no space for forks and scheduled snapshots
	restored           bool   // the store is paused after a restore, so nothing expires by its age
	pointsInTimeBefore int64  // the points in time before this time expire; 0: none do
}

// Round does a few pages of each kind of work for each bucket, so that no bucket waits for another, and
// reports whether there is more to do at once. If it fails for one bucket, it continues with the others.
func (s *Service) Round(ctx context.Context) (more bool, err error) {
	if err := s.Configure(ctx); err != nil {
		return false, err
	}
	var a agenda
	err = s.node.View(func(tx *table.Txn) error {
		a = s.readAgenda(tx)
		return tx.Err()
	})
	if err != nil {
		return false, err
	}
	a.space = s.freeSpace()
	a.paused = a.space.MetadataFull || a.restored
	s.noteBuckets(a.buckets)
	var errs []error
	// note collects the results of each kind of work. Work that has failed is not repeated at once.
	note := func(again bool, err error) {
		if again && err == nil {
			more = true
		}
		errs = append(errs, err)
	}
	note(s.shrink(ctx, a))
	// Nothing more can be evicted up to this raft index. Only now may a full store refuse the writers that wait.
	if !more {
		s.examined.Store(a.applied)
	}
	note(s.watch(ctx, a))
	for _, b := range a.buckets {
		hasDueVersions := b.nextRemoval != 0 && b.nextRemoval <= b.expiredUpTo
		if hasDueVersions && !a.restored {
			note(s.pages(ctx, b, s.expireDue))
		}
		if b.Copying {
			note(s.pages(ctx, b, s.copyFork))
		}
		if s.hasExpired(b) && !a.paused {
			note(s.pages(ctx, b, s.deleteFork))
		}
		if b.hasTimedSnapshots() && s.maySchedule(a) {
			note(false, s.schedule(ctx, b))
		}
	}
	if a.pointsInTimeBefore != 0 && !a.restored {
		// Only the next round can tell whether further pages are due.
		note(true, s.expirePointsInTime(ctx, a.pointsInTimeBefore))
	}
	return more, errors.Join(errs...)
}

// noteBuckets updates what depends on the list of buckets: the metrics, the cached total for PastBytes, and the size of
// rounds. It also forgets the eviction progress (the ledger) of histories that are gone. buckets are sorted by id.
func (s *Service) noteBuckets(buckets []bucket) {
	totalBytes := s.metrics.setTotals(buckets, s.OwnBytes)
	if len(buckets) >= bucketsPerStep { // too many for PastBytes to add up at each call
		s.pastBytes.Store(new(uint64(totalBytes)))
	} else {
		s.pastBytes.Store(nil)
	}
	maps.DeleteFunc(s.ledgers, func(id uint64, _ *ledger) bool {
		_, exists := slices.BinarySearchFunc(buckets, id,
			func(b bucket, id uint64) int { return cmp.Compare(b.id, id) })
		return !exists
	})
	s.steps = min(len(buckets)/bucketsPerStep, maxSteps)
}

// PastBytes returns the OwnBytes of all histories. If there are many buckets, the value is cached from the last round.
func (s *Service) PastBytes(tx *table.Txn) (sum uint64) {
	if counted := s.pastBytes.Load(); counted != nil {
		return *counted
	}
	for row, h := range table.Histories.Scan(tx, nil, nil) {
		sum += s.OwnBytes(binary.BigEndian.Uint64(row), h.Bytes)
	}
	return sum
}

// readAgenda reads the histories of all buckets, and computes the raft indexes up to which past versions may expire or
// be evicted in this round.
func (s *Service) readAgenda(tx *table.Txn) agenda {
	all := table.ClusterHistory.Get(tx, nil)
	ends := s.windowEnds(tx)
	a := agenda{applied: tx.Index(), dayAgo: ends.index(state.Guarded)}
	longest := max(s.cfg.Window, state.Guarded)
	// There are two indexes for "a day ago", because the clock is uncertain. a.dayAgo allows eviction, and so uses the
	// earliest possible time. a.oldUpTo protects versions, and so uses the latest.
	oldNs := s.clock.Now().Latest.Add(-state.Guarded).UnixNano()
	a.oldUpTo = state.IndexAt(tx, oldNs)
	a.restored = state.Paused(tx)
	for row, h := range table.Histories.Scan(tx, nil, nil) {
		window := state.Window(all, h)
		b := bucket{BucketHistory: h, id: binary.BigEndian.Uint64(row), expiredUpTo: ends.index(window)}
		if h.Objects > 0 {
			b.nextRemoval = state.NextRemoval(tx, b.id, h.SweptTo)
			// firstRecent is the first removal that is both younger than a day and inside the undo window.
			b.firstRecent = b.nextRemoval
			if old := max(a.dayAgo, b.expiredUpTo); b.nextRemoval != 0 && b.nextRemoval <= old {
				b.firstRecent = state.NextRemoval(tx, b.id, table.RemovalKey(b.id, old+1, 0))
			}
			info := state.BucketOf(tx, h)
			b.path = state.BucketPath(info)
			b.quota = state.SpaceQuota(tx, info)
			isYoungFork := h.ExpiresNs != 0 && info.CreatedNs > oldNs
			b.disposable = isYoungFork && s.clock.Good()
		}
		a.buckets = append(a.buckets, b)
		longest = max(longest, window)
	}
	// The rows that map times to raft indexes must outlive the longest window.
	a.pointsInTimeBefore = ends.pointsInTime(longest)
	return a
}

// pages calls page as often as one round allows for a bucket, and reports whether more work remains.
func (s *Service) pages(ctx context.Context, b bucket,
	page func(context.Context, bucket) (bool, error)) (more bool, err error) {
	for range 1 + s.steps {
		if more, err = page(ctx, b); !more || err != nil {
			break
		}
	}
	return more, err
}
