package om

import (
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// maxOrders is the largest number of orders in one response.
const maxOrders = 8

// Heartbeat handles the heartbeat of a datanode ("om.Heartbeat"). Datanodes send it to every om. The
// leader registers a new or moved datanode in the log before it answers, and adds orders to the response.
// A datanode that follows other metadata gets only the identity of this one.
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
		return nil, ozerr.New(ozerr.Unavailable, "%s is not ready: %s", s.cfg.ID, s.member.Status())
	}
	if err := s.admit(ctx, hb); err != nil { // refuses a second process of the same datanode
		return nil, err
	}
	if s.view.Late(hb) { // the datanode no longer waits for the response
		return nil, ozerr.New(ozerr.Unavailable, "a newer heartbeat of %s came before this one", hb.Node.Id)
	}
	hb = proto.CloneOf(hb) // the view keeps it
	s.racks.Locate(hb.Node)
	if why := s.superseded.Load(); why != nil { // a later recovery has replaced this om's metadata
		return nil, *why
	}
	own := s.node.Identity()
	if isForeign(hb, own) {
		return s.answerForeign(hb, own)
	}
	if hb.ClusterId == "" { // a new datanode must not choose metadata that the others do not follow
		if err := s.checkFollowed(); err != nil && !s.hasJoinedRestoredStore(hb.Node.Id) {
			return nil, err
		}
	}
	// This records what other programs have on the disk of a new datanode. It runs once the view has the heartbeat.
	defer s.noteEmptyDatanode(hb.Node.Id)
	if _, leads := s.node.Leading(); !leads {
		return s.followerHeartbeat(hb, own)
	}
	return s.leaderHeartbeat(ctx, hb)
}

// leaderHeartbeat registers the datanode if necessary, takes its reports, and gives it orders.
func (s *Server) leaderHeartbeat(ctx context.Context, hb *dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error) {
	t, err := s.leader(ctx)
	if err != nil {
		return nil, err
	}
	// The caller has tested this too, but a new cluster may have got its id only now, in s.leader.
	if isForeign(hb, t.identity) {
		return s.answerForeign(hb, t.identity)
	}
	if err := s.compareLogs(ctx, t, hb); err != nil {
		return nil, err
	}
	s.accept(hb)
	if !t.nodes.IsCurrent(hb.Node) {
		if err := s.registerDatanode(ctx, t, hb); err != nil {
			return nil, err
		}
		s.log.Info().Str("node", hb.Node.Id).Str("address", hb.Node.Address).Msg("datanode registered")
	}
	response := &dnpb.HeartbeatResponse{ClusterId: t.identity.Cluster, Recovery: t.identity.Recovery,
		Leader: true, Term: t.term, Acknowledged: s.node.Applied()}
	response.WantFullReport = s.view.Heartbeat(hb) // before Done, which may look at the results of the orders
	t.orders.Done(hb.Node.Id, hb.DoneOrders)
	t.orders.Fail(hb.Node.Id, hb.FailedOrders)
	if hb.Copying {
		t.repair.ReportProgress(hb.Node.Id)
	}
	for _, b := range hb.BadBlocks {
		s.badBlock(t, hb.Node.Id, b)
	}
	// For each new leader, a datanode compares its containers with om's list. Only after that is all its damage known.
	hasReportedAll := !response.WantFullReport && hb.ReportedTerm == t.term
	t.repair.ReportCompared(hb.Node.Id, hasReportedAll && !hb.Comparing)
	if hb.AwaitsRebuild {
		response.RebuildWaitsFor = t.repair.RebuildWaitsFor(hb.Node.Id)
		response.Rebuilt = response.RebuildWaitsFor == ""
	}
	lastCheck := t.lastCheck.Load()
	response.Orders = withoutUnsafeDeletions(t.orders.Pending(hb.Node.Id, time.Now(), maxOrders), lastCheck)
	response.DeletionsStopped = lastCheck.GetDeletionsStopped()
	t.tokens.SignOrders(response.Orders)
	response.TokenKeys, err = s.tokenKeys.Valid()
	return response, err
}

// accept notes the heartbeat of a datanode that follows this metadata.
func (s *Server) accept(hb *dnpb.Heartbeat) {
	s.foreign.remove(hb.Node.Id)
	s.followed.Store(true)
	s.reported.Store(true)
	s.member.Heard(hb)
}

