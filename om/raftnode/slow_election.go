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

	mu           sync.Mutex // also held while raft's timeouts are changed
	active       time.Time  // when the election was last seen to be under way
	rivalAskedAt time.Time  // when a member that has precedence last asked for a pre-vote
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
// the higher id has either suspended its timeout and refuses here, or finds the rival in decideToStand.
func (n *Node) admitPreVote(req *raft.RequestPreVoteRequest) bool {
	n.campaign.mu.Lock()
	defer n.campaign.mu.Unlock()
	if n.campaign.suspended.Load() {
		return false
	}
	hasPrecedence := string(req.ID) < n.cfg.ID
	isEqualRival := req.Term > n.raft.CurrentTerm() && req.LastLogIndex == n.raft.LastIndex()
	if hasPrecedence && isEqualRival {
		n.campaign.rivalAskedAt = time.Now() // makes decideToStand yield to the sender
	}
	return true
}

// suspendElectionTimeout notes that an election is about to begin or under way. It does nothing with fast disks.
func (n *Node) suspendElectionTimeout() {
	n.campaign.mu.Lock()
	defer n.campaign.mu.Unlock()
	n.suspendLocked()
}

// suspendLocked suspends the election timeout if disks are slow, so that the election does not start over while votes
// are being written. The caller holds campaign.mu.
func (n *Node) suspendLocked() {
	// resetTimers works by lowering the heartbeat timeout, which raft allows only down to the lease timeout.
	resettable := n.cfg.HeartbeatTimeout > n.cfg.LeaseTimeout
	if !resettable || !n.hasSlowDisks() {
		return
	}
	n.campaign.active = time.Now() // watchCampaign ends the suspension once this is no longer renewed
	if n.raft.State() != raft.Leader && !n.campaign.suspended.Swap(true) {
		n.resetTimers()
	}
}

// decideToStand decides whether this node goes on from a granted pre-vote to a real election. It runs before raft sees
// the grant. askedAt is when this node requested the pre-vote.
//
// On slow disks, the node yields if a rival with precedence has asked at about the same time. This cannot block the
// node for good: a rival that cannot win asks only once in an election timeout.
func (n *Node) decideToStand(askedAt time.Time) (stands bool) {
	n.campaign.mu.Lock()
	// The pre-votes have crossed if the rival has asked after this node, or shortly before.
	crossingBegins := askedAt.Add(-n.cfg.ElectionTimeout / 4)
	stands = !n.hasSlowDisks() || n.campaign.rivalAskedAt.Before(crossingBegins)
	if stands {
		// raft is about to start its election timer, and then to wait for the disk.
		n.suspendLocked()
	}
	n.campaign.mu.Unlock()
	if n.campaign.suspended.Load() {
		// raft picks at random among pending events. The pause lets it see the new timeout before the pre-vote.
		ticks.Sleep(n.ctx, campaignGrace/10)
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
	// While any transfer is counted, resetTimers gives raft a longer election timeout.
	count := func(change int32) {
		n.campaign.mu.Lock()
		defer n.campaign.mu.Unlock()
		n.campaign.transfers.Add(change)
		n.resetTimers()
	}
	count(1)
	return func() { count(-1) }
}

// awaitVote calls ask, which requests the vote of a raft member. The request is counted while it runs, so that the
// election timeout stays suspended on slow disks. It is repeated if the transport gives up, which is cheap: a member
// repeats its vote without another write.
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
			c.lateVote.Store(&now) // from now on, hasSlowDisks is true for a while
		}
		// On a slow disk, the vote may take longer than the transport waits.
		hasTimedOut := err != nil && time.Since(began) >= responseTimeout
		mayRetry := c.suspended.Load() && attempt < voteAttempts
		if !hasTimedOut || !mayRetry {
			return err
		}
	}
}
