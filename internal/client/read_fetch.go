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
	c         *Client
	object    blockList       // to which the blocks belong
	block     *commonpb.Block // the block that checksums belongs to
	checksums *blockChecksums
	movedTo   map[uint64]*ompb.Replicas // current replicas of containers for which om was asked again

	shortCircuit shortCircuit  // of block
	stripes      *StripeReader // of block, if its container is encoded
	renewedBlock locatedBlock  // the last block that has needed a new token
}

// response is the result of a read from one replica.
type response struct {
	node      *commonpb.Node
	chunk     *chunk // holds the verified bytes
	checksums *blockChecksums
	took      time.Duration
	err       error
}

// beginBlock forgets the checksums, the short circuit and the stripe reader of the previous block.
func (f *fetcher) beginBlock(block *commonpb.Block) {
	f.block = block
	f.checksums = nil
	f.stripes = nil
	f.shortCircuit.close()
	f.shortCircuit.failed = false
}

// fetch returns the verified bytes of a piece in a chunk, which the caller must release.
func (f *fetcher) fetch(ctx context.Context, wanted piece) (*chunk, error) {
	if f.block != wanted.block {
		f.beginBlock(wanted.block)
	}
	// An earlier fetch may have found that the container has moved to other datanodes.
	if newReplicas := f.movedTo[wanted.block.GetId().GetContainer()]; newReplicas != nil {
		wanted.replicas = newReplicas
	}

	resp, err := f.readWithRetries(ctx, wanted)
	if err != nil {
		if ctx.Err() != nil {
			return nil, ozerr.Ended(ctx, "reading")
		}
		return nil, err
	}
	f.checksums = resp.checksums // saves fetching them again for the next pieces of the block
	return resp.chunk, nil
}

// readWithRetries tries the replicas of a piece up to readRounds times, and returns the result of the last attempt. It
// retries only if the container has moved, or if a replica was unavailable and so may come back.
func (f *fetcher) readWithRetries(ctx context.Context, wanted piece) (response, error) {
	resp, err := f.tryReplicas(ctx, wanted)
	if err == nil || ctx.Err() != nil {
		return resp, err
	}

	// Our list of replicas may be out of date, so ask om for the current one before retrying.
	hasMoved := f.followMove(ctx, &wanted)
	worthRetrying := hasMoved || errors.Is(err, ozerr.Unavailable)
	for attempts := 1; attempts < readRounds && worthRetrying; attempts++ {
		if ctx.Err() != nil || !ticks.Sleep(ctx, f.c.cfg.RetryPause) {
			break
		}
		resp, err = f.tryReplicas(ctx, wanted)
		worthRetrying = errors.Is(err, ozerr.Unavailable)
	}
	return resp, err
}

// tryReplicas makes one attempt to read a piece from the datanodes that store its block, whether as erasure-coded
// shards or as full copies.
func (f *fetcher) tryReplicas(ctx context.Context, wanted piece) (response, error) {
	if wanted.encoded() {
		return f.readStripes(ctx, wanted)
	}
	if resp, ok := f.readShortCircuit(ctx, wanted); ok {
		return resp, nil
	}
	replicas := f.c.readOrder(wanted.replicas.GetNodes())
	if len(replicas) == 0 {
		return response{}, ozerr.New(ozerr.Unavailable, "block %d/%d has no known replica",
			wanted.block.GetId().GetContainer(), wanted.block.GetId().GetLocal())
	}
	return f.readHedged(ctx, wanted, replicas)
}

