package om

import (
	"context"
	"errors"
	"math"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// maxOrders is the largest number of orders in one response.
const maxOrders = 8

// Heartbeat handles the heartbeat of a datanode ("om.Heartbeat"). Datanodes send it to every om. The
// leader registers a new or moved datanode in the log before it answers, and adds orders to the response.
// A datanode of another cluster gets only the id of this cluster.
func (s *Server) Heartbeat(ctx context.Context, hb *dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error) {
	if hb.GetNode().GetId() == "" || hb.GetNode().GetAddress() == "" {
		return nil, ozerr.New(ozerr.InvalidArgument, "a heartbeat needs the node's id and address")
	}
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, requestTimeout)
		defer cancel()
	}
	if !s.isOpen() {
		s.member.EarlyHeartbeat(hb)
		return nil, ozerr.New(ozerr.Unavailable, "%s is not ready: %s", s.cfg.ID, s.member.Status())
	}
	if err := s.admit(ctx, hb); err != nil {
		return nil, err
	}
	if s.view.Late(hb) { // the datanode no longer waits for the response
		return nil, ozerr.New(ozerr.Unavailable, "a newer heartbeat of %s came before this one", hb.Node.Id)
	}
	hb = proto.CloneOf(hb) // the view keeps it
	s.racks.Locate(hb.Node)
	if _, leads := s.node.Leading(); !leads {
		return s.followerHeartbeat(hb)
	}
	return s.leaderHeartbeat(ctx, hb)
}

// leaderHeartbeat registers the datanode if necessary, takes its reports, and gives it orders.
func (s *Server) leaderHeartbeat(ctx context.Context, hb *dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error) {
	t, err := s.leader(ctx)
	if err != nil {
		return nil, err
	}
	if foreign(hb, t.clusterID) {
		return s.rejectForeignNode(hb, t.clusterID)
	}
	if err := s.compareLogs(ctx, t, hb); err != nil {
		return nil, err
	}
	s.reported.Store(true)
	t.presence.note(time.Now())
	s.member.Heard(hb, t.recovery)
	if !t.nodes.IsCurrent(hb.Node) {
		_, err := s.node.Change(ctx, ompb.New(&ompb.RegisterNode{Node: hb.Node}))
		if err != nil {
			return nil, err
		}
		t.nodes.SetNode(hb.Node)
		s.log.Info().Str("node", hb.Node.Id).Str("address", hb.Node.Address).Msg("datanode registered")
	}
	response := &dnpb.HeartbeatResponse{ClusterId: t.clusterID, Leader: true, Term: t.term, Recovery: t.recovery,
		Acknowledged: s.node.Applied()}
	response.WantFullReport = s.view.Heartbeat(hb) // before Done, which may look at the results of the orders
	t.orders.Done(hb.Node.Id, hb.DoneOrders)
	t.orders.Fail(hb.Node.Id, hb.FailedOrders)
	if hb.Copying {
		t.repair.ReportProgress(hb.Node.Id)
	}
	for _, b := range hb.BadBlocks {
		s.badBlock(t, hb.Node.Id, b)
	}
	response.Orders = t.orders.Pending(hb.Node.Id, time.Now(), maxOrders)
	t.tokens.SignOrders(response.Orders)
	response.TokenKeys, err = s.tokenKeys.Valid()
	return response, err
}

// compareLogs returns an error if a datanode has followed a leader with changes that this one lacks. Then this om
// ends, unless that leader is the wrong one.
func (s *Server) compareLogs(ctx context.Context, t *leaderState, hb *dnpb.Heartbeat) error {
	recovered := hb.Recovery > t.recovery
	ahead := hb.Recovery == t.recovery && hb.Acknowledged > s.highestHeard(t, hb.Node.Id)
	switch {
	case recovered && t.presence.outlasted(time.UnixMicro(int64(hb.Recovery)), s.cfg.MaxClockOffset):
		return s.overrule(ctx, t, hb)
	case (recovered || ahead) && s.isFromCopy(t, hb.Node.Id):
		return s.rejectFromCopy(hb)
	case recovered:
		return s.member.Superseded(hb, t.recovery)
	case ahead:
		return s.member.Outdated(hb, t.began)
	}
	t.met.Store(hb.Node.Id, nil)
	return nil
}

// highestHeard returns the highest index of this om's history that a datanode can have heard of.
func (s *Server) highestHeard(t *leaderState, node string) uint64 {
	_, met := t.met.Load(node)
	switch {
	case met:
		return math.MaxUint64 // it has been compared already
	case !t.nodes.Has(node) && t.presence.begun():
		return s.node.Applied() // this leader may have answered it under its former id
	}
	return t.began
}

// badBlock handles a datanode's report of a damaged block, or of a replica that lacks blocks.
func (s *Server) badBlock(t *leaderState, node string, b *dnpb.BadBlock) {
	log := s.log.Warn().Uint64("container", b.GetBlock().GetContainer()).Str("node", node).Str("reason", b.Reason)
	if b.GetBlock().GetLocal() == 0 {
		log.Msg("incomplete replica reported")
		t.repair.ReportIncomplete(b.GetBlock().GetContainer())
		return
	}
	log.Uint64("local", b.Block.Local).Msg("bad block reported")
	s.metrics.badBlocks.Inc()
	t.repair.ReportBadBlock(node, b.Block)
}

// admit refuses a second process of a datanode. Only the leader returns DuplicateNode, which ends that
// process. Followers return Unavailable, because oms that started at different times may disagree on
// which process was first.
func (s *Server) admit(ctx context.Context, hb *dnpb.Heartbeat) error {
	err := s.admitted.Admit(hb, rpc.ConnClosed(ctx))
	if !errors.Is(err, ozerr.DuplicateNode) {
		return err
	}
	if _, leads := s.node.Leading(); !leads {
		return ozerr.Wrap(ozerr.Unavailable, err, "%s does not lead", s.cfg.ID)
	}
	s.log.Error().Err(err).Str("node", hb.Node.Id).Msg("second process of a datanode refused")
	return err
}

// followerHeartbeat updates the view, so that it is complete when this om becomes the leader. It leaves
// out datanodes that the leader has not registered yet, because containers cannot be placed on them.
func (s *Server) followerHeartbeat(hb *dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error) {
	var id string
	var registered bool
	var recovery uint64
	err := s.node.View(func(tx *table.Txn) error {
		id, registered, recovery = state.ClusterID(tx), table.Nodes.Has(tx, []byte(hb.Node.Id)), state.Recovery(tx)
		return nil
	})
	if err != nil {
		return nil, err
	}
	if foreign(hb, id) {
		return s.rejectForeignNode(hb, id)
	}
	if registered || hb.Recovery <= recovery { // see isFromCopy
		s.member.Heard(hb, recovery)
	}
	response := &dnpb.HeartbeatResponse{ClusterId: id, WantFullReport: true}
	if registered {
		s.reported.Store(true)
		response.WantFullReport = s.view.Heartbeat(hb)
	}
	response.TokenKeys, err = s.tokenKeys.Valid()
	return response, err
}
