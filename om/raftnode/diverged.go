package raftnode

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/system/atomicfile"
)

// ErrDiverged means that the state of this node is not that of the other nodes, and never will be. It rejoins the group
// with an empty directory.
var ErrDiverged = errors.New("the metadata of this metadata server differs from that of the others")

// wentBack is the reason for ErrDiverged if this node has applied changes that the other nodes do not have.
//
// Raft rules this out as long as every node keeps what it has acknowledged. But a majority can be rolled back to
// older copies of its disks while another node is off. Both histories then have entries with the same indexes.
// Their terms differ, because a group that starts again begins with a term of its own (newTerm).
const wentBack = "they went back to older metadata and have gone on from it, " +
	"so changes that only this metadata server has are lost"

// These files contain the reason why the state beside them must not be used until it is recovered.
const (
	divergedFile = "diverged" // it differs from that of its group, which the node can join again
	refusedFile  = "refused"  // see Node.Refuse
)

// supersededFile contains the id of a later recovery than that of the state beside it.
const supersededFile = "superseded"

// FirstTimedTerm is lower than the terms that newTerm returns, and higher than any that only counts elections.
const FirstTimedTerm = 1 << 48

// newTerm returns a term that no other history of the group has: the time in microseconds. old is the current term.
func newTerm(old uint64, now time.Time) uint64 { return max(old+1, uint64(now.UnixMicro())) }

// raiseTerm raises the term of a node that starts while its group has no leader.
func (n *Node) raiseTerm(m storedState) error {
	return n.logs.votes.SetUint64([]byte(currentTermKey), newTerm(m.voteTerm, time.Now()))
}

// Refuse makes Open fail with this reason until the state is recovered.
func (n *Node) Refuse(why error) error {
	return atomicfile.ReplaceFile(filepath.Join(n.cfg.Dir, refusedFile), []byte(why.Error()), atomicfile.Sync)
}

// Supersede is like Refuse, for a state that a later recovery has replaced. If this state is recovered, it gets a still
// later id, even if the clock of that other recovery was ahead.
func (n *Node) Supersede(later uint64, why error) error {
	line := crc32c.FormatLine(strconv.FormatUint(later, 10))
	err := atomicfile.ReplaceFile(filepath.Join(n.cfg.Dir, supersededFile), []byte(line), atomicfile.Sync)
	return errors.Join(err, n.Refuse(why))
}

// supersededBy returns the id that Supersede has written, 0 if there is none.
func (n *Node) supersededBy() uint64 {
	note, _ := os.ReadFile(filepath.Join(n.cfg.Dir, supersededFile))
	line, _ := crc32c.ParseLine(string(note))
	later, _ := strconv.ParseUint(line, 10, 64)
	return later
}

// Refused reports whether the state in dir must neither be used nor be rebuilt elsewhere, see Node.Refuse. failure is
// the error of Open, if any.
func Refused(dir string, failure error) bool {
	_, err := os.Stat(filepath.Join(dir, refusedFile))
	return err == nil || errors.Is(failure, errAheadOfJournal)
}

// checkNotMarkedUnusable returns the reason why an earlier process has found that this state must not be used.
func (n *Node) checkNotMarkedUnusable() error {
	why, err := os.ReadFile(filepath.Join(n.cfg.Dir, refusedFile))
	if !errors.Is(err, fs.ErrNotExist) {
		return errors.Join(err, errors.New(string(why)))
	}
	why, err = os.ReadFile(filepath.Join(n.cfg.Dir, divergedFile))
	if !errors.Is(err, fs.ErrNotExist) {
		return errors.Join(err, fmt.Errorf("%w (%s)", ErrDiverged, why))
	}
	return nil
}

// rejectOtherHistory answers a leader's request with an error if the leader's log contradicts the entries that this
// node has applied, or if its snapshot cannot be verified. It reports whether it has answered.
//
// Logs can contradict each other after some oms were started from copies of their disks. One side must then give up its
// state. This node does so only if a majority has accepted the leader's log.
func (t *peerTransport) rejectOtherHistory(rpc raft.RPC) bool {
	difference := t.node.compareLogs(rpc.Command)
	if difference == "" {
		return t.rejectUnverifiedSnapshot(rpc)
	}
	if rpc.Reader != nil {
		// Skip the snapshot's content, which precedes the next request. A read error ends the connection anyway.
		_, _ = io.Copy(io.Discard, rpc.Reader)
	}
	rpc.Respond(nil, fmt.Errorf("%w (%s)", ErrDiverged, difference))

	leader, hasCommittedNothing := leaderOf(rpc.Command)
	if hasCommittedNothing {
		// Only a commit proves that a majority has accepted the leader's log. An election does not, because voters see
		// only a candidate's last entry. The leader may be a single stray clone from a test, so keep the state.
		t.node.log.Error().Str("difference", difference).Msgf(
			"%s and %s are from different times or copies of the store. Nothing was changed. Stop the one that is "+
				"from a snapshot or a test, and restart the other metadata servers", leader, t.node.cfg.ID)
		return true
	}

	// The majority has gone on without this node. Stop the process, which will rejoin with an empty state.
	t.node.Diverge(wentBack + ": " + difference)
	return true
}

