package history

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
)

const (
	// rowBytes is what a past version needs on om's disk, with a margin for badger's compactions.
	rowBytes = 1024
	// shortageShown is how long the status warns after past versions were dropped early.
	shortageShown = time.Hour
)

// Space is the free space of the cluster, in bytes.
type Space struct {
	// The space for objects on the datanodes, excluding replicas and parity. A Capacity of 0 means unknown.
	diskspace.History
	Free   uint64
	Coming uint64 // has been freed, and is not in Free yet
	Taken  uint64 // would be free if other programs had not taken it lately, see ForeignUse

	Metadata     uint64 // on om's disk, beyond its reserve, with what other programs have taken lately
	MetadataFull bool   // om refuses requests that make its state grow
}

// IsShort reports whether space is so low that freed blocks should be deleted promptly.
func (r Space) IsShort() bool { return r.Free < r.Short() }

// expectedFree returns the space that eviction counts as free.
func (r Space) expectedFree() uint64 { return r.Free + r.Coming + r.Taken }

// WaitsForOthers reports whether other programs have taken so much that eviction may not keep uploads going.
func (r Space) WaitsForOthers() bool { return r.Taken > 0 && r.Taken >= r.KeptFreeOfOriginals() }

// isAboutToRunOut reports whether the free space lasts only for seconds.
func (r Space) isAboutToRunOut() bool { return r.Capacity > 0 && r.Free <= r.Written }

// shrink evicts past versions before their time, for the first of three reasons that applies: the datanodes are short
// of space, om's own disk is short of space, or a budget is exceeded. It reports whether more work may remain.
func (s *Service) shrink(ctx context.Context, round roundState) (more bool, err error) {
	var pastVersions, historyBytes uint64
	for _, bkt := range round.buckets {
		pastVersions += bkt.Objects
		historyBytes += bkt.Bytes
	}
	s.evictable.Store(s.estimateEvictable(round))

	space := round.space
	isSpaceKnown := space.Capacity > 0
	excessBytes := space.Excess(historyBytes, space.expectedFree())
	if isSpaceKnown && excessBytes > 0 {
		goal := &evictionGoal{shortageOn: "the datanodes", left: excessBytes}
		capacityInBytes := space.Own() // without what other programs use of the disks
		return s.evictForSpace(ctx, round, goal, worthEvicting(round.buckets, sizeInBytes, capacityInBytes))
	}

	// On om's disk, each past version takes one row, whatever the size of the object.
	capacityInVersions := space.Metadata / rowBytes
	if pastVersions > capacityInVersions {
		excessVersions := pastVersions - capacityInVersions
		goal := &evictionGoal{shortageOn: "the metadata disk", countsVersions: true, left: excessVersions}
		return s.evictForSpace(ctx, round, goal, worthEvicting(round.buckets, sizeInVersions, capacityInVersions))
	}

	s.held.Store(nil) // there is enough space, so the status need not suggest histories to purge
	return s.enforceBudgets(ctx, round, historyBytes)
}

// HasExamined reports whether a round has seen the history up to a raft index, and had nothing more to evict. Until
// then, a full store must not refuse a writer.
func (s *Service) HasExamined(index uint64) bool { return s.examinedUpTo.Load() >= index }

// worthEvicting returns the buckets whose history is large enough to be worth evicting, the largest first. It leaves
// out the smallest histories, as long as they add up to a negligible part of the capacity. size must measure a history
// in the same unit as capacity.
func worthEvicting(buckets []bucket, size func(bucket) uint64, capacity uint64) []bucket {
	buckets = slices.Clone(buckets)
	slices.SortStableFunc(buckets, func(a, b bucket) int { return cmp.Compare(size(b), size(a)) })

	var spared uint64
	for len(buckets) > 0 {
		smallest := len(buckets) - 1
		spared += size(buckets[smallest])
		if spared > diskspace.Negligible(capacity) {
			break
		}
		buckets = buckets[:smallest]
	}
	return buckets
}

// sizeInBytes returns the total size of a bucket's past versions.
func sizeInBytes(bkt bucket) uint64 { return bkt.Bytes }

// sizeInVersions returns the number of a bucket's past versions.
func sizeInVersions(bkt bucket) uint64 { return bkt.Objects }

// evictForSpace evicts past versions of the given buckets because disks are running full. It works in three stages,
// from the least valuable versions to the most valuable, and enters a stage only when the previous one has nothing
// left. It returns true as soon as the goal is met or a page is full, so that the next round can look again.
func (s *Service) evictForSpace(ctx context.Context, round roundState, goal *evictionGoal,
	largestFirst []bucket) (more bool, err error) {
	// If the goal is in bytes, the largest history need not have the most to give: snapshots may protect much of it.
	mostEvictableFirst := largestFirst
	if !goal.countsVersions {
		if mostEvictableFirst, err = s.sortByUnprotectedBytes(largestFirst); err != nil {
			return false, err
		}
	}

	// Stage 1: versions that are not needed to undo the changes of the last day.
	for _, bkt := range mostEvictableFirst {
		if more, err = s.evictUnprotected(ctx, round, bkt, goal); more || err != nil {
			return more, err
		}
	}

	// Stage 2: versions that an undo has replaced. After an attack is undone, these are what fills the disks.
	for _, bkt := range mostEvictableFirst {
		if !s.clock.Good() {
			break // with a wrong idea of "the last day", this stage could evict the data from before the attack
		}
		if more, err = s.evictRecent(ctx, round, bkt, evictionFilter{alsoUndone: true}, goal); more || err != nil {
			return more, err
		}
	}

	// Stage 3: versions that an undo would need, if they are younger than a day. The sorting above did not count them,
	// so go by the size of the whole history.
	if more, err = s.evictYoungOriginals(ctx, round, largestFirst, goal); more || err != nil {
		return more, err
	}

	s.noteUnmetGoal(round.space, goal, largestFirst)
	return false, nil
}

