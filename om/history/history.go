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
	// leave thousands. For every bucketsPerSkip histories, up to maxSkipsPerRound times, the pause between
	// rounds grows by one interval and the work per bucket grows by one page.
	bucketsPerSkip, maxSkipsPerRound = 500, 30

	// minBucketsToCacheTotal is the number of histories from which PastBytes no longer adds them up at each call.
	minBucketsToCacheTotal = 1000

	// oneDay is the age from which versions are protected from eviction, and the period that counts as recent.
	oneDay = state.Guarded
)

// Config of the history. internal/conf/settings.go describes the settings.
type Config struct {
	Window    time.Duration `conf:"mini.om.undo.window"`
	Unwatched []string      `conf:"mini.om.mass.change.ignore"`
	// WindowIsDefault says that nobody has chosen Window, which then never shortens the window of the store.
	WindowIsDefault bool

	// YoungIsThrowaway says that only versions older than a day are originals, and that ThrowawayBudget applies.
	YoungIsThrowaway   bool
	IgnoresMassChanges bool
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

// Service does the background work. Configure, Shortage, Held, HasExamined, Evictable, OwnBytes, PastBytes and
// LogEvictions are safe for concurrent use.
type Service struct {
	cfg       Config
	log       zerolog.Logger
	node      Log
	clock     Clock
	freeSpace func() Space
	metrics   *metrics

	skipsPerRound   int                          // of the last round, see bucketsPerSkip
	intervalsToSkip int                          // intervals until the next round
	evictions       map[uint64]*evictionProgress // by bucket
	freedInVain     uint64                       // see Space
	evictionLog     evictionLog
	finishedPlan    atomic.Pointer[plan]   // the last one that has left nothing to evict
	cachedPastBytes atomic.Pointer[uint64] // see PastBytes
	examinedUpTo    atomic.Uint64          // see HasExamined

	measuring       measurement
	lastMeasurement atomic.Pointer[map[uint64]measured] // the result of the last complete measurement, see OwnBytes
	charges         charges                             // of the last complete measurement

	detectors   map[uint64]*detector     // by bucket
	massChanges atomic.Pointer[[]string] // see MassChanges
}

// New returns a Service. freeSpace returns the free space.
func New(cfg Config, log zerolog.Logger, node Log, clock Clock, freeSpace func() Space,
	r prometheus.Registerer) *Service {
	s := &Service{
		cfg: cfg, log: log, node: node, clock: clock, freeSpace: freeSpace, metrics: newMetrics(r, node),
		evictions: map[uint64]*evictionProgress{}, evictionLog: evictionLog{unlogged: map[limit]evicted{}},
	}
	s.finishedPlan.Store(&plan{})
	return s
}

// Batch is the leader's periodic entry point for maintaining the buckets' histories (expiry, eviction, snapshots and
// forks). It calls Round if a round is due, and reports whether there is more to do at once.
//
// A round reads the history of every bucket. A store with thousands of buckets therefore skips some calls between
// rounds, unless it is about to run out of space.
func (s *Service) Batch(ctx context.Context) (more bool, err error) {
	if s.intervalsToSkip > 0 && !s.freeSpace().isAboutToRunOut() {
		s.intervalsToSkip--
		// A round begins by copying om's setting for the undo window into the metadata. That step is cheap, so it is
		// not skipped.
		return false, s.Configure(ctx)
	}

	more, err = s.Round(ctx)
	if !more {
		s.intervalsToSkip = s.skipsPerRound // 0 unless there are many buckets
	}
	return more, err
}

// Configure writes this om's setting for the store's undo window to the raft log, if the stored value differs. Only an
// explicit setting may shorten the window; the built-in default may not.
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
	id                 uint64
	oldestRemovalIndex uint64 // raft index of the oldest removal that may expire; 0: there is none
	windowStartIndex   uint64 // removals up to this raft index have left the window

	// These fields are set only if the bucket has past versions.
	firstRecentRemovalIndex uint64 // the first removal of the last day within the window; 0: there is none
	originalsBefore         uint64 // the versions that the bucket held just before this raft index are its originals
	path                    string // such as /s3v/photos
	quota                   uint64 // in bytes, see state.SpaceQuota; 0 if the history is negligible
	evictableBytes          uint64 // what eviction could free
	evictedBytes            uint64 // what eviction has freed
	chargedBytes            uint64 // what counts against the budgets
	isYoungExpiringFork     bool   // it is a fork with an expiry, and younger than a day
}

