package history

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/om/table"
)

const (
	// rowBytes is what a past version needs on om's disk, with room for badger's compactions.
	rowBytes = 1024
	// shortageShown is how long the status warns after past versions were dropped early.
	shortageShown = time.Hour
)

// Room is the free space of the cluster, in bytes.
type Room struct {
	// Capacity and Free measure the space for objects on the datanodes, excluding replicas and parity.
	// A Capacity of 0 means unknown.
	Capacity, Free uint64
	Least          uint64 // what full datanodes must get back before they take blocks again
	Metadata       uint64 // on om's disk, beyond its reserve
	MetadataFull   bool   // om refuses requests that make its state grow

	// Whether the space of the datanodes, or of om's disk, has just gone to something else. See ForeignUse.
	Taken, MetadataTaken bool
}

// Short reports whether space is so low that freed blocks should be deleted promptly. This threshold
// is reached before eviction begins.
func (r Room) Short() bool { return r.Free < r.Capacity*15/100 }

// excess returns how many past versions and how many of their bytes must be evicted. coming is the bytes
// that were freed and are not in r.Free yet.
//
// The history may use as much space as remains free. On the datanodes, this rule applies only if less than
// 10% of the capacity is free. If at most 1% is free, the whole history counts as excess.
func (r Room) excess(objects, bytes, coming uint64) (tooMany, tooLarge uint64) {
	if fit := r.Metadata / rowBytes; objects > fit && !r.MetadataTaken {
		tooMany = objects - fit
	}
	switch free, wanted := r.Free+coming, r.Capacity/10; {
	case r.Capacity == 0, r.Taken:
	case r.Free <= r.Capacity/100:
		tooLarge = bytes
	case free < wanted && free < bytes:
		tooLarge = min(wanted-free, (bytes-free+1)/2)
	}
	return tooMany, tooLarge
}

// shrink evicts past versions if space is short or a budget is exceeded, and reports whether more work may remain.
func (s *Service) shrink(ctx context.Context, a agenda) (more bool, err error) {
	var objects, bytes uint64
	for _, b := range a.buckets {
		objects, bytes = objects+b.Objects, bytes+b.Bytes
	}
	room := s.roomSoon()
	switch tooMany, tooLarge := room.excess(objects, bytes, s.coming(time.Now())); {
	case tooLarge > 0:
		return s.makeRoom(ctx, a, &demand{where: "the datanodes", left: tooLarge}, room.Capacity/100)
	case tooMany > 0:
		return s.makeRoom(ctx, a,
			&demand{where: "the metadata disk", rows: true, left: tooMany}, room.Metadata/rowBytes/100)
	}
	s.held.Store(nil)
	return s.keepBudgets(ctx, a, bytes, room.Capacity)
}

// makeRoom evicts past versions in three stages. First come unprotected versions, starting with the
// bucket that has the most. Next come the versions that undos have replaced, which are what fills the
// disks after an attack. Originals younger than a day come last. The smallest histories are spared, up
// to a combined size of negligible, because evicting them would free almost nothing.
func (s *Service) makeRoom(ctx context.Context, a agenda, d *demand, negligible uint64) (more bool, err error) {
	size := func(b bucket) uint64 { return d.measure(b.Objects, b.Bytes) }
	buckets := slices.Clone(a.buckets)
	slices.SortStableFunc(buckets, func(a, b bucket) int { return cmp.Compare(size(b), size(a)) })
	for spared := uint64(0); len(buckets) > 0; buckets = buckets[:len(buckets)-1] {
		if spared += size(buckets[len(buckets)-1]); spared > negligible {
			break
		}
	}
	order := buckets
	if !d.rows {
		order, err = s.byUnprotected(buckets)
	}
	for i := 0; i < len(order) && !more && err == nil; i++ {
		more, err = s.giveWay(ctx, a, order[i], d)
	}
	for i := 0; i < len(order) && !more && err == nil && s.clock.Good(); i++ {
		more, err = s.thin(ctx, a, order[i], pass{undone: true}, d)
	}
	if !more && err == nil {
		more, err = s.dropYoung(ctx, a, buckets, d)
	}
	if !more && err == nil {
		s.noteHeld(buckets)
	}
	return more, err
}

