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

// followMove asks om whether the container of p has moved, and reports the answer. If so, it directs p and all later
// pieces to the new datanodes. A repair or an encoding can move a container during a long read.
func (f *fetcher) followMove(ctx context.Context, p *piece) bool {
	id := p.block.GetId().GetContainer()
	current := f.c.locateContainer(ctx, id)
	if current == nil || !hasMoved(p.replicas, current) {
		return false
	}
	if f.movedTo == nil {
		f.movedTo = map[uint64]*ompb.Replicas{}
	}
	f.movedTo[id] = current
	p.replicas = current
	f.stripes = nil // this reader was made for the old datanodes
	return true
}

// hasMoved reports whether a container has a new datanode, address or encoding, or has its shards in another order.
// The mere loss of a copy does not count, because it gives a reader nothing new to try.
func hasMoved(old, now *ompb.Replicas) bool {
	for _, n := range now.Nodes {
		isSame := func(o *commonpb.Node) bool { return o.GetId() == n.GetId() && o.GetAddress() == n.GetAddress() }
		if !slices.ContainsFunc(old.GetNodes(), isSame) {
			return true
		}
	}
	sameID := func(a, b *commonpb.Node) bool { return a.GetId() == b.GetId() }
	// The order matters only for shards, where it says which datanode has which shard.
	reordered := now.GetEncoding() != nil && !slices.EqualFunc(now.Nodes, old.GetNodes(), sameID)
	return reordered || !proto.Equal(now.Encoding, old.GetEncoding())
}

// locateContainer returns the datanodes of a container, or nil if om does not answer.
func (c *Client) locateContainer(ctx context.Context, container uint64) *ompb.Replicas {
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
	if p.err != nil {
		return nil, p.err
	}
	// om can be asked again with the stored request for the object, or with the layout that stands for a long list.
	renewable := f.object.renewal != nil || f.object.layout != nil
	for renewed := false; ; renewed = true {
		if f.renewed.Block != nil && f.renewed.start == p.start { // this block has a newer token than p knows
			p.block = f.renewed.Block
			p.replicas = f.renewed.replicas
		}
		ch, err := f.fetch(ctx, p)
		mayRenew := renewable && !renewed
		if !mayRenew || !errors.Is(err, ozerr.BlockTokenRefused) {
			return ch, err
		}
		if f.renewed, err = f.object.renew(ctx, p.block, p.start); err != nil {
			return nil, err
		}
	}
}

// renew asks om again for a block, which begins at the stored byte start of the object. Only the token and the
// replicas may have changed.
func (l blockList) renew(ctx context.Context, old *commonpb.Block, start uint64) (locatedBlock, error) {
	if l.layout == nil { // a short list comes with the object; inRange fetches a long one anyway
		o, err := l.c.lookUp(ctx, l.renewal)
		if err != nil {
			return locatedBlock{}, err
		}
		l = o.blocks
	}
	for b, err := range l.inRange(ctx, start, start+1) {
		same := b.start == start && sameBytes(b.Block, old)
		if same || err != nil {
			return b, err
		}
	}
	return locatedBlock{}, ozerr.New(ozerr.KeyNotFound, "the object was replaced while it was read")
}

// sameBytes reports whether a and b are the same range of the same block.
func sameBytes(a, b *commonpb.Block) bool {
	sameBlock := proto.Equal(a.GetId(), b.GetId()) && a.GetCrc32C() == b.GetCrc32C()
	sameRange := a.GetOffset() == b.GetOffset() && a.GetLength() == b.GetLength()
	return sameBlock && sameRange
}

// minKeepPause is the shortest time between two KeepBlocks requests.
const minKeepPause = 100 * time.Millisecond

// firstKeep is the longest delay before the first KeepBlocks request. While space is short, om deletes
// freed blocks within seconds.
const firstKeep = time.Second

// KeepBlocks periodically tells om, until ctx is done, that these blocks are still being read, so that they stay if
// their object is deleted. kept is the time for which om keeps them after each message. Two messages in a row may fail.
func (c *Client) KeepBlocks(ctx context.Context, blocks []*commonpb.Block, kept time.Duration) {
	list := blockList{c: c, blocks: blocks, keptFor: kept}
	list.keep(ctx)
}

// blocksPerKeep bounds the blocks in one KeepBlocks request.
const blocksPerKeep = 10_000

// keep tells om periodically, until ctx ends, that the blocks of the list are being read. After each request, om keeps
// them for the duration l.keptFor, even if their object is deleted.
func (l *blockList) keep(ctx context.Context) {
	pause := max(l.keptFor/3, minKeepPause) // so that the blocks outlast a failed request
	send := func(op *ompb.KeepBlocks) {
		timed, cancel := context.WithTimeout(ctx, pause)
		defer cancel()
		_, _ = l.c.submit(timed, ompb.New(op))
	}
	// The first request comes early, because om deletes freed blocks within seconds while space is short.
	wait := min(pause, firstKeep)
	for l.keptFor > 0 && ticks.Sleep(ctx, wait) {
		wait = pause
		if l.layout != nil {
			send(&ompb.KeepBlocks{Layout: l.layout})
		}
		for page := range slices.Chunk(l.blocks, blocksPerKeep) {
			send(&ompb.KeepBlocks{Blocks: mapSlice(page, (*commonpb.Block).GetId)})
		}
	}
}
