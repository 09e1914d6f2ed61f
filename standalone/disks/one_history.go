package disks

import (
	"errors"
	"slices"
)

// rememberedStates is how many earlier states a label knows. Each start and each change of the disks makes a state.
const rememberedStates = 100

// stamped identifies a state.
type stamped struct {
	version
	Stamp string
}

// ancestry identifies s and the most recent states that led to it, oldest first. It returns at most rememberedStates
// entries.
func (s state) ancestry() []stamped {
	surplus := max(0, len(s.Earlier)+1-rememberedStates)
	return slices.Concat(s.Earlier[surplus:], []stamped{{s.version, s.Stamp}})
}

// stampAsSuccessorOf gives a new state a random stamp, and records the stamps of the states that led to it. A clone of
// the store would count through the same version numbers, so only the stamps tell its states from this store's.
func (s *state) stampAsSuccessorOf(previous state) {
	s.Stamp = newID()
	s.Earlier = previous.ancestry()
}

// hasForkedFrom reports whether the label found on a disk was written by a clone of the store whose state is s.
//
// Each update of a store's state gets the next version number and a random stamp, and both are written to the labels. A
// clone counts through the same version numbers, but draws other stamps. So a known version with a different stamp
// gives the clone away, provided that the store itself never uses a version twice.
func (s state) hasForkedFrom(found label) bool {
	if s.hasJoinedCluster() {
		// A machine of a cluster may start with any one of its disks, and then reuse a version that only the others
		// know.
		return false
	}
	if found.Stamp == "" {
		return false // a stored label may have no stamp
	}
	for _, own := range s.ancestry() { // s and its recent predecessors
		hasOtherStamp := own.Stamp != "" && own.Stamp != found.Stamp
		if own.version == found.version && hasOtherStamp {
			return true
		}
	}
	return false
}

// isBehind reports whether the label found on a disk has a later state than s, which another server must have written.
func (s state) isBehind(found label) bool {
	if s.hasJoinedCluster() {
		return false // a machine of a cluster may start with any one disk, so it may have written that state itself
	}
	isComparable := found.Recovery == s.Recovery // each recovery of the store begins a new sequence of states
	return isComparable && found.Generation > s.Generation
}

// gatherHistoryFacts adds to facts any evidence that the disks have not always run together.
//
// An operator may run a clone of the store, for example from snapshots of its disks. If disks of the clone are later
// mixed with the real ones, the clone's journal could overwrite the real journal, and with it the store's metadata.
func (s *Set) gatherHistoryFacts(facts *identityFacts, labelled []*Disk) {
	// First look for a single disk whose label proves that another server has written to it.
	var memberDisks []*Disk
	for _, disk := range labelled {
		err := s.checkLabel(disk.label)
		if errors.Is(err, errDiverged) {
			facts.divergedDisk = disk.Path
			return // that alone stops the server from starting
		}
		if err != nil {
			continue // a foreign or removed disk, whose journal is never used
		}
		memberDisks = append(memberDisks, disk)
	}

	// Without such proof, the disks may still contradict each other. That endangers only the journal. A machine of a
	// cluster has none, because Raft replicates its metadata among the machines instead.
	if hasJournal := !s.consensus.state.hasJoinedCluster(); hasJournal {
		facts.twoHistories = s.describeConflictingHistories(memberDisks)
	}
}

// describeConflictingHistories names two groups of disks whose labels disagree about the store's past, such as
// "/a /b and /c /d". It returns "" if the disks can safely be used together.
func (s *Set) describeConflictingHistories(disks []*Disk) string {
	var agreeing, disagreeing []string
	hasSignOfClone := false
	for _, disk := range disks {
		switch s.compareWithNewestState(disk) {
		case historyAgrees:
			agreeing = append(agreeing, disk.Path)
		case historyOutdated:
			disagreeing = append(disagreeing, disk.Path)
		case historyCloned:
			disagreeing = append(disagreeing, disk.Path)
			hasSignOfClone = true
		case historyAbsent: // a disk that is known to have been absent is evidence for neither side
		}
	}
	if len(disagreeing) == 0 {
		return ""
	}

	// A disk can be outdated after a crash, or because an older image of it was put back. That is tolerated for a
	// minority of the disks.
	if !hasSignOfClone && len(disagreeing) < len(agreeing) {
		return ""
	}
	return join(agreeing...) + " and " + join(disagreeing...)
}

// diskHistory says how the label of a disk relates to the newest state of the store.
type diskHistory int

const (
	historyAgrees   diskHistory = iota // the disk took part in writing that state
	historyAbsent                      // the state was written without the disk, and says so
	historyOutdated                    // the state lists the disk as in use, but the disk knows nothing of the state
	historyCloned                      // either the disk or the state comes from a clone of the store
)

// compareWithNewestState compares a disk's label with the newest state of the store that any disk has. The disk either
// took part in writing that state (historyAgrees), was known to be away (historyAbsent), or should know the state but
// does not (historyOutdated). historyCloned means that the disk or the state comes from a clone of the store.
func (s *Set) compareWithNewestState(disk *Disk) diskHistory {
	newest := s.consensus.state
	if newest.hasForkedFrom(disk.label) {
		return historyCloned
	}

	// A state is written in two rounds: first its number goes into label.Reserved on all disks in use, and then the
	// state itself follows. A crash can cut the second round short, so the first round is the one to check.
	if tookPart := disk.label.Reserved >= newest.Generation; tookPart {
		return historyAgrees
	}
	if !slices.Contains(newest.InUse, disk.label.Disk) {
		return historyAbsent
	}

	// The state claims to have been written to this disk, but the disk knows nothing of it. If the state also lists the
	// disk at another path, the write must have gone to a duplicate of the disk there.
	if s.movedFrom(disk, newest) != "" {
		return historyCloned
	}
	return historyOutdated
}

// hasUnissuedGeneration reports whether the label found on a disk is too new to have been written by this store.
//
// The store numbers the updates of its disks' labels, including failed updates, with a counter called the generation.
// If the store has counted to 7 and the label says 9, another server must have written the label.
func (s *Set) hasUnissuedGeneration(found label) bool {
	current := s.consensus.state
	if current.hasJoinedCluster() {
		// A machine of a cluster needs only one disk to start. It may itself have counted to 9 on this disk, and later
		// have restarted from another disk that still says 7.
		return false
	}
	isComparable := found.Recovery == current.Recovery // each recovery of the store begins a new sequence of states
	return isComparable && found.Generation > s.consensus.highestGeneration
}

// isSingleFolderStore reports whether a folder is a complete store by itself: it has an om and a datanode, and was
// never enrolled as one of several disks.
//
// A store that grows to several disks enrols its folder first. So if such a folder turns up beside other disks of the
// store, those disks have grown from a copy of the folder, and lack whatever it has stored since.
func (c *contents) isSingleFolderStore() bool {
	hasAllServers := c.hasOMLog && c.node != ""
	return hasAllServers && !c.isEnrolled
}

// findSingleFolderStore returns the path of a folder that is a whole store by itself, or "".
func (s *Set) findSingleFolderStore() string {
	for _, d := range s.usableFolders() {
		if d.isSingleFolderStore() {
			return d.Path
		}
	}
	return ""
}
