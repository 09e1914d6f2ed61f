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

// rejectElection keeps a node from becoming leader if it may lack acknowledged changes. It refuses votes and pre-votes
// for such a candidate. It refuses a transfer of leadership (TimeoutNow) if this node is such a node. It also refuses a
// pre-vote that would disturb this node's own slow election.
//
// It reports whether it has answered the request. Otherwise raft must get the request.
func (n *Node) rejectElection(rpc raft.RPC) bool {
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.cfg.ID)}
	switch req := rpc.Command.(type) {
	case *raft.RequestPreVoteRequest:
		if !n.electable(req.LastLogIndex) || !n.admitPreVote(req) {
			rpc.Respond(&raft.RequestPreVoteResponse{RPCHeader: header, Term: req.Term}, nil)
			return true
		}
	case *raft.RequestVoteRequest:
		if !n.electable(req.LastLogIndex) {
			rpc.Respond(&raft.RequestVoteResponse{RPCHeader: header, Term: req.Term}, nil)
			return true
		}
	case *raft.TimeoutNowRequest:
		if !n.electable(n.raft.LastIndex()) {
			rpc.Respond(&raft.TimeoutNowResponse{RPCHeader: header},
				errors.New("this metadata server lacks acknowledged changes and cannot lead"))
			return true
		}
		// The transfer starts an election without a pre-vote. So forget which peers have missed the last pre-vote.
		n.campaign.silent.Clear()
		n.suspendElectionTimeout()
	}
	return false
}

// overlookFormerLeader lets a candidate vote although raft still names a leader (see leaderID). raft refuses votes
// while it knows a leader, and only a follower forgets a silent one, so two such candidates would refuse each other
// forever. The request is changed into one that raft exempts from this rule. Terms and logs are compared as always.
func (n *Node) overlookFormerLeader(rpc raft.RPC) {
	former, _ := n.raft.LeaderWithID()
	if former == "" || n.raft.State() != raft.Candidate {
		return
	}
	switch req := rpc.Command.(type) {
	case *raft.RequestPreVoteRequest:
		// raft exempts a request from the address of its leader. The false address is harmless, because raft identifies
		// the sender by its id, and stores nothing about a pre-vote.
		req.Addr = []byte(former)
	case *raft.RequestVoteRequest:
		req.LeadershipTransfer = true
	}
}

// electionPromptLoop makes a follower notice a lost leader as soon as the heartbeat timeout
// has passed. By itself, raft checks at a random time within two further timeouts, and does
// not vote before that check: three nodes would need two timeouts on average to replace a
// leader. raft checks at once when the timeout is lowered. If both followers become
// candidates at the same time, the election timeout resolves the split vote as usual.
func (n *Node) electionPromptLoop() {
	began := time.Now()
	var prompted time.Time // the last contact for which raft was prompted
	for ticks.Sleep(n.ctx, ticks.UntilNext(n.promptInterval())) {
		n.watchCampaign()
		contact := n.raft.LastContact()
		if contact.Before(began) {
			contact = began
		}
		// A node that should not lead, for example with a wrong clock, lets the others go first, but only for a while.
		mayAbstain := n.cfg.Abstain != nil && time.Since(contact) < maxAbstain
		n.trans.abstains.Store(mayAbstain && n.cfg.Abstain())
		hasLostLeader := n.raft.State() == raft.Follower && time.Since(contact) >= n.cfg.HeartbeatTimeout
		if !hasLostLeader || contact.Equal(prompted) {
			continue
		}
		prompted = contact
		n.campaign.mu.Lock()
		n.resetTimers()
		n.campaign.mu.Unlock()
	}
}

// promptInterval returns the time between two rounds of electionPromptLoop. The interval is long only if the heartbeat
// timeout cannot pass within it, and no election on slow disks has to be watched.
func (n *Node) promptInterval() time.Duration {
	timeout := n.cfg.HeartbeatTimeout
	state := n.raft.State()
	hearsLeader := state == raft.Follower && time.Since(n.raft.LastContact()) < timeout/2
	hasLeader := state == raft.Leader || hearsLeader
	if hasLeader && !n.hasSlowDisks() {
		// At most half of the timeout has passed, so another third is safe. With stallTick, this loop wakes the process
		// at the same times as stallLoop.
		return min(stallTick, timeout/3)
	}
	return timeout / 16 // by default, a lost leader is noticed at most 50 ms late
}

// maxAbstain is how long a group may be without a leader before a node that abstains becomes a
// candidate anyway, because the others may be down or behind.
const maxAbstain = 3 * time.Second

var errAbstains = errors.New("this node leaves leadership to the others")

// resetTimers makes a follower compare the time of the leader's last contact with the timeout now, and a candidate
// restart its timer if electionTimeout has changed. The caller holds campaign.mu.
func (n *Node) resetTimers() {
	rc := n.raft.ReloadableConfig()
	rc.HeartbeatTimeout = n.cfg.HeartbeatTimeout
	rc.ElectionTimeout = n.electionTimeout()
	// raft looks at its timers only when the heartbeat timeout gets shorter. So set the normal value, and then lower it
	// by a millisecond, but not below the lease timeout, which raft would refuse.
	lowered := rc
	lowered.HeartbeatTimeout -= min(rc.HeartbeatTimeout-n.cfg.LeaseTimeout, time.Millisecond)
	if err := errors.Join(n.raft.ReloadConfig(rc), n.raft.ReloadConfig(lowered)); err != nil {
		n.log.Warn().Err(err).Msg("could not prompt an election")
	}
}
