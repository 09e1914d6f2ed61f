package client

import (
	"cmp"
	"context"
	"io"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/failpoint"
	"github.com/mini-ozone/mini-ozone/internal/fairqueue"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// kindOf returns how the blocks of an object are stored: as o says, or else as its bucket does.
func (c *Client) kindOf(ctx context.Context, ref BucketRef, o PutOptions) (blockKind, error) {
	kind := blockKind{ReplicationConfig: o.Storage, fixed: o.Storage.Scheme != ""}
	if kind.Replication != "" && kind.Scheme != "" {
		return kind, nil
	}
	bucket, err := c.bucketReplication(ctx, ref)
	kind.Replication = cmp.Or(kind.Replication, bucket.Replication)
	kind.Scheme = cmp.Or(kind.Scheme, bucket.Scheme)
	return kind, err
}

// store writes body durably to datanodes, and then calls o.Finish.
func (c *Client) store(ctx context.Context, bucket BucketRef, kind blockKind, body io.Reader,
	o PutOptions) ([]*commonpb.Block, uint64, Digests, error) {
	if o.Finish == nil {
		// Hide the SharedReader interface, because only Finish could report the result of its check of the bytes.
		body = struct{ io.Reader }{body}
	}
	blocks, size, err := c.writeBody(ctx, bucket, kind, c.newBodySource(body, o.Size))
	var digests Digests
	if err == nil && o.Finish != nil {
		digests, err = o.Finish(int64(size))
		if o.Encryption != nil { // the size of an object is that of its plain bytes
			size = uint64(max(digests.Size, 0))
		}
	}
	if err != nil {
		c.release(blocks)
		return nil, 0, Digests{}, err
	}
	return blocks, size, digests, nil
}

// writeBody writes a body into blocks.
func (c *Client) writeBody(ctx context.Context, bucket BucketRef, kind blockKind,
	source *bodySource) ([]*commonpb.Block, uint64, error) {
	w := &writer{c: c, ctx: ctx, kind: kind, class: classOf(ctx, source.expected)}
	defer w.end()
	small, err := source.readSmall()
	switch {
	case err != nil:
		return nil, 0, err
	case small == nil: // the body is large
		err = w.stream(bucket, source)
	default:
		w.kind.small = len(small.data) <= ompb.SmallBlock
		if err = w.add(small); err != nil {
			w.discard()
		}
	}
	if err != nil {
		return nil, 0, err
	}
	return w.blocks, w.size, nil
}

// stream writes a large body. After an error, it gives the blocks back without waiting for the sender of the body.
func (w *writer) stream(bucket BucketRef, source *bodySource) error {
	memory, err := w.c.admitUpload(w.ctx, w.kind, source)
	if err != nil {
		return err
	}
	w.memory.reserved = memory
	w.memory.since = time.Now()
	defer w.memory.release()
	stopReading := source.start(w.ctx)
	defer stopReading()
	// While the writer waits, probes keep its block open. mustEnd receives a block that has to be committed at once.
	w.alive.mustEnd = make(chan *commonpb.BlockID)
	stopProbing := ticks.Go(w.ctx, func(ctx context.Context) { w.alive.run(ctx, w.c) })
	defer stopProbing()
	uncommitted := reservation{c: w.c, bucket: bucket} // counts the uncommitted bytes against the quotas
	defer uncommitted.release()
	for !w.bodyEnded {
		ch, err := w.nextChunk(source)
		if err == nil {
			err = w.add(ch)
		}
		if err == nil && !w.bodyEnded {
			err = uncommitted.grow(w.ctx, source.delivered-uncommitted.total)
			failpoint.Hit("client/mid-body")
		}
		if err != nil {
			w.discard()
			return err
		}
	}
	return nil
}

// writer writes one body into blocks, one after the other.
type writer struct {
	c      *Client
	ctx    context.Context
	kind   blockKind
	class  fairqueue.Class
	alive  keepAlive
	memory uploadMemory
	blocks []*commonpb.Block // committed
	size   uint64            // bytes in them
	cur    *openBlock        // nil: the next byte begins a new block

	// discarding is true if cur is only committed so that it can be deleted. A replica that refuses is not to blame:
	// the last write of a canceled upload may have arrived, and have committed the block with more bytes.
	discarding bool

	// The bytes that are not stored yet. They wait only until they fill a stripe.
	waiting      [][]byte
	chunks       []*chunk // chunks[i] holds waiting[i]
	waitingBytes int
	bodyEnded    bool // no more will follow
}

// openBlock is a block that is being written. Each of replicas holds its first off bytes, with
// checksum crc, or its piece of them.
type openBlock struct {
	lease
	replicas []*commonpb.Node
	off      uint64
	crc      uint32
	// commitSent is true if a datanode may have committed the block, whatever the writer has heard.
	commitSent bool

	sums      []uint32 // with stripes: of the units of the block
	pieceCRCs []uint32 // and the checksum of each piece so far, by shard
}

// add takes over a chunk and writes it, into more than one block if necessary.
func (w *writer) add(ch *chunk) error {
	w.waiting = append(w.waiting, ch.data)
	w.chunks = append(w.chunks, ch)
	w.waitingBytes += len(ch.data)
	w.bodyEnded = ch.last
	return w.flush()
}

// flush writes the waiting bytes, except those that wait for the rest of their stripe.
func (w *writer) flush() error {
	for w.waitingBytes > 0 {
		if err := w.leaveSlowNodes(); err != nil {
			return err
		}
		if err := w.ensureBlock(); err != nil {
			return err
		}
		if w.waitsForStripe() {
			return nil
		}
		n, err := w.writeWithFailover()
		if err != nil {
			return err
		}
		w.dropWaiting(n)
	}
	return nil
}

// dropWaiting forgets the first n of the waiting bytes.
func (w *writer) dropWaiting(n int) {
	w.waitingBytes -= n
	for len(w.waiting) > 0 && n >= len(w.waiting[0]) {
		n -= len(w.waiting[0])
		w.chunks[0].release()
		w.waiting = slices.Delete(w.waiting, 0, 1)
		w.chunks = slices.Delete(w.chunks, 0, 1)
	}
	if n > 0 {
		w.waiting[0] = w.waiting[0][n:]
	}
}

// end frees what the writer still holds.
func (w *writer) end() {
	w.abandon()
	w.dropWaiting(w.waitingBytes)
}

// ensureBlock begins a block if there is none. It leaves out replicas on failed nodes if there are enough others.
func (w *writer) ensureBlock() error {
	if w.cur != nil {
		return nil
	}
	l, err := w.c.leases.take(w.ctx, w.kind)
	if err != nil {
		return err
	}
	// A full datanode is not left out, because there may be no space to replace its replica.
	good := slices.DeleteFunc(slices.Clone(l.replicas), func(n *commonpb.Node) bool {
		return w.c.health.hasFailed(n) && !w.c.health.full.has(n.GetId())
	})
	w.cur = &openBlock{lease: l, replicas: l.replicas}
	failpoint.Hit("client/after-alloc")
	// A striped block begins on all its datanodes: if one fails, om can offer a narrower scheme with the same parity.
	if len(good) >= l.min && !l.striped() {
		w.cur.replicas = good
	}
	return nil
}

// nextWrite returns how many of the waiting bytes go to b with one write, and whether they complete it.
func (w *writer) nextWrite(b *openBlock) (n int, commit bool) {
	n = len(w.waiting[0])
	if b.striped() {
		n = min(w.waitingBytes, b.stripeSize())
	}
	if free := int(b.size - b.off); n >= free {
		return free, true
	}
	endsBody := w.bodyEnded && n == w.waitingBytes
	isShortStripe := n < b.stripeSize() // only the last stripe of a block can be short
	return n, endsBody || isShortStripe
}

// write appends n of the waiting bytes to b on all its datanodes. It succeeds if enough of them acknowledge
// it. The block then continues on those datanodes, and failed counts the others. If n is 0, write commits b
// at its acknowledged length, even if datanodes have received more.
func (w *writer) write(b *openBlock, n int, commit bool) (failed int, err error) {
	prepare := w.prepareCopies
	if b.striped() {
		prepare = w.prepareStripe
	}
	next := *b // b keeps its length and checksums until enough datanodes have acknowledged the write
	out, err := prepare(&next, n, commit)
	if err != nil {
		return 0, err
	}
	b.commitSent = b.commitSent || commit
	w.alive.block.Store(new(*b)) // a copy for the goroutine that probes the block while the writer waits
	ctx, stop := w.untilQuickerLease(b, n)
	acked, lost := w.c.replicate(ctx, b.replicas, out)
	stop()
	if len(lost) > 0 && context.Cause(ctx) == errNodeSlow {
		return len(lost), errNodeSlow
	}
	for _, node := range acked {
		w.c.health.nodeWorks(node.GetId())
	}
	if !w.discarding { // a replica may rightly refuse to cut short the block of a failed upload
		for _, f := range lost {
			w.c.blame(w.ctx, b.id, f)
		}
	}
	if b.off == 0 && anyContainerClosed(lost) { // the whole block can still go to another container, with all replicas
		return len(lost), errLeaseClosed
	}
	if b.off > 0 && anyNodeStopping(lost) { // all datanodes can still commit the earlier bytes
		return len(lost), errNodeStopping
	}
	if err := checkAcks(b, len(acked), lost); err != nil {
		return len(lost), err
	}
	next.replicas = acked
	next.off = b.off + uint64(n)
	next.commitSent = b.commitSent
	*b = next
	return len(lost), nil
}

// prepareCopies prepares the write of n waiting bytes to the replicas of b, and updates the checksum of b.
func (w *writer) prepareCopies(b *openBlock, n int, commit bool) (outgoing, error) {
	var out outgoing
	var data []byte
	if n > 0 {
		w.chunks[0].hold()
		out.chunks = []*chunk{w.chunks[0]}
		data = w.waiting[0][:n]
	}
	added := extent{length: len(data), crc: crc32c.Sum(data)}
	req := w.request(b, b.off, &b.crc, added, commit) // extends b.crc
	// a commit without data drops the bytes after the acknowledged length
	req.Truncate = n == 0
	out.to = func(*commonpb.Node) (*dnpb.WriteRequest, []byte) { return req, data }
	return out, nil
}

// extent describes the bytes of one write.
type extent struct {
	length int
	crc    uint32
}

// request returns the request that stores data at an offset, and extends the running checksum crc by data.
func (w *writer) request(b *openBlock, off uint64, crc *uint32, data extent, commit bool) *dnpb.WriteRequest {
	req := &dnpb.WriteRequest{Block: b.id, Offset: off, Crc32C: data.crc, Token: b.token, ProgressMs: w.c.progressMs()}
	*crc = crc32c.Combine(*crc, data.crc, int64(data.length))
	if commit {
		req.Commit = true
		req.BlockLength = off + uint64(data.length)
		req.BlockCrc32C = *crc
	}
	return req
}

// discard gives back all blocks of a failed upload. It first commits the open block, in the background, because
// datanodes free an uncommitted block only when its container closes, which any slow upload can delay.
func (w *writer) discard() {
	c := w.c
	b := w.cur
	c.release(w.blocks)
	if b == nil || b.off == 0 {
		return
	}
	w.cur = nil
	c.wg.Go(func() {
		closer := &writer{c: c, ctx: c.ctx, cur: b, discarding: true}
		const commit = true
		_, _ = closer.write(b, 0, commit) // if the commit fails, the space is freed when the container closes
		closer.abandon()
	})
}

// abandon gives up the open block, if there is one. Datanodes forget a block that was never committed. A block that may
// have been committed is released through om, so that it does not take space until its container is fenced.
func (w *writer) abandon() {
	if b := w.cur; b != nil && b.commitSent {
		w.c.release([]*commonpb.Block{{Id: b.id, BlockLength: b.off}})
	}
	w.cur = nil
	w.alive.block.Store(nil)
}

// finishBlock adds the committed block to the list.
func (w *writer) finishBlock() error {
	b := w.cur
	w.cur = nil
	w.alive.block.Store(nil)
	w.size += b.off
	w.blocks = append(w.blocks, &commonpb.Block{Id: b.id, BlockLength: b.off, Crc32C: b.crc, Length: b.off})
	return w.c.ensureRepair(w.ctx, b)
}