func (b bucket) ref() *ompb.BucketRef { return &ompb.BucketRef{Volume: b.Volume, Bucket: b.Bucket} }

// hasRemovalUpTo reports whether the bucket has a past version that may expire, and that was deleted or overwritten at
// or before a raft index.
func (b bucket) hasRemovalUpTo(index uint64) bool {
	return b.oldestRemovalIndex != 0 && b.oldestRemovalIndex <= index
}

// hasTimedSnapshots reports whether snapshots of the bucket have to be taken or deleted as time passes.
func (b bucket) hasTimedSnapshots() bool {
	if b.Deleted != nil {
		return false
	}
	return b.Schedule != nil || b.ExpiringSnapshots > 0
}

// roundState is the state of the store at the beginning of a round.
type roundState struct {
	space                Space
	buckets              []bucket
	appliedIndex         uint64
	dayAgoIndex          uint64 // raft index a day ago; 0: unknown
	lastOldWriteIndex    uint64 // versions written up to this raft index may be older than a day; 0: unknown
	knowsLifetimes       bool   // no version has lived longer than its dates say
	clockAwaitsPeer      bool   // see truetime.Reading.AwaitsPeer
	pausedAfterRestore   bool   // the store is paused after a restore, so nothing expires by its age
	pointsInTimeCutoffNs int64  // the points in time before this time expire; 0: none do
}

// Round does a few pages of each kind of background work for each bucket, so that no bucket waits for another. It
// reports whether there is more to do at once. If one piece of work fails, the others are still done.
func (s *Service) Round(ctx context.Context) (more bool, err error) {
	round, err := s.beginRound(ctx)
	if err != nil {
		return false, err
	}

	var outcome roundOutcome
	if !round.clockAwaitsPeer { // that lasts only a moment, in which writers wait
		outcome.add(s.evict(ctx, round))
	}

	outcome.add(s.detectMassChanges(ctx, round))
	for _, bkt := range round.buckets {
		s.maintainBucket(ctx, round, bkt, &outcome)
	}

	// Drop the points in time (rows that map times to raft indexes) that are too old for any undo. Like all expiry,
	// this waits while the store is paused after a restore from a backup.
	areAnyTooOld := round.pointsInTimeCutoffNs != 0 // beginRound sets a cutoff only if there is something to drop
	if areAnyTooOld && !round.pausedAfterRestore {
		const mayHaveMore = true // only the next round can tell
		outcome.add(mayHaveMore, s.expirePointsInTime(ctx, round.pointsInTimeCutoffNs))
	}
	return outcome.more, errors.Join(outcome.errs...)
}

// beginRound gathers the state of the store on which a round of background work bases its decisions.
func (s *Service) beginRound(ctx context.Context) (round roundState, err error) {
	// The round goes by the undo window that is stored in the metadata, so first update that from om's settings.
	if err := s.Configure(ctx); err != nil {
		return roundState{}, err
	}
	err = s.node.View(func(tx *table.Txn) error {
		round = s.readRoundState(tx)
		return tx.Err()
	})
	if err != nil {
		return roundState{}, err
	}
	round.space = s.freeSpace()
	round.space.isThrowaway = s.cfg.YoungIsThrowaway
	if round.space.Free > 0 || round.space.BeforeAbsence == nil {
		s.freedInVain = 0
	}
	round.space.freedInVain = s.freedInVain
	s.updateBucketStatistics(round.buckets)

	// A quota takes several lookups, and makes no difference to a negligible history, which most buckets have.
	err = s.node.View(func(tx *table.Txn) error {
		for i, bkt := range round.buckets {
			if bkt.chargedBytes > round.space.bucketBudget(0) {
				round.buckets[i].quota = state.SpaceQuota(tx, state.BucketOf(tx, bkt.BucketHistory))
			}
		}
		return tx.Err()
	})
	return round, err
}

