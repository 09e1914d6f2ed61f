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

	mu              sync.Mutex
	window          int64 // the capacity of queue
	running         map[*call]struct{}
	lastAnswer      time.Time     // the last answer, or the end of the last idle time
	maySpinUp       bool          // there has been no answer since a long idle time
	latency         time.Duration // of the slower recent calls
	responsiveCtx   context.Context
	failQueuedCalls context.CancelCauseFunc // cancels responsiveCtx, which the calls in queue watch
}

// peerOf returns the state that is shared by all reads from a datanode, or by all writes to it, depending on dir. The
// state is created on first use.
func (c *Client) peerOf(node *commonpb.Node, dir direction) *peer {
	key := peerKey{node.GetId(), dir}
	if existing, ok := c.peers.Load(key); ok {
		return existing.(*peer)
	}

	created := &peer{
		queue:   fairqueue.New(minWindow),
		window:  minWindow,
		running: map[*call]struct{}{},
		// lastAnswer tells whether the disk has been idle for long enough to spin down. No answer has come yet, but
		// every disk was in use when the store started.
		lastAnswer: c.started,
	}
	// Calls watch this context while they wait in the queue. If the datanode stops responding, canceling the context
	// fails them all at once.
	created.responsiveCtx, created.failQueuedCalls = context.WithCancelCause(context.Background())
	created.node.Store(node)

	stored, _ := c.peers.LoadOrStore(key, created) // a concurrent call may have been first
	return stored.(*peer)
}

// awaitWindow blocks until a call of size bytes fits into the window, which limits the bytes in flight to the datanode.
// The caller must release the grant when the call ends. Tiny calls bypass the window and get a nil grant, which is safe
// to release.
//
// If a running call finds the datanode unresponsive in the meantime, awaitWindow fails with that call's error.
func (p *peer) awaitWindow(ctx context.Context, size int) (*fairqueue.Grant, error) {
	if size <= SmallBody {
		return nil, nil
	}

	// responsiveCtx is canceled when the datanode is found unresponsive. Make that end the wait too.
	p.mu.Lock()
	responsiveCtx := p.responsiveCtx
	p.mu.Unlock()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stopWatching := context.AfterFunc(responsiveCtx, func() { cancel(context.Cause(responsiveCtx)) })
	defer stopWatching()

	// Bulk transfers move whole checksum units. Anything shorter gets a separate queue, so as not to wait behind them.
	mayOvertakeLargeCalls := size < checksumUnit
	class := fairqueue.Class{User: QueueUser(ctx), Small: mayOvertakeLargeCalls}
	grant, err := p.queue.Acquire(ctx, class, int64(size))
	if responsiveCtx.Err() != nil {
		grant.Release() // in case Acquire succeeded anyway
		return nil, context.Cause(responsiveCtx)
	}
	if err != nil {
		return nil, ozerr.Ended(ctx, "waiting for a busy datanode")
	}
	return grant, nil
}

// begin registers a call as running, and starts its timeout. It reports whether the datanode has been idle for so long
// that its disk may have to spin up first.
func (p *peer) begin(started *call) (spinUp bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if len(p.running) == 0 {
		p.maySpinUp = now.Sub(p.lastAnswer) > spinDownAfter
		// The time since lastAnswer is taken as a sign that the datanode is stuck. But an idle datanode had nothing to
		// answer, so start counting from now.
		p.lastAnswer = now
	}
	p.node.Store(started.node) // the datanode's address may have changed since the last call
	started.begun = now
	started.lastProgress = now
	p.running[started] = struct{}{}
	return p.maySpinUp
}

// answered records a sign of life from the datanode: it has completed a call, or has said that it is still working on
// the call. The response time also adjusts the latency estimate and the limit on the bytes in flight.
func (p *peer) answered(answeredCall *call) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	p.lastAnswer = now
	p.maySpinUp = false // the disk is evidently awake
	answeredCall.lastProgress = now

	took := now.Sub(answeredCall.begun)
	load := p.queue.Stats()
	p.updateLatency(answeredCall, took, load)
	if took > targetLatency {
		// Other calls may have been queued behind this slow call on the datanode. They must not time out because of
		// that wait.
		p.extendTimeoutsBehind(answeredCall, now)
	}
	p.adaptWindow(answeredCall, took, load)
}

// extendTimeoutsBehind restarts the timeouts of the calls that may be queued behind slowCall on the datanode. These are
// the calls that began after slowCall, or so shortly before that slowCall may have overtaken them. p.mu is held.
func (p *peer) extendTimeoutsBehind(slowCall *call, now time.Time) {
	shortlyBefore := slowCall.begun.Add(-targetLatency)
	for other := range p.running {
		if other.begun.After(shortlyBefore) {
			other.lastProgress = now
		}
	}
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

// end removes a call from the set of running calls. unresponsiveErr is non-nil if the call was given up because the
// datanode stopped responding. The calls that are still queued for that datanode then fail with the same error, rather
// than each waiting for a timeout of its own.
func (p *peer) end(ended *call, unresponsiveErr error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.running, ended)
	if unresponsiveErr != nil {
		p.failQueuedCalls(unresponsiveErr) // cancels p.responsiveCtx
		// Future calls may try the datanode again, so they need a fresh context.
		p.responsiveCtx, p.failQueuedCalls = context.WithCancelCause(context.Background())
	}
}

// lastProgress returns when a call last made progress, which is the time from which the datanode counts as silent. It
// also returns the latency of recent calls to the datanode.
func (p *peer) lastProgress(pending *call) (at time.Time, latency time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if wasSent := !pending.begun.IsZero(); wasSent {
		return pending.lastProgress, p.latency
	}

	// The call is still in the client's queue. An answer to any running call brings its turn closer.
	if len(p.running) > 0 {
		return p.lastAnswer, p.latency
	}
	// The datanode has no request to answer, so it has not been silent for any time at all.
	return time.Now(), p.latency
}
