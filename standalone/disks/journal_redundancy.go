package disks

import (
	"context"
	"errors"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// ErrFull means that changes must wait, because too few disks have space for them.
var ErrFull = errors.New("too few disks have space for a copy of the metadata")

// fewestCopies returns how many copies of the journal a change needs. Each failed or hanging disk
// lowers the number by one, because that disk counts as one of the losses that the store must survive.
// A full disk does not lower the number.
func (s *Set) fewestCopies(now state) int {
	lost := len(now.Members) - len(s.working(now.voters()))
	return wantedCopies(len(now.Members), s.opts.Parity) - lost
}

// spares returns the disks that work and have no copy of the journal.
func (s *Set) spares(now state) []*Disk {
	return slices.DeleteFunc(s.working(now.voters()),
		func(d *Disk) bool { return slices.Contains(now.Journal, d.ID()) })
}

// replaceCopies copies the journal to spare disks, after disks with a copy have failed or filled up. intact are the
// disks whose copies are still up to date, and next is the state that is about to be committed. The result is intact
// plus the disks with new copies. If those are too few, replaceCopies returns an error.
//
// The caller holds s.writing, which blocks all writes to the store. So only the copies that cannot wait are made here,
// and addCopies makes the rest in the background.
func (s *Set) replaceCopies(ctx context.Context, next state, intact []*Disk) ([]*Disk, error) {
	countWorkingDisks := func() int { return len(s.working(next.voters())) }
	workingAtStart := countWorkingDisks()

	required := s.requiredCopies(next)
	copies := s.copyToSpares(ctx, next, intact, required)
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if len(copies) >= required {
		return copies, nil
	}

	// If another disk has failed during the copying, space may not be the problem. errNoAnswer makes the caller start
	// over without that disk.
	if countWorkingDisks() < workingAtStart {
		return nil, errNoAnswer
	}
	return nil, ErrFull
}

// requiredCopies returns how many copies of the journal must exist before the state next may be committed.
//
// A failed disk is one of the losses that the store is designed to survive, so writes may continue without its copy. A
// full disk is no such loss, so its copy must be replaced first. For example, if one of three disks with a copy fails,
// two copies are required. If that disk fills up instead, three are required.
func (s *Set) requiredCopies(next state) int {
	journalDiskIDs := common(next.Journal, s.authority.state.Journal) // have a copy now, and are meant to keep it
	onWorkingDisks := len(s.working(journalDiskIDs))                  // a full disk counts as working
	wanted := wantedCopies(len(next.Members), s.opts.Parity)
	toPreserve := min(onWorkingDisks, wanted)

	minimum := s.fewestCopies(next) // wanted, less one for each failed disk
	return max(minimum, toPreserve)
}

// copyToSpares copies the journal to spare disks of the state next, trying to reach the required number of copies.
// copies are the disks that have one already, and the result adds the disks with new ones. The caller holds s.writing.
func (s *Set) copyToSpares(ctx context.Context, next state, copies []*Disk, required int) []*Disk {
	// Try for a second copy even if only one is required. Otherwise a brief stall of the other disks would leave all
	// metadata on a single disk.
	goal := max(required, 2)

	spares := slices.DeleteFunc(s.spares(next), func(disk *Disk) bool { return !s.journal.fitsOn(disk) })
	for len(copies) < goal && len(spares) > 0 {
		canReachRequired := len(copies)+len(spares) >= required
		if !canReachRequired || ctx.Err() != nil {
			break
		}
		s.journal.dropPrevious() // writes are waiting, so save time by giving up the older, fallback snapshot
		target := mostFreeSpace(spares)
		spares = slices.DeleteFunc(spares, func(disk *Disk) bool { return disk == target })
		if s.copyToSpare(ctx, target) {
			copies = append(copies, target)
		}
	}
	return copies
}

// copyToSpare puts a complete copy of the journal on a spare disk, and reports whether it has succeeded. The caller
// holds s.writing.
func (s *Set) copyToSpare(ctx context.Context, target *Disk) bool {
	// Leftovers of an old journal are normally erased first. But an earlier attempt may have filled this disk, and then
	// failed halfway through recording that in the disk labels. A restart could rely on that copy, so it must stay.
	isLabelUpdateUnfinished := s.authority.uncommitted
	hasUpToDateCopy := s.journal.current[target]
	mayBeRecorded := isLabelUpdateUnfinished && hasUpToDateCopy

	delete(s.journal.current, target) // completeCopies would skip a disk that is marked as up to date
	if !mayBeRecorded {
		if err := s.runWithTimeout(ctx, target, (*Disk).eraseJournal); err != nil {
			return false
		}
	}
	completed := s.completeCopies(ctx, []*Disk{target})
	return len(completed) > 0
}

// CheckScheme refuses a scheme that tolerates more lost disks than the journal does, because the objects are of no
// use without their metadata. A scheme that needs more disks than the store has is left to om, which refuses it.
func (s *Set) CheckScheme(scheme ompb.Scheme) error {
	disks := len(s.committed().Members)
	if copies := wantedCopies(disks, s.opts.Parity); scheme.Parity >= copies && scheme.Shards() <= disks {
		return ozerr.New(ozerr.InvalidArgument, "%s would survive the loss of %d disks, but the metadata of this "+
			"store only of %d: use fewer parity shards, or start the server with -D mini.om.encoding.default=%[1]s",
			scheme, scheme.Parity, copies-1)
	}
	return nil
}