// noteUnmetGoal updates the status after eviction has run out of past versions that it may drop. If space is still
// short, the status suggests that an administrator purge the remaining history of the buckets by hand.
func (s *Service) noteUnmetGoal(space Space, goal *evictionGoal, buckets []bucket) {
	isMetadataDiskShort := goal.countsVersions // only that disk's space is measured in versions
	if isMetadataDiskShort {
		s.suggestPurging(buckets)
		return
	}

	// If the datanodes stay completely full, withdraw any earlier estimate that eviction could free some space.
	awaitingDeletion := space.Coming + goal.freed
	if space.Free+awaitingDeletion == 0 {
		s.evictable.Store(0)
	}

	// While clients are writing, the goal includes extra headroom on top of the space that is normally kept free.
	// Missing only that headroom is no reason to purge anything.
	if space.expectedFree() >= space.KeptFree() {
		s.suggestPurging(nil)
	} else {
		s.suggestPurging(buckets)
	}
}

// evictYoungOriginals is the last resort when disks are running full. A bucket's originals are the versions that it had
// before the deletions and overwrites of the last day began, and so are what an undo would restore. This function
// evicts those that were written less than a day ago, the short-lived ones first.
//
// mayHaveMore is true if eviction has stopped early, because the goal is met or a page is full.
func (s *Service) evictYoungOriginals(ctx context.Context, round roundState, buckets []bucket,
	goal *evictionGoal) (mayHaveMore bool, err error) {
	areDatanodesShort := !goal.countsVersions // a goal in versions is for om's own disk
	if areDatanodesShort {
		buckets = s.limitLastResort(round.space, buckets, goal)
	}
	if goal.left == 0 {
		return false, nil
	}
	canTellAges := round.oldUpTo != 0 && s.clock.Good() // oldUpTo is the raft index of a day ago, if known
	if !canTellAges {
		return false, nil
	}

	for _, bkt := range buckets {
		for _, maxLife := range []time.Duration{time.Minute, time.Hour, anyLifetime} {
			filter := evictionFilter{maxLife: maxLife, alsoUndone: true, alsoYoungOriginals: true}
			if mayHaveMore, err = s.evictRecent(ctx, round, bkt, filter, goal); mayHaveMore || err != nil {
				return mayHaveMore, err
			}
		}
	}
	return false, nil
}

// limitLastResort limits the last stage of eviction, which could destroy the only good copy of newly imported data that
// ransomware is overwriting. It either lowers the goal to the bare minimum, or narrows down the buckets. It returns the
// buckets to evict from.
func (s *Service) limitLastResort(space Space, buckets []bucket, goal *evictionGoal) []bucket {
	neededForUploads := space.KeptFreeOfOriginals()
	soonFree := space.expectedFree() + goal.freed
	shortfall := subOrZero(neededForUploads, soonFree)

	if shortfall == 0 && space.Free == 0 {
		// Enough has been evicted, but writers are stalled until the datanodes have deleted it. Evicting more shortens
		// such stalls, which is worth the loss only for buckets that are used as caches.
		return s.likelyCaches(space, buckets)
	}
	goal.left = min(goal.left, shortfall)
	return buckets
}

// likelyCaches returns the buckets that appear to be used as caches, because eviction has already taken a whole store's
// worth of data from them. Ransomware that overwrites each object once or twice stays below that threshold.
func (s *Service) likelyCaches(space Space, buckets []bucket) (caches []bucket) {
	for _, bkt := range buckets {
		if s.evictionProgressOf(bkt).freedBytes >= space.TurnoverOfCache() {
			caches = append(caches, bkt)
		}
	}
	return caches
}

// suggestPurging records, for the status, the buckets that keep their history although space is short. Each is written
// as the arguments of "ozone sh bucket purge-history", with which an administrator can free that space.
func (s *Service) suggestPurging(buckets []bucket) {
	var held, forks []string // forks come last: their histories are mostly bytes that their sources still need
	for _, b := range buckets {
		if b.nextRemoval == 0 { // the bucket has no past version that could expire
			continue
		}
		if b.Deleted != nil {
			b.path += " --deleted"
		}
		if b.ForkedFrom != "" {
			forks = append(forks, b.path)
		} else {
			held = append(held, b.path)
		}
	}
	held = append(held, forks...)
	s.held.Store(&held)
}

// Held returns the buckets whose history is kept although space is short, the largest first. Each is written as the
// arguments of "ozone sh bucket purge-history".
func (s *Service) Held() []string {
	if held := s.held.Load(); held != nil {
		return *held
	}
	return nil
}

// shortage records when past versions were last evicted for lack of space, and where space was short.
type shortage struct {
	at    time.Time
	where string
}

func (s *Service) noteShortage(where string) {
	if s.Shortage() != where {
		s.log.Warn().Str("short_of_space", where).
			Msg("the undo window shrinks: soft-deleted objects are evicted early")
	}
	s.shortage.Store(&shortage{time.Now(), where})
}

// Shortage returns where space was so short in the last hour that the undo windows had to shrink: "the
// datanodes", "the metadata disk" or "".
func (s *Service) Shortage() string {
	if last := s.shortage.Load(); last != nil && time.Since(last.at) < shortageShown {
		return last.where
	}
	return ""
}
