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

// note takes the commit index from a request of a leader. Only one goroutine may call it.
func (c *leaderCommits) note(rpc raft.RPC) {
	var index uint64
	switch req := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		index = req.LeaderCommitIndex    // 0 in heartbeats
		c.first.CompareAndSwap(0, index) // keeps the first index that is not 0
	case *raft.InstallSnapshotRequest:
		index = req.LastLogIndex
	}
	c.highest.Store(max(c.highest.Load(), index))
}

// CaughtUp returns nil if this follower has a vote, has every entry that was committed when it started, and is at most
// promoteLag entries behind now. Then the group can do without another raft member.
//
// The log is checked before the vote, because a node that has lost its disk replays old memberships in
// which it was a voter.
func (n *Node) CaughtUp() error {
	commitAtStart := n.trans.commits.first.Load()
	leaderCommit := n.trans.commits.highest.Load()
	switch {
	case commitAtStart == 0:
		return errors.New("this metadata server is waiting for the metadata of the leader")
	// The exact comparison needs raft's index, because the table's index omits the entries that are internal to raft.
	case n.raft.AppliedIndex() < commitAtStart || n.Applied()+promoteLag < leaderCommit:
		return fmt.Errorf("this metadata server is catching up: it is at entry %d, and the leader at %d",
			n.Applied(), leaderCommit)
	case !slices.ContainsFunc(n.Roles(), func(r Role) bool { return r.ID == n.cfg.ID && r.Voter }):
		return errors.New("this metadata server has no vote yet")
	}
	// Read a small file as a probe, because an idle om would not notice that its disk is gone.
	if _, err := os.ReadFile(filepath.Join(n.cfg.Dir, idFile)); err != nil {
		return fmt.Errorf("this metadata server has lost its folder or its disk: %w", err)
	}
	return nil
}