// rejectUnverifiedSnapshot keeps a snapshot from overwriting this node's state if the sender might belong to another
// copy of the store, such as a clone for a test. It reports whether it has answered the request. A rightful leader
// sends the snapshot again later, and succeeds once a majority has confirmed it.
func (t *peerTransport) rejectUnverifiedSnapshot(rpc raft.RPC) bool {
	req, isSnapshot := rpc.Command.(*raft.InstallSnapshotRequest)
	if !isSnapshot {
		return false
	}
	if req.Term < t.node.raft.CurrentTerm() {
		return false // raft itself rejects requests of earlier terms
	}
	applied := t.node.fsm.applied.get()
	if applied == 0 || applied >= req.LastLogIndex {
		return false // the snapshot would overwrite nothing
	}

	origin := originOf(req)
	if !origin.Unconfirmed {
		return false // the leader has committed an entry, so a majority has accepted its log
	}
	leaderTerms := origin.Trimmed // the terms of the leader's past entries, as far as it remembers them
	if leaderTerms.termAt(applied) != 0 {
		return false // the caller was able to compare this node's last entry with the leader's
	}

	// Skip the snapshot's content, which precedes the next request. A read error ends the connection anyway.
	_, _ = io.Copy(io.Discard, rpc.Reader)
	rpc.Respond(nil, errors.New("the snapshot may be from another copy of the store"))
	t.node.log.Error().Msgf("%s is far ahead of %s, and may be from another copy of the store. Nothing was changed. "+
		"If %[1]s is from a test, stop it. Otherwise start the other metadata servers, or if they are lost, "+
		"recover the metadata from %[1]s", req.ID, t.node.cfg.ID)
	return true
}

// leaderOf returns the id of the leader that has sent a request, and whether that leader has committed nothing yet.
func leaderOf(request any) (id []byte, unconfirmed bool) {
	switch r := request.(type) {
	case *raft.AppendEntriesRequest:
		return r.ID, r.LeaderCommitIndex == 0
	case *raft.InstallSnapshotRequest:
		return r.ID, originOf(r).Unconfirmed
	}
	return nil, false
}

// Diverge terminates the process with ErrDiverged and this reason. Open then fails in the same way.
func (n *Node) Diverge(why string) {
	err := atomicfile.ReplaceFile(filepath.Join(n.cfg.Dir, divergedFile), []byte(why), atomicfile.Sync)
	n.cfg.Diverged(errors.Join(fmt.Errorf("%w (%s)", ErrDiverged, why), err))
}

// compareLogs checks a leader's request against the entries that this node has applied. It describes the first
// contradiction, or returns "". Requests of earlier terms are not checked, because raft rejects them anyway.
func (n *Node) compareLogs(request any) (difference string) {
	switch req := request.(type) {
	case *raft.InstallSnapshotRequest:
		if req.Term >= n.raft.CurrentTerm() {
			return n.compareSnapshot(req)
		}
	case *raft.AppendEntriesRequest:
		if req.Term >= n.raft.CurrentTerm() {
			return n.compareAppendedEntries(req)
		}
	}
	return ""
}

// compareSnapshot describes how a leader's snapshot contradicts the entries that this node has applied, or returns "".
// Either side may be ahead of the other, so the terms are compared at the last entry of each.
func (n *Node) compareSnapshot(req *raft.InstallSnapshotRequest) (difference string) {
	applied := n.fsm.applied.get()
	atSnapshotEnd := n.compareEntry(req.LastLogIndex, req.LastLogTerm)

	// A snapshot contains no log entries, so the leader attaches a list of their terms to the request.
	leaderTerms := originOf(req).Trimmed
	atOwnEnd := n.compareEntry(applied, leaderTerms.termAt(applied))
	return cmp.Or(atSnapshotEnd, atOwnEnd)
}

// compareAppendedEntries describes the first entry in a leader's request that this node has applied with another term,
// or returns "". It begins with the entry that precedes the new ones.
func (n *Node) compareAppendedEntries(req *raft.AppendEntriesRequest) string {
	if difference := n.compareEntry(req.PrevLogEntry, req.PrevLogTerm); difference != "" {
		return difference
	}
	for _, entry := range req.Entries {
		if entry.Index > n.fsm.applied.get() {
			break
		}
		if difference := n.compareEntry(entry.Index, entry.Term); difference != "" {
			return difference
		}
	}
	return ""
}

// compareEntry compares the term of the leader's entry at index with that of the entry that was applied here, if any.
// The term 0 is unknown.
func (n *Node) compareEntry(index, term uint64) (difference string) {
	applied, ownTerm := n.fsm.position()
	isUnknown := index == 0 || term == 0
	if isUnknown || index > applied {
		return ""
	}
	if index < applied {
		var l raft.Log
		if n.logs.GetLog(index, &l) != nil {
			return "" // not in the log any more
		}
		ownTerm = l.Term
	}
	if ownTerm == term {
		return ""
	}
	return fmt.Sprintf("entry %d is of term %d there and of term %d here", index, term, ownTerm)
}
