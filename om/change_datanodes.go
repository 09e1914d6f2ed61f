package om

import (
	"context"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// checkNodeChange refuses invalid changes of a datanode by an administrator.
func (s *Server) checkNodeChange(req *ompb.Request) error {
	switch op := req.Op.(type) {
	case *ompb.Request_SetNodeState:
		switch ompb.NodeState(op.SetNodeState.OpState) {
		case ompb.Decommissioned, ompb.InMaintenance:
			return ozerr.New(ozerr.InvalidArgument,
				"%s cannot be set: "+
					"the metadata server sets it when DECOMMISSIONING or ENTERING_MAINTENANCE has finished",
				op.SetNodeState.OpState)
		}
	case *ompb.Request_ForgetNode:
		if h := s.view.Health(op.ForgetNode.Node); h != fleet.Dead {
			return ozerr.New(ozerr.InvalidRequest, "node %s is %s, only a dead one can be forgotten",
				op.ForgetNode.Node, h)
		}
	}
	return nil
}

// proposeNodeState changes the operational state of a node for an administrator.
func (s *Server) proposeNodeState(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	leader, err := s.leader(ctx)
	if err != nil {
		return nil, err
	}

	var resp *ompb.Response
	// ChangeStates holds a lock, so that concurrent changes reach the table and leader.nodes in the same order.
	err = leader.nodes.ChangeStates(func() (proposeErr error) {
		resp, proposeErr = s.node.Propose(ctx, req)
		// The leader's registry is updated from the table, even after an error: the change may be in the log anyway.
		_ = s.node.View(func(tx *table.Txn) error { // fails only when om shuts down
			if node := table.Nodes.Get(tx, []byte(req.GetSetNodeState().Node)); node != nil {
				leader.nodes.Put(node)
			}
			return nil
		})
		return proposeErr
	})
	leader.repair.RunSoon()
	s.hurryRestore(leader, containersLane)
	return resp, err
}
