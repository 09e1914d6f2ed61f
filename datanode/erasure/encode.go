package erasure

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/datanode/store/shardfile"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/failpoint"
)

// Throttle is called before n bytes are moved, and may wait. Its error ends the work.
type Throttle func(ctx context.Context, n int) error

// Encode writes all shards of the group, and returns when they are durable and verified. blocks are sorted by
// id. open is called once for each data shard, and the sources are used concurrently.
//
// The stream is never stored: a step of each data shard is read from the blocks, parity is calculated, and all
// of it is sent. After an error, unfinished shards are removed. Complete ones stay.
func (g *Group) Encode(ctx context.Context, blocks []Block, open func() Source, throttle Throttle) error {
	stream := newLayout(blocks)
	h := shardfile.Header{
		Container: g.container, Epoch: g.epoch, Written: uint64(time.Now().UnixMilli()),
		Data: g.data, Parity: g.parity, ShardLen: shardfile.ShardLen(stream.length, g.data),
	}
	e := &encoding{Group: g, sums: make([][]uint32, len(g.nodes))}
	for i, node := range g.nodes {
		peer, err := g.coder.cluster.Peer(node)
		if err != nil {
			return err
		}
		e.drafts = append(e.drafts, &draft{Group: g, number: i, to: peer.WriteShard, size: h.Size()})
		e.shards = append(e.shards, make([]byte, min(step, h.ShardLen)))
	}
	for i := range uint64(g.data) {
		e.readers = append(e.readers, stream.reader(open(), i*h.ShardLen))
	}
	err := e.run(ctx, h, stream, throttle)
	if err != nil {
		var wg sync.WaitGroup
		for _, w := range e.drafts {
			wg.Go(func() { w.abort(ctx) })
		}
		wg.Wait()
	}
	return err
}

// encoding is a running Encode. Its lists are by shard.
type encoding struct {
	*Group
	readers []*streamReader // of data shards
	shards  [][]byte        // the current step
	sums    [][]uint32      // of the units so far
	drafts  []*draft
}

func (e *encoding) run(ctx context.Context, h shardfile.Header, stream *layout, throttle Throttle) error {
	for off := uint64(0); off < h.ShardLen; off += step {
		n := int(min(step, h.ShardLen-off))
		if err := throttle(ctx, n*e.data); err != nil {
			return err
		}
		if err := e.encodeStep(ctx, n); err != nil {
			return err
		}
		failpoint.Hit("dn/encode-mid")
	}
	meta := stream.index().Finish(&h, e.sums)
	err := each(ctx, len(e.drafts), func(ctx context.Context, i int) error { return e.drafts[i].append(ctx, meta) })
	if err != nil {
		return err
	}
	return each(ctx, len(e.drafts), func(ctx context.Context, i int) error { return e.drafts[i].commit(ctx, h) })
}

// encodeStep writes the next n bytes of every shard.
func (e *encoding) encodeStep(ctx context.Context, n int) error {
	for i := range e.shards {
		e.shards[i] = e.shards[i][:n]
	}
	err := each(ctx, e.data, func(ctx context.Context, i int) error { return e.readers[i].read(ctx, e.shards[i]) })
	if err != nil {
		return err
	}
	if err := e.code.Encode(e.shards); err != nil {
		return err
	}
	return each(ctx, len(e.drafts), func(ctx context.Context, i int) error {
		sums := crc32c.Units(nil, e.shards[i], unit)
		e.sums[i] = append(e.sums[i], sums...)
		return e.drafts[i].appendStep(ctx, e.shards[i], sums)
	})
}

// each calls f for 0 to n-1 at the same time. The first error ends the other calls.
func each(ctx context.Context, n int, f func(ctx context.Context, i int) error) error {
	g, ctx := errgroup.WithContext(ctx)
	for i := range n {
		g.Go(func() error { return f(ctx, i) })
	}
	return g.Wait()
}
