package raftnode

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
)

// slowVoteFile is a file of votes on a busy disk.
type slowVoteFile struct {
	voteFile
	delay time.Duration
}

func (f slowVoteFile) Sync() error {
	time.Sleep(f.delay)
	return f.voteFile.Sync()
}

func slowDown(n *Node, delay time.Duration) {
	n.logs.votes.mu.Lock()
	defer n.logs.votes.mu.Unlock()
	n.logs.votes.file = slowVoteFile{n.logs.votes.file, delay}
	n.noteSlowProgress(time.Now()) // as after a slow write of the log
}

// With syncs of three seconds, a vote also takes longer than the transport waits for a response.
func TestSlowDisksElectLeader(t *testing.T) {
	for _, delay := range []time.Duration{500 * time.Millisecond, 3 * time.Second} {
		t.Run(fmt.Sprint(delay), func(t *testing.T) {
			simnet.Run(t, func(t *testing.T) { checkSlowElection(t, delay) })
		})
	}
}

func checkSlowElection(t *testing.T, delay time.Duration) {
	c := newCluster(t, nil)
	old := c.propose(createVolume("early"))
	followers := c.followers(old)
	c.stop(followers[0]) // its log falls behind, so the vote cannot be split
	c.propose(createVolume("late"))
	term := old.raft.CurrentTerm()
	c.stop(old.cfg.ID)
	c.start(followers[0], false)
	for _, n := range c.nodes {
		slowDown(n, delay)
	}
	began := time.Now()
	next := c.leader()
	if elections := next.raft.CurrentTerm() - term; elections != 1 {
		t.Errorf("%d elections in %s, want one", elections, time.Since(began))
	}
	if !next.SlowProgress().After(began) {
		t.Error("the syncs of the vote do not count as progress")
	}
	time.Sleep(time.Second)
	if got := next.raft.ReloadableConfig().ElectionTimeout; got != next.cfg.ElectionTimeout {
		t.Errorf("the election timeout remains at %s", got)
	}
}

func TestFastCandidateWaitsForSlowVoter(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		old := c.propose(createVolume("early"))
		voter := c.followers(old)[0]
		c.stop(voter) // its log falls behind, so only the fast node can win
		c.propose(createVolume("late"))
		term := old.raft.CurrentTerm()
		c.stop(old.cfg.ID)
		c.start(voter, false)
		slowDown(c.nodes[voter], time.Second)
		if elections := c.leader().raft.CurrentTerm() - term; elections > 2 {
			t.Errorf("%d elections, want at most two", elections)
		}
	})
}

func TestTransferOnSlowDisks(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		old := c.propose(createVolume("early"))
		term, successor := old.raft.CurrentTerm(), c.followers(old)[0]
		for _, n := range c.nodes {
			slowDown(n, time.Second)
		}
		if err := old.Transfer(testContext(t), successor); err != nil {
			t.Fatal(err)
		}
		if next := c.leader(); next.cfg.ID != successor {
			t.Errorf("leader: got %v, want %v", next.cfg.ID, successor)
		} else if got := next.raft.CurrentTerm(); got != term+1 {
			t.Errorf("term: got %v, want %v", got, term+1)
		}
	})
}

// A heartbeat of an older term arrives while the term of a vote is being written.
func TestHeartbeatDoesNotLowerTheTerm(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		leader := c.propose(createVolume("early"))
		voter := c.nodes[c.followers(leader)[0]]
		slowDown(voter, 10*time.Millisecond)
		term, id, address := leader.raft.CurrentTerm(), raft.ServerID(voter.cfg.ID), voter.trans.LocalAddr()
		voter.trans.adoptTerm(raft.ServerID(leader.cfg.ID), leader.trans.LocalAddr(), term+2)
		synctest.Wait()

		header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(leader.cfg.ID)}
		heartbeat := &raft.AppendEntriesRequest{RPCHeader: header, Term: term + 1}
		var resp raft.AppendEntriesResponse
		if err := leader.trans.AppendEntries(id, address, heartbeat, &resp); err != nil {
			t.Fatal(err)
		}
		got := voter.raft.CurrentTerm()
		if resp.Success {
			t.Error("the heartbeat is accepted, want a refusal")
		}
		if got < term+2 {
			t.Errorf("term of the voter: got %v, want at least %v", got, term+2)
		}
	})
}

func TestFastLeaderWaitsForSlowSuccessor(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		ds := &disks{byID: map[string]*badDisk{}}
		c := newCluster(t, ds.change)
		old := c.propose(createVolume("early"))
		written := make(chan struct{})
		for _, id := range c.followers(old) {
			slowDown(c.nodes[id], time.Second)
			ds.of(id).set(written, nil)
		}
		time.AfterFunc(time.Second, func() { close(written) })
		mustPropose(t, old, createVolume("slow"))
		if err := old.Transfer(testContext(t), c.followers(old)[0]); err != nil {
			t.Error(err)
		}
	})
}

// Both followers miss the leader at about the same time, and their pre-votes cross on the link.
func TestSlowCandidatesDoNotSplitTheVote(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		old := c.propose(createVolume("early"))
		term, followers := old.raft.CurrentTerm(), c.followers(old)
		for i, id := range followers {
			c.caughtUp(id, old)
			slowDown(c.nodes[id], time.Second)
			c.net.Delay(id, followers[1-i], 80*time.Millisecond)
		}
		mustPropose(t, old, createVolume("late"))
		synctest.Wait()
		c.stop(old.cfg.ID)
		if elections := c.leader().raft.CurrentTerm() - term; elections != 1 {
			t.Errorf("%d elections, want one", elections)
		}
	})
}

// Clients ask for the group on every new connection, and peers take a late response for a failure.
func TestGroupDoesNotWaitForTheDisk(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		n := newCluster(t, nil).propose(createVolume("early"))
		slowDown(n, time.Second)
		written := make(chan error)
		go func() { written <- n.logs.votes.SetUint64([]byte("key"), 1) }()
		synctest.Wait()
		began := time.Now()
		if _, err := n.Group(); err != nil {
			t.Error(err)
		} else if got := time.Since(began); got > 0 {
			t.Errorf("time that Group has waited: got %v, want 0", got)
		}
		if value, err := n.logs.votes.GetUint64([]byte("key")); err != nil {
			t.Errorf("before the value is durable: %v", err)
		} else if value != 0 {
			t.Errorf("before the value is durable: got %v, want 0", value)
		}
		if err := <-written; err != nil {
			t.Error(err)
		}
	})
}

func TestSlowVoterDoesNotNameTheFormerLeader(t *testing.T) {
	simnet.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		old := c.propose(createVolume("early"))
		voter := c.nodes[c.followers(old)[0]]
		c.caughtUp(voter.cfg.ID, old)
		slowDown(voter, 3*time.Second)
		// The voter waits for its disk, and a last heartbeat of the former leader arrives meanwhile.
		voter.trans.adoptTerm(raft.ServerID(old.cfg.ID), old.trans.LocalAddr(), old.raft.CurrentTerm()+1)
		time.Sleep(time.Second / 2)
		c.stop(old.cfg.ID)
		time.Sleep(2 * time.Second)
		var e *ozerr.Error
		if err := voter.ReadIndex(testContext(t)); !errors.As(err, &e) {
			t.Errorf("got %v, want an *ozerr.Error that names no leader", err)
		} else if e.Detail != "" {
			t.Errorf("leader in the error: got %q, want none", e.Detail)
		}
		if voter.Leader() == "" {
			t.Error("raft has forgotten the leader, so this test proves nothing")
		}
	})
}
