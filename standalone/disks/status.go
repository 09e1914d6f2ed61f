package disks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/mini-ozone/mini-ozone/internal/problems"
)

// Status describes the disks of a store.
type Status struct {
	Disks          []Info // the members, then the folders that are not used
	Former         []Former
	Stuck          error // why nothing can be written, nil if it can
	NoSpaceForCopy bool  // the journal lacks a copy because no disk has space for it
	Damaged        bool  // no copy has all of the journal; om is asked for a new base with its next entry
	// ToleratedLosses is the number of disk losses that the store is designed to survive.
	ToleratedLosses int
	// FewCopies is set if the journal lacks copies although enough disks work, usually because copying is in progress.
	FewCopies bool
	// Unnamed lists the paths of members that are not in Options.Paths and that checkNoneAdded may fail to find. It is
	// set only if the other members number at most ToleratedLosses, so that all of them could be lost.
	Unnamed []string
	// JournalBytes is the size of all copies of the journal.
	JournalBytes uint64
}

// Info describes a member disk. If ID is empty, it describes an unused folder.
type Info struct {
	Member
	Trouble        error // why it cannot be used
	Journal        bool  // it has a copy of the journal
	Capacity, Free uint64
	FoundNode      string // the first datanode in an unused folder whose disk is removed or read-only
}

// Status returns the state of all disks without accessing them.
func (s *Set) Status() Status {
	s.mu.Lock()
	current := s.state
	st := Status{Former: s.state.Former, Stuck: s.whyStuck(), NoSpaceForCopy: s.noSpaceForCopy}
	s.mu.Unlock()
	st.Damaged = s.damagedAt.Load() > 0
	st.JournalBytes = s.journalBytes.Load() * uint64(len(current.Journal))
	inUse := s.InUse()
	copies := wantedCopies(len(current.Members), s.o.Parity)
	st.FewCopies = len(current.Journal) < min(len(inUse), copies)
	st.ToleratedLosses = copies - 1
	for _, m := range current.Members {
		st.Disks = append(st.Disks, s.memberInfo(m, current))
	}
	st.Unnamed = disksAStartCouldMiss(current.Members, st.ToleratedLosses)
	for _, d := range s.all() {
		listed := slices.ContainsFunc(st.Disks, func(i Info) bool { return i.Path == d.Path })
		if err := d.Trouble(); err != nil && !listed {
			st.Disks = append(st.Disks, describeUnused(d, err, current))
		}
	}
	if s.o.Role != nil { // there is no journal, and the cluster survives the loss of all these disks
		return Status{Disks: st.Disks, Former: st.Former, ToleratedLosses: len(current.Members)}
	}
	return st
}

// memberInfo describes a member disk: its space if it works, or else why it is missing.
func (s *Set) memberInfo(m Member, now state) Info {
	info := Info{Member: m, Trouble: s.whyMissing(m)}
	for _, d := range s.working([]string{m.ID}) { // one disk or none
		info.Trouble = nil
		info.Journal = slices.Contains(now.Journal, m.ID)
		info.Capacity, info.Free = d.Space()
	}
	return info
}

// disksAStartCouldMiss returns the added disks that a start may not find after the given number of disk losses.
// Added disks are not on the command line. A start learns their paths from the label of any other disk. Without
// a label, it searches only the mount points and the folders directly below them.
func disksAStartCouldMiss(members []Member, losses int) (paths []string) {
	for _, m := range members {
		isFoundBySearch := m.Path == m.Mount || filepath.Dir(m.Path) == m.Mount
		if m.Added && !isFoundBySearch {
			paths = append(paths, m.Path)
		}
	}
	if findable := len(members) - len(paths); findable > losses { // one of them survives, with its label
		return nil
	}
	return paths
}

// describeUnused describes a folder that has no disk of the store, for the reason why.
func describeUnused(d *Disk, why error, now state) Info {
	info := Info{Member: Member{Path: d.Path}, Trouble: why}
	// Only these errors prove that the examination has ended. Otherwise it may still be writing d.node.
	if errors.Is(why, errRemoved) || errors.Is(why, syscall.EROFS) {
		info.FoundNode = d.node
	}
	// An operator has removed the disk at this path. Say that, even if the folder is also missing or broken.
	if now.vacated(d.Path) && !errors.Is(why, errRemoved) {
		info.Trouble = errVacated
	}
	return info
}

