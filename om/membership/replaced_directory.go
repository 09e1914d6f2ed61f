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

// peersJoined returns which directory each peer has used last: by the id of the om, the time at which that directory
// joined the group. The map is empty if the file is missing or damaged.
func (m *Member) peersJoined() (joined map[string]int64) {
	text, err := os.ReadFile(filepath.Join(m.cfg.Dir, joinedFile))
	if err == nil {
		err = json.Unmarshal(text, &joined)
	}
	if err != nil || joined == nil {
		return map[string]int64{}
	}
	return joined
}

// joined returns GroupInfo.Joined. The result is nil for separate servers, which never change their directories.
func (m *Member) joined() map[string]int64 {
	if !m.cfg.JoinOnly {
		return nil
	}
	joined := m.peersJoined()
	joined[m.cfg.ID] = raftnode.JoinedAt(m.cfg.Dir).Unix()
	return joined
}

// noteDirectories records on disk which directory each peer uses, if the peer joins or has caught up. A directory is
// identified by the time at which it joined the group. A later time does not mean a newer directory, because a clock
// may have been wrong.
func (m *Member) noteDirectories(responses map[string]peerResponse) {
	if !m.cfg.JoinOnly { // other oms never change their directories by themselves
		return
	}
	m.noting.Lock()
	defer m.noting.Unlock()
	noted := m.peersJoined()
	updated := maps.Clone(noted)
	isLearner := map[string]bool{}
	for _, r := range m.node.Roles() {
		isLearner[r.ID] = !r.Voter && hasLeader(m.node)
	}
	for id, a := range responses {
		directory := a.info.GetJoined()[id]
		if a.err != nil || directory <= 0 {
			continue
		}
		// A voter that lags may be running on an outdated directory, which must not replace the record.
		isJoining := noted[id] == 0 || isLearner[id]
		isUpToDate := a.info.CaughtUp || a.info.Leader == id
		if isJoining || isUpToDate {
			updated[id] = directory
		}
	}
	if maps.Equal(updated, noted) {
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

// wasReplaced reports whether a peer has last seen the om with this id with another directory. own is that om's
// GroupInfo.Joined, and peers has the latest answers with a record of that om.
//
// The records of a learner or of a replaced directory may be outdated, so the third om can overrule them.
func wasReplaced(id string, own map[string]int64, peers map[string]*ompb.GroupInfo) bool {
	// The maps identify the directory of each om by the time at which it joined the group.
	if own[id] <= 0 { // the directory has never joined
		return false
	}
	for _, peer := range peers {
		knowsOtherDirectory := peer.Joined[id] != own[id]
		if knowsOtherDirectory && !isOverruled(peer, id, own, peers) {
			return true
		}
	}
	return false
}

// isOverruled reports whether to ignore a peer's claim that the om id runs on an outdated directory. Two things must
// hold. A third om confirms the present directory. And the peer's own knowledge is suspect, because it is a learner or
// its directory was replaced.
//
// own maps each om to its directory, as the om id has recorded it. peers holds the answers of the other oms.
func isOverruled(peer *ompb.GroupInfo, id string, own map[string]int64, peers map[string]*ompb.GroupInfo) bool {
	peerIsVoter := slices.ContainsFunc(peer.Members, func(r *ompb.Role) bool {
		return r.Id == peer.Id && r.Role != "LEARNER"
	})
	peerDirectory := peer.Joined[peer.Id] // a directory is identified by the time at which it joined
	for _, third := range peers {
		peerWasReplaced := own[peer.Id] != peerDirectory && third.Joined[peer.Id] != peerDirectory
		peerMayBeOutdated := peerWasReplaced || !peerIsVoter
		thirdConfirms := third.Joined[id] == own[id]
		if thirdConfirms && peerMayBeOutdated {
			return true
		}
	}
	return false
}

// checkRecorded returns an error unless this learner and every voter have recorded each other's directories.
func (m *Member) checkRecorded(ctx context.Context) error {
	if !m.cfg.JoinOnly { // other oms never change their directories by themselves
		return nil
	}
	responses := m.askPeers(ctx)
	m.noteDirectories(responses)
	// own and theirs map the id of an om to the time at which its directory joined, or to 0 without a record.
	own := m.joined()
	for _, r := range m.node.Roles() {
		theirs := responses[r.ID].info.GetJoined()
		isOtherVoter := r.Voter && r.ID != m.cfg.ID
		isMutuallyRecorded := theirs[m.cfg.ID] == own[m.cfg.ID] && own[r.ID] != 0
		if isOtherVoter && !isMutuallyRecorded {
			return fmt.Errorf("%s has not recorded the directory of this metadata server yet", r.ID)
		}
	}
	return nil
}
