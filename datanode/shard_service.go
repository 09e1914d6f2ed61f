// The calls with which datanodes write and read each other's shards of encoded containers.

package datanode

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/erasure"
	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/security/blocktoken"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// WriteShard implements erasure.Peer.
func (s *Server) WriteShard(ctx context.Context, req *dnpb.WriteShardRequest, data []byte) error {
	start := time.Now()
	err := s.allowShard(ctx, req.GetNode(), req.GetToken(), req.GetShard(), true)
	if err == nil {
		err = s.set.WriteShard(ctx, req, data, false)
	}
	s.metrics.count(s.metrics.shardWrites, len(data), start, err)
	return err
}

// ReadShard implements erasure.Peer.
func (s *Server) ReadShard(ctx context.Context, req *dnpb.ReadShardRequest, buf []byte) error {
	r, err := s.readShard(ctx, req, buf)
	if err == nil {
		payloadIn(buf, r)
	}
	return err
}

// Served implements erasure.Peer.
func (s *Server) Served() uint64 { return s.requests.Load() }

func (s *Server) readShard(ctx context.Context, req *dnpb.ReadShardRequest, mem []byte) (r store.Response, err error) {
	start := time.Now()
	if err = s.allowShard(ctx, req.GetNode(), req.GetToken(), req.GetShard(), false); err == nil {
		r, err = s.set.ReadShard(ctx, req, mem)
	}
	s.metrics.count(s.metrics.shardReads, len(r.Payload), start, err)
	return r, err
}

// allowShard returns nil if a call is for this datanode, and its token for the whole container.
func (s *Server) allowShard(ctx context.Context, node string, token []byte, id *dnpb.ShardID, write bool) error {
	if err := s.checkNode(node); err != nil {
		return err
	}
	use := blocktoken.Use{Block: &commonpb.BlockID{Container: id.GetContainer()}, Container: true, Write: write}
	return s.guard.allow(ctx, token, use)
}

// registerShards makes the methods available over the network.
func (s *Server) registerShards(r *rpc.Server) {
	rpc.Bulk(r, "dn.WriteShard", func(
		ctx context.Context, req *dnpb.WriteShardRequest, in []byte,
	) (*dnpb.WriteShardResponse, rpc.Payload, error) {
		return &dnpb.WriteShardResponse{Served: s.Served()}, rpc.Payload{}, s.WriteShard(ctx, req, in)
	})
	rpc.Bulk(r, "dn.ReadShard", func(
		ctx context.Context, req *dnpb.ReadShardRequest, _ []byte,
	) (*dnpb.ReadShardResponse, rpc.Payload, error) {
		response, err := s.readShard(ctx, req, nil)
		payload := rpc.Payload{Bytes: response.Payload, Release: response.Release}
		return &dnpb.ReadShardResponse{Served: s.Served()}, payload, err
	})
}

// peers implements erasure.Cluster.
type peers struct{ *Server }

func (p peers) Peer(n *commonpb.Node) (erasure.Peer, error) {
	if n.GetId() == p.ID() {
		return p.Server, nil
	}
	if p.cfg.Nodes != nil {
		if peer, ok := p.cfg.Nodes.Node(n).(erasure.Peer); ok {
			return peer, nil
		}
	}
	return nil, ozerr.New(ozerr.Unavailable, "no connection to datanode %s", n.GetId())
}

func (p peers) Token(container uint64, write bool) []byte {
	return p.guard.sign(container, write, p.ID())
}
