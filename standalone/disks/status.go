package disks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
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
	// HardToFind lists the paths of member disks that are not in Options.Paths and that checkNoAddedDiskSurvives may
	// fail to find. It is set only if the other disks number at most ToleratedLosses, so that all of them could be
	// lost.
	HardToFind []string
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

// Status describes the disks and the health of the journal, without accessing any disk.
func (s *Set) Status() Status {
	s.mu.Lock()
	current := s.state
	whyStuck := s.whyStuck()
	noSpaceForCopy := s.noSpaceForCopy
	s.mu.Unlock()

	if s.isInCluster() {
		// A machine of a cluster has no journal, and the cluster survives the loss of all the machine's disks.
		return Status{Disks: s.describeDisks(current), Former: current.Former, ToleratedLosses: len(current.Members)}
	}

	journalCopies := len(current.Journal)
	wantedJournalCopies := wantedCopies(len(current.Members), s.opts.Parity)
	toleratedLosses := wantedJournalCopies - 1 // one copy must survive
	return Status{
		Former:          current.Former,
		Stuck:           whyStuck,
		NoSpaceForCopy:  noSpaceForCopy,
		Damaged:         s.damagedAt.Load() > 0,
		JournalBytes:    s.journalBytes.Load() * uint64(journalCopies),
		FewCopies:       journalCopies < min(len(s.InUse()), wantedJournalCopies),
		ToleratedLosses: toleratedLosses,
		Disks:           s.describeDisks(current),
		// The operator should add these disks to the command line, so that a start finds them after other disks fail.
		HardToFind: hardToFindDisks(current.Members, toleratedLosses),
	}
}

// describeDisks describes the member disks of the store, followed by any other folders that the server cannot use.
func (s *Set) describeDisks(current state) (infos []Info) {
	for _, member := range current.Members {
		infos = append(infos, s.memberInfo(member, current))
	}
	for _, folder := range s.all() {
		isListed := slices.ContainsFunc(infos, func(info Info) bool { return info.Path == folder.Path })
		if err := folder.Trouble(); err != nil && !isListed {
			infos = append(infos, describeUnused(folder, err, current))
		}
	}
	return infos
}

// memberInfo describes a member disk for the status. For a working disk, it reports the space and whether the disk has
// a copy of the journal. For any other disk, it reports why the disk is missing.
func (s *Set) memberInfo(member Member, current state) Info {
	disk := s.workingDisk(member.ID)
	if disk == nil {
		return Info{Member: member, Trouble: s.whyMissing(member)}
	}
	capacity, free := disk.Space()
	return Info{Member: member, Journal: slices.Contains(current.Journal, member.ID), Capacity: capacity, Free: free}
}

// hardToFindDisks returns the paths of the disks that a restarting server might not find, if the given number of
// other disks were lost.
//
// Disks from "ozone admin disk add" are not on the command line. Every disk records the paths of all others in its
// label file, so finding one disk is enough. Failing that, the server searches only the mount points and the folders
// directly below them.
func hardToFindDisks(members []Member, losses int) (paths []string) {
	for _, m := range members {
		isFoundBySearch := m.Path == m.Mount || filepath.Dir(m.Path) == m.Mount
		isOnCommandLine := !m.Added
		if !isOnCommandLine && !isFoundBySearch {
			paths = append(paths, m.Path)
		}
	}
	if findable := len(members) - len(paths); findable > losses { // one of them survives, with its label
		return nil
	}
	return paths
}