// roundOutcome collects the results of all pieces of work in a round.
type roundOutcome struct {
	more bool // the next round should follow at once
	errs []error
}

// add records the result of one piece of work. more is ignored after an error, so that failing work is not retried in a
// tight loop.
func (o *roundOutcome) add(more bool, err error) {
	if err != nil {
		o.errs = append(o.errs, err)
	} else if more {
		o.more = true
	}
}

// maintainBucket does one round's work for a bucket, and adds the results to outcome. It drops the past versions that
// have left the undo window, fills a new fork or deletes an expired one, and takes and deletes scheduled snapshots.
func (s *Service) maintainBucket(ctx context.Context, round roundState, bkt bucket, outcome *roundOutcome) {
	// While the store is paused after a restore from a backup, nothing may happen just because time has passed.
	isPaused := round.pausedAfterRestore

	if bkt.hasRemovalUpTo(bkt.windowStartIndex) && !isPaused {
		outcome.add(s.runPages(ctx, bkt, s.expireDue))
	}
	if bkt.Copying {
		outcome.add(s.runPages(ctx, bkt, s.copyFork)) // copyFork itself checks for space before each page
	}

	// The remaining work is triggered by time, and needs space on om's disk. Even deleting a fork takes space, because
	// its objects become past versions.
	if isPaused || round.space.MetadataFull {
		return
	}
	if s.isExpiredFork(bkt) { // never true while the clock is bad
		outcome.add(s.runPages(ctx, bkt, s.deleteFork))
	}
	if bkt.hasTimedSnapshots() && s.clock.Good() {
		outcome.add(false /* more */, s.schedule(ctx, bkt))
	}
}

// updateBucketStatistics updates the metrics and the in-memory state that depend on the list of buckets with a history.
// buckets must be sorted by id.
func (s *Service) updateBucketStatistics(buckets []bucket) {
	// Total the sizes of the histories. OwnBytes leaves out the data that past versions share with other objects.
	totalBytes := s.metrics.setTotals(buckets, s.OwnBytes)
	if len(buckets) >= minBucketsToCacheTotal { // too many for PastBytes to add up at each call
		s.cachedPastBytes.Store(new(uint64(totalBytes)))
	} else {
		s.cachedPastBytes.Store(nil)
	}

	// Forget the progress of eviction in buckets that are gone.
	compareID := func(bkt bucket, id uint64) int { return cmp.Compare(bkt.id, id) }
	maps.DeleteFunc(s.evictions, func(id uint64, _ *evictionProgress) bool {
		_, exists := slices.BinarySearchFunc(buckets, id, compareID)
		return !exists
	})

	// Each round of background work reads all buckets, so run fewer rounds if there are many. With 1000 buckets, two
	// rounds are skipped after each one that runs.
	s.skipsPerRound = min(len(buckets)/bucketsPerSkip, maxSkipsPerRound)
}

// PastBytes returns how much space the past versions of all buckets take. Bytes that they share with other objects, for
// example after a rename, do not count.
func (s *Service) PastBytes(tx *table.Txn) (sum uint64) {
	// The background work provides a cached total only if there are so many buckets that the scan below would be slow.
	if cached := s.cachedPastBytes.Load(); cached != nil {
		return *cached
	}
	for row, history := range table.Histories.Scan(tx, nil, nil) {
		bucketID := binary.BigEndian.Uint64(row)
		sum += s.OwnBytes(bucketID, history.Bytes)
	}
	return sum
}