// readHedged reads a piece from the first of replicas. Whenever the most recent read fails or is late, it also asks the
// next replica, and leaves the earlier reads running. The first good response wins.
func (f *fetcher) readHedged(ctx context.Context, wanted piece, replicas []*commonpb.Node) (response, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the reads that have lost

	// Even a sole replica is read in the background, because an in-process datanode may block on a hanging disk.
	responses := make(chan response, len(replicas))
	newestRead := f.c.startRead(ctx, replicas[0], wanted, f.checksums, responses)
	asked := 1
	lateTimer := time.NewTimer(f.c.cfg.HedgeAfter)
	defer lateTimer.Stop()

	var failure *ozerr.Error
	for failed := 0; failed < len(replicas); {
		select {
		case resp := <-responses:
			if resp.err == nil {
				f.noteSlower(replicas[:asked], resp)
				return resp, nil
			}
			failed++
			// Never overwrite Unavailable, which tells the caller that another attempt may succeed.
			if failure == nil || failure.Code != ozerr.Unavailable {
				failure = readError(resp.node, resp.err)
			}
			if resp.node != newestRead.node {
				continue // we have already asked another replica in place of this one
			}
		case <-lateTimer.C:
			if extraTime := newestRead.untilLate(); extraTime > 0 {
				lateTimer.Reset(extraTime) // the datanode is busy but making progress, so it gets more time
				continue
			}
		case <-ctx.Done():
			return response{}, ozerr.Ended(ctx, "reading")
		}

		// The newest read has failed or is late, so ask the next replica.
		if asked < len(replicas) {
			newestRead = f.c.startRead(ctx, replicas[asked], wanted, f.checksums, responses)
			asked++
			lateTimer.Reset(f.c.cfg.HedgeAfter)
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

// startRead reads and verifies a piece from one replica in the background, and returns the running call. It sends
// exactly one response to results, which must have buffer space for it. known holds the block's checksums if an earlier
// read has fetched them, and is nil otherwise.
func (c *Client) startRead(ctx context.Context, node *commonpb.Node, wanted piece, known *blockChecksums,
	results chan<- response) *call {
	begun := time.Now()
	var got response // set by read; onDone may use it only after a success, because a failed read may still be running
	read := func(ctx context.Context) error {
		got = c.readReplica(ctx, node, wanted, known)
		return got.err
	}
	onDone := func(err error) {
		switch {
		case ctx.Err() != nil: // another replica was faster, or the caller gave up
			results <- response{node: node, err: ozerr.Ended(ctx, "reading")}
		case err != nil:
			c.blameRead(wanted.block.GetId(), node, err)
			results <- response{node: node, err: err}
		default:
			results <- response{node: node, chunk: got.chunk, checksums: got.checksums, took: time.Since(begun)}
		}
	}

	readCall := c.newCall(node, reading, wanted.widenedSize())
	readCall.start(ctx, read, onDone)
	return readCall
}

// readReplica reads and verifies a piece from one replica, and fetches the block's checksums along with it if needed.
//
// om stores one checksum for the whole block, whereas a datanode stores one for every checksumUnit bytes. Verifying a
// part of a block takes the datanode's complete list. known is that list, or nil if no earlier read has fetched it.
func (c *Client) readReplica(ctx context.Context, node *commonpb.Node, wanted piece, known *blockChecksums) response {
	hasSeveralChecksums := wanted.block.GetBlockLength() > checksumUnit
	wantChecksums := known == nil && hasSeveralChecksums
	resp := c.readVerified(ctx, node, wanted, known, wantChecksums)
	if resp.err != errNeedChecksums {
		return resp
	}

	// This datanode computes its checksums over units of an unexpected size. Ask again, for its own list.
	resp = c.readVerified(ctx, node, wanted, nil /* known */, true /* wantChecksums */)
	if resp.err == errNeedChecksums {
		resp.err = ozerr.New(ozerr.ChecksumMismatch, "the replica did not send the checksums of the whole block")
	}
	return resp
}

// readVerified sends one read request to a replica, and verifies the bytes that come back. known holds the block's
// checksums from an earlier read, or is nil. wantChecksums asks the replica to send all checksums of the block. On
// success, the caller must release the chunk of the response.
func (c *Client) readVerified(ctx context.Context, node *commonpb.Node, wanted piece, known *blockChecksums,
	wantChecksums bool) response {
	req := &dnpb.ReadRequest{
		Block:         wanted.block.GetId(),
		Offset:        wanted.from,
		Length:        wanted.to - wanted.from,
		WantChecksums: wantChecksums,
		Token:         wanted.block.GetToken(),
		ProgressMs:    c.progressMs(),
	}
	buffer := c.chunks.get(wanted.widenedSize())
	// Clip keeps the read from spilling into the buffer's spare capacity.
	resp, payload, err := c.nodes.Node(node).Read(ctx, req, slices.Clip(buffer.mem))
	if err != nil {
		buffer.release()
		return response{err: err}
	}
	// The payload consists of whole checksum units. verify cuts the wanted bytes out of it.
	wantedBytes, checksums, err := wanted.verify(resp, payload, known)
	if err != nil {
		buffer.release()
		return response{err: err}
	}

	// Read allocates its own memory if the payload does not fit, and the pooled buffer is then not needed. The payload
	// is not empty, because it contains the wanted bytes.
	if isInBuffer := &payload[0] == &buffer.mem[0]; !isInBuffer {
		buffer.release()
		buffer = unpooledChunk(payload)
	}
	buffer.data = wantedBytes
	return response{chunk: buffer, checksums: checksums}
}

// blameRead decides what is at fault for a failed read of a block from node n. An unreachable node is only remembered
// by this client, whereas a bad replica is reported to om.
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