// Limits returns Status.NoSpaceForCopy and Status.Stuck without the cost of computing the whole Status.
func (s *Set) Limits() (noSpaceForCopy bool, stuck error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.noSpaceForCopy, s.whyStuck()
}

// whyStuck returns why changes are refused. The caller holds s.mu.
func (s *Set) whyStuck() error {
	if s.stuck == nil && s.tooFewCopies {
		return ErrFull
	}
	return s.stuck
}

// Cluster returns the id that SetNodes has recorded.
func (s *Set) Cluster() string { return s.committed().Cluster }

// Removed reports whether a folder is unused because its disk was removed from the store.
func (i Info) Removed() bool {
	return errors.Is(i.Trouble, errRemoved) || errors.Is(i.Trouble, errVacated)
}

var errNotAdmittedYet = errors.New("the disk is there, but the store has not taken it back yet")

// whyMissing returns the reason why a member disk cannot be used.
func (s *Set) whyMissing(m Member) error {
	// d is whatever is at the member's last path now. Its ID is "" unless the store has admitted it.
	d := s.at(m.Path)
	hasTakenPath := func(other Member) bool {
		if other.ID == m.ID {
			return false
		}
		return other.ID == d.ID() || slices.Contains(other.Nodes, d.node)
	}
	switch {
	case d == nil:
		return errors.New("it is in none of the folders; if it is mounted, add it to the command line")
	case errors.Is(d.Trouble(), errRemoved):
		return errors.New(`the folder has another disk, which was removed; "ozone admin disk add" takes it back`)
	case d.Trouble() != nil:
		return d.Trouble()
	case d.ID() == "" && d.labelledAs == m.ID:
		return errNotAdmittedYet
	case slices.ContainsFunc(s.committed().Members, hasTakenPath):
		return errors.New("the folder has another disk of the store")
	case d.ID() == "" && d.node == "":
		return cmp.Or(d.checkEmpty(), errors.New("the folder is empty"))
	case d.ID() == "" && d.cluster != "":
		return errors.New("the folder has an earlier disk, or its label is damaged; keep it, its data may be needed")
	}
	return errors.New("the folder does not have its label")
}

// JournalBytes returns the size of the newest base and the log after it, not counting the newest log file.
func (s *Set) JournalBytes(ctx context.Context) (bytes int64, err error) {
	err = s.Journal(ctx).durably(func(files *journal) error {
		base, log := files.sizes()
		bytes = base + log
		return nil
	})
	return bytes, err
}

// MostFreeSpace returns the disk in use with the most free space, or nil if no disk works. The disk at the path avoid
// is chosen only if there is no other.
func (s *Set) MostFreeSpace(avoid string) *Disk {
	disks := s.InUse()
	if len(disks) > 1 {
		disks = slices.DeleteFunc(disks, func(d *Disk) bool { return d.Path == avoid })
	}
	if len(disks) == 0 {
		return nil
	}
	return mostFreeSpace(disks)
}

// JournalProblems returns the problems of the copies of the metadata. working are the folders that work.
func (st Status) JournalProblems(working []string) (all []problems.Found) {
	if st.Stuck != nil {
		all = append(all, problems.Found{
			Kind:   problems.ReadOnly,
			Detail: fmt.Sprintf("The reason: %v.", st.Stuck),
			Then:   strings.Join(working, " "), // the arguments of the advised command
		})
	}
	if st.Damaged {
		all = append(all, problems.Found{Kind: problems.JournalDamaged})
	}
	if st.NoSpaceForCopy {
		all = append(all, problems.Found{Kind: problems.NoSpaceForJournal, Items: st.withoutJournal()})
	}
	if st.FewCopies && len(all) == 0 { // each of the other problems prevents the copy
		all = append(all, problems.Found{Kind: problems.JournalCopying})
	}
	return all
}

// withoutJournal returns the paths of the disks that work and have no copy of the journal.
func (st Status) withoutJournal() (paths []string) {
	for _, d := range st.Disks {
		if d.Trouble == nil && !d.Journal {
			paths = append(paths, d.Path)
		}
	}
	return paths
}
