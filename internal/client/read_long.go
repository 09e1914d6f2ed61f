// This file handles what can change during a long read: containers move, tokens expire, and the object is deleted.

package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// movedTimeout bounds the requests for the current replicas of a container.
const movedTimeout = 2 * time.Second

// moved asks om for the current datanodes of a container. During a long read, a repair may move its replicas,
// or it may be encoded, and the old ones are deleted some time later. If they have changed, moved stores the
// current ones in p and returns true.
func (f *fetcher) moved(ctx context.Context, p *piece) bool {
	id := p.block.GetId().GetContainer()
	now := f.c.whereabouts(ctx, id)
	isNew := func(n *commonpb.Node) bool {
		return !slices.ContainsFunc(p.replicas.GetNodes(), func(k *commonpb.Node) bool {
			return k.GetId() == n.GetId() && k.GetAddress() == n.GetAddress()
		})
	}
	sameNode := func(a, b *commonpb.Node) bool { return a.GetId() == b.GetId() }
	reordered := now.GetEncoding() != nil && !slices.EqualFunc(now.Nodes, p.replicas.GetNodes(), sameNode)
	if now == nil ||
		(!slices.ContainsFunc(now.Nodes, isNew) && !reordered && proto.Equal(now.Encoding, p.replicas.GetEncoding())) {
		return false
	}
	if f.now == nil {
		f.now = map[uint64]*ompb.Replicas{}
	}
	f.now[id], p.replicas, f.stripes = now, now, nil
	return true
}

// whereabouts returns the datanodes of a container, or nil if om does not answer.
func (c *Client) whereabouts(ctx context.Context, container uint64) *ompb.Replicas {
	ctx, cancel := context.WithTimeout(ctx, movedTimeout)
	defer cancel()
	op := &ompb.GetContainer{Container: container}
	info, err := c.submit(ctx, ompb.New(op))
	if err != nil {
		return nil
	}
	list, err := c.submit(ctx, ompb.New(&ompb.ListNodes{}))
	if err != nil {
		return nil
	}
	nodes := map[string]*commonpb.Node{}
	for _, n := range list.GetNodes().GetNodes() {
		nodes[n.GetNode().GetId()] = n.GetNode()
	}
	out := &ompb.Replicas{Encoding: info.GetContainer().Stripes().Encoding()}
	for _, id := range info.GetContainer().GetNodes() { // in the order of the shards
		if nodes[id] != nil {
			out.Nodes = append(out.Nodes, nodes[id])
		}
	}
	return out
}

// fetchRenewing is like fetch. If the block tokens have expired during a long read, it asks om for new ones.
func (f *fetcher) fetchRenewing(ctx context.Context, p piece) (*chunk, error) {
	for renewed := false; ; renewed = true {
		p.block = f.object.blocks[p.index]
		p.replicas = f.object.locations[p.block.GetId().GetContainer()]
		ch, err := f.fetch(ctx, p)
		if renewed || !errors.Is(err, ozerr.BlockTokenRefused) || f.object.renewal == nil {
			return ch, err
		}
		if err := f.c.renew(ctx, &f.object); err != nil {
			return nil, err
		}
	}
}

// renew asks om for the list again. Only tokens and replicas may have changed, and bytes may have
// been appended to the object.
func (c *Client) renew(ctx context.Context, l *blockList) error {
	resp, err := c.submit(ctx, ompb.New(l.renewal))
	if err != nil {
		return err
	}
	same := func(a, b *commonpb.Block) bool {
		return proto.Equal(a.GetId(), b.GetId()) && a.GetOffset() == b.GetOffset() && a.GetLength() == b.GetLength() &&
			a.GetCrc32C() == b.GetCrc32C()
	}
	blocks := resp.GetKey().GetKey().GetBlocks()
	blocks = blocks[:min(len(blocks), len(l.blocks))]
	if !slices.EqualFunc(blocks, l.blocks, same) {
		return ozerr.New(ozerr.KeyNotFound, "key %q was replaced while it was read", l.renewal.Key)
	}
	l.blocks, l.locations = blocks, resp.GetKey().GetLocations()
	return nil
}

// minKeepPause is the shortest time between two KeepBlocks requests.
const minKeepPause = 100 * time.Millisecond

// firstKeep is the longest delay before the first KeepBlocks request. While space is short, om deletes
// freed blocks within seconds.
const firstKeep = time.Second

// KeepBlocks periodically tells om, until ctx is done, that these blocks are still being read, so that they stay if
// their object is deleted. kept is the time for which om keeps them after each message. Two messages in a row may fail.
func (c *Client) KeepBlocks(ctx context.Context, blocks []*commonpb.Block, kept time.Duration) {
	pause := max(kept/3, minKeepPause)
	for wait := min(pause, firstKeep); ticks.Sleep(ctx, wait); wait = pause {
		op := &ompb.KeepBlocks{Blocks: mapSlice(blocks, (*commonpb.Block).GetId)}
		timed, cancel := context.WithTimeout(ctx, pause)
		_, _ = c.submit(timed, ompb.New(op))
		cancel()
	}
}
