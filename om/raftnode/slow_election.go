package raftnode

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/system/diskprogress"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

const (
	slowSync      = 100 * time.Millisecond // twelve such syncs take as long as an average election timeout
	slowDiskFor   = time.Minute            // how long a disk counts as slow after a slow write
	campaignGrace = 200 * time.Millisecond // bridges the gaps between the steps of an election
	voteAttempts  = 3                      // requests for one vote, if the transport gives up waiting
)

// campaign suspends the election timeout of a candidate with a slow disk while votes are being written. Candidate
// and voter need six syncs each, and raft discards the votes that arrive after the timeout. A longer timeout would
// also delay the next attempt after a refusal.
type campaign struct {
	silent    sync.Map     // ids of the members that have not answered the last pre-vote, and are not waited for
	awaited   atomic.Int32 // running requests for the votes of the other members
	suspended atomic.Bool

	mu     sync.Mutex // also held while raft's timeouts are changed
	active time.Time  // when the election was last seen to be under way
}

// suspendElectionTimeout notes that an election is about to begin or under way. It does nothing on a fast disk.
func (n *Node) suspendElectionTimeout() {
	resettable := n.cfg.HeartbeatTimeout > n.cfg.LeaseTimeout // resetTimers has to lower the heartbeat timeout
	if !resettable || time.Since(n.SlowProgress()) > slowDiskFor {
		return
	}
	n.campaign.mu.Lock()
	defer n.campaign.mu.Unlock()
	n.campaign.active = time.Now()
	if n.raft.State() != raft.Leader && !n.campaign.suspended.Swap(true) {
		n.resetTimers()
	}
}

// beforeOwnVote suspends the timeout before raft learns of a granted pre-vote, because raft then starts its timer and
// waits for the disk. raft picks at random among pending events, so the new timeout gets a head start.
func (n *Node) beforeOwnVote() {
	n.suspendElectionTimeout()
	if n.campaign.suspended.Load() {
		ticks.Sleep(n.ctx, campaignGrace/10)
	}
}

// watchCampaign restarts the election timeout when the node no longer waits for a vote.
func (n *Node) watchCampaign() {
	if n.raft.State() == raft.Candidate && (n.logs.votes.writing.Load() || n.campaign.awaited.Load() > 0) {
		n.suspendElectionTimeout()
	}
	n.campaign.mu.Lock()
	defer n.campaign.mu.Unlock()
	over := n.raft.State() == raft.Leader || time.Since(n.campaign.active) > campaignGrace
	if over && n.campaign.suspended.Swap(false) {
		n.resetTimers()
	}
}

// electionTimeout returns the timeout that applies now.
func (n *Node) electionTimeout() time.Duration {
	if n.campaign.suspended.Load() {
		return diskprogress.LongestWait
	}
	return n.cfg.ElectionTimeout
}

// awaitVote asks a member for its vote. A member that is asked again repeats its vote without another write.
func (c *campaign) awaitVote(id raft.ServerID, ask func() error) error {
	if _, silent := c.silent.Load(id); silent {
		return ask()
	}
	c.awaited.Add(1)
	defer c.awaited.Add(-1)
	for attempt := 1; ; attempt++ {
		began := time.Now()
		err := ask()
		if err == nil || time.Since(began) < responseTimeout || !c.suspended.Load() || attempt == voteAttempts {
			return err
		}
	}
}

// termStore is raft's view of the votes. It does not write a term that is already durable. raft stores the term again
// when a heartbeat reaches a candidate, and a new leader would lose its lease while it waits for a slow disk.
type termStore struct {
	*votes
	storing ticks.Mutex
	durable uint64 // 0 if unknown
}

// SetUint64 returns when the value is durable.
func (s *termStore) SetUint64(key []byte, value uint64) error {
	if string(key) != "CurrentTerm" {
		return s.votes.SetUint64(key, value)
	}
	s.storing.Lock()
	defer s.storing.Unlock()
	if value != 0 && value == s.durable {
		return nil
	}
	s.durable = 0
	err := s.votes.SetUint64(key, value)
	if err == nil {
		s.durable = value
	}
	return err
}
