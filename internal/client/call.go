// This file makes every call on a datanode, and it alone decides that a datanode does not answer.
//
// Invariant: a call has no deadline. It fails only after Config.Silence without progress. Time in the client's own
// queue does not count. Progress is any of these: bytes move on a slow link; the datanode answers that its disk is
// working; the datanode completes a call that was sent earlier.

package client

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/fairqueue"
	"github.com/mini-ozone/mini-ozone/internal/outlier"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// lateFactor is how many times the recent latency of its datanode a read may take before it is late.
const lateFactor = 4

// call is one request to a datanode, with its repetitions.
type call struct {
	c     *Client
	node  *commonpb.Node
	peer  *peer
	kind  direction
	bytes int // sent or expected
	// abandon, if it is not nil, gets the error when the datanode is silent, even if the request never returns.
	abandon func(error)

	begun, heard time.Time // guarded by peer.mu; zero while the call waits in the queue

	mu       sync.Mutex
	window   *fairqueue.Grant
	timer    *time.Timer
	measured outlier.Call
	ended    bool
}

func (c *Client) newCall(n *commonpb.Node, d direction, bytes int) *call {
	return &call{c: c, node: n, peer: c.peerOf(n, d), kind: d, bytes: bytes}
}

// ReadBlock is Blocks.Read on a datanode, however slow that is. It returns ozerr.Timeout if the datanode is silent.
func (c *Client) ReadBlock(ctx context.Context, n *commonpb.Node, req *dnpb.ReadRequest,
	buf []byte) (resp *dnpb.ReadResponse, payload []byte, err error) {
	req.ProgressMs = c.progressMs()
	err = c.newCall(n, reading, len(buf)).run(ctx, func(ctx context.Context) (err error) {
		resp, payload, err = c.nodes.Node(n).Read(ctx, req, buf)
		return err
	})
	return resp, payload, err
}

// progressMs returns the progress_ms of requests. It leaves time for the answer to arrive.
func (c *Client) progressMs() uint32 { return uint32(max(c.cfg.Silence*9/10/time.Millisecond, 1)) }

// start runs a call in the background, and calls done exactly once. After an error, send may still be running, because
// a datanode in the same process does not return while its disk hangs. So the memory of send must not be reused then.
func (k *call) start(ctx context.Context, send func(context.Context) error, done func(error)) {
	var once sync.Once
	k.abandon = func(err error) { once.Do(func() { done(err) }) }
	k.c.start(func() { k.abandon(k.run(ctx, send)) })
}

// run waits for capacity in the window, and calls send until the datanode gives a final answer or is silent.
func (k *call) run(caller context.Context, send func(context.Context) error) (err error) {
	if k.window, err = k.peer.await(caller, k.bytes); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(caller)
	defer cancel(nil)
	limit := k.c.cfg.Silence
	maySpinUp := k.peer.begin(k)
	if maySpinUp && k.c.cfg.SpinUp > 0 {
		// This call is not measured, because a disk that spins up would look like an outlier.
		limit = max(limit, k.c.cfg.SpinUp)
	} else {
		k.measured = k.c.Outliers().Begin(outlier.Source{Node: k.node.GetId(), Kind: k.kind})
	}
	k.mu.Lock()
	k.timer = time.AfterFunc(limit, func() { k.checkSilence(limit, cancel) })
	k.mu.Unlock()
	defer func() { k.end(err == nil, nil) }()
	for {
		err := send(ctx)
		working := errors.Is(err, ozerr.InProgress) || isBusy(err)
		if err == nil || working {
			k.peer.answered(k)
		}
		// With ozerr.Timeout, the datanode says that its disk has completed nothing. The clock keeps running then.
		askAgain := working || errors.Is(err, ozerr.Timeout)
		if askAgain && ticks.Sleep(ctx, k.c.cfg.Hiccup) {
			continue
		}
		canceled := err != nil && ctx.Err() != nil
		if canceled && caller.Err() == nil { // by checkSilence, whose error says more
			return context.Cause(ctx)
		}
		if rpc.IsUnreachable(err) {
			k.c.health.machineFailed(k.node)
		}
		return err
	}
}

// checkSilence fails the call if there has been no progress for the time limit, and otherwise checks again later.
func (k *call) checkSilence(limit time.Duration, cancel context.CancelCauseFunc) {
	if silent, _ := k.silence(); silent < limit {
		k.mu.Lock()
		defer k.mu.Unlock()
		if !k.ended {
			k.timer.Reset(limit - silent)
		}
		return
	}
	err := ozerr.New(ozerr.Timeout, "datanode %s has made no progress for %v", k.node.GetAddress(), limit)
	const success = false
	k.end(success, err)
	cancel(err)
	if k.abandon != nil { // tells the caller now, because a request to a hanging disk may never return
		k.abandon(err)
	}
}

// end stops watching the call, and lets other calls use its share of the bytes in flight. Only the first end has an
// effect. silence is the error if the datanode has not answered, which then also fails the calls in the queue.
func (k *call) end(success bool, silence error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.ended {
		k.ended = true
		k.timer.Stop()
		k.peer.end(k, silence)
		k.measured.End(k.bytes, success)
		k.window.Release()
	}
}

// silence returns for how long the call has made no progress, and the latency of recent calls.
func (k *call) silence() (silent, latency time.Duration) {
	heard, latency := k.peer.lastHeard(k)
	silent = time.Since(heard)
	if link, ok := k.c.nodes.Node(k.node).(RemoteBlocks); ok {
		silent = min(silent, time.Since(link.LastSlowTransfer()))
	}
	return silent, latency
}

// untilLate returns how much longer to wait for a read before another datanode is asked too. A datanode that is merely
// busy keeps answering at its own rate, so its reads are not late, and hedging adds no load to saturated disks.
func (k *call) untilLate() time.Duration {
	silent, latency := k.silence()
	return max(k.c.cfg.HedgeAfter, lateFactor*latency) - silent
}

// isAnyOf reports whether errors.Is holds for one of the targets.
func isAnyOf(err error, targets ...error) bool {
	for _, target := range targets {
		if errors.Is(err, target) {
			return true
		}
	}
	return false
}

// isBusy reports whether a server refused a call because it has too many calls.
func isBusy(err error) bool {
	e, ok := errors.AsType[*ozerr.Error](err)
	return ok && e.Detail == ozerr.Busy
}
