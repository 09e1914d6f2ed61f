package raftnode

import (
	"fmt"
	"testing"
	"time"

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

// With syncs of two seconds, a vote also takes longer than the transport waits for a response.
func TestSlowDisksElectLeader(t *testing.T) {
	for _, delay := range []time.Duration{500 * time.Millisecond, 2 * time.Second} {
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
		n.logs.votes.mu.Lock()
		n.logs.votes.file = slowVoteFile{n.logs.votes.file, delay}
		n.logs.votes.mu.Unlock()
		n.noteProgress(time.Now()) // as after a slow write of the log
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
