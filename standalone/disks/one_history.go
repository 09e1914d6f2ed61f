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

// ancestry returns the value of Earlier for the successor of a state.
func (s state) ancestry() []stamped {
	surplus := max(0, len(s.Earlier)+1-rememberedStates)
	return slices.Concat(s.Earlier[surplus:], []stamped{{s.version, s.Stamp}})
}

// hasForkedFrom reports whether the label found on a disk was written by a clone of the store whose state is s.
//
// Each update of a store's state gets the next version number and a random stamp, and both are written to the labels.
// A store never uses a version twice, even after a crash. So if the label has one of this store's versions with a
// different stamp, a clone has written the label.
func (s state) hasForkedFrom(found label) bool {
	if s.hasJoinedCluster() {
		return false // a machine of a cluster may start with any one of its disks, so it can repeat a version
	}
	if found.Stamp == "" {
		return false // earlier releases wrote no stamps
	}
	for _, own := range s.ancestry() { // s and its recent predecessors
		hasOtherStamp := own.Stamp != "" && own.Stamp != found.Stamp
		if own.version == found.version && hasOtherStamp {
			return true
		}
	}
	return false
}

// isBehind reports whether a label has a later state, which no disk that has left this store can have.
func (s state) isBehind(l label) bool {
	isLater := l.Recovery == s.Recovery && l.Generation > s.Generation
	return isLater && !s.hasJoinedCluster()
}

// compareHistories checks at startup that the disks have always run together. If a clone of the store has run at the
// same paths, and its disks are mixed with the real ones, the clone's journal could replace the real journal.
//
// At most one result is set. separateDisk is the path of a disk that is known to have run as a separate store.
// twoGroups names two groups of disks that disagree about the past, such as "/a /b and /c /d".
func (s *Set) compareHistories(labelled []*Disk) (separateDisk, twoGroups string) {
	var members []*Disk // leaves out foreign and removed disks
	for _, disk := range labelled {
		err := s.checkLabel(disk.label)
		if errors.Is(err, errDiverged) {
			return disk.Path, ""
		}
		if err == nil {
			members = append(members, disk)
		}
	}
	if s.authority.state.hasJoinedCluster() {
		return "", "" // a machine of a cluster has no journal that could be replaced
	}

	agreeing, disagreeing, hasSignOfClone := s.compareWithNewestState(members)
	if len(disagreeing) == 0 {
		return "", ""
	}
	// A disk can also simply be behind, after a crash or because an older image of it was put back. That is tolerated
	// for a minority of the disks.
	if !hasSignOfClone && len(disagreeing) < len(agreeing) {
		return "", ""
	}
	return "", join(agreeing...) + " and " + join(disagreeing...)
}

// compareWithNewestState returns the paths of the disks whose labels agree with the newest state of the store, and of
// those whose labels contradict it. A disk that was merely absent when that state was written is in neither list.
// hasSignOfClone reports that a contradiction points to a clone of the store, rather than to an outdated disk.
func (s *Set) compareWithNewestState(disks []*Disk) (agreeing, disagreeing []string, hasSignOfClone bool) {
	newest := s.authority.state
	for _, disk := range disks {
		// Before a state is written anywhere, its generation number is reserved on the disks in use. So even after a
		// crash, the reservation shows whether a disk took part.
		tookPart := disk.label.Reserved >= newest.Generation
		shouldHaveTakenPart := slices.Contains(newest.InUse, disk.label.Disk)

		switch {
		case newest.hasForkedFrom(disk.label): // the disk has a different state under the same version
			disagreeing = append(disagreeing, disk.Path)
			hasSignOfClone = true
		case tookPart:
			agreeing = append(agreeing, disk.Path)
		case shouldHaveTakenPart:
			disagreeing = append(disagreeing, disk.Path)
			if s.earlierPath(disk, newest) != "" { // the state was written to a disk with this id at another path
				hasSignOfClone = true
			}
		}
	}
	return agreeing, disagreeing, hasSignOfClone
}

// isAhead reports whether a disk has a state that this running store has never written.
func (s *Set) isAhead(l label) bool {
	now := s.authority.state
	isNeverReserved := l.Recovery == now.Recovery && l.Generation > s.authority.highestGeneration
	return isNeverReserved && !now.hasJoinedCluster()
}

// runsAlone reports whether a folder is a whole store. A growth marks the folder before any other disk gets a state.
// So disks with a state have grown from a copy or a snapshot of this folder, and lack whatever it has stored since.
func (c *contents) runsAlone() bool {
	hasAllServers := c.hasOM && c.node != ""
	return hasAllServers && !c.isEnrolled
}

// folderThatRunsAlone returns the path of a folder that is a whole store by itself, or "".
func (s *Set) folderThatRunsAlone() string {
	for _, d := range s.answering() {
		if d.runsAlone() {
			return d.Path
		}
	}
	return ""
}
