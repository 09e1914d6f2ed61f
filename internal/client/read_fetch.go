package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// readRounds is how often all replicas are tried if some may be unavailable only for a short time.
const readRounds = 3

// fetcher reads the pieces of one object, one after the other.
type fetcher struct {
	c       *Client
	object  blockList       // to which the blocks belong
	block   *commonpb.Block // the block that list belongs to
	list    *unitList
	movedTo map[uint64]*ompb.Replicas // current replicas of containers for which om was asked again

	stripes *StripeReader // of block, if its container is encoded
	renewed locatedBlock  // the last block that has needed a new token
}

// response is the result of a read from one replica.
type response struct {
	node  *commonpb.Node
	chunk *chunk // holds the verified bytes
	list  *unitList
	took  time.Duration
	err   error
}

// beginBlock forgets the checksums and the stripe reader of the previous block.
func (f *fetcher) beginBlock(block *commonpb.Block) {
	f.block = block
	f.list = nil
	f.stripes = nil
}

// fetch returns the verified bytes of p in a chunk, which the caller must release. It tries
// every replica. It tries again if a replica may become available again, or if om has moved the
// container.
func (f *fetcher) fetch(ctx context.Context, p piece) (*chunk, error) {
	if f.block != p.block {
		f.beginBlock(p.block)
	}
	if newReplicas := f.movedTo[p.block.GetId().GetContainer()]; newReplicas != nil {
		p.replicas = newReplicas
	}
	var err error
	for round := range readRounds {
		if round > 0 && !ticks.Sleep(ctx, f.c.cfg.Hiccup) {
			break
		}
		var a response
		if a, err = f.tryReplicas(ctx, p); err == nil {
			f.list = a.list // the verified checksums, for the next pieces of the block
			return a.chunk, nil
		}
		if ctx.Err() != nil {
			break
		}
		moved := round == 0 && f.followMove(ctx, &p)
		worthRetrying := moved || errors.Is(err, ozerr.Unavailable)
		if ctx.Err() != nil || !worthRetrying {
			break
		}
	}
	if ctx.Err() != nil {
		return nil, ozerr.Ended(ctx, "reading")
	}
	return nil, err
}

