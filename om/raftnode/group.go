package raftnode

import (
	"context"
	"errors"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// Invariant: a voter has every entry that it has acknowledged, and remembers every vote that it has given.
//
// Raft's safety rests on this, and a node that has lost its disk breaks it. So Admit removes such a node from the group
// before it joins again as a learner. This relies on an empty node opening no port before it is admitted (see
// Config.Begin), and on changing one raft member at a time, so that the majorities of two consecutive configurations
// overlap.
//
// The rejected alternative is to let the empty node catch up under its old membership. That works until a second node
// is slow or down at the wrong time, and then loses acknowledged changes without any error.

// Group is the membership as this node sees it.
type Group struct {
	Fresh   bool // the group was only bootstrapped and never had a leader
	Leader  string
	Term    uint64
	Applied uint64
	Members []Role
}

// Group returns this node's view of the raft group, which may be out of date. The node counts as fresh only if it has
// stored no entries beyond the bootstrap, and knows of no leader.
func (n *Node) Group() (Group, error) {
	stored, err := n.readState()
	if err != nil {
		return Group{}, err
	}
	leader := n.leaderID()
	return Group{
		Fresh:   stored.fresh() && leader == "",
		Leader:  string(leader),
		Term:    n.raft.CurrentTerm(),
		Applied: stored.applied,
		Members: n.Roles(),
	}, nil
}

// Admit adds a node with an empty directory to the group as a learner, which gets a vote only after it has caught up
// (see Promote). If a raft member has the same id, that member is removed first.
//
// The error is NotLeader, InvalidArgument or Unavailable. After Unavailable, the old member may already be gone, and it
// is safe to repeat the call.
func (n *Node) Admit(ctx context.Context, peer Peer) error {
	if peer.ID == n.cfg.ID {
		return ozerr.New(ozerr.InvalidArgument,
			"%s is the leader itself: two metadata servers have the same ozone.om.node.id", peer.ID)
	}
	if peer.ID == "" || peer.RaftAddress == "" {
		return ozerr.New(ozerr.InvalidArgument, "a metadata server that joins needs an id and an address for its peers")
	}
	id := raft.ServerID(peer.ID)
	address := raft.ServerAddress(peer.RaftAddress)
	return n.reconfigure(ctx, func(group raft.Configuration, groupIndex uint64) error {
		for _, other := range group.Servers {
			if n.address(other.ID, other.Address) == address && other.ID != id {
				return ozerr.New(ozerr.InvalidArgument, "%s has the address of %s: %s", id, other.ID, address)
			}
		}

		// A known node that is empty has lost its log and forgotten its votes. If it stayed a voter, it could vote
		// twice in a term, or help to elect a leader that lacks a committed entry.
		if _, known := member(group, peer.ID); known {
			removal := n.raft.RemoveServer(id, groupIndex, enqueueTimeout)
			if err := removal.Error(); err != nil { // waits until the removal is committed
				return err
			}
			groupIndex = removal.Index()
		}
		return n.raft.AddNonvoter(id, address, groupIndex, enqueueTimeout).Error()
	})
}

// Promote makes a learner a voter once it has caught up. applied is the index it reports.
func (n *Node) Promote(ctx context.Context, id string, applied uint64) error {
	if commit := n.raft.CommitIndex(); applied+promoteLag < commit {
		return ozerr.New(ozerr.Unavailable, "%s is at entry %d and the group at %d", id, applied, commit)
	}
	return n.reconfigure(ctx, func(c raft.Configuration, index uint64) error {
		s, known := member(c, id)
		if !known {
			return ozerr.New(ozerr.InvalidArgument, "%s is not in the group", id)
		}
		if s.Suffrage == raft.Voter {
			return nil
		}
		return n.raft.AddVoter(s.ID, s.Address, index, enqueueTimeout).Error()
	})
}

// promoteLag is how many entries a learner may be behind when it becomes a voter: about what a
// busy group writes during the call.
const promoteLag = 1000

// Remove removes a node from the group. The node gets no message, and must not be started
// again with its directory. Errors are those of Admit. The leader cannot remove itself.
func (n *Node) Remove(ctx context.Context, id string) error {
	switch {
	case n.raft.State() != raft.Leader: // checked first: id may be this node, which has just handed over leadership
		return n.notLeader()
	case id == n.cfg.ID:
		return ozerr.New(ozerr.InvalidArgument, "%s leads; transfer the leadership first", id)
	}
	return n.reconfigure(ctx, func(c raft.Configuration, index uint64) error {
		if _, known := member(c, id); !known {
			return ozerr.New(ozerr.InvalidArgument, "%s is not in the group", id)
		}
		return n.raft.RemoveServer(raft.ServerID(id), index, enqueueTimeout).Error()
	})
}

// reconfigure calls change with the newest membership and its index. Calls run one at a time.
func (n *Node) reconfigure(ctx context.Context, change func(raft.Configuration, uint64) error) error {
	if n.changing.LockContext(ctx) != nil {
		return ozerr.Ended(ctx, "waiting for another change of the group")
	}
	defer n.changing.Unlock()

	// Only the leader may change the group, and a newly elected leader must first be ready to serve.
	if _, err := n.awaitTerm(ctx); err != nil {
		return err
	}
	f := n.raft.GetConfiguration()
	if err := f.Error(); err != nil {
		return n.groupError(err)
	}
	err := change(f.Configuration(), f.Index())
	return n.groupError(err)
}

func (n *Node) groupError(err error) error {
	var coded *ozerr.Error
	switch {
	case err == nil || errors.As(err, &coded):
		return err
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return n.notLeader()
	}
	return ozerr.Wrap(ozerr.Unavailable, err, "change the group")
}

func member(c raft.Configuration, id string) (raft.Server, bool) {
	for _, s := range c.Servers {
		if string(s.ID) == id {
			return s, true
		}
	}
	return raft.Server{}, false
}
