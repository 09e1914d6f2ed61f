package raftnode

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// leaderCommits holds the commit indexes that leaders have sent to this process. raft's own commit index is
// of no use here, because on a follower it never exceeds the end of the local log.
type leaderCommits struct {
	first, highest atomic.Uint64 // 0: none yet
}

// note records the commit index in a leader's request. A follower judges by two such indexes whether it has caught up:
// the first tells what was committed when the follower started, and the highest where the leader is now. Only one
// goroutine may call note.
func (c *leaderCommits) note(rpc raft.RPC) {
	var index uint64
	switch req := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		index = req.LeaderCommitIndex    // 0 in heartbeats
		c.first.CompareAndSwap(0, index) // keeps the first index that is not 0
	case *raft.InstallSnapshotRequest:
		index = req.LastLogIndex // the leader may have committed far more, so this will not do for c.first
	}
	c.highest.Store(max(c.highest.Load(), index))
}

// CheckCaughtUp returns nil if this follower is fully functional: it has caught up with the leader, has a vote, and can
// read its disk. The group can then afford to lose another om. Otherwise the error tells the operator what is missing.
func (n *Node) CheckCaughtUp() error {
	if err := n.checkCloseToLeader(); err != nil {
		return err
	}
	// Only now can the roles be trusted. A node that is still replaying the log sees the roles of the past.
	isVoter := slices.ContainsFunc(n.Roles(), func(role Role) bool { return role.ID == n.cfg.ID && role.Voter })
	if !isVoter {
		return errors.New("this metadata server has no vote yet")
	}
	// Read a small file as a probe, because an idle om would not notice that its disk is gone.
	if _, err := os.ReadFile(filepath.Join(n.cfg.Dir, idFile)); err != nil {
		return fmt.Errorf("this metadata server has lost its folder or its disk: %w", err)
	}
	return nil
}

// checkCloseToLeader returns nil if this follower has every entry that was committed when it started, and is at most
// promoteLag entries behind the leader now.
func (n *Node) checkCloseToLeader() error {
	commitAtStart := n.trans.commits.first.Load()
	leaderCommit := n.trans.commits.highest.Load()
	if commitAtStart == 0 { // no leader has sent its commit index yet
		return errors.New("this metadata server is waiting for the metadata of the leader")
	}

	// commitAtStart may be one of raft's internal entries, which n.raft.AppliedIndex counts but n.Applied does not. In
	// an idle group, n.Applied might never reach it. For the lag, those few entries do not matter.
	hasEarlierEntries := n.raft.AppliedIndex() >= commitAtStart
	if hasEarlierEntries && n.Applied()+promoteLag >= leaderCommit {
		return nil
	}
	return fmt.Errorf("this metadata server is catching up: it is at entry %d, and the leader at %d",
		n.Applied(), leaderCommit)
}
