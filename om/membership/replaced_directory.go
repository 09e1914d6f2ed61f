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

// recordsKeptBy returns a peer's records of which metadata directory each om used last. The keys are the ids of the
// oms.
func recordsKeptBy(peer *ompb.GroupInfo) map[string]directoryID { return peer.GetJoined() }

// currentDirectoryID returns the id of the metadata directory on which a peer says that it is running.
func currentDirectoryID(peer *ompb.GroupInfo) directoryID { return recordsKeptBy(peer)[peer.GetId()] }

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

// directoriesToRecord returns the id of the current metadata directory of each peer that is joining the group or is up
// to date. A voter that lags behind is left out. It may be running on an old directory, whose id must not replace the
// recorded one.
func (m *Member) directoriesToRecord(responses map[string]peerResponse,
	recorded map[string]directoryID) map[string]directoryID {
	isLearner := map[string]bool{}
	for _, role := range m.node.Roles() {
		// Believe that a peer is a learner only while there is a leader. Otherwise the roles may be outdated.
		isLearner[role.ID] = !role.Voter && hasLeader(m.node)
	}

	directories := map[string]directoryID{}
	for id, response := range responses {
		if response.err != nil {
			continue
		}
		dirID := currentDirectoryID(response.info)
		if dirID <= 0 { // the id is the Unix time at which the directory joined, and that time is unknown
			continue
		}
		// A joining peer need not be up to date: it either has no record to overwrite, or must catch up before it
		// votes.
		isJoining := recorded[id] == 0 || isLearner[id]
		isUpToDate := response.info.CaughtUp || response.info.Leader == id
		if isJoining || isUpToDate {
			directories[id] = dirID
		}
	}
	return directories
}

// wasReplaced reports whether this om is running on a metadata directory that it had replaced with another one. This
// happens if a disk goes missing, the om rejoins on a second disk, and the first disk comes back.
//
// Every om keeps records of which directory each om used last. localRecords are the ones kept here. witnesses are the
// peers whose records mention this om.
func wasReplaced(ownID string, localRecords map[string]directoryID, witnesses map[string]*ompb.GroupInfo) bool {
	ownDirectoryID := localRecords[ownID]
	if neverJoinedGroup := ownDirectoryID <= 0; neverJoinedGroup { // a new directory cannot have been replaced
		return false
	}

	var agreeing, objecting []*ompb.GroupInfo
	for _, witness := range witnesses {
		if recordsKeptBy(witness)[ownID] == ownDirectoryID {
			agreeing = append(agreeing, witness)
		} else {
			objecting = append(objecting, witness)
		}
	}

	// One objection is enough, unless it comes from a peer whose own records may be outdated.
	for _, objector := range objecting {
		if isCredible(objector, agreeing, localRecords) {
			return true
		}
	}
	return false
}

// isCredible reports whether to believe the objector, a peer which claims that this om runs on an old metadata
// directory. supporters are the peers which claim the opposite.
func isCredible(objector *ompb.GroupInfo, supporters []*ompb.GroupInfo, localRecords map[string]directoryID) bool {
	if len(supporters) == 0 {
		return true // nobody contradicts the objector
	}
	// The peers disagree, so one side has outdated records. That may well be the objector if it is still a learner, or
	// if it runs on an old directory itself.
	return isVoter(objector) && !runsOnOldDirectory(objector, supporters, localRecords)
}

// isVoter reports whether a peer has a vote, according to its own list of the raft members.
func isVoter(peer *ompb.GroupInfo) bool {
	return slices.ContainsFunc(peer.Members, func(role *ompb.Role) bool {
		return role.Id == peer.Id && role.Role != "LEARNER"
	})
}

// runsOnOldDirectory reports whether the suspect runs on another metadata directory than the one that it used last. A
// single record of that last directory may be outdated. So both this om's record and that of one of the other peers
// must speak against the suspect.
func runsOnOldDirectory(suspect *ompb.GroupInfo, others []*ompb.GroupInfo, localRecords map[string]directoryID) bool {
	inUse := currentDirectoryID(suspect)
	if localRecords[suspect.Id] == inUse {
		return false
	}
	for _, peer := range others {
		if recordsKeptBy(peer)[suspect.Id] != inUse {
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

	// Records map the id of each om to the id of its directory. 0 means no record.
	ownRecords := m.knownDirectories()
	ownDirectory := ownRecords[m.cfg.ID]
	for _, peer := range m.node.Roles() {
		if !peer.Voter || peer.ID == m.cfg.ID {
			continue
		}
		peerRecords := recordsKeptBy(responses[peer.ID].info)
		peerHasRecord := peerRecords[m.cfg.ID] == ownDirectory // a record of this om's previous directory will not do
		hasRecordOfPeer := ownRecords[peer.ID] != 0            // noteDirectories has just updated this record
		if !peerHasRecord || !hasRecordOfPeer {
			return fmt.Errorf("%s has not recorded the directory of this metadata server yet", peer.ID)
		}
	}
	return nil
}
