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

// requiredCopies returns how many copies of the journal must exist before the proposed state may be committed.
//
// A failed disk is one of the losses that the store is designed to survive, so writes may continue without its copy. A
// full disk is no such loss, so its copy must be replaced first. For example, if one of three disks with a copy fails,
// two copies are required. If that disk fills up instead, three are required.
func (s *Set) requiredCopies(proposed state) int {
	// Count the existing copies that are meant to stay, except those on failed disks. A full disk counts as working.
	stayingIDs := common(proposed.Journal, s.consensus.state.Journal)
	survivingCopies := len(s.working(stayingIDs))

	// Keep that many copies, but no more than a store of this size has when all its disks work.
	copiesWhenHealthy := wantedCopies(len(proposed.Members), s.opts.Parity)
	required := min(survivingCopies, copiesWhenHealthy)

	// The journal may have been short of copies already, so apply a floor: copiesWhenHealthy, less one for each failed
	// disk. The journal then survives as many further losses as the objects.
	return max(required, s.fewestCopies(proposed))
}

// copyToSpares copies the journal to spare disks. It aims for the required number of copies, but at least two. copies
// are the disks that have the journal already, and the result includes them.
//
// The caller holds s.writing, so all writes to the store wait meanwhile.
func (s *Set) copyToSpares(ctx context.Context, layout state, copies []*Disk, required int) []*Disk {
	// required can drop to 1 when disks stall briefly. That is no reason to leave all metadata on a single disk.
	desired := max(required, 2)

	spares := slices.DeleteFunc(s.spares(layout), func(disk *Disk) bool { return !s.journal.fitsOn(disk) })
	for len(copies) < desired && len(spares) > 0 {
		isHopeless := len(copies)+len(spares) < required
		if isHopeless || ctx.Err() != nil {
			break
		}
		target := mostFreeSpace(spares)
		spares = slices.DeleteFunc(spares, func(disk *Disk) bool { return disk == target })
		if s.copyToSpare(ctx, target) {
			copies = append(copies, target)
		}
	}
	return copies
}

// copyToSpare puts a complete copy of the journal on a spare disk, and reports whether it has succeeded. The caller
// holds s.writing, so all writes to the store wait meanwhile.
func (s *Set) copyToSpare(ctx context.Context, target *Disk) bool {
	// The journal keeps its previous snapshot as a fallback. Give that up, so that there is less to copy.
	s.journal.dropFallbackBase()

	// Leftovers of an earlier copy are normally erased first. The exception is a copy that a half-finished commit may
	// have recorded on some disks already. After a crash, the server would expect to find that copy, so it is kept, and
	// completeCopies adds what it lacks.
	isSafeToErase := !s.restartMayRelyOn(target)
	delete(s.journal.upToDate, target)
	if isSafeToErase {
		if err := s.runWithTimeout(ctx, target, (*Disk).eraseJournal); err != nil {
			return false
		}
	}

	completed := s.completeCopies(ctx, []*Disk{target})
	return len(completed) > 0
}

// restartMayRelyOn reports whether a restart could expect to find the journal on a disk that still counts as a spare.
//
// A new copy is made in two steps: the spare is brought up to date, and then a commit records the copy on all disks. If
// that commit fails halfway, some disks already say that the spare has the journal, and a restart would believe them.
func (s *Set) restartMayRelyOn(spare *Disk) bool {
	isCommitUnfinished := s.consensus.uncommitted
	return isCommitUnfinished && s.journal.upToDate[spare]
}

// CheckScheme refuses an erasure coding scheme that tolerates more lost disks than the journal with the metadata does,
// because objects are of no use without their metadata.
func (s *Set) CheckScheme(scheme ompb.Scheme) error {
	diskCount := len(s.committed().Members)
	if scheme.Shards() > diskCount {
		return nil // om refuses a scheme for which the store has too few disks
	}
	lossesObjectsSurvive := scheme.Parity
	lossesJournalSurvives := wantedCopies(diskCount, s.opts.Parity) - 1 // one copy must remain
	if lossesObjectsSurvive <= lossesJournalSurvives {
		return nil
	}

	// s.opts.Parity comes from the default scheme. So making this scheme the default gives the journal more copies.
	return ozerr.New(ozerr.InvalidArgument, "%s would survive the loss of %d disks, but the metadata of this "+
		"store only of %d: use fewer parity shards, or start the server with -D mini.om.encoding.default=%[1]s",
		scheme, lossesObjectsSurvive, lossesJournalSurvives)
}
