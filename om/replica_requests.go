package om

import (
	"context"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// answerReplication answers an administrator's request to the replication manager. Every answer includes a report.
func (s *Server) answerReplication(ctx context.Context, leader *leaderState,
	req *ompb.Request) (_ *ompb.Response, err error) {
	// Only GetReplication makes its own report. The other requests get the report of the last repair round.
	report := leader.repair.Status()
	switch op := req.Op.(type) {
	case *ompb.Request_GetReplication:
		report, err = leader.repair.Report(op.GetReplication)
	case *ompb.Request_ControlReplication:
		err = leader.repair.Control(op.ControlReplication)
	case *ompb.Request_CloseContainerNow:
		err = s.closeNow(ctx, leader, op.CloseContainerNow.Container)
	}
	if err != nil {
		return nil, err
	}
	return &ompb.Response{Result: &ompb.Response_Replication{Replication: report}}, nil
}

// closeNow begins to close a container at the request of an administrator.
func (s *Server) closeNow(ctx context.Context, t *leaderState, id uint64) error {
	info, err := s.node.Read(func(tx *table.Txn) *ompb.ContainerInfo { return state.Container(tx, id) })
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

// reportBadReplica handles a client's report that a read from a replica, or a write to it, has failed. It schedules a
// repair. After a failed write, it first makes sure that the container gets no new blocks.
func (s *Server) reportBadReplica(ctx context.Context, leader *leaderState, req *ompb.ReportBadReplica) error {
	container := req.GetBlock().GetContainer()
	s.log.Warn().Uint64("container", container).Uint64("local", req.GetBlock().GetLocal()).
		EmbedObject(s.view.Status(req.NodeId)).Bool("close", req.CloseContainer).
		Str("reason", req.Reason).Msg("client reported a bad replica")
	s.metrics.badReplicas.Inc()

	isFailedRead := !req.CloseContainer // only writers ask to close the container
	if isFailedRead {
		leader.repair.ReportBadBlock(req.NodeId, req.Block)
		return nil
	}
	// ReportFailedWrite wakes the repair, which needs the container closed, so it runs last. The replica lacks a block
	// either way, so it runs even if closing fails.
	defer leader.repair.ReportFailedWrite(container)
	return s.ensureNotOpen(ctx, leader, container)
}

// ensureNotOpen begins to close a container. It returns nil only if the tables show that the container is not open.
func (s *Server) ensureNotOpen(ctx context.Context, leader *leaderState, id uint64) error {
	if err := leader.blocks.CloseContainer(ctx, id); err != nil {
		return err
	}
	// That call returns at once if another request has begun the closing, so only the table shows the outcome.
	info, err := s.node.Read(func(tx *table.Txn) *ompb.ContainerInfo { return state.Container(tx, id) })
	if err != nil {
		return err
	}
	if info != nil && info.State == dnpb.ContainerState_OPEN {
		return ozerr.New(ozerr.Unavailable, "another request is closing container %d, and may fail", id)
	}
	return nil
}
