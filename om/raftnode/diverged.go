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

// reasonOthersRolledBack is the reason for ErrDiverged if this node has applied changes that the other nodes do not
// have.
//
// Raft rules this out as long as every node keeps what it has acknowledged. But a majority can be rolled back to
// older copies of its disks while another node is off. Both histories then have entries with the same indexes.
// Their terms differ, because a group that starts again begins with a term of its own (newTerm).
const reasonOthersRolledBack = "they went back to older metadata and have gone on from it, " +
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

// raiseTerm stores a new current term that is derived from the time, so that no copy of this group has used it before.
func (n *Node) raiseTerm(m storedState) error {
	return n.logs.votes.SetUint64([]byte(currentTermKey), newTerm(m.currentTerm, time.Now()))
}

// Refuse makes Open fail with this reason until the state is recovered.
func (n *Node) Refuse(why error) error {
	return atomicfile.ReplaceFile(filepath.Join(n.cfg.Dir, refusedFile), []byte(why.Error()), atomicfile.Sync)
}

// Supersede marks this node's state as replaced by a later recovery of the metadata, so that Open fails with the reason
// why. It also saves that recovery's id, later. Should the operator recover this state after all, its new id must be
// higher still, and the clock alone does not guarantee that.
func (n *Node) Supersede(later uint64, why error) error {
	line := crc32c.FormatLine(strconv.FormatUint(later, 10))
	err := atomicfile.ReplaceFile(filepath.Join(n.cfg.Dir, supersededFile), []byte(line), atomicfile.Sync)
	return errors.Join(err, n.Refuse(why))
}

// supersededBy returns the recovery id that Supersede has saved. A missing or damaged file fails to parse, and gives 0.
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

// checkNotMarkedUnusable returns an error if an earlier run has left a marker file that forbids the use of this node's
// state. The content of the file is the reason. A marker that cannot be read still counts, and the read error is added.
func (n *Node) checkNotMarkedUnusable() error {
	// A refused state is outdated, and stays blocked until an operator recovers it.
	reason, readErr := os.ReadFile(filepath.Join(n.cfg.Dir, refusedFile))
	if isRefused := !errors.Is(readErr, fs.ErrNotExist); isRefused {
		return errors.Join(readErr, errors.New(string(reason)))
	}

	// A diverged state contradicts the rest of the group. ErrDiverged makes the om rejoin with an empty state.
	reason, readErr = os.ReadFile(filepath.Join(n.cfg.Dir, divergedFile))
	if hasDiverged := !errors.Is(readErr, fs.ErrNotExist); hasDiverged {
		return errors.Join(readErr, fmt.Errorf("%w (%s)", ErrDiverged, reason))
	}
	return nil
}

// rejectOtherHistory answers a leader's request with an error if the leader's log contradicts the entries that this
// node has applied. That can happen after some oms were started from copies of their disks. It reports whether it has
// answered.
func (t *peerTransport) rejectOtherHistory(rpc raft.RPC) bool {
	difference := t.node.compareLogs(rpc.Command)
	if difference == "" {
		// The request carries either log entries or a snapshot. A snapshot can be so far ahead that there was nothing
		// to compare, so it needs a further check.
		return t.rejectUnverifiedSnapshot(rpc)
	}
	rejectRequest(rpc, fmt.Errorf("%w (%s)", ErrDiverged, difference))
	t.node.handleContradiction(sendingLeader(rpc.Command), difference)
	return true
}

// handleContradiction decides who gives way when a leader's log contradicts the entries that this node has applied.
func (n *Node) handleContradiction(leader remoteLeader, difference string) {
	if leader.hasCommitted {
		// A commit proves that a majority has accepted the leader's log. Stop this process, which will then rejoin with
		// an empty state.
		n.Diverge(reasonOthersRolledBack + ": " + difference)
		return
	}

	// The leader may be a stray clone from a test, which can win an election because voters see only its last entry.
	// Keep the state, and let the operator decide.
	n.log.Error().Str("difference", difference).Msgf(
		"%s and %s are from different times or copies of the store. Nothing was changed. Stop the one that is "+
			"from a snapshot or a test, and restart the other metadata servers", leader.id, n.cfg.ID)
}

