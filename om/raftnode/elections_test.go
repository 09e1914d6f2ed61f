package raftnode

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
)

// passToRaft passes a request to the node's raft, and waits for the response.
func passToRaft(n *Node, request any) {
	response := make(chan raft.RPCResponse, 1)
	n.trans.toRaft <- raft.RPC{Command: request, RespChan: response}
	<-response
}

// During a handover, a candidate accepts heartbeats and remains a candidate.
func TestCandidatesThatRememberStoppedLeaderElectAnother(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		old := c.propose(createVolume("early"))
		followers, header := c.followers(old), leaderHeader(old)
		c.net.Delay(followers[0], followers[1], 10*time.Millisecond) // both stand before either is asked to vote
		c.net.Delay(followers[1], followers[0], 10*time.Millisecond)
		term := old.raft.CurrentTerm()
		c.stop(old.cfg.ID)
		for _, id := range followers {
			n := c.nodes[id]
			passToRaft(n, &raft.TimeoutNowRequest{RPCHeader: header})
			// This has the effect of a heartbeat of the old term that arrives while the new term is being written.
			passToRaft(n, &raft.AppendEntriesRequest{RPCHeader: header, Term: term + 1})
			if _, leader := n.raft.LeaderWithID(); leader == "" {
				t.Fatalf("%s has no leader, so the test shows nothing", id)
			}
			if got := n.raft.State(); got != raft.Candidate {
				t.Fatalf("%s is a %v, want a candidate, or the test shows nothing", id, got)
			}
		}
		c.propose(createVolume("late"))
	})
}
