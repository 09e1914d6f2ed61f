package raftnode

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/hashicorp/raft"
)

// sender describes the sender of a message or a response. raft puts it into the header as the sender's address.
type sender struct {
	Identity
	raft string // address for the peers
	rpc  string // address for clients
}

func (s sender) encode() []byte {
	return fmt.Appendf(nil, "%s %s %s %d", s.raft, s.Cluster, s.rpc, s.Recovery)
}

func decodeSender(encoded []byte) (s sender) {
	parts := append(strings.Split(string(encoded), " "), "", "", "") // missing fields are empty
	s.raft = parts[0]
	s.Cluster = parts[1]
	s.rpc = parts[2]
	s.Recovery, _ = strconv.ParseUint(parts[3], 10, 64) // 0 in a message without a sender
	return s
}

// EncodePeer returns the sender for the header of a message of this node.
func (t *peerTransport) EncodePeer(id raft.ServerID, address raft.ServerAddress) []byte {
	own := string(t.Transport.EncodePeer(id, address))
	return sender{Identity: t.node.Identity(), raft: own, rpc: t.node.cfg.self().RPCAddress}.encode()
}

// DecodePeer returns the sender's address for raft.
func (t *peerTransport) DecodePeer(encoded []byte) raft.ServerAddress {
	return raft.ServerAddress(decodeSender(encoded).raft)
}

// contacts holds the other raft members as they describe themselves. While addresses are changed, only they know
// their current ones.
type contacts struct {
	mu   sync.Mutex
	byID map[raft.ServerID]*contact
}

type contact struct {
	sender
	addressIndex int // index of the address in use, see addresses
}

// get returns the contact of a raft member. The caller holds mu.
func (c *contacts) get(id raft.ServerID) *contact {
	if c.byID == nil {
		c.byID = map[raft.ServerID]*contact{}
	}
	if c.byID[id] == nil {
		c.byID[id] = &contact{}
	}
	return c.byID[id]
}

// acceptSender checks that a raft message comes from this node's own cluster, and remembers the addresses at which the
// sender can be reached. The check is skipped while either node has yet to learn its cluster's name.
func (n *Node) acceptSender(h raft.RPCHeader) error {
	from := decodeSender(h.Addr)
	own := n.Identity()
	areBothNamed := own.Cluster != "" && from.Cluster != ""
	if areBothNamed && from.Identity != own {
		return fmt.Errorf("%s belongs to cluster %v, and %s to cluster %v", n.cfg.ID, own, h.ID, from.Identity)
	}
	if len(h.ID) == 0 || from.raft == "" {
		return nil // the header lacks the sender's id or raft address, so there is nothing to remember
	}
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	if c := n.contacts.get(raft.ServerID(h.ID)); c.sender != from {
		c.sender = from
		c.addressIndex = 0 // try the new address first
	}
	return nil
}

// address returns where to reach a raft member.
func (n *Node) address(id raft.ServerID, logged raft.ServerAddress) raft.ServerAddress {
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	c := n.contacts.get(id)
	known := n.addresses(c, id, logged)
	return known[c.addressIndex%len(known)]
}

// addresses returns where a raft member may be, the most likely first: the address that it advertises, the
// configured one, and the one in the log.
func (n *Node) addresses(c *contact, id raft.ServerID, logged raft.ServerAddress) (known []raft.ServerAddress) {
	for _, a := range []string{c.raft, n.cfg.peer(id).RaftAddress, string(logged)} {
		if a := raft.ServerAddress(a); a != "" && !slices.Contains(known, a) {
			known = append(known, a)
		}
	}
	if len(known) == 0 {
		return []raft.ServerAddress{logged} // it is empty, but the callers need one element
	}
	return known
}

// tryNextAddress switches to the next known address of a raft member after a call to failedAddress has failed.
// addressInLog is the member's address according to the raft log, which is one of the candidates.
func (n *Node) tryNextAddress(id raft.ServerID, addressInLog, failedAddress raft.ServerAddress) {
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	peer := n.contacts.get(id)
	candidates := n.addresses(peer, id, addressInLog)
	inUse := candidates[peer.addressIndex%len(candidates)]
	if inUse == failedAddress { // otherwise a concurrent call has already switched
		peer.addressIndex++
	}
}

// rpcAddress returns where clients reach a raft member, "" if it is unknown.
func (n *Node) rpcAddress(id raft.ServerID) string {
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	return cmp.Or(n.contacts.get(id).rpc, n.cfg.peer(id).RPCAddress)
}

// RecordAddresses updates a voter's address in the raft log if the voter now advertises a different one. Each call
// updates at most one voter, and only the leader can do so.
//
// The log should always say where each voter really is, because a node falls back on it when the configured address of
// a peer does not answer. For example, the settings may list a new address to which the peer has not moved yet.
func (n *Node) RecordAddresses(ctx context.Context) error {
	for _, s := range n.raft.GetConfiguration().Configuration().Servers {
		current := n.advertisedAddress(s.ID)
		hasMoved := current != "" && current != s.Address
		if !hasMoved || s.Suffrage != raft.Voter {
			continue
		}
		// For an existing voter, AddVoter only changes the address. The next call records the next voter.
		return n.reconfigure(ctx, func(_ raft.Configuration, index uint64) error {
			return n.raft.AddVoter(s.ID, current, index, enqueueTimeout).Error()
		})
	}
	return nil
}

// advertisedAddress returns the address that a raft member gives as its own in the headers of its messages, or "" if no
// message has arrived from it yet. For this node, that is the configured address.
func (n *Node) advertisedAddress(id raft.ServerID) raft.ServerAddress {
	if string(id) == n.cfg.ID {
		return raft.ServerAddress(n.cfg.self().RaftAddress)
	}
	n.contacts.mu.Lock()
	defer n.contacts.mu.Unlock()
	return raft.ServerAddress(n.contacts.get(id).raft)
}
