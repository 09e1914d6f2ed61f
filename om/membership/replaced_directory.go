package membership

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// An om whose disk is missing rejoins with another directory. If the first directory returns, it lacks all that the om
// has acknowledged since, and the datanodes that could tell may be on the missing disks. So the other oms remember
// which directory each om has used last.
//
// Invariant: any two voters have recorded each other's directories (checkRecorded), and a starting om votes only after
// it has compared its directory with such a record (wasReplaced).

// joinedFile has the content of GroupInfo.Joined for the other oms, as JSON.
const joinedFile = raftnode.PeersJoinedFile

// directoryID tells the metadata directories of one om apart. It is the time at which the directory joined the group,
// in Unix seconds, and is not positive if that time is unknown. A higher id does not mean a newer directory, because a
// clock may have been wrong.
type directoryID = int64

// recordedDirectories reads from disk which metadata directory each peer used last. The keys are the ids of the peers.
// The map is empty if the file is missing or damaged.
func (m *Member) recordedDirectories() map[string]directoryID {
	text, err := os.ReadFile(filepath.Join(m.cfg.Dir, joinedFile))
	if err != nil {
		return map[string]directoryID{}
	}
	var directories map[string]directoryID
	if err := json.Unmarshal(text, &directories); err != nil || directories == nil {
		return map[string]directoryID{}
	}
	return directories
}

// knownDirectories returns which metadata directory each om used last, including this om. The oms exchange these maps
// to detect an om that has returned to an old disk. The result is nil in clusters where that cannot happen.
func (m *Member) knownDirectories() map[string]directoryID {
	if !m.cfg.maySwitchDirectories() {
		return nil
	}
	directories := m.recordedDirectories()
	// A directory's id is the time at which it joined the group.
	directories[m.cfg.ID] = raftnode.JoinedAt(m.cfg.Dir).Unix()
	return directories
}

// noteDirectories records on disk which metadata directory each peer uses. If a peer later starts from an old disk, the
// record tells it that its metadata is outdated.
func (m *Member) noteDirectories(responses map[string]peerResponse) {
	if !m.cfg.maySwitchDirectories() {
		return
	}
	m.noting.Lock()
	defer m.noting.Unlock()

	recorded := m.recordedDirectories()
	updated := maps.Clone(recorded)
	maps.Copy(updated, m.directoriesToRecord(responses, recorded))
	if maps.Equal(updated, recorded) {
		return
	}

	text, err := json.Marshal(updated)
	if err == nil {
		err = atomicfile.ReplaceFile(filepath.Join(m.cfg.Dir, joinedFile), text, atomicfile.Sync)
	}
	if err != nil {
		m.log.Warn().Err(err).Msg("could not record the directories of the other metadata servers, will retry")
	}
}

// directoriesToRecord returns the current metadata directory of each peer that is joining the group or is up to date.
// A voter that lags behind is left out. It may be running on an old directory, which must not replace the recorded one.
func (m *Member) directoriesToRecord(responses map[string]peerResponse,
	recorded map[string]directoryID) map[string]directoryID {
	isLearner := map[string]bool{}
	for _, role := range m.node.Roles() {
		// Without a leader, this om's view of the roles may be outdated.
		isLearner[role.ID] = !role.Voter && hasLeader(m.node)
	}

	directories := map[string]directoryID{}
	for id, response := range responses {
		directory := response.info.GetJoined()[id]
		if response.err != nil || directory <= 0 { // the peer has not named its directory
			continue
		}
		isJoining := recorded[id] == 0 || isLearner[id]
		isUpToDate := response.info.CaughtUp || response.info.Leader == id
		if isJoining || isUpToDate {
			directories[id] = directory
		}
	}
	return directories
}

// wasReplaced reports whether this om is running on a metadata directory that it had replaced with another one. This
// happens if a disk goes missing, the om rejoins on a second disk, and the first disk comes back.
//
// Every om records which directory each om used last. ownRecords are the records of this om. witnesses are the
// responses of the peers that have a record of this om, in their field Joined.
func wasReplaced(ownID string, ownRecords map[string]directoryID, witnesses map[string]*ompb.GroupInfo) bool {
	current := ownRecords[ownID]
	if current <= 0 { // the directory is new, and has never been part of the group
		return false
	}
	for _, witness := range witnesses {
		if witness.Joined[ownID] == current {
			continue
		}
		// The witness remembers another directory. Believe it, unless its own records turn out to be outdated.
		if !isOverruled(witness, ownID, ownRecords, witnesses) {
			return true
		}
	}
	return false
}

// isOverruled reports whether to ignore the objector, a peer which claims that this om is running on an old metadata
// directory. The claim is ignored if another witness confirms this om's directory, and the objector may be outdated
// itself: it is no voter, or it is running on an old directory.
//
// ownRecords and the Joined field of each peer say which directory each om used last, as far as their owner knows.
func isOverruled(objector *ompb.GroupInfo, ownID string, ownRecords map[string]directoryID,
	witnesses map[string]*ompb.GroupInfo) bool {
	objectorIsVoter := slices.ContainsFunc(objector.Members, func(role *ompb.Role) bool {
		return role.Id == objector.Id && role.Role != "LEARNER"
	})
	ownDirectory := ownRecords[ownID]
	objectorDirectory := objector.Joined[objector.Id]

	for _, witness := range witnesses {
		if witness.Joined[ownID] != ownDirectory {
			continue // this is the objector, or another peer that does not confirm this om's directory
		}
		// The objector's directory is old if neither this om nor the witness has it on record.
		isOnRecord := ownRecords[objector.Id] == objectorDirectory || witness.Joined[objector.Id] == objectorDirectory
		if !objectorIsVoter || !isOnRecord {
			return true
		}
	}
	return false
}

// checkRecorded returns an error unless this learner and every voter have recorded which metadata directory the other
// uses. The learner must not become a voter before that. Without the records, an om that later starts from an old disk
// could not find out that its metadata is outdated.
func (m *Member) checkRecorded(ctx context.Context) error {
	if !m.cfg.maySwitchDirectories() {
		return nil
	}
	responses := m.askPeers(ctx)
	m.noteDirectories(responses)

	ownRecords := m.knownDirectories()
	ownDirectory := ownRecords[m.cfg.ID]
	for _, peer := range m.node.Roles() {
		if !peer.Voter || peer.ID == m.cfg.ID {
			continue
		}
		peerRecords := responses[peer.ID].info.GetJoined()
		peerHasRecord := peerRecords[m.cfg.ID] == ownDirectory // a record of this om's previous directory will not do
		hasRecordOfPeer := ownRecords[peer.ID] != 0            // noteDirectories has just updated this record
		if !peerHasRecord || !hasRecordOfPeer {
			return fmt.Errorf("%s has not recorded the directory of this metadata server yet", peer.ID)
		}
	}
	return nil
}