// tryReplicas tries the replicas in turn. If one fails, or is late, it also tries the next one. The first
// good response wins. Each call has its own goroutine, even on the only replica: a datanode in the same
// process may not return while its disk hangs.
func (f *fetcher) tryReplicas(ctx context.Context, p piece) (response, error) {
	if p.encoded() {
		return f.readStripes(ctx, p)
	}
	order := f.c.readOrder(p.replicas.GetNodes())
	if len(order) == 0 {
		return response{}, ozerr.New(ozerr.Unavailable, "block %d/%d has no known replica",
			p.block.GetId().GetContainer(), p.block.GetId().GetLocal())
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the other reads
	responses := make(chan response, len(order))
	latest := f.c.startRead(ctx, order[0], p, f.list, responses)
	asked := 1
	hedge := time.NewTimer(f.c.cfg.HedgeAfter)
	defer hedge.Stop()
	var failure *ozerr.Error
	for failed := 0; failed < len(order); {
		select {
		case a := <-responses:
			if a.err == nil {
				f.noteSlower(order[:asked], a)
				return a, nil
			}
			failed++
			if failure == nil || failure.Code != ozerr.Unavailable { // that code stays, so that the caller tries again
				failure = readError(a.node, a.err)
			}
			if a.node != latest.node { // this replica was late, so the next one has been asked already
				continue
			}
		case <-hedge.C:
			if wait := latest.untilLate(); wait > 0 {
				hedge.Reset(wait)
				continue
			}
		case <-ctx.Done():
			return response{}, ozerr.Ended(ctx, "reading")
		}
		if asked < len(order) {
			latest = f.c.startRead(ctx, order[asked], p, f.list, responses)
			asked++
			hedge.Reset(f.c.cfg.HedgeAfter)
		}
	}
	return response{}, failure
}

// noteSlower records that the replicas that were tried before the winner are slow, unless the winner was slow too.
func (f *fetcher) noteSlower(asked []*commonpb.Node, winner response) {
	f.c.health.nodeWorks(winner.node.GetId())
	if winner.took >= f.c.cfg.HedgeAfter {
		return
	}
	for _, n := range asked[:slices.Index(asked, winner.node)] {
		f.c.health.nodeSlow(n.GetId())
	}
}

// readError adds the address of the datanode to the error of a read. A timeout becomes ozerr.Unavailable.
func readError(n *commonpb.Node, err error) *ozerr.Error {
	e := &ozerr.Error{Code: ozerr.CodeOf(err), Message: "reading from " + n.GetAddress() + ": " + err.Error(), Err: err}
	if e.Code == ozerr.Timeout {
		e.Code = ozerr.Unavailable
	}
	return e
}

// startRead reads p from one replica in the background. It sends the verified response to a channel, which must not
// block. If the replica fails, the client remembers the fault and reports it to om.
// known has the verified checksums of the block's units, or is nil if they have yet to be fetched.
func (c *Client) startRead(ctx context.Context, n *commonpb.Node, p piece, known *unitList, to chan<- response) *call {
	wantList := known == nil && p.block.GetBlockLength() > usualUnit // for one unit, om's checksum is enough
	begun := time.Now()
	var got response
	read := func(ctx context.Context) error {
		got = c.readVerified(ctx, n, p, known, wantList)
		if got.err == errNeedList { // the datanode has another checksum unit than expected
			got = c.readVerified(ctx, n, p, nil, true)
		}
		if got.err == errNeedList {
			return ozerr.New(ozerr.ChecksumMismatch, "the replica did not send the checksums of the whole block")
		}
		return got.err
	}
	k := c.newCall(n, reading, p.payloadSize())
	k.start(ctx, read, func(err error) {
		switch {
		case ctx.Err() != nil: // another replica was faster, or the caller gave up
			to <- response{node: n, err: ozerr.Ended(ctx, "reading")}
		case err != nil:
			c.blameRead(p.block.GetId(), n, err)
			to <- response{node: n, err: err}
		default:
			to <- response{node: n, chunk: got.chunk, list: got.list, took: time.Since(begun)}
		}
	})
	return k
}

// readVerified reads p from one replica, and verifies it. wantList also asks for the checksums of the whole block.
func (c *Client) readVerified(ctx context.Context, n *commonpb.Node, p piece, known *unitList, wantList bool) response {
	req := &dnpb.ReadRequest{
		Block:         p.block.GetId(),
		Offset:        p.from,
		Length:        p.to - p.from,
		WantChecksums: wantList,
		Token:         p.block.GetToken(),
		ProgressMs:    c.progressMs(),
	}
	size := p.payloadSize()
	ch := c.chunks.get(size)
	resp, payload, err := c.nodes.Node(n).Read(ctx, req, ch.mem[:size:size])
	if err != nil {
		ch.release()
		return response{err: err}
	}
	data, list, err := p.verify(resp, payload, known)
	if err != nil {
		ch.release()
		return response{err: err}
	}
	if &payload[0] != &ch.mem[0] { // Read has not used the buffer, so wrap its memory in a chunk
		ch.release()
		ch = &chunk{mem: payload}
		ch.hold()
	}
	ch.data = data
	return response{chunk: ch, list: list}
}

// blameRead records why a read failed, and reports a bad replica to om.
func (c *Client) blameRead(id *commonpb.BlockID, n *commonpb.Node, err error) {
	switch ozerr.CodeOf(err) {
	case ozerr.Unavailable, ozerr.Timeout:
		c.health.nodeFailed(n.GetId()) // om notices this itself
		return
	case ozerr.Canceled, ozerr.BlockTokenRefused: // the replica is not to blame
		return
	}
	key := replicaKey{container: id.GetContainer(), local: id.GetLocal(), node: n.GetId()}
	c.report(key, &ompb.ReportBadReplica{Block: id, NodeId: n.GetId(), Reason: err.Error()})
}