// rejectRequest answers a peer's request with an error.
func rejectRequest(rpc raft.RPC, err error) {
	if rpc.Reader != nil {
		// The request is a snapshot. Drain its content, so that the next request on the connection can be read. A read
		// error ends the connection anyway.
		_, _ = io.Copy(io.Discard, rpc.Reader)
	}
	rpc.Respond(nil, err)
}

// rejectUnverifiedSnapshot keeps a snapshot from overwriting this node's state if the sender might belong to another
// copy of the store, such as a clone for a test. It reports whether it has answered the request.
func (t *peerTransport) rejectUnverifiedSnapshot(rpc raft.RPC) bool {
	req, isSnapshot := rpc.Command.(*raft.InstallSnapshotRequest)
	if !isSnapshot {
		return false
	}
	if req.Term < t.node.raft.CurrentTerm() {
		return false // raft itself rejects requests of earlier terms
	}
	applied := t.node.fsm.applied.get()
	hasState := applied > 0
	wouldOverwriteState := hasState && applied < req.LastLogIndex
	if !wouldOverwriteState || canVerifySender(req, applied) {
		return false
	}

	// The sender is too far ahead for the logs to be compared, and no majority has accepted its log yet. A rightful
	// leader will gain that majority, and then succeed with its next attempt.
	rejectRequest(rpc, errors.New("the snapshot may be from another copy of the store"))
	t.node.log.Error().Msgf("%s is far ahead of %s, and may be from another copy of the store. Nothing was changed. "+
		"If %[1]s is from a test, stop it. Otherwise start the other metadata servers, or if they are lost, "+
		"recover the metadata from %[1]s", req.ID, t.node.cfg.ID)
	return true
}

// canVerifySender reports whether a snapshot's receiver can tell a rightful leader from the leader of another copy of
// the store. lastApplied is the index of the receiver's last entry.
func canVerifySender(req *raft.InstallSnapshotRequest, lastApplied uint64) bool {
	if sendingLeader(req).hasCommitted {
		return true // a majority has accepted the leader's log
	}
	// Otherwise the two logs must be compared at lastApplied. That is possible only if the request says which term the
	// leader's log has at that index.
	const unknownTerm = 0
	return leaderTermAt(req, lastApplied) != unknownTerm
}

// leaderTermAt returns the term that the entry at index has in the log of a snapshot's sender, or 0 if it is unknown.
// The snapshot itself contains no entries, so the sender attaches their terms, even for entries that it has trimmed.
func leaderTermAt(req *raft.InstallSnapshotRequest, index uint64) uint64 {
	attachedTerms := originOf(req).Trimmed
	return attachedTerms.termAt(index)
}

// remoteLeader describes the leader that has sent a request.
type remoteLeader struct {
	id           []byte
	hasCommitted bool // it has committed an entry since it started
}

// sendingLeader returns the id of the leader that has sent entries or a snapshot, and whether that leader has committed
// anything since it started. A commit shows that a majority accepts the leader's log. For other requests, the result is
// the zero value.
func sendingLeader(request any) remoteLeader {
	switch req := request.(type) {
	case *raft.AppendEntriesRequest:
		return remoteLeader{id: req.ID, hasCommitted: req.LeaderCommitIndex > 0}
	case *raft.InstallSnapshotRequest:
		// This request has no commit index. Instead, the leader attaches the flag Unconfirmed until its first commit.
		return remoteLeader{id: req.ID, hasCommitted: !originOf(req).Unconfirmed}
	}
	return remoteLeader{}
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
	atOwnEnd := n.compareEntry(applied, leaderTermAt(req, applied))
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

// compareEntry checks that this node has applied the entry at index with the same term as the leader, and describes the
// difference if not. It also returns "" if there is nothing to compare: the leader's index or term is 0 (unknown), or
// this node has not applied the entry, or no longer has it.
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
