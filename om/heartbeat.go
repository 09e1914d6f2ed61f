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

// Heartbeat handles the heartbeat of a datanode ("om.Heartbeat"). Datanodes send their heartbeats to every om, so that
// each om knows their state. Only the leader registers datanodes, and gives them orders.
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
	if err := s.refuseDuplicateProcess(ctx, hb); err != nil {
		return nil, err
	}
	if s.view.Late(hb) { // the datanode no longer waits for the response
		return nil, ozerr.New(ozerr.Unavailable, "a newer heartbeat of %s came before this one", hb.Node.Id)
	}

	hb = proto.CloneOf(hb) // om adds the rack to the heartbeat, and keeps it after the call
	s.racks.Locate(hb.Node)
	return s.dispatchHeartbeat(ctx, hb)
}

// dispatchHeartbeat checks that the sender of a heartbeat belongs to this om's metadata, and then handles the heartbeat
// as the leader or as a follower.
func (s *Server) dispatchHeartbeat(ctx context.Context, hb *dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error) {
	if exitReason := s.superseded.Load(); exitReason != nil { // a later recovery has replaced this om's metadata
		return nil, *exitReason
	}
	own := s.node.Identity()
	if isForeign(hb, own) { // of another cluster, or of another recovery of this cluster
		return s.answerForeign(hb, own)
	}
	if isNewDatanode := hb.ClusterId == ""; isNewDatanode {
		if err := s.checkMayJoin(hb.Node.Id); err != nil {
			return nil, err
		}
	}

	// The disk of an empty datanode shows how much space other programs use. This step is deferred because the disk's
	// figures are known only once the heartbeat has been processed.
	defer s.takeDiskBaselineIfEmpty(hb.Node.Id)
	if _, leads := s.node.Leading(); !leads {
		return s.followerHeartbeat(hb, own)
	}
	return s.leaderHeartbeat(ctx, hb)
}

// checkMayJoin returns an error if a datanode that has no cluster id yet must not join this om.
//
// A new datanode binds itself to the first om that answers. So after a disaster recovery, an om accepts new datanodes
// only once an existing datanode has confirmed that this om has the right metadata.
func (s *Server) checkMayJoin(nodeID string) error {
	unconfirmedErr := s.checkMetadataConfirmed()
	if unconfirmedErr == nil {
		return nil
	}
	// A datanode may join a store that was restored from a backup, and then crash before it saves the cluster id. Let
	// it join again, since such a store may have no other datanode that could confirm the metadata.
	if s.hasJoinedRestoredStore(nodeID) {
		return nil
	}
	return unconfirmedErr
}

// leaderHeartbeat handles a heartbeat on the leader. It registers the datanode if necessary, processes the datanode's
// reports, and responds with its next orders.
func (s *Server) leaderHeartbeat(ctx context.Context, hb *dnpb.Heartbeat) (*dnpb.HeartbeatResponse, error) {
	leader, err := s.leader(ctx)
	if err != nil {
		return nil, err
	}
	// The caller has compared the cluster ids too, but a new cluster may have got its id only now, in s.leader.
	if isForeign(hb, leader.identity) {
		return s.answerForeign(hb, leader.identity)
	}
	if err := s.checkMetadataNotOutdated(ctx, leader, hb); err != nil {
		return nil, err
	}
	s.markAsOwnDatanode(hb)

	if !leader.nodes.IsCurrent(hb.Node) { // the datanode is new, or has moved
		if err := s.registerDatanode(ctx, leader, hb); err != nil {
			return nil, err
		}
		s.log.Info().Str("node", hb.Node.Id).Str("address", hb.Node.Address).Msg("datanode registered")
	}

	response := &dnpb.HeartbeatResponse{
		ClusterId:    leader.identity.Cluster,
		Recovery:     leader.identity.Recovery,
		Leader:       true,
		Term:         leader.term,
		Acknowledged: s.node.Applied(), // later heartbeats repeat this log index, which reveals a rollback of om
	}
	response.WantFullReport = s.processReports(leader, hb)
	if hb.AwaitsRebuild { // the datanode has started, and asks whether the cluster has full redundancy again
		response.RebuildWaitsFor = leader.repair.RebuildWaitsFor(hb.Node.Id)
		response.Rebuilt = response.RebuildWaitsFor == ""
	}
	leader.addOrders(response, hb.Node.Id)
	response.TokenKeys, err = s.tokenKeys.Valid()
	return response, err
}

