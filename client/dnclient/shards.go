package dnclient

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// WriteShard writes to the file of a new shard of an encoded container: see dnpb.WriteShardRequest.
func (n *Node) WriteShard(ctx context.Context, req *dnpb.WriteShardRequest, data []byte) error {
	ctx, cancel := n.deadline(ctx)
	defer cancel()
	req = proto.CloneOf(req)
	req.Node = n.id
	resp := new(dnpb.WriteShardResponse)
	if _, err := n.rpc.CallBulk(ctx, "dn.WriteShard", req, data, resp, nil); err != nil {
		return err
	}
	n.served.Store(resp.Served)
	return nil
}

// ReadShard fills buf, whose length matches req, from the file of a shard: see dnpb.ReadShardRequest.
func (n *Node) ReadShard(ctx context.Context, req *dnpb.ReadShardRequest, buf []byte) error {
	ctx, cancel := n.deadline(ctx)
	defer cancel()
	req = proto.CloneOf(req)
	req.Node = n.id
	resp := new(dnpb.ReadShardResponse)
	payload, err := n.rpc.CallBulk(ctx, "dn.ReadShard", req, nil, resp, buf[:len(buf):len(buf)])
	switch {
	case err != nil:
		return err
	case len(payload) != len(buf):
		return ozerr.New(ozerr.ChecksumMismatch, "got %d bytes of a shard, not %d", len(payload), len(buf))
	case len(buf) > 0 && &payload[0] != &buf[0]:
		copy(buf, payload)
	}
	n.served.Store(resp.Served)
	return nil
}

// Served returns how many reads and writes of blocks the datanode had served at the last call about a shard.
func (n *Node) Served() uint64 { return n.served.Load() }
