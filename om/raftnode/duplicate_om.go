package raftnode

import (
	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/om/table"
)

// FindDuplicate returns the address of another running node with this node's id and cluster, or "" if it finds none.
//
// This detects that the node runs on a cloned machine. A clone has a new address, but its copy of the raft
// configuration still lists the original machines. It would contact them, and displace the node that it was cloned
// from. So FindDuplicate checks who answers at the address that the configuration lists for this node.
func (n *Node) FindDuplicate() (address string) {
	var members raft.Configuration
	err := n.fsm.view(func(tx *table.Txn) error {
		members, _ = configuration(tx)
		return nil
	})
	if err != nil {
		return "" // the node is closed
	}
	transport, canProbe := n.trans.Transport.(raft.WithPreVote)
	if !canProbe {
		return ""
	}
	own := n.cfg.self().RaftAddress
	for _, s := range members.Servers {
		hasOtherAddress := s.Address != "" && string(s.Address) != own
		if string(s.ID) != n.cfg.ID || !hasOtherAddress {
			continue
		}
		// A pre-vote serves as a probe, because its response says who answers. The request has no sender and term 0, so
		// it has no effect on the receiver.
		var resp raft.RequestPreVoteResponse
		req := &raft.RequestPreVoteRequest{ProtocolVersion: raft.ProtocolVersionMax}
		err := transport.RequestPreVote(s.ID, s.Address, req, &resp)
		if err != nil || string(resp.ID) != n.cfg.ID {
			continue
		}
		responder := decodeSender(resp.Addr)
		isThisNode := responder.raft == own // the listed address may just be another name of this machine
		if !isThisNode && responder.Identity == n.Identity() {
			return string(s.Address)
		}
	}
	return ""
}
