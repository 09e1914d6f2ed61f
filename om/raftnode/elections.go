package raftnode

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// ElectionTiming holds the timeouts after which a lost leader is replaced.
type ElectionTiming struct {
	HeartbeatTimeout time.Duration // a follower without a leader starts an election after this
	ElectionTimeout  time.Duration // a candidate without a majority tries again after this
	LeaseTimeout     time.Duration // a leader without a majority steps down after this
}

// electable reports whether a candidate whose log ends at index last may lead. raft compares
// only the logs of the voters, so it needs this check if one of them has lost entries.
func (n *Node) electable(last uint64) bool {
	if n.cfg.Acknowledged == nil {
		return true
	}
	acknowledged, known := n.cfg.Acknowledged()
	return known && last >= acknowledged
}

// rejectElection screens incoming election requests, so that no node becomes the leader while it may lack acknowledged
// changes. It reports whether it has refused the request. If not, the caller must pass the request on to raft.
func (n *Node) rejectElection(rpc raft.RPC) bool {
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.cfg.ID)}
	switch req := rpc.Command.(type) {
	case *raft.RequestPreVoteRequest:
		// Refuse a candidate that lacks changes, or that would disrupt this node's own election on slow disks.
		if !n.electable(req.LastLogIndex) || !n.admitPreVote(req) {
			rpc.Respond(&raft.RequestPreVoteResponse{RPCHeader: header, Term: req.Term, Granted: false}, nil)
			return true
		}
	case *raft.RequestVoteRequest:
		if !n.electable(req.LastLogIndex) {
			rpc.Respond(&raft.RequestVoteResponse{RPCHeader: header, Term: req.Term, Granted: false}, nil)
			return true
		}
	case *raft.TimeoutNowRequest: // the leader asks this node to take over
		if !n.electable(n.raft.LastIndex()) {
			rpc.Respond(&raft.TimeoutNowResponse{RPCHeader: header},
				errors.New("this metadata server lacks acknowledged changes and cannot lead"))
			return true
		}
		n.prepareToTakeOver() // raft starts an election as soon as it gets the accepted request
	}
	return false
}

// prepareToTakeOver prepares for the election that raft starts when the leader hands its role to this node. That
// election skips the pre-vote, during which these preparations are normally made.
func (n *Node) prepareToTakeOver() {
	// A candidate does not wait for peers that have missed its pre-vote. The list of those is from an earlier election.
	n.campaign.missedPreVote.Clear()
	// On slow disks, the election must not time out while the votes are being written.
	n.suspendElectionTimeout()
}

// overlookFormerLeader works around a deadlock in hashicorp/raft, which refuses to vote while it knows a leader.
//
// After a transfer of leadership, a late message can make a candidate believe in the former leader again. Only
// followers forget a silent leader, so two such candidates would refuse each other forever.
//
// The remedy is to edit the incoming request so that raft exempts it from that rule. Terms and logs are still compared.
func (n *Node) overlookFormerLeader(rpc raft.RPC) {
	formerLeader, _ := n.raft.LeaderWithID()
	if formerLeader == "" || n.raft.State() != raft.Candidate {
		return
	}
	switch req := rpc.Command.(type) {
	case *raft.RequestPreVoteRequest:
		// raft makes an exception for requests from the leader's address. The false address is harmless, because raft
		// identifies the sender by its id, and stores nothing about a pre-vote.
		req.Addr = []byte(formerLeader)
	case *raft.RequestVoteRequest:
		// raft also makes an exception for an election that the leader has asked for.
		req.LeadershipTransfer = true
	}
}

