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
//
// Invariant: if two slow nodes with equal logs ask each other for pre-votes at the same time, only one of them stands
// for election. The node with the higher id has either suspended its timeout, and refuses in admitPreVote, or it gives
// way in decideToStand.
type campaign struct {
	missedPreVote       sync.Map     // ids of the peers that missed the last pre-vote, and are not waited for
	pendingVoteRequests atomic.Int32 // running requests for the votes of the other members
	timeoutSuspended    atomic.Bool
	leadershipTransfers atomic.Int32              // running transfers of this node's leadership on slow disks
	lastLateVoteAt      atomic.Pointer[time.Time] // when a vote last took longer than an election timeout
	lastSlowFollowerAt  atomic.Pointer[time.Time] // when a follower was last slow to store entries

	mu           sync.Mutex // also held while raft's timeouts are changed
	lastActiveAt time.Time  // when the election was last seen to be under way
	rivalAskedAt time.Time  // when a node with an equal log and a lower id last asked for a pre-vote
}

// hasSlowDisks reports whether this node, or a raft member whose vote it has asked for, has recently been slow.
func (n *Node) hasSlowDisks() bool {
	return time.Since(n.SlowProgress()) <= slowDiskFor || isRecent(n.campaign.lastLateVoteAt.Load())
}

func isRecent(slow *time.Time) bool { return slow != nil && time.Since(*slow) <= slowDiskFor }

// noteFollowerWrite is called when a follower has stored the entries that were sent at began. If that took a good part
// of an election timeout, the follower could not take over as leader in the usual time, which needs several such
// writes. This is recorded, so that a transfer of leadership waits longer.
func (n *Node) noteFollowerWrite(began time.Time) {
	if time.Since(began) > n.cfg.ElectionTimeout/4 {
		now := time.Now()
		n.campaign.lastSlowFollowerAt.Store(&now)
	}
}

// admitPreVote reports whether raft may answer a rival's request for a pre-vote. It keeps two nodes with slow disks
// from standing for election at once, and spoiling each other's elections.
func (n *Node) admitPreVote(req *raft.RequestPreVoteRequest) bool {
	n.campaign.mu.Lock()
	defer n.campaign.mu.Unlock()
	if n.isInSlowElection() {
		// This node is a candidate, and waits for slow disks to store its votes. A new election would void them.
		return false
	}

	// If two equally good candidates collect pre-votes at once, the one with the higher id has to give way. If that
	// would be this node, record the rival's request for decideToStand to find.
	if n.losesTieAgainst(req) {
		n.campaign.rivalAskedAt = time.Now()
	}
	return true
}

// isInSlowElection reports whether this node is standing for election, and has suspended its election timeout to wait
// for votes from slow disks.
func (n *Node) isInSlowElection() bool { return n.campaign.timeoutSuspended.Load() }

// losesTieAgainst reports whether a rival that asks for a pre-vote is as good a candidate as this node, and has the
// lower id, which breaks the tie.
func (n *Node) losesTieAgainst(rival *raft.RequestPreVoteRequest) bool {
	if rival.Term <= n.raft.CurrentTerm() {
		return false // the rival is behind: it proposes an election for a term that has already begun
	}
	hasEqualLog := rival.LastLogIndex == n.raft.LastIndex()
	return hasEqualLog && string(rival.ID) < n.cfg.ID
}

// suspendElectionTimeout notes that an election is about to begin or under way. It does nothing with fast disks.
func (n *Node) suspendElectionTimeout() {
	n.campaign.mu.Lock()
	defer n.campaign.mu.Unlock()
	n.suspendElectionTimeoutLocked()
}

// suspendElectionTimeoutLocked suspends the election timeout if disks are slow, so that the election does not start
// over while votes are being written. The suspension expires after campaignGrace, unless another call renews it. The
// caller holds campaign.mu.
func (n *Node) suspendElectionTimeoutLocked() {
	if !n.canResetTimers() {
		return // with this configuration, raft cannot be made to notice a new timeout
	}
	if !n.hasSlowDisks() {
		return
	}
	n.campaign.lastActiveAt = time.Now() // campaignGrace counts from here
	if n.raft.State() == raft.Leader {   // the election is already won
		return
	}
	if wasSuspended := n.campaign.timeoutSuspended.Swap(true); !wasSuspended {
		n.resetTimers() // sees the flag, and gives raft a very long election timeout
	}
}

// canResetTimers reports whether resetTimers works with the configured timeouts. resetTimers wakes raft by lowering the
// heartbeat timeout a little, and raft allows that only down to the lease timeout.
func (n *Node) canResetTimers() bool { return n.cfg.HeartbeatTimeout > n.cfg.LeaseTimeout }

// decideToStand decides whether this node goes on from a granted pre-vote to a real election. askedAt is when this node
// requested the pre-vote.
//
// With fast disks, the node always stands. With slow disks, a split vote is expensive, so the node gives way to a rival
// that is starting an election at the same time.
func (n *Node) decideToStand(askedAt time.Time) (stands bool) {
	n.campaign.mu.Lock()
	givesWay := n.hasSlowDisks() && n.hasConcurrentRivalLocked(askedAt)
	if !givesWay {
		n.suspendElectionTimeoutLocked() // gives slow disks, if any, time to store the votes
	}
	n.campaign.mu.Unlock()

	n.pauseIfTimeoutSuspended() // or raft might start the election before it has seen the new timeout
	return !givesWay
}