// dropYoung evicts originals that are younger than a day, starting with the short-lived ones. They
// could be newly imported data that ransomware is overwriting. On the datanodes, eviction therefore
// stops as soon as 5% of the capacity is free, which is enough for writes to continue.
func (s *Service) dropYoung(ctx context.Context, a agenda, buckets []bucket, d *demand) (stop bool, err error) {
	if room := s.roomSoon(); !d.rows {
		wanted := room.Capacity / 20
		if wanted < room.Least { // the disks are so small that a twentieth alone lets no write through
			wanted += room.Least
		}
		d.left = min(d.left, wanted-min(wanted, room.Free+s.coming(time.Now())))
	}
	if d.left == 0 || a.old == 0 || !s.clock.Good() {
		return false, nil
	}
	for _, b := range buckets {
		for _, life := range []time.Duration{time.Minute, time.Hour, 0} {
			if stop, err = s.thin(ctx, a, b, pass{maxLife: life, undone: true, young: true}, d); stop || err != nil {
				return stop, err
			}
		}
	}
	return false, nil
}

func (s *Service) noteHeld(buckets []bucket) {
	var held, forks []string // the histories of forks are mostly bytes that their sources still need
	for _, b := range buckets {
		if b.Deleted != nil {
			b.path += " --deleted"
		}
		if b.next != 0 && b.ForkedFrom != "" {
			forks = append(forks, b.path)
		} else if b.next != 0 {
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

// freed is the bytes that expiry has freed in about a second.
type freed struct {
	at    time.Time
	bytes uint64
}

func (s *Service) noteFreed(now time.Time, bytes uint64) {
	if n := len(s.freed); n > 0 && now.Sub(s.freed[n-1].at) < time.Second {
		s.freed[n-1].bytes += bytes
		return
	}
	s.freed = append(s.freed, freed{now, bytes})
}

// coming returns the bytes that were freed so recently that the datanodes may not have deleted them yet. If
// these bytes were ignored, the whole history would be evicted before any space was reported as free.
func (s *Service) coming(now time.Time) (bytes uint64) {
	s.freed = slices.DeleteFunc(s.freed, func(f freed) bool { return now.Sub(f.at) > s.cfg.Settle })
	for _, f := range s.freed {
		bytes += f.bytes
	}
	return bytes
}

// considerable is how many bytes one eviction must free before writers wait for that space. Without this
// minimum, one client could delay the out-of-space errors of all other clients by deleting tiny objects.
const considerable = 1 << 20

// GivingWay reports whether an eviction has freed space so recently that the space may not be usable yet.
func (s *Service) GivingWay() bool {
	last := s.gaveWay.Load()
	return last != nil && time.Since(*last) < s.cfg.Settle
}

// maxCountedBlocks limits the rows that roomSoon reads.
const maxCountedBlocks = 100_000

// roomSoon returns the free space, including blocks that clients have just freed without leaving a
// past version. Otherwise a client that rewrites one key at full speed would cause evictions in other
// buckets, although its own garbage is about to be deleted.
func (s *Service) roomSoon() Room {
	room, since := s.room(), time.Now().Add(-s.cfg.Settle).UnixNano()
	if room.Free >= room.Capacity/10 {
		return room
	}
	var freed uint64
	_ = s.node.View(func(tx *table.Txn) error { // after an error, the next read of the round fails too
		rows := 0
		for _, block := range table.Deleted.Scan(tx, nil, nil) {
			if rows++; rows > maxCountedBlocks {
				break
			} else if block.DeletedNs > since {
				freed += block.Length
			}
		}
		return nil
	})
	room.Free += freed - min(freed, s.coming(time.Now()))
	return room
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
// datanodes", "om's disk" or "".
func (s *Service) Shortage() string {
	if last := s.shortage.Load(); last != nil && time.Since(last.at) < shortageShown {
		return last.where
	}
	return ""
}
