// Reads from encoded containers. Every datanode with a shard answers for every block. But only the home, whose
// shard holds the bytes, does so from its own disk. The others ask the home, or calculate the bytes from k shards.

package client

import (
	"errors"
	"slices"
	"sort"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// encoded reports whether the piece is in an encoded container.
func (p *piece) encoded() bool { return len(p.replicas.GetFirstBlocks()) > 0 }

// home returns the datanode whose shard holds the first bytes of p, nil if that is unknown or the container has
// replicas. om says where a block begins, and each response where it continues.
func (f *fetcher) home(p piece) *commonpb.Node {
	first, nodes := p.replicas.GetFirstBlocks(), p.replicas.GetNodes()
	shard := sort.Search(len(first), func(i int) bool { return first[i] > p.block.GetId().GetLocal() }) - 1
	if shard = max(shard, f.nextShard); !p.encoded() || shard >= len(nodes) {
		return nil
	}
	return nodes[shard]
}

// continuesIn records the shard with the next bytes of the block. Another shard is another file.
func (f *fetcher) continuesIn(p piece, shard int) {
	before := f.home(p)
	if f.nextShard = shard; f.home(p) != before {
		f.closeLocal()
		f.tried = false
	}
}

// encodedOrder returns the datanodes of an encoded container in the order in which to try them.
func (f *fetcher) encodedOrder(p piece, home *commonpb.Node) []*commonpb.Node {
	h := f.c.health
	order := h.readOrder(p.replicas.GetNodes())
	lacks := func(n *commonpb.Node) bool { return h.lacking.has(shardOn(p, n)) }
	if !h.isSlow(home.GetId()) && !lacks(home) {
		return moveFirst(order, home)
	}
	if f.first != nil && !h.isSlow(f.first.GetId()) { // it continues to read the same k shards in order
		order = moveFirst(order, f.first)
	}
	if i := slices.IndexFunc(order, func(n *commonpb.Node) bool { return !lacks(n) }); i > 0 {
		return moveFirst(order, order[i])
	}
	return order
}

// shardOn names a datanode's shard of the container of p.
func shardOn(p piece, n *commonpb.Node) replicaKey {
	return replicaKey{container: p.block.GetId().GetContainer(), node: n.GetId()}
}

// blameEncoded records why a read from an encoded container failed. A datanode is not avoided for other
// containers because of this one. om gets no report, because datanodes find and report damaged shards themselves.
func (c *Client) blameEncoded(p piece, n *commonpb.Node, err error) {
	if e, ok := errors.AsType[*ozerr.Error](err); ok && e.Detail == ozerr.OtherShards {
		return
	}
	switch ozerr.CodeOf(err) {
	case ozerr.Unavailable, ozerr.Timeout:
		c.health.nodeFailed(n.GetId())
	case ozerr.ContainerNotFound, ozerr.DiskFailed, ozerr.WrongNode:
		c.health.lacking.add(shardOn(p, n), c.health.avoidFor)
	}
}
