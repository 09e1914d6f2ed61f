// This file moves the journal away from a disk that is far slower than the others.
//
// Invariant: a slow disk loses its copy only in a state that has all wanted copies on other disks. Without a spare
// disk, appends wait for the slow one.

package disks

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/outlier"
)

// ShareOutlierWatch connects the journal to w, which detects disks that are far slower than the others. The journal
// reports the duration of its appends to w, and moves off the disks that w finds slow.
func (s *Set) ShareOutlierWatch(w *outlier.Watch) { s.outliers.Store(w) }

// nodesOf returns the ids of the datanodes of a disk.
func (s *Set) nodesOf(d *Disk) []string {
	now := s.committed()
	if m := now.member(d.ID()); m != nil {
		return m.Nodes
	}
	return nil
}

// startAppendTimers starts a timer for an append that the caller is about to make on each of the disks. The times go to
// s.outliers, which compares them to detect a disk that is far slower than the others.
//
// A sleeping disk gets no timer, because spinning up would make it look slow. Nor does a disk without a datanode,
// because s.outliers identifies a disk by the id of its first datanode.
func (s *Set) startAppendTimers(disks []*Disk) map[*Disk]outlier.Call {
	w := s.outliers.Load()
	calls := map[*Disk]outlier.Call{}
	for _, d := range disks {
		nodes := s.nodesOf(d)
		isWatched := w != nil && len(nodes) > 0
		if isWatched && !s.Asleep(d) {
			calls[d] = w.Begin(outlier.Source{Node: nodes[0], Kind: outlier.Journal})
		}
	}
	return calls
}

func (s *Set) isSlow(d *Disk) bool {
	w := s.outliers.Load()
	return w != nil && slices.ContainsFunc(s.nodesOf(d), w.IsSlow)
}

// quick returns the disks that are not slow.
func (s *Set) quick(disks []*Disk) []*Disk { return slices.DeleteFunc(slices.Clone(disks), s.isSlow) }

// withoutSlow returns the disks without the slow ones. It never reduces their number below keep, so some slow disks may
// remain.
func (s *Set) withoutSlow(disks []*Disk, keep int) (kept []*Disk) {
	surplus := len(disks) - keep
	for _, d := range disks {
		if surplus > 0 && s.isSlow(d) {
			surplus--
		} else {
			kept = append(kept, d)
		}
	}
	return kept
}

// quickSpares returns the quick disks with space for a copy of the journal. The caller holds s.writing.
func (s *Set) quickSpares(now state) []*Disk {
	return slices.DeleteFunc(s.quick(s.spares(now)), func(d *Disk) bool { return !s.journal.fitsOn(d) })
}

// slowDiskToSkip returns a slow disk that the caller may skip when it commits the proposed state, or nil.
//
// A commit writes to every disk in use, and blocks all appends to the journal meanwhile. When the commit moves the
// journal off a slow disk, that very disk would hold up the appends. So the disk is skipped, provided that enough other
// disks record the state. The caller holds s.writing.
func (s *Set) slowDiskToSkip(proposed state) *Disk {
	// Look for a slow disk that has the journal now, but no longer has it in the proposed state.
	currentJournalDisks := s.working(s.consensus.state.Journal)
	for _, disk := range currentJournalDisks {
		if !slices.Contains(proposed.InUse, disk.ID()) {
			continue // the commit does not write to this disk anyway
		}
		keepsJournal := slices.Contains(proposed.Journal, disk.ID())
		if s.isSlow(disk) && !keepsJournal {
			if !proposed.canCommitWithoutOneDisk() {
				return nil // the commit needs every disk, even this slow one
			}
			return disk
		}
	}
	return nil
}