// describeUnused returns the status of a folder that the store does not use. reason is the error that keeps the folder
// out of use.
func describeUnused(folder *Disk, reason error, current state) Info {
	info := Info{Path: folder.Path, Trouble: reason}

	// A removed or read-only disk still has its data, so name its datanode. In other cases, a goroutine may still be
	// examining the folder, and folder.node must not be read.
	holdsRemovedDisk := errors.Is(reason, errRemoved)
	isReadOnly := errors.Is(reason, syscall.EROFS)
	if holdsRemovedDisk || isReadOnly {
		info.FoundNode = folder.node
	}
	// The operator may have removed a disk from the store, and then unplugged or erased it. Any error at its path, even
	// a read-only file system, is then to be expected. Report the path as vacated, rather than as faulty.
	if !holdsRemovedDisk && current.wasDiskRemovedAt(folder.Path) {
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
	if s.journalWriteErr == nil && s.tooFewCopies {
		return ErrFull
	}
	return s.journalWriteErr
}

// Cluster returns the id that SetNodes has recorded.
func (s *Set) Cluster() string { return s.committed().Cluster }

// Removed reports whether a folder is unused because its disk was removed from the store.
func (i Info) Removed() bool {
	return errors.Is(i.Trouble, errRemoved) || errors.Is(i.Trouble, errVacated)
}

var errNotAdmittedYet = errors.New("the disk is there, but the store has not taken it back yet")

// whyMissing explains to the operator why a member disk is not in use, judging by what is now in the folder where the
// disk was last seen. The result is never nil.
func (s *Set) whyMissing(member Member) error {
	folder := s.diskAt(member.Path)
	if folder == nil {
		return errors.New("it is in none of the folders; if it is mounted, add it to the command line")
	}
	if err := folder.Trouble(); errors.Is(err, errRemoved) {
		return errors.New(`the folder has another disk, which was removed; "ozone admin disk add" takes it back`)
	} else if err != nil {
		return err
	}

	// The folder is readable, so tell the operator what it contains.
	isAdmitted := folder.ID() != "" // the store gives a folder an id when it takes the folder into use
	idInLabelFile := folder.labelledAs
	holdsRightDisk := idInLabelFile == member.ID
	switch {
	case holdsRightDisk && !isAdmitted:
		return errNotAdmittedYet
	case s.holdsMemberOtherThan(folder, member.ID):
		return errors.New("the folder has another disk of the store")
	case isAdmitted: // in use, but not as the missing disk: for example, as a replacement that is just joining
		return errLabelNotFound
	}
	return describeUnrecognised(folder)
}

var errLabelNotFound = errors.New("the folder does not have its label")

// describeUnrecognised tells the operator what is in a folder in which the store has expected one of its disks, but has
// not found that disk's label file. The result is never nil.
func describeUnrecognised(folder *Disk) error {
	if hasDatanode := folder.node != ""; !hasDatanode {
		return cmp.Or(folder.checkEmpty(), errors.New("the folder is empty")) // checkEmpty names any foreign file
	}
	// A datanode that has joined a cluster may hold objects, so warn against erasing it. This may be the expected
	// disk with a damaged label, or its predecessor, plugged in again.
	if folder.cluster != "" {
		return errors.New("the folder has an earlier disk, or its label is damaged; keep it, its data may be needed")
	}
	return errLabelNotFound
}

// holdsMemberOtherThan reports whether a folder holds a member disk other than the one with expectedID. A disk is
// recognised by its own id or by the id of its datanode.
func (s *Set) holdsMemberOtherThan(folder *Disk, expectedID string) bool {
	for _, member := range s.committed().Members {
		isInFolder := member.ID == folder.ID() || slices.Contains(member.Nodes, folder.node)
		if isInFolder && member.ID != expectedID {
			return true
		}
	}
	return false
}

// JournalBytes returns the size of the journal's newest snapshot plus the finished log files after it. Like every
// access to the journal, it waits until the copies on the disks are in sync, or until ctx ends.
func (s *Set) JournalBytes(ctx context.Context) (total int64, err error) {
	err = s.Journal(ctx).withSyncedCopies(func(files *journal) error {
		snapshotBytes, logBytes := files.sizes()
		total = snapshotBytes + logBytes
		return nil
	})
	return total, err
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

// JournalProblems returns the problems of the metadata journal that the operator should know about. workingPaths lists
// the folders of the disks that still work.
func (st Status) JournalProblems(workingPaths []string) (found []problems.Found) {
	if st.Stuck != nil {
		found = append(found, problems.Found{
			Kind:      problems.ReadOnly,
			Detail:    fmt.Sprintf("The reason: %v.", st.Stuck),
			Arguments: workingPaths,
		})
	}
	if st.Damaged {
		found = append(found, problems.Found{Kind: problems.JournalDamaged})
	}
	if st.NoSpaceForCopy {
		found = append(found, problems.Found{Kind: problems.NoSpaceForJournal, Items: st.withoutJournal()})
	}

	// A journal with too few copies is normally being copied to another disk. But each problem above blocks that work,
	// so do not claim that it is in progress.
	if st.FewCopies && len(found) == 0 {
		found = append(found, problems.Found{Kind: problems.JournalCopying})
	}
	return found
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