// pauseIfTimeoutSuspended pauses briefly if the election timeout is suspended. It is called just before raft is handed
// a granted pre-vote.
//
// raft handles pending events in random order. Without the pause, it might see the pre-vote before the changed timeout,
// and start the election with the old, short timeout.
func (n *Node) pauseIfTimeoutSuspended() {
	const pause = campaignGrace / 10 // well below the time after which an unused suspension ends
	if n.campaign.timeoutSuspended.Load() {
		ticks.Sleep(n.ctx, pause)
	}
}

// hasConcurrentRivalLocked reports whether a rival has asked for a pre-vote at about the same time as this node, which
// asked at askedAt. Only rivals that win a tie against this node count; admitPreVote records their requests. The caller
// holds campaign.mu.
func (n *Node) hasConcurrentRivalLocked(askedAt time.Time) bool {
	// A rival that cannot win asks again once per election timeout. Look back only a fraction of that time, so that
	// such a rival does not block this node for good.
	cutoff := askedAt.Add(-n.cfg.ElectionTimeout / 4)
	return !n.campaign.rivalAskedAt.Before(cutoff)
}

// updateTimeoutSuspension keeps the election timeout suspended while this node is a candidate and waits for votes, and
// restores the timeout afterwards. It is called periodically. On slow disks, storing the votes can take longer than the
// timeout, and raft would discard them and start over.
func (n *Node) updateTimeoutSuspension() {
	isCandidate := n.raft.State() == raft.Candidate
	isStoringOwnVote := n.logs.votes.writing.Load()
	waitsForVote := isStoringOwnVote || n.campaign.pendingVoteRequests.Load() > 0
	if isCandidate && waitsForVote {
		n.suspendElectionTimeout() // also sets campaign.lastActiveAt
	}

	n.campaign.mu.Lock()
	defer n.campaign.mu.Unlock()
	hasWon := n.raft.State() == raft.Leader
	// The grace period bridges the short gaps between the steps of one election.
	isOver := hasWon || time.Since(n.campaign.lastActiveAt) > campaignGrace
	if !isOver {
		return
	}
	if wasSuspended := n.campaign.timeoutSuspended.Swap(false); wasSuspended {
		n.resetTimers() // gives raft the normal timeout again
	}
}

// electionTimeout returns the election timeout that raft should use now. Slow disks can make it longer than configured.
func (n *Node) electionTimeout() time.Duration {
	if n.campaign.timeoutSuspended.Load() {
		// Votes for this node are still being written, and raft would discard those that arrive after the timeout.
		return diskprogress.LongestWait
	}
	if n.campaign.leadershipTransfers.Load() > 0 {
		// This node is handing its leadership over. raft abandons a transfer after one election timeout, which is too
		// soon for a successor with a slow disk.
		return max(slowTransferLimit, n.cfg.ElectionTimeout)
	}
	return n.cfg.ElectionTimeout
}

// prolongTransfer gives a transfer of the leadership more time, by lengthening the election timeout until restore is
// called.
//
// raft accepts no new entries during a transfer, but after one election timeout it gives up and accepts them again. A
// successor with a slow disk may need longer to start its election, because it must first sync the new term. It would
// then lack the new entries, and lose.
func (n *Node) prolongTransfer() (restore func()) {
	// While any transfer is counted, resetTimers gives raft a longer election timeout.
	count := func(change int32) {
		n.campaign.mu.Lock()
		defer n.campaign.mu.Unlock()
		n.campaign.leadershipTransfers.Add(change)
		n.resetTimers()
	}
	count(1)
	return func() { count(-1) }
}

// keepElectionOpenDuring calls ask, which requests the vote of a raft member. The voter must sync its vote before it
// answers, which takes long on a slow disk. So the request is counted as pending, which keeps the election from timing
// out, and is retried if necessary.
func (n *Node) keepElectionOpenDuring(id raft.ServerID, ask func() error) error {
	if _, missedPreVote := n.campaign.missedPreVote.Load(id); missedPreVote {
		return ask() // the voter is probably down, and must not prolong the election
	}

	// updateTimeoutSuspension polls this counter. On slow disks, it suspends the timeout while the count is positive.
	n.campaign.pendingVoteRequests.Add(1)
	defer n.campaign.pendingVoteRequests.Add(-1)
	return n.askForVoteWithRetries(ask)
}

// askForVoteWithRetries calls ask, which requests a peer's vote. A peer with a slow disk may still be storing its vote
// when the request times out. So the request is repeated: once the vote is stored, the peer answers at once.
func (n *Node) askForVoteWithRetries(ask func() error) error {
	for attempt := 1; ; attempt++ {
		began := time.Now()
		err := ask()
		n.noteVoteDuration(began)

		hasTimedOut := err != nil && time.Since(began) >= responseTimeout
		if !hasTimedOut {
			return err
		}
		isVoteStillWanted := n.isInSlowElection() // a normal election is over by now
		if !isVoteStillWanted || attempt >= voteAttempts {
			return err
		}
	}
}

// noteVoteDuration is called when a request for a vote has ended. If the request took longer than a normal election
// lasts, that is recorded, so that the next elections allow for slow disks.
func (n *Node) noteVoteDuration(began time.Time) {
	if now := time.Now(); now.Sub(began) > n.cfg.ElectionTimeout {
		n.campaign.lastLateVoteAt.Store(&now)
	}
}
