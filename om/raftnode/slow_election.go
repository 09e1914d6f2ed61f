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
	slowSync      = 100 * time.Millisecond // eight such syncs take as long as the shortest election timeout
	slowDiskFor   = time.Minute            // how long a disk counts as slow after a slow write
	campaignGrace = 200 * time.Millisecond // bridges the gaps between the steps of an election
	voteAttempts  = 3                      // requests for one vote, if the transport gives up waiting
)

// campaign suspends the election timeout of a candidate while votes are being written to slow disks. Candidate
// and voter need four syncs each, and raft discards the votes that arrive after the timeout. A longer timeout would
// also delay the next attempt after a refusal.
type campaign struct {
	silent    sync.Map     // ids of the members that have not answered the last pre-vote, and are not waited for
	awaited   atomic.Int32 // running requests for the votes of the other members
	suspended atomic.Bool
	transfers atomic.Int32              // running transfers of this node's leadership on slow disks
	lateVote  atomic.Pointer[time.Time] // when a member last needed more than an election timeout for its vote
	lateWrite atomic.Pointer[time.Time] // when a follower was last slow to store entries

	mu     sync.Mutex // also held while raft's timeouts are changed
	active time.Time  // when the election was last seen to be under way
	rival  time.Time  // when a member that has precedence last asked for a pre-vote
}

// hasSlowDisks reports whether this node, or a raft member whose vote it has asked for, has recently been slow.
func (n *Node) hasSlowDisks() bool {
	return time.Since(n.SlowProgress()) <= slowDiskFor || isRecent(n.campaign.lateVote.Load())
}

func isRecent(slow *time.Time) bool { return slow != nil && time.Since(*slow) <= slowDiskFor }

// noteFollowerWrite notes a follower that could not store its last entries and a new term within an election timeout.
func (n *Node) noteFollowerWrite(began time.Time) {
	if time.Since(began) > n.cfg.ElectionTimeout/4 {
		now := time.Now()
		n.campaign.lateWrite.Store(&now)
	}
}

// admitPreVote reports whether raft may answer a pre-vote. A candidate that waits for slow votes refuses, because a
// rival would make those votes void.
//
// Invariant: if the pre-votes of two slow nodes with equal logs cross, only one node stands for election. The node with
// the higher id has either suspended its timeout and refuses here, or finds the rival in beforeOwnVote.
func (n *Node) admitPreVote(req *raft.RequestPreVoteRequest) bool {
	n.campaign.mu.Lock()
	defer n.campaign.mu.Unlock()
	if n.campaign.suspended.Load() {
		return false
	}
	hasPrecedence := string(req.ID) < n.cfg.ID
	isEqualRival := req.Term > n.raft.CurrentTerm() && req.LastLogIndex == n.raft.LastIndex()
	if hasPrecedence && isEqualRival {
		n.campaign.rival = time.Now()
	}
	return true
}

// suspendElectionTimeout notes that an election is about to begin or under way. It does nothing with fast disks.
func (n *Node) suspendElectionTimeout() {
	n.campaign.mu.Lock()
	defer n.campaign.mu.Unlock()
	n.suspendLocked()
}

// suspendLocked is suspendElectionTimeout for a caller that holds campaign.mu.
func (n *Node) suspendLocked() {
	resettable := n.cfg.HeartbeatTimeout > n.cfg.LeaseTimeout // resetTimers has to lower the heartbeat timeout
	if !resettable || !n.hasSlowDisks() {
		return
	}
	n.campaign.active = time.Now()
	if n.raft.State() != raft.Leader && !n.campaign.suspended.Swap(true) {
		n.resetTimers()
	}
}

// beforeOwnVote suspends the timeout before raft learns of a granted pre-vote, because raft then starts its timer and
// waits for the disk. raft picks at random among pending events, so the new timeout gets a head start.
//
// The result is false if the node leaves this election to a rival. A rival that cannot win asks only once in an
// election timeout, so a later attempt of this node succeeds.
func (n *Node) beforeOwnVote(asked time.Time) (stands bool) {
	n.campaign.mu.Lock()
	// The pre-votes have crossed if the rival has asked after this node, or shortly before.
	crossingBegins := asked.Add(-n.cfg.ElectionTimeout / 4)
	stands = !n.hasSlowDisks() || n.campaign.rival.Before(crossingBegins)
	if stands {
		n.suspendLocked()
	}
	n.campaign.mu.Unlock()
	if n.campaign.suspended.Load() {
		ticks.Sleep(n.ctx, campaignGrace/10) // the head start
	}
	return stands
}

// watchCampaign keeps the election timeout suspended while a candidate waits for a vote, and restarts it afterwards.
func (n *Node) watchCampaign() {
	isCandidate := n.raft.State() == raft.Candidate
	waitsForVote := n.logs.votes.writing.Load() || n.campaign.awaited.Load() > 0
	if isCandidate && waitsForVote {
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
	if n.campaign.transfers.Load() > 0 {
		return max(slowTransferLimit, n.cfg.ElectionTimeout)
	}
	return n.cfg.ElectionTimeout
}

// prolongTransfer gives a successor the time to store its term, until restore is called. After an election timeout,
// raft would accept entries again, and the successor would lose the election because it lacks those entries.
func (n *Node) prolongTransfer() (restore func()) {
	count := func(change int32) {
		n.campaign.mu.Lock()
		defer n.campaign.mu.Unlock()
		n.campaign.transfers.Add(change)
		n.resetTimers()
	}
	count(1)
	return func() { count(-1) }
}

// awaitVote asks a raft member for its vote. A member that is asked again repeats its vote without another write.
func (n *Node) awaitVote(id raft.ServerID, ask func() error) error {
	c := &n.campaign
	if _, silent := c.silent.Load(id); silent { // a peer that has missed the pre-vote must not prolong the election
		return ask()
	}
	c.awaited.Add(1)
	defer c.awaited.Add(-1)
	for attempt := 1; ; attempt++ {
		began := time.Now()
		err := ask()
		if now := time.Now(); now.Sub(began) > n.cfg.ElectionTimeout {
			c.lateVote.Store(&now)
		}
		// On a slow disk, the vote may take longer than the transport waits.
		hasTimedOut := err != nil && time.Since(began) >= responseTimeout
		mayRetry := c.suspended.Load() && attempt < voteAttempts
		if !hasTimedOut || !mayRetry {
			return err
		}
	}
}