// processReports records what a heartbeat says about the datanode's containers, the results of its orders, and its
// damaged blocks. It returns true if the datanode should list all its containers in the next heartbeat.
func (s *Server) processReports(leader *leaderState, hb *dnpb.Heartbeat) (wantFullReport bool) {
	nodeID := hb.Node.Id

	// Record the containers first, because the completion of an order may look at them to see the order's effect.
	wantFullReport = s.view.Heartbeat(hb)
	leader.orders.Done(nodeID, hb.DoneOrders)
	leader.orders.Fail(nodeID, hb.FailedOrders)
	if len(hb.DoneOrders) > 0 {
		s.hurryRestore(leader, containersLane) // a copy may have arrived
	}
	if hb.Copying { // the datanode is busy copying blocks, so its remaining orders must not time out
		leader.repair.ReportProgress(nodeID, hb.CopiedBytes)
	}

	for _, block := range hb.BadBlocks {
		s.handleBadBlock(leader, nodeID, block)
	}
	// The leader knows all damage on a datanode only when two things have happened in this term: the datanode has
	// compared its blocks with om's lists, and the leader has received the full list of the datanode's containers.
	hasFinishedComparing := hb.ReportedTerm == leader.term && !hb.Comparing
	knowsAllContainers := !wantFullReport
	leader.repair.ReportCompared(nodeID, hasFinishedComparing && knowsAllContainers)
	return wantFullReport
}

// addOrders adds a datanode's pending orders to the response to its heartbeat. It holds back deletions if the last
// check of the store has found them to be unsafe.
func (t *leaderState) addOrders(response *dnpb.HeartbeatResponse, nodeID string) {
	lastCheck := t.lastCheck.Load()
	pending := t.orders.Pending(nodeID, time.Now(), maxOrders)
	response.Orders = withoutUnsafeDeletions(pending, lastCheck)
	response.DeletionsStopped = lastCheck.GetDeletionsStopped()
	t.tokens.SignOrders(response.Orders)
}

// markAsOwnDatanode notes the heartbeat of a datanode that follows this metadata.
func (s *Server) markAsOwnDatanode(hb *dnpb.Heartbeat) {
	s.foreign.remove(hb.Node.Id)
	s.hasOwnDatanode.Store(true)
	s.hasHeardDatanode.Store(true)
	s.member.Heard(hb)
}

// checkMetadataNotOutdated returns an error if a datanode has seen newer metadata than this leader has. That happens
// when om's machine is rolled back to a snapshot, or the cluster is cloned. The evidence is hb.Acknowledged, the
// highest raft index that any leader has told the datanode. Each datanode has to pass the check once per term.
func (s *Server) checkMetadataNotOutdated(ctx context.Context, leader *leaderState, hb *dnpb.Heartbeat) error {
	// An outdated om exits, and a stray datanode must not be able to cause that. So only registered datanodes are
	// trusted. But metadata without any datanodes may have been rolled back to before they registered.
	isTrusted := leader.nodes.Has(hb.Node.Id) || leader.nodes.Empty()

	switch {
	case leader.hasAccepted(hb.Node.Id):
		return nil // checked earlier in this term
	case !isTrusted:
		// If this datanode has seen newer metadata, refuse it instead of exiting. Otherwise it is just a newcomer.
		if err := s.checkNotFromClone(hb); err != nil {
			return err
		}
	case hb.Acknowledged > leader.startIndex:
		// This leader has told the datanode nothing yet. So the index is from an earlier leader with a longer log.
		return s.exitAsOutdated(ctx, leader, hb)
	}
	leader.acceptedNodes.Store(hb.Node.Id, nil)
	return nil
}

