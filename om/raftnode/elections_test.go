package raftnode

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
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

// isGranted passes a request for a vote or a pre-vote to a node, and reports whether the node has granted it.
func isGranted(t *testing.T, n *Node, request any) bool {
	t.Helper()
	responses := make(chan raft.RPCResponse, 1)
	rpc := raft.RPC{Command: request, RespChan: responses}
	n.overlookFormerLeader(rpc)
	n.trans.toRaft <- rpc
	response := <-responses
	if response.Error != nil {
		t.Fatal(response.Error)
	}
	if preVote, ok := response.Response.(*raft.RequestPreVoteResponse); ok {
		return preVote.Granted
	}
	return response.Response.(*raft.RequestVoteResponse).Granted
}

// A follower protects its leader from elections. A candidate has given its leader up, and must vote for a rival.
func TestOnlyACandidateVotesAlthoughItKnowsALeader(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		old := c.propose(createVolume("early"))
		followers := c.followers(old)
		voter := c.nodes[followers[0]]
		rival := leaderHeader(c.nodes[followers[1]])
		term := old.raft.CurrentTerm()
		wantVotes := func(role raft.RaftState, want bool) {
			t.Helper()
			if got := voter.raft.State(); got != role {
				t.Fatalf("the voter is a %v, want a %v, or the test shows nothing", got, role)
			}
			if _, got := voter.raft.LeaderWithID(); string(got) != old.cfg.ID {
				t.Fatalf("the voter has the leader %q, want %q, or the test shows nothing", got, old.cfg.ID)
			}
			if isGranted(t, voter, &raft.RequestPreVoteRequest{RPCHeader: rival, Term: term + 2}) {
				t.Errorf("a %v grants a pre-vote to a rival with an empty log, want a refusal", role)
			}
			last := voter.raft.LastIndex()
			pre := &raft.RequestPreVoteRequest{RPCHeader: rival, Term: term + 2, LastLogIndex: last, LastLogTerm: term}
			if got := isGranted(t, voter, pre); got != want {
				t.Errorf("a %v grants the pre-vote: got %t, want %t", role, got, want)
			}
			vote := &raft.RequestVoteRequest{RPCHeader: rival, Term: term + 2, LastLogIndex: last, LastLogTerm: term}
			if got := isGranted(t, voter, vote); got != want {
				t.Errorf("a %v grants the vote: got %t, want %t", role, got, want)
			}
		}
		testenv.Eventually(t, "the voter has the whole log", func() bool {
			return voter.raft.LastIndex() == old.raft.LastIndex()
		})
		wantVotes(raft.Follower, false)

		// Alone, the voter remains a candidate. A late heartbeat makes it believe in the former leader again.
		header := leaderHeader(old)
		c.stop(followers[1])
		c.stop(old.cfg.ID)
		passToRaft(voter, &raft.TimeoutNowRequest{RPCHeader: header})
		passToRaft(voter, &raft.AppendEntriesRequest{RPCHeader: header, Term: term + 1})
		wantVotes(raft.Candidate, true)
	})
}
