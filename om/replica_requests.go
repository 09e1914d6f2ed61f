package om

import (
	"context"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// replication answers requests for the replication manager.
func (s *Server) replication(ctx context.Context, t *leaderState, req *ompb.Request) (_ *ompb.Response, err error) {
	report := t.repair.Status() // of the last round; the answer to the requests that make no report of their own
	switch op := req.Op.(type) {
	case *ompb.Request_GetReplication:
		report, err = t.repair.Report(op.GetReplication)
	case *ompb.Request_ControlReplication:
		err = t.repair.Control(op.ControlReplication)
	case *ompb.Request_CloseContainerNow:
		err = s.closeNow(ctx, t, op.CloseContainerNow.Container)
	}
	if err != nil {
		return nil, err
	}
	return &ompb.Response{Result: &ompb.Response_Replication{Replication: report}}, nil
}

// closeNow begins to close a container at the request of an administrator.
func (s *Server) closeNow(ctx context.Context, t *leaderState, id uint64) error {
	info, err := raftnode.Read(s.node, func(tx *table.Txn) *ompb.ContainerInfo { return state.Container(tx, id) })
	switch {
	case err != nil:
		return err
	case info == nil:
		return ozerr.New(ozerr.ContainerNotFound, "container %d does not exist", id)
	case info.State != dnpb.ContainerState_OPEN:
		return ozerr.New(ozerr.InvalidRequest, "container %d is %s already", id, info.State)
	}
	return t.blocks.CloseContainer(ctx, id)
}

// reportBadReplica handles a client's report of a failed replica. After a failed write, the
// container is closed, and then the replica is repaired. When reportBadReplica returns, the closing
// is in the log, and the container gets no new blocks.
func (s *Server) reportBadReplica(ctx context.Context, t *leaderState, req *ompb.ReportBadReplica) error {
	s.log.Warn().Uint64("container", req.GetBlock().GetContainer()).Uint64("local", req.GetBlock().GetLocal()).
		EmbedObject(s.view.Status(req.NodeId)).Bool("close", req.CloseContainer).
		Str("reason", req.Reason).Msg("client reported a bad replica")
	s.metrics.badReplicas.Inc()
	if !req.CloseContainer { // a read has failed, not a write
		t.repair.ReportBadBlock(req.NodeId, req.Block)
		return nil
	}
	id := req.GetBlock().GetContainer()
	defer t.repair.ReportFailedWrite(id)
	if err := t.blocks.CloseContainer(ctx, id); err != nil {
		return err
	}
	// CloseContainer returns at once if another request has begun the closing, so only the table shows the outcome.
	info, err := raftnode.Read(s.node, func(tx *table.Txn) *ompb.ContainerInfo { return state.Container(tx, id) })
	if err != nil {
		return err
	}
	if info != nil && info.State == dnpb.ContainerState_OPEN {
		return ozerr.New(ozerr.Unavailable, "another request is closing container %d, and may fail", id)
	}
	return nil
}