// compareLogs returns an error if a datanode has seen newer metadata than this leader has. That
// happens without any command if machines are rolled back to older snapshots, or cloned.
//
// If the datanode is registered here, this om is outdated and exits. Any other datanode may come from a
// clone of the cluster, so it is only refused: the registered ones tell whether this om is outdated.
//
// The changes may also be those of a later leader, of which this om has not heard yet. So this om exits
// only if a majority confirms, after the heartbeat has arrived, that it still leads in the term of t.
func (s *Server) compareLogs(ctx context.Context, t *leaderState, hb *dnpb.Heartbeat) error {
	// hb.Acknowledged is the highest log index that any leader has told the datanode.
	stranger := !t.nodes.Has(hb.Node.Id) && !t.nodes.Empty()
	switch {
	case t.isFollowedBy(hb.Node.Id): // compared earlier in this term
	case stranger && hb.Acknowledged > s.node.Applied():
		// With a lower index, the stranger may just have followed this om under another id.
		s.foreign.add(hb)
		return ozerr.New(ozerr.Unavailable, "this datanode has worked for a copy of this cluster, with newer "+
			"metadata: correct the addresses of the metadata servers, or empty its directories to use it here")
	case !stranger && hb.Acknowledged > t.startIndex: // it knows of entries that this log lacked when the term began
		if err := s.node.ReadIndex(ctx); err != nil {
			return err
		}
		if s.currentTerm() != t {
			return ozerr.New(ozerr.NotLeader, "leadership changed")
		}
		return s.member.Outdated(hb, t.startIndex)
	default:
		t.met.Store(hb.Node.Id, nil) // from now on, t.isFollowedBy is true
	}
	return nil
}

// badBlock handles a datanode's report of a damaged block, or of a replica that lacks blocks.
func (s *Server) badBlock(t *leaderState, node string, b *dnpb.BadBlock) {
	log := s.log.Warn().Uint64("container", b.GetBlock().GetContainer()).EmbedObject(s.view.Status(node)).
		Str("reason", b.Reason)
	if b.GetBlock().GetLocal() == 0 { // the report is about the whole replica
		log.Msg("incomplete replica reported")
		t.repair.ReportIncompleteReplica(node, b.GetBlock().GetContainer())
		return
	}
	log.Uint64("local", b.Block.Local).Msg("bad block reported")
	s.metrics.badBlocks.Inc()
	t.repair.ReportBadBlock(node, b.Block)
}

// admit refuses a second process of a datanode. Only the leader returns DuplicateNode, which makes that
// process exit. Followers return Unavailable, because oms that started at different times may disagree on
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
func (s *Server) followerHeartbeat(hb *dnpb.Heartbeat, own raftnode.Identity) (*dnpb.HeartbeatResponse, error) {
	registered, err := s.isRegistered(hb.Node.Id)
	if err != nil {
		return nil, err
	}
	response := &dnpb.HeartbeatResponse{ClusterId: own.Cluster, Recovery: own.Recovery, WantFullReport: true}
	if registered {
		s.accept(hb)
		response.WantFullReport = s.view.Heartbeat(hb)
	} else {
		// This om may be too far behind to know the datanode. The heartbeat still tells it the time, and how far the
		// cluster's log has got.
		s.member.Heard(hb)
	}
	response.TokenKeys, err = s.tokenKeys.Valid()
	return response, err
}

func (s *Server) isRegistered(node string) (bool, error) {
	return raftnode.Read(s.node, func(tx *table.Txn) bool { return table.Nodes.Has(tx, []byte(node)) })
}

// registerDatanode records the sender of a heartbeat in the metadata, and then in the leader's memory.
func (s *Server) registerDatanode(ctx context.Context, t *leaderState, hb *dnpb.Heartbeat) error {
	if _, err := s.node.Change(ctx, ompb.New(&ompb.RegisterNode{Node: hb.Node})); err != nil {
		return err
	}
	return s.node.View(func(tx *table.Txn) error {
		if row := table.Nodes.Get(tx, []byte(hb.Node.Id)); row != nil {
			t.nodes.SetNode(row)
		}
		return nil
	})
}
