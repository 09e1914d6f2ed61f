package datanode

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/erasure"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// rebuildShard carries out a RebuildShard order.
func (o *orders) rebuildShard(ctx context.Context, what *dnpb.RebuildShard) error {
	id := &dnpb.ShardID{
		Container: what.GetContainer(), Epoch: what.GetEncoding().GetEpoch(), Number: what.GetShard(),
	}
	release, err := o.claim(subject{id.Container, id.Epoch})
	if err != nil {
		return err
	}
	defer release()
	nodes, start := slices.Clone(what.GetNodes()), time.Now()
	if own := o.s.set.Shard(id); own != nil {
		if own.Verify(ctx, o.throttle) == nil {
			return nil
		}
		if int(id.Number) < len(nodes) && nodes[id.Number].GetId() == "" {
			nodes[id.Number] = &commonpb.Node{Id: o.s.ID()}
		}
	}
	group, err := o.s.coder.Group(id.Container, what.GetEncoding(), nodes)
	if err != nil {
		return err
	}
	throttle := o.paced(group.Served)
	if known(what.GetNodes()) <= int(what.GetEncoding().GetData()) { // one more loss would lose data
		throttle = o.throttle
	}
	err = group.Rebuild(ctx, int(id.Number), func(ctx context.Context, req *dnpb.WriteShardRequest, data []byte) error {
		o.s.metrics.fetched(len(data))
		return o.s.set.WriteShard(ctx, req, data, true)
	}, throttle)
	o.s.log.Info().Err(err).Uint64("container", id.Container).Uint32("shard", id.Number).Dur("took", time.Since(start)).
		Msg("shard rebuilt")
	if errors.Is(err, erasure.ErrTooFew) {
		return ozerr.Wrap(ozerr.BlockNotFound, err, "rebuilding")
	}
	return err
}

// known returns how many of the nodes have an id.
func known(nodes []*commonpb.Node) (n int) {
	for _, node := range nodes {
		if node.GetId() != "" {
			n++
		}
	}
	return n
}
