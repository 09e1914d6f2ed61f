package om

import (
	"context"

	"github.com/mini-ozone/mini-ozone/om/membership"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// roles returns the raft members as this om knows them, without those that the leader has removed.
// Followers answer it too.
func (s *Server) roles(ctx context.Context) (*ompb.Response, error) {
	id, err := s.member.ClusterID()
	if err != nil {
		return nil, err
	}
	list := &ompb.RoleList{ClusterId: id, FeatureLevel: s.node.FeatureLevel(),
		SupportedLevel: s.cfg.Raft.Release.Level()}
	if why := s.member.Outage(); why != nil {
		list.Outage = why.Error()
	}
	for _, m := range s.member.Standings(ctx) {
		if !m.Joined || m.Removed {
			continue
		}
		role := membership.RoleOf(s.withAddress(m.Role))
		role.Clock = s.member.ClockTrouble(m.ID)
		role.Trouble = m.Trouble()
		role.Answers = m.Answers
		list.Roles = append(list.Roles, role)
	}
	return &ompb.Response{Result: &ompb.Response_Roles{Roles: list}}, nil
}

// withAddress returns r with the address on which this om listens, if r is this om and has no configured one.
func (s *Server) withAddress(r raftnode.Role) raftnode.Role {
	if r.ID == s.cfg.ID && r.RPCAddress == "" {
		r.RPCAddress = s.RPCAddr()
	}
	return r
}
