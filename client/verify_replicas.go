package client

import (
	"context"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// ReplicaCheck is the result of reading one replica of a block.
type ReplicaCheck struct {
	Container, Local uint64
	Node             string // address of the datanode
	Err              error  // nil if the replica is valid
}

// VerifyReplicas reads every replica of an object and compares it with the checksums. Bad replicas are reported
// to om, which replaces them. The object must come from GetObject. A block of an encoded container is read through
// each datanode that holds a shard. This does not read the parity, which the datanodes verify regularly.
func (c *Client) VerifyReplicas(ctx context.Context, o Object) ([]ReplicaCheck, error) {
	var all []ReplicaCheck
	for _, b := range o.blocks.blocks {
		id := b.GetId()
		replicas := o.blocks.locations[id.GetContainer()]
		for _, n := range replicas.GetNodes() {
			err := c.verifyReplica(ctx, b, replicas, n)
			if ctx.Err() != nil || ozerr.CodeOf(err) == ozerr.BlockTokenRefused {
				return all, err
			}
			all = append(all, ReplicaCheck{id.GetContainer(), id.GetLocal(), n.GetAddress(), err})
		}
	}
	return all, nil
}

func (c *Client) verifyReplica(ctx context.Context, b *commonpb.Block, replicas *ompb.Replicas,
	n *commonpb.Node) error {
	size, end := uint64(c.chunks.size), b.GetOffset()+b.GetLength()
	for from := b.GetOffset(); from < end; {
		to := min(end, from/size*size+size) // aligned, so that no unit is read twice
		a := c.ask(ctx, n, piece{block: b, replicas: replicas, from: from, to: to}, nil, func() {})
		if a.err != nil {
			return a.err
		}
		a.chunk.release()
		from = to
	}
	return nil
}
