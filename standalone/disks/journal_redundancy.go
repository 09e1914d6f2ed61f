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
	return wantedCopies(len(now.Members), s.o.Parity) - lost
}

// spares returns the disks that work and have no copy of the journal.
func (s *Set) spares(now state) []*Disk {
	return slices.DeleteFunc(s.working(now.voters()),
		func(d *Disk) bool { return slices.Contains(now.Journal, d.ID()) })
}

// replaceCopies copies the journal to spare disks after some of its disks have failed or filled up. kept are the disks
// whose copies are still current. The result is kept plus the disks with new copies. The caller holds s.writing, so all
// writes wait. Therefore only the required copies are made here, and addCopies makes the rest in the background.
//
// Invariant: the label never loses a copy for lack of space, and never shrinks below fewestCopies. Nor does it shrink
// to a single copy while another disk has space, because disks that only stall would leave everything on one disk.
func (s *Set) replaceCopies(ctx context.Context, next state, kept []*Disk) ([]*Disk, error) {
	workingBefore := s.working(next.voters())
	workingHolders := s.working(common(next.Journal, s.auth.state.Journal)) // those missing from kept are full
	// The copy on a full disk is replaced, up to the wanted number of copies. The copy on a failed disk is replaced
	// only to reach fewestCopies.
	needed := max(s.fewestCopies(next), min(len(workingHolders), wantedCopies(len(next.Members), s.o.Parity)))
	spares := slices.DeleteFunc(s.spares(next), func(d *Disk) bool { return !s.journal.fitsOn(d) })
	for len(kept) < max(needed, 2) && len(spares) > 0 {
		canReachNeeded := len(kept)+len(spares) >= needed
		if !canReachNeeded || ctx.Err() != nil {
			break
		}
		s.journal.dropPrevious() // writes wait for this copy, so leave out the previous base
		to := mostFreeSpace(spares)
		spares = slices.DeleteFunc(spares, func(d *Disk) bool { return d == to })
		// After a change that has failed halfway, some labels may name this copy already, so it must not be erased.
		mayBeInLabels := s.auth.uncommitted && s.journal.current[to]
		delete(s.journal.current, to)
		if mayBeInLabels || onAll(ctx, s.o.patience, []*Disk{to}, (*Disk).eraseJournal) == nil {
			kept = append(kept, s.completeCopies(ctx, []*Disk{to})...)
		}
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if len(kept) < needed {
		if len(s.working(next.voters())) < len(workingBefore) { // a disk that has dropped out meanwhile is not full
			return nil, errNoAnswer // the next step decides anew
		}
		return nil, ErrFull
	}
	return kept, nil
}

// CheckScheme refuses a scheme that tolerates more lost disks than the journal does, because the objects are of no
// use without their metadata. A scheme that needs more disks than the store has is left to om, which refuses it.
func (s *Set) CheckScheme(scheme ompb.Scheme) error {
	disks := len(s.committed().Members)
	if copies := wantedCopies(disks, s.o.Parity); scheme.Parity >= copies && scheme.Shards() <= disks {
		return ozerr.New(ozerr.InvalidArgument, "%s would survive the loss of %d disks, but the metadata of this "+
			"store only of %d: use fewer parity shards, or start the server with -D mini.om.encoding.default=%[1]s",
			scheme, scheme.Parity, copies-1)
	}
	return nil
}
