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

// expected returns the space that eviction counts as free.
func (r Space) expected() uint64 { return r.Free + r.Coming + r.Taken }

// WaitsForOthers reports whether other programs have taken so much that eviction may not keep uploads going.
func (r Space) WaitsForOthers() bool { return r.Taken > 0 && r.Taken >= r.KeptFreeOfOriginals() }

// endsSoon reports whether the free space lasts only for seconds.
func (r Space) endsSoon() bool { return r.Capacity > 0 && r.Free <= r.Written }

// shrink evicts past versions if space is short or a budget is exceeded, and reports whether more work may remain.
func (s *Service) shrink(ctx context.Context, a agenda) (more bool, err error) {
	var objects, bytes uint64
	for _, b := range a.buckets {
		objects += b.Objects
		bytes += b.Bytes
	}
	space := a.space
	s.noteEvictable(a)
	if excess := space.Excess(bytes, space.expected()); excess > 0 && space.Capacity > 0 {
		return s.evictForSpace(ctx, a, &demand{where: "the datanodes", left: excess}, space.Own())
	}
	// fit is how many past versions the free space of om's disk allows.
	if fit := space.Metadata / rowBytes; objects > fit {
		d := &demand{where: "the metadata disk", countsVersions: true, left: objects - fit}
		return s.evictForSpace(ctx, a, d, fit)
	}
	// Space is not short, so no bucket has to be named as holding on to its history.
	s.held.Store(nil)
	return s.keepBudgets(ctx, a, bytes)
}

// HasExamined reports whether a round has seen the history up to a raft index, and had nothing more to evict. Until
// then, a full store must not refuse a writer.
func (s *Service) HasExamined(index uint64) bool { return s.examined.Load() >= index }

// worthEvicting returns the buckets with the largest history first, and without the negligible ones. capacity is in the
// unit of the demand.
func worthEvicting(buckets []bucket, d *demand, capacity uint64) []bucket {
	size := func(b bucket) uint64 { return d.measure(b.Objects, b.Bytes) }
	buckets = slices.Clone(buckets)
	slices.SortStableFunc(buckets, func(a, b bucket) int { return cmp.Compare(size(b), size(a)) })
	// The smallest histories are spared as long as they are negligible in total.
	var spared uint64
	for len(buckets) > 0 {
		last := len(buckets) - 1
		spared += size(buckets[last])
		if spared > diskspace.Negligible(capacity) {
			break
		}
		buckets = buckets[:last]
	}
	return buckets
}

// evictForSpace evicts past versions in three stages. First come unprotected versions, starting with the bucket that
// has the most. Next come the versions that undos have replaced, which are what fills the disks after an attack.
// Originals younger than a day come last. (The originals are what a bucket had before its first removal of the last
// day.)
func (s *Service) evictForSpace(ctx context.Context, a agenda, d *demand, capacity uint64) (more bool, err error) {
	buckets := worthEvicting(a.buckets, d, capacity)
	order := buckets
	// With d.countsVersions, om's disk is short, and the number of versions matters. Otherwise the datanodes need
	// bytes.
	if !d.countsVersions {
		if order, err = s.byUnprotected(buckets); err != nil {
			return false, err
		}
	}
	for _, b := range order {
		if more, err = s.evictUnprotected(ctx, a, b, d); more || err != nil {
			return more, err
		}
	}
	for _, b := range order {
		// Without a reliable clock, the originals are not known, and this stage could evict them.
		if !s.clock.Good() {
			break
		}
		if more, err = s.thin(ctx, a, b, pass{alsoUndone: true}, d); more || err != nil {
			return more, err
		}
	}
	if more, err = s.dropYoung(ctx, a, buckets, d); more || err != nil {
		return more, err
	}
	s.noteUnmetDemand(a.space, d, buckets)
	return false, nil
}

// noteUnmetDemand records that space is still short, although nothing more may be evicted from the buckets.
func (s *Service) noteUnmetDemand(space Space, d *demand, buckets []bucket) {
	if d.countsVersions { // om's disk is short, so the space of the datanodes does not matter
		s.noteHeld(buckets)
		return
	}
	staysFull := space.Free+space.Coming+d.freed == 0
	if staysFull { // the last measurement may still promise evictable space
		s.evictable.Store(0)
	}
	if space.expected() >= space.KeptFree() {
		// Enough space is free or on its way. The demand was only a precaution, so no bucket is reported.
		s.noteHeld(nil)
	} else {
		s.noteHeld(buckets)
	}
}

// dropYoung is the last resort of eviction. It drops originals (what a bucket had before its recent removals) that are
// younger than a day, the short-lived ones first. They could be newly imported data that ransomware is overwriting, so
// it frees only as much as lets writes continue. stop is true after a full page or once the demand is met.
func (s *Service) dropYoung(ctx context.Context, a agenda, buckets []bucket, d *demand) (stop bool, err error) {
	wanted := a.space.KeptFreeOfOriginals()
	// The space that is being freed counts as free already.
	lacking := wanted - min(wanted, a.space.expected()+d.freed)
	switch {
	case d.countsVersions:
		// Space is short on om's disk, not on the datanodes, so the demand is not reduced.
	case lacking == 0 && a.space.Free == 0:
		// Enough space is on its way, but writers have to wait for it. Only caches lose originals to shorten that wait.
		// A bucket counts as a cache once eviction has taken as much from it as the store holds.
		buckets = slices.DeleteFunc(slices.Clone(buckets), func(b bucket) bool {
			return s.ledgerOf(b).evicted < a.space.TurnoverOfCache()
		})
	default:
		d.left = min(d.left, lacking)
	}
	if d.left == 0 {
		return false, nil
	}
	if a.oldUpTo == 0 || !s.clock.Good() { // young originals cannot be told from old ones
		return false, nil
	}
	for _, b := range buckets {
		for _, life := range []time.Duration{time.Minute, time.Hour, 0} { // 0: any lifetime
			p := pass{maxLife: life, alsoUndone: true, alsoYoungOriginals: true}
			if stop, err = s.thin(ctx, a, b, p, d); stop || err != nil {
				return stop, err
			}
		}
	}
	return false, nil
}

// noteHeld records the buckets that keep their history although space is short. Each is written as the arguments of
// "ozone sh bucket purge-history", with which an administrator can free that space.
func (s *Service) noteHeld(buckets []bucket) {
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
