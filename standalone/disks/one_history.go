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

// hasForkedFrom reports whether a label belongs to another copy of the store. One store never uses a version twice,
// even after a crash, because it reserves the version first. Labels of earlier releases have no stamp.
func (s state) hasForkedFrom(l label) bool {
	if s.hasLeftJournal() || l.Stamp == "" {
		return false
	}
	return slices.ContainsFunc(s.ancestry(), func(own stamped) bool {
		hasOtherStamp := own.Stamp != "" && own.Stamp != l.Stamp
		return own.version == l.version && hasOtherStamp
	})
}

// isBehind reports whether a label has a later state, which no disk that has left this store can have.
func (s state) isBehind(l label) bool {
	isLater := l.Recovery == s.Recovery && l.Generation > s.Generation
	return isLater && !s.hasLeftJournal()
}

// compareHistories detects disks of a clone that has run at the same paths as the store. Otherwise the clone's journal
// could replace the real one. diverged is the path of a disk that has run as a separate store. twoHistories names two
// groups of disks with different histories, such as "/a /b and /c /d". Both are "" if the disks belong together.
//
// A disk may also merely be behind, after a crash or because an older copy was put back. Such disks are accepted while
// they are a minority, unless the newest state has used them at other paths.
func (s *Set) compareHistories(labelled []*Disk) (diverged, twoHistories string) {
	newestState := s.auth.state
	var upToDate, deviating []string
	hasForked := false
	for _, d := range labelled {
		switch err := s.checkLabel(d.label); {
		case errors.Is(err, errDiverged):
			return d.Path, ""
		case err != nil: // it is no disk of the store any more
		case newestState.hasForkedFrom(d.label):
			deviating = append(deviating, d.Path)
			hasForked = true
		case d.label.Reserved >= newestState.Generation:
			upToDate = append(upToDate, d.Path)
		case slices.Contains(newestState.InUse, d.label.Disk): // the disk should have that state, but lacks it
			deviating = append(deviating, d.Path)
			hasForked = hasForked || s.earlierPath(d, newestState) != ""
		}
	}
	fewDeviate := len(deviating) == 0 || len(deviating) < len(upToDate)
	areMerelyOlder := !hasForked && fewDeviate
	if newestState.hasLeftJournal() || areMerelyOlder { // in a cluster, the labels decide about no data
		return "", ""
	}
	return "", join(upToDate...) + " and " + join(deviating...)
}

// isAhead reports whether a disk has a state that this running store has never written.
func (s *Set) isAhead(l label) bool {
	now := s.auth.state
	isNeverReserved := l.Recovery == now.Recovery && l.Generation > s.auth.reserved
	return isNeverReserved && !now.hasLeftJournal()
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
