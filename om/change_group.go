package om

import (
	"context"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// changeGroup carries out a change of the group of oms. Finalizing an upgrade is irreversible, so it is
// refused while a running datanode or gateway has not been upgraded.
func (s *Server) changeGroup(ctx context.Context, op *ompb.ChangeGroup) (*ompb.Response, error) {
	if op.Action == ompb.ChangeGroup_FINALIZE {
		if err := s.checkDatanodesUpgraded(); err != nil {
			return nil, err
		}
		if err := s.checkGatewaysUpgraded(); err != nil {
			return nil, err
		}
	}
	return s.member.Change(ctx, op)
}

// checkDatanodesUpgraded refuses to finalize an upgrade while a running datanode has an older version than this om.
func (s *Server) checkDatanodesUpgraded() error {
	if !s.member.Leads() {
		return nil // only the leader can finalize, so leave the check to the leader
	}
	for _, node := range s.view.Nodes() {
		if node.ID == ompb.BackupNode { // not a real datanode: it stands for the backup during a restore
			continue
		}
		if node.Health == fleet.Healthy && node.FeatureLevel < s.cfg.Raft.Release.Level() {
			return ozerr.New(ozerr.InvalidArgument, "datanode %s runs an older version: upgrade it first",
				describeNode(node.Node))
		}
	}
	return nil
}

// checkGatewaysUpgraded refuses to finalize an upgrade while a running gateway has an older version than this om.
func (s *Server) checkGatewaysUpgraded() error {
	leader := s.currentTerm()
	if leader == nil {
		return nil // gateways announce themselves only to the leader, so this om knows of none
	}
	if name := leader.gateways.OlderThan(s.cfg.Raft.Release.Level()); name != "" {
		return ozerr.New(ozerr.InvalidArgument, "gateway %s runs an older version: upgrade it first", name)
	}
	return nil
}