// checkNotFromClone refuses an unregistered datanode that has worked for a clone of this cluster.
//
// A datanode remembers the highest raft index that a leader has sent it. If that is 900 while this cluster is only at
// 700, the leader must have been a clone's.
func (s *Server) checkNotFromClone(hb *dnpb.Heartbeat) error {
	rememberedIndex := hb.Acknowledged
	if rememberedIndex <= s.node.Applied() {
		return nil // the datanode is new, or may have worked for this cluster under another id
	}
	s.foreign.add(hb) // so that the status lists the datanode
	return ozerr.New(ozerr.Unavailable, "this datanode has worked for a copy of this cluster, with newer "+
		"metadata: correct the addresses of the metadata servers, or empty its directories to use it here, "+
		"which destroys its blocks, also those that exist nowhere else")
}

// exitAsOutdated makes this om exit, because the sender of hb knows of log entries that this om lacks. It always
// returns an error.
func (s *Server) exitAsOutdated(ctx context.Context, leader *leaderState, hb *dnpb.Heartbeat) error {
	// There is a harmless explanation: the entries may be from a newer leader, of which this om has not heard yet. So
	// exit only if a majority confirms, after the heartbeat has arrived, that this om still leads.
	if err := s.confirmLeadership(ctx, leader); err != nil {
		return err
	}
	return s.member.FailAsOutdated(hb, leader.startIndex)
}

// handleBadBlock handles a datanode's report of a damaged block, or of a replica that lacks blocks.
func (s *Server) handleBadBlock(t *leaderState, node string, b *dnpb.BadBlock) {
	log := s.log.Warn().Uint64("container", b.GetBlock().GetContainer()).EmbedObject(s.view.Status(node)).
		Str("reason", b.Reason)
	if namesNoBlock := b.GetBlock().GetLocal() == 0; namesNoBlock { // the report is about the whole replica
		log.Msg("incomplete replica reported")
		t.repair.ReportIncompleteReplica(node, b.GetBlock().GetContainer())
		return
	}
	log.Uint64("local", b.Block.Local).Msg("bad block reported")
	s.metrics.badBlocks.Inc()
	t.repair.ReportBadBlock(node, b.Block)
}

// refuseDuplicateProcess refuses a second process of a datanode. Only the leader returns DuplicateNode, which makes
// that process exit. Followers return Unavailable, because oms that started at different times may disagree on
// which process was first.
func (s *Server) refuseDuplicateProcess(ctx context.Context, hb *dnpb.Heartbeat) error {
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

// followerHeartbeat handles a heartbeat on an om that does not lead. A follower gives no orders. It records the
// datanode's health and containers in s.view, so that it knows them at once if it becomes the leader.
func (s *Server) followerHeartbeat(hb *dnpb.Heartbeat, own raftnode.Identity) (*dnpb.HeartbeatResponse, error) {
	registered, err := s.isRegistered(hb.Node.Id)
	if err != nil {
		return nil, err
	}

	response := &dnpb.HeartbeatResponse{ClusterId: own.Cluster, Recovery: own.Recovery}
	if registered {
		// The datanode confirms this om's metadata, which om needs before it may serve clients.
		s.markAsOwnDatanode(hb)
		response.WantFullReport = s.view.Heartbeat(hb)
	} else {
		// Containers cannot be placed on an unregistered datanode, so keep it out of s.view, and have it report again.
		response.WantFullReport = true
		// The heartbeat's time and raft index help this om to tell whether its own clock or log is behind. Record them,
		// as markAsOwnDatanode does above: a lagging log may be the very reason why the datanode is unknown here.
		s.member.Heard(hb)
	}
	response.TokenKeys, err = s.tokenKeys.Valid()
	return response, err
}

func (s *Server) isRegistered(node string) (bool, error) {
	return s.node.Read(func(tx *table.Txn) bool { return table.Nodes.Has(tx, []byte(node)) })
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
