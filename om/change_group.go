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
	finalizes := op.Action == ompb.ChangeGroup_FINALIZE
	if finalizes && s.member.Leads() {
		for _, n := range s.view.Nodes() {
			isRunning := n.ID != ompb.BackupNode && n.Health == fleet.Healthy
			if isRunning && n.FeatureLevel < s.cfg.Raft.Release.Level() {
				return nil, ozerr.New(ozerr.InvalidArgument, "datanode %s runs an older version: upgrade it first",
					describeNode(n.Node))
			}
		}
	}
	if t := s.currentTerm(); finalizes && t != nil {
		if name := t.gateways.OlderThan(s.cfg.Raft.Release.Level()); name != "" {
			return nil, ozerr.New(ozerr.InvalidArgument, "gateway %s runs an older version: upgrade it first", name)
		}
	}
	return s.member.Change(ctx, op)
}