// readRoundState reads what a round of background work needs to know about the histories of all buckets. Histories are
// ordered by raft index, so it also translates two times into indexes: a day ago, and the start of each undo window.
func (s *Service) readRoundState(tx *table.Txn) roundState {
	defaults := table.ClusterHistory.Get(tx, nil)
	cutoffs := s.expiryCutoffs(tx)
	round := roundState{appliedIndex: tx.Index()}

	// The clock is uncertain, so "a day ago" is a range. Each rule of eviction uses the end that keeps more versions.
	// The early end: versions that were removed before it may be evicted.
	now := s.clock.Now()
	round.dayAgoIndex = state.IndexAt(tx, now.Earliest.Add(-oneDay).UnixNano())
	// The late end: versions that were written before it, and removed only recently, must be kept.
	latestDayAgoNs := now.Latest.Add(-oneDay).UnixNano()
	round.lastOldWriteIndex = state.IndexAt(tx, latestDayAgoNs)
	// A date that is behind would make an old version look short-lived when it is removed.
	round.knowsLifetimes = s.clock.Good() && !now.Latest.After(now.Date)
	round.clockAwaitsPeer = now.AwaitsPeer()

	round.pausedAfterRestore = state.Paused(tx)

	longestWindow := max(s.cfg.Window, oneDay)
	for row, history := range table.Histories.Scan(tx, nil, nil) {
		window := state.Window(defaults, history)
		longestWindow = max(longestWindow, window)

		bkt := bucket{BucketHistory: history, id: binary.BigEndian.Uint64(row)}
		bkt.windowStartIndex = cutoffs.indexAtAge(window)
		if hasPastVersions := history.Objects > 0; hasPastVersions {
			bkt.findRemovals(tx, round.dayAgoIndex)
			bkt.originalsBefore = bkt.firstRecentRemovalIndex
			if s.cfg.YoungIsThrowaway && round.lastOldWriteIndex != 0 {
				bkt.originalsBefore = round.lastOldWriteIndex + 1
			}
			s.readBucketSettings(tx, &bkt, latestDayAgoNs) // also notes whether the bucket is a fork made since then
			bkt.evictableBytes = s.evictableBytes(bkt)
			bkt.chargedBytes = s.chargedBytes(bkt)
			if progress := s.evictions[bkt.id]; progress != nil {
				bkt.evictedBytes = progress.freedBytes
			}
		}
		round.buckets = append(round.buckets, bkt)
	}

	// The rows that map times to raft indexes (points in time) expire too, but must outlive the longest window.
	round.pointsInTimeCutoffNs = cutoffs.forPointsInTime(longestWindow)
	return round
}

// findRemovals looks up the raft indexes of two deletions or overwrites in the bucket's history: the oldest that has
// yet to expire, and the first recent one. Either index is set to 0 if there is no such removal.
func (b *bucket) findRemovals(tx *table.Txn, dayAgoIndex uint64) {
	expiryCursor := b.SweptTo // the row key up to which earlier rounds have expired the history
	b.oldestRemovalIndex = state.NextRemoval(tx, b.id, expiryCursor)

	// A removal is recent if it is both younger than a day and inside the bucket's undo window.
	cutoffIndex := max(dayAgoIndex, b.windowStartIndex)
	if b.hasRemovalUpTo(cutoffIndex) {
		b.firstRecentRemovalIndex = state.NextRemoval(tx, b.id, table.RemovalKey(b.id, cutoffIndex+1, 0))
	} else {
		b.firstRecentRemovalIndex = b.oldestRemovalIndex // all removals are recent, which saves the second lookup
	}
}

// readBucketSettings fills in the fields of bkt that come from the bucket itself rather than from its history.
func (s *Service) readBucketSettings(tx *table.Txn, bkt *bucket, dayAgoNs int64) {
	info := state.BucketOf(tx, bkt.BucketHistory)
	bkt.path = state.BucketPath(info)

	// A fork with an expiry date is a throwaway copy of a bucket, typically made for a test. Its history has little
	// value, so all of it may be evicted during the fork's first day.
	if isExpiringFork := bkt.ExpiresNs != 0; isExpiringFork {
		bkt.isYoungExpiringFork = info.CreatedNs > dayAgoNs
	}
}

// runPages calls doPage as often as one round allows for a bucket, and reports whether more work remains.
func (s *Service) runPages(ctx context.Context, bkt bucket,
	doPage func(context.Context, bucket) (more bool, err error)) (more bool, err error) {
	// Do one page for this round, and one for each round that is skipped because the store has very many buckets.
	for range 1 + s.skipsPerRound {
		if more, err = doPage(ctx, bkt); !more || err != nil {
			break
		}
	}
	return more, err
}
