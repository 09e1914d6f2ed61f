// This file limits the bytes in flight to each datanode, so that a slow disk or a full link makes calls wait in the
// client, where users take turns and no clock is running.

package client

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/fairqueue"
	"github.com/mini-ozone/mini-ozone/internal/outlier"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// The window of a peer grows while its calls take less than targetLatency, and shrinks while they take longer.
const (
	minWindow     = 6 << 20
	maxWindow     = 128 << 20
	targetLatency = 500 * time.Millisecond
)

// spinDownAfter is the idle time after which a hard disk may have stopped spinning.
const spinDownAfter = 2 * time.Minute

// direction separates reads from writes, because links and caches can be full in one direction only.
type direction = outlier.Kind

const (
	reading = outlier.Reads
	writing = outlier.Writes
)

type peerKey struct {
	node string
	direction
}

// peer is the state of the reads from one datanode, or of the writes to it.
type peer struct {
	queue *fairqueue.Queue              // bytes in flight
	node  atomic.Pointer[commonpb.Node] // with the latest address

	mu       sync.Mutex
	window   int64 // the capacity of queue
	running  map[*call]struct{}
	heard    time.Time     // the last answer, or the end of the last idle time
	spinUp   bool          // there has been no answer since a long idle time
	latency  time.Duration // of the slower recent calls
	alive    context.Context
	silenced context.CancelCauseFunc // ends alive, and so the calls that wait in queue
}

// peerOf returns the state of the calls on a datanode.
func (c *Client) peerOf(n *commonpb.Node, d direction) *peer {
	key := peerKey{n.GetId(), d}
	known, ok := c.peers.Load(key)
	if !ok {
		p := &peer{queue: fairqueue.New(minWindow), window: minWindow, running: map[*call]struct{}{}, heard: c.started}
		p.alive, p.silenced = context.WithCancelCause(context.Background())
		p.node.Store(n)
		known, _ = c.peers.LoadOrStore(key, p)
	}
	return known.(*peer)
}

// await waits until n more bytes may be in flight. It fails if the datanode falls silent in the meantime.
func (p *peer) await(ctx context.Context, n int) (*fairqueue.Grant, error) {
	if n <= SmallBody { // small calls wait in no queue
		return nil, nil
	}
	p.mu.Lock()
	alive := p.alive // is canceled and replaced when a call finds the datanode silent
	p.mu.Unlock()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stopWatching := context.AfterFunc(alive, func() { cancel(context.Cause(alive)) })
	defer stopWatching()
	grant, err := p.queue.Acquire(ctx, fairqueue.Class{User: QueueUser(ctx), Small: n < usualUnit}, int64(n))
	switch {
	case alive.Err() != nil:
		grant.Release()
		return nil, context.Cause(alive)
	case err != nil:
		return nil, ozerr.Ended(ctx, "waiting for a busy datanode")
	}
	return grant, nil
}

// begin starts the clock of a call, and reports whether the disk may have to spin up first.
func (p *peer) begin(k *call) (spinUp bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if len(p.running) == 0 { // an idle time ends, which must not count as silence
		p.spinUp = now.Sub(p.heard) > spinDownAfter
		p.heard = now
	}
	p.node.Store(k.node)
	k.begun = now
	k.heard = now
	p.running[k] = struct{}{}
	return p.spinUp
}

// answered records that the datanode has completed a call, or has said that it is working on the call.
func (p *peer) answered(k *call) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	took := now.Sub(k.begun)
	p.heard = now
	k.heard = now
	p.spinUp = false
	load := p.queue.Stats()
	p.updateLatency(k, took, load)
	if took > targetLatency {
		// This answer counts as progress for the calls that began after k or shortly before, so they do not time out.
		for other := range p.running {
			if other.begun.Add(targetLatency).After(k.begun) { // other may have been waiting behind k
				other.heard = now
			}
		}
	}
	p.adaptWindow(k, took, load)
}

// updateLatency adds a call to the estimate of how long the slower calls take. The estimate falls by only a sixteenth
// with each answer, but can double at once. p.mu is held.
func (p *peer) updateLatency(k *call, took time.Duration, load fairqueue.Stats) {
	noLargeCalls := load.Used == 0           // small calls bypass the queue
	if k.bytes > SmallBody || noLargeCalls { // quick small calls say nothing about the large calls beside them
		p.latency -= p.latency / 16
	}
	p.latency = max(p.latency, min(took, 2*p.latency+targetLatency)) // one outlier must not turn hedging off
}

// adaptWindow allows fewer bytes in flight after a slow call, and more after a quick large one if other calls wait.
// The step is half the call's bytes, so a whole window of calls changes the window by half. p.mu is held.
func (p *peer) adaptWindow(k *call, took time.Duration, load fairqueue.Stats) {
	if took > targetLatency {
		p.resize(-k.bytes / 2)
	} else if k.bytes > SmallBody && load.Waiting > 0 {
		p.resize(k.bytes / 2)
	}
}

// resize changes the window. p.mu is held.
func (p *peer) resize(by int) {
	p.window = min(max(p.window+int64(by), minWindow), maxWindow)
	p.queue.Resize(p.window)
}

// end stops the clock of a call. If the datanode was silent, the calls in the queue fail with the same error.
func (p *peer) end(k *call, silence error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.running, k)
	if silence != nil {
		p.silenced(silence)
		p.alive, p.silenced = context.WithCancelCause(context.Background())
	}
}

// lastHeard returns when the datanode last made progress on behalf of a call, and the latency of recent calls. For
// a call that waits in the queue, every answer is progress.
func (p *peer) lastHeard(k *call) (time.Time, time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case !k.begun.IsZero(): // the call has left the queue
		return k.heard, p.latency
	case len(p.running) == 0: // the datanode owes no answer
		return time.Now(), p.latency
	}
	return p.heard, p.latency
}
