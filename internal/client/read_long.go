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
func hasMoved(old, current *ompb.Replicas) bool {
	for _, n := range current.Nodes {
		isSame := func(o *commonpb.Node) bool { return o.GetId() == n.GetId() && o.GetAddress() == n.GetAddress() }
		if !slices.ContainsFunc(old.GetNodes(), isSame) {
			return true
		}
	}
	sameID := func(a, b *commonpb.Node) bool { return a.GetId() == b.GetId() }
	// The order matters only for shards, where it says which datanode has which shard.
	isErasureCoded := current.GetEncoding() != nil
	reordered := isErasureCoded && !slices.EqualFunc(current.Nodes, old.GetNodes(), sameID)
	return reordered || !proto.Equal(current.Encoding, old.GetEncoding())
}

// locateContainer asks om which datanodes store a container now. The result is nil if om does not answer.
//
// The result is a best effort. The datanodes of an erasure-coded container are in the order of its shards, unless the
// container moves during the call.
func (c *Client) locateContainer(ctx context.Context, containerID uint64) *ompb.Replicas {
	ctx, cancel := context.WithTimeout(ctx, movedTimeout)
	defer cancel()
	containerResp, err := c.submit(ctx, ompb.New(&ompb.GetContainer{Container: containerID}))
	if err != nil {
		return nil
	}
	container := containerResp.GetContainer()

	// The container only has the ids of its datanodes. Their addresses take a second request.
	nodesResp, err := c.submit(ctx, ompb.New(&ompb.ListNodes{}))
	if err != nil {
		return nil
	}
	nodesByID := map[string]*commonpb.Node{}
	for _, info := range nodesResp.GetNodes().GetNodes() {
		nodesByID[info.GetNode().GetId()] = info.GetNode()
	}

	replicas := &ompb.Replicas{Encoding: container.Stripes().Encoding()}
	for _, id := range container.GetNodes() {
		node := nodesByID[id]
		if node == nil {
			// Between the two requests, the container has moved again, and om has forgotten this datanode. Skipping it
			// pairs the later datanodes with the wrong shards. That can fail a read but not corrupt it, because every
			// read names the shard that it expects.
			continue
		}
		replicas.Nodes = append(replicas.Nodes, node)
	}
	return replicas
}

// fetchRenewing returns the verified bytes of a piece in a chunk, which the caller must release. The token that grants
// access to the block can expire during a long download. If the datanodes refuse the token, fetchRenewing gets a new
// token from om, and tries once more.
func (f *fetcher) fetchRenewing(ctx context.Context, wanted piece) (*chunk, error) {
	if wanted.err != nil { // the piece's block could not be looked up
		return nil, wanted.err
	}
	wanted = f.withLatestToken(wanted)
	fetched, err := f.fetch(ctx, wanted)
	if !f.object.canRenew() || !errors.Is(err, ozerr.BlockTokenRefused) {
		return fetched, err
	}

	if f.renewedBlock, err = f.object.renew(ctx, wanted.block, wanted.start); err != nil {
		return nil, err
	}
	return f.fetch(ctx, f.withLatestToken(wanted))
}

// withLatestToken returns the piece with the new token and replicas of its block, if that block is the one whose token
// the fetcher has last renewed. Otherwise it returns the piece unchanged.
func (f *fetcher) withLatestToken(wanted piece) piece {
	renewed := f.renewedBlock
	isSameBlock := renewed.Block != nil && renewed.start == wanted.start
	if isSameBlock {
		wanted.block = renewed.Block
		wanted.replicas = renewed.replicas
	}
	return wanted
}

// canRenew reports whether there is a way to get new block tokens from om: either by repeating the lookup of the
// object, or by fetching a page of the block list again.
func (l *blockList) canRenew() bool { return l.renewalRequest != nil || l.isPaged() }

// renew looks up a block of the object again, and returns it with a fresh token and its current replicas. offset is the
// position of the block in the object. The error is ozerr.KeyNotFound if the object now has other data there.
func (l *blockList) renew(ctx context.Context, expired *commonpb.Block, offset uint64) (locatedBlock, error) {
	// A paged list fetches its blocks from om whenever it is iterated, so its tokens are always fresh. Any other list
	// came with the object, which must therefore be looked up again.
	fresh := *l
	if !l.isPaged() {
		object, err := l.c.lookUp(ctx, l.renewalRequest)
		if err != nil {
			return locatedBlock{}, err
		}
		fresh = object.blocks
	}

	for block, err := range fresh.inRange(ctx, offset, offset+1) { // at most one block contains this byte
		if err != nil {
			return locatedBlock{}, err
		}
		if block.start == offset && sameBytes(block.Block, expired) {
			return block, nil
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
	if l.keptFor <= 0 {
		return // om grants no grace period, so there is none to extend
	}

	pause := max(l.keptFor/3, minKeepPause) // so that the blocks outlast a failed request
	send := func(op *ompb.KeepBlocks) {
		timed, cancel := context.WithTimeout(ctx, pause)
		defer cancel()
		_, _ = l.c.submit(timed, ompb.New(op)) // the next round makes up for a failure
	}
	// The first request comes early, because om deletes freed blocks within seconds while space is short.
	wait := min(pause, firstKeep)
	for ticks.Sleep(ctx, wait) {
		wait = pause
		// A long list has a layout, which is a handle to the list in om. A short list has the blocks themselves
		// instead.
		if l.layout != nil {
			send(&ompb.KeepBlocks{Layout: l.layout})
		}
		for page := range slices.Chunk(l.blocks, blocksPerKeep) {
			send(&ompb.KeepBlocks{Blocks: mapSlice(page, (*commonpb.Block).GetId)})
		}
	}
}
