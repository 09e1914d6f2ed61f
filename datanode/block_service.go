package datanode

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/security/blocktoken"
	"github.com/mini-ozone/mini-ozone/internal/tracing"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// Write implements client.Blocks.
func (s *Server) Write(ctx context.Context, req *dnpb.WriteRequest, data []byte) error {
	start := time.Now()
	ctx, span := tracing.Start(ctx, "datanode write")
	err := s.guard.allowWrite(ctx, req, len(data))
	if err == nil {
		err = s.store.Write(ctx, req, data)
	}
	span.SetInt("bytes", len(data))
	span.End(err)
	s.metrics.wrote(req, len(data), start, err)
	if err != nil {
		s.log.Debug().Err(err).Str("request", rpc.RequestID(ctx)).Stringer("block", req.GetBlock()).Msg("write")
	}
	return err
}

// Read implements client.Blocks.
func (s *Server) Read(ctx context.Context, req *dnpb.ReadRequest, buf []byte) (*dnpb.ReadResponse, []byte, error) {
	r, err := s.read(ctx, req, buf)
	if err != nil {
		return nil, nil, err
	}
	return r.ReadResponse, payloadIn(buf, r), nil
}

// payloadIn returns the payload of r, in buf if that is large enough, and releases r.
func payloadIn(buf []byte, r store.Response) []byte {
	defer r.Release()
	bothHaveBytes := len(r.Payload) > 0 && len(buf) > 0
	if bothHaveBytes && &r.Payload[0] == &buf[0] { // the store has read directly into buf
		return r.Payload
	}
	return append(buf[:0], r.Payload...)
}

// read answers a request, in mem if that is large enough and the bytes are cached.
func (s *Server) read(ctx context.Context, req *dnpb.ReadRequest, mem []byte) (r store.Response, err error) {
	start := time.Now()
	ctx, span := tracing.Start(ctx, "datanode read")
	if err = s.guard.allow(ctx, req.GetToken(), blocktoken.Use{Block: req.GetBlock()}); err == nil {
		r, err = s.store.Read(ctx, req, mem)
	}
	span.SetInt("bytes", len(r.Payload))
	span.End(err)
	s.metrics.count(s.metrics.reads, len(r.Payload), start, err)
	if err != nil {
		s.log.Debug().Err(err).Str("request", rpc.RequestID(ctx)).Stringer("block", req.GetBlock()).Msg("read")
	}
	return r, err
}

// register makes the methods available over the network.
func (s *Server) register(r *rpc.Server) {
	r.Bulk("dn.Write", func(
		ctx context.Context, req *dnpb.WriteRequest, in []byte,
	) (*dnpb.WriteResponse, rpc.Payload, error) {
		if err := s.checkNode(req.GetNode()); err != nil {
			return nil, rpc.Payload{}, err
		}
		err := s.Write(ctx, req, in)
		failpoint.Hit("datanode/before-ack")
		return &dnpb.WriteResponse{}, rpc.Payload{}, err
	})
	r.Bulk("dn.Read", s.readRemote)
	r.Unary("dn.ListBlocks", s.ListBlocks)
	r.Unary("dn.ScrubBackup", s.scrubBackup)
	r.Unary("dn.Probe", s.probe)
	r.Bulk("dn.TestSpeed", s.testSpeedRemote)
}

// TestSpeed implements client.TestedBlocks.
func (s *Server) TestSpeed(ctx context.Context, bytes int) error {
	return s.store.TestSpeed(ctx, bytes)
}

// testSpeedRemote answers "dn.TestSpeed", a call that the client times to measure this datanode's network and disks.
// The size of the payload sets the size of the test.
func (s *Server) testSpeedRemote(ctx context.Context, req *dnpb.ProbeRequest,
	payload []byte) (*dnpb.ProbeResponse, rpc.Payload, error) {
	if err := s.checkNode(req.GetNode()); err != nil {
		return nil, rpc.Payload{}, err
	}
	size := len(payload)
	err := s.TestSpeed(ctx, size) // writes and reads a file of this size on each disk

	// A network can be slow in one direction only, so send the same amount back.
	return &dnpb.ProbeResponse{}, rpc.Payload{Bytes: make([]byte, size)}, err
}

// ListBlocks returns a page of a container's committed blocks.
func (s *Server) ListBlocks(ctx context.Context, req *dnpb.ListBlocksRequest) (*dnpb.ListBlocksResponse, error) {
	if err := s.checkNode(req.GetNode()); err != nil {
		return nil, err
	}
	use := blocktoken.Use{Block: &commonpb.BlockID{Container: req.GetContainer()}, Container: true}
	if err := s.guard.allow(ctx, req.GetToken(), use); err != nil {
		return nil, err
	}
	// A check of the store can ask for an inspection of the log, which describes what is wrong and what it has
	// repaired.
	var damage, mended string
	if req.GetInspect() != dnpb.ListBlocksRequest_NONE {
		var err error
		withRecords := req.Inspect == dnpb.ListBlocksRequest_RECORDS
		damage, mended, err = s.store.Inspect(ctx, logOf(req), withRecords)
		if err != nil {
			return nil, err
		}
	}
	resp, err := s.store.List(ctx, req)
	if err != nil {
		return resp, err
	}
	resp.Damage = damage
	resp.Mended = mended
	return resp, nil
}

// checkNode refuses a call for another datanode. A client may use an address that used to belong to another
// datanode, and om would never look here for the replica that the client writes.
func (s *Server) checkNode(node string) error {
	if node != "" && node != s.ID() {
		return ozerr.New(ozerr.WrongNode, "this is datanode %s, not %s", s.ID(), node)
	}
	return nil
}

// readRemote handles Read calls from other processes.
func (s *Server) readRemote(ctx context.Context, req *dnpb.ReadRequest,
	_ []byte) (*dnpb.ReadResponse, rpc.Payload, error) {
	if err := s.checkNode(req.GetNode()); err != nil {
		return nil, rpc.Payload{}, err
	}
	r, err := s.read(ctx, req, nil)
	return r.ReadResponse, rpc.Payload{Bytes: r.Payload, Release: r.Release}, err
}