// electionTimerLoop adjusts the timing of raft's elections until the node stops. It gives a candidate more time on slow
// disks, holds back a node that should not lead, and makes a follower react promptly to the loss of its leader.
func (n *Node) electionTimerLoop() {
	began := time.Now()
	var handledContact time.Time // keeps the loop from reacting to the same loss twice
	for ticks.Sleep(n.ctx, ticks.UntilNext(n.leaderCheckInterval())) {
		n.updateTimeoutSuspension() // suspends the election timeout while votes are written to slow disks

		lastContact := n.raft.LastContact()
		if lastContact.Before(began) { // no leader has been heard yet
			lastContact = began
		}
		n.updateAbstention(lastContact)

		hasLostLeader := n.raft.State() == raft.Follower && time.Since(lastContact) >= n.cfg.HeartbeatTimeout
		if hasLostLeader && !lastContact.Equal(handledContact) {
			handledContact = lastContact
			n.promptElection()
		}
	}
}

// updateAbstention decides whether this node refrains from standing for election. A node that should not lead, for
// example because its clock is wrong, lets the others go first. It stands after all if it has not heard from a leader
// for maxAbstain, because the others may be down or behind.
func (n *Node) updateAbstention(lastLeaderContact time.Time) {
	mayAbstain := n.cfg.Abstain != nil && time.Since(lastLeaderContact) < maxAbstain
	n.trans.abstains.Store(mayAbstain && n.cfg.Abstain())
}

// promptElection makes raft notice right now that the heartbeat timeout has passed, and start an election.
//
// Left alone, raft checks at a random time within two further timeouts, and refuses to vote until then. Three nodes
// would need two timeouts on average to replace a leader. Without the random delay, both followers may become
// candidates at once, but the election timeout resolves such a split vote as usual.
func (n *Node) promptElection() {
	n.campaign.mu.Lock()
	defer n.campaign.mu.Unlock()
	n.resetTimers() // raft then checks when it last heard from the leader
}

// leaderCheckInterval returns how long to sleep before the next check for a lost leader. The checks are rare while all
// is well. They are frequent if an election may be near, or may need its timeout extended because of slow disks.
func (n *Node) leaderCheckInterval() time.Duration {
	if !n.hasLiveLeader() || n.hasSlowDisks() {
		const checksPerTimeout = 16 // every 50 ms by default
		return n.cfg.HeartbeatTimeout / checksPerTimeout
	}

	// Use the period of the disk watchdog, so that an idle process wakes up once for both. But never oversleep the
	// heartbeat timeout.
	wellWithinTimeout := n.cfg.HeartbeatTimeout / 3
	return min(stallTick, wellWithinTimeout)
}

// hasLiveLeader reports whether this node leads, or has heard from its leader within half of the heartbeat timeout.
func (n *Node) hasLiveLeader() bool {
	state := n.raft.State()
	heardLeaderRecently := state == raft.Follower && time.Since(n.raft.LastContact()) < n.cfg.HeartbeatTimeout/2
	return state == raft.Leader || heardLeaderRecently
}

// maxAbstain is how long a group may be without a leader before a node that abstains becomes a
// candidate anyway, because the others may be down or behind.
const maxAbstain = 3 * time.Second

var errAbstains = errors.New("this node leaves leadership to the others")

// resetTimers gives raft the current election timeout, and makes it look at its timers right away. A follower then
// checks whether its leader has timed out. A candidate restarts its timer if the election timeout has changed.
//
// The caller holds campaign.mu.
func (n *Node) resetTimers() {
	normal := n.raft.ReloadableConfig()
	normal.HeartbeatTimeout = n.cfg.HeartbeatTimeout
	normal.ElectionTimeout = n.electionTimeout()

	// raft has no call for this, but it looks at its timers whenever the heartbeat timeout gets shorter. So load the
	// normal value, and then a slightly lower one. raft would refuse a value below the lease timeout.
	lowered := normal
	lowered.HeartbeatTimeout = max(normal.HeartbeatTimeout-time.Millisecond, n.cfg.LeaseTimeout)
	if err := errors.Join(n.raft.ReloadConfig(normal), n.raft.ReloadConfig(lowered)); err != nil {
		n.log.Warn().Err(err).Msg("could not prompt an election")
	}
}
