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
	client *Client
	node   *commonpb.Node
	peer   *peer
	kind   direction
	bytes  int // sent or expected
	// abandon, if it is not nil, gets the error when the datanode is silent, even if the request never returns.
	abandon func(error)

	begun, lastProgress time.Time // guarded by peer.mu; zero while the call waits in the queue

	mu          sync.Mutex
	windowShare *fairqueue.Grant
	timer       *time.Timer
	measured    outlier.Call
	ended       bool
}

func (c *Client) newCall(n *commonpb.Node, d direction, bytes int) *call {
	return &call{client: c, node: n, peer: c.peerOf(n, d), kind: d, bytes: bytes}
}

// ReadBlock sends a read request to one datanode. It waits for as long as the datanode shows progress, and returns
// ozerr.Timeout only if the datanode stops doing so. buf is memory for the payload.
func (c *Client) ReadBlock(ctx context.Context, node *commonpb.Node, req *dnpb.ReadRequest,
	buf []byte) (resp *dnpb.ReadResponse, payload []byte, err error) {
	// If the read takes longer than this, the datanode answers "still working", and run repeats the request.
	req.ProgressMs = c.progressMs()
	err = c.newCall(node, reading, len(buf)).run(ctx, func(ctx context.Context) (err error) {
		resp, payload, err = c.nodes.Node(node).Read(ctx, req, buf)
		return err
	})
	return resp, payload, err
}

// progressMs returns after how many milliseconds a datanode should answer that it is still working on a request. That
// is 90% of the silence that we tolerate, so that the answer arrives in time. It is never 0, which would mean "never".
func (c *Client) progressMs() uint32 { return uint32(max(c.cfg.Silence*9/10/time.Millisecond, 1)) }

// start runs a call in the background, and calls done exactly once. After an error, send may still be running, because
// a datanode in the same process does not return while its disk hangs. So the memory of send must not be reused then.
func (k *call) start(ctx context.Context, send func(context.Context) error, done func(error)) {
	var once sync.Once
	k.abandon = func(err error) { once.Do(func() { done(err) }) }
	k.client.start(func() { k.abandon(k.run(ctx, send)) })
}

// run performs the call: it waits until the datanode has capacity for the call's bytes, and then invokes send,
// repeatedly if the datanode needs more time. There is no deadline, because a slow datanode has not failed. Instead,
// run returns ozerr.Timeout if the datanode makes no progress at all for too long.
func (k *call) run(callerCtx context.Context, send func(context.Context) error) (err error) {
	if k.windowShare, err = k.peer.awaitWindow(callerCtx, k.bytes); err != nil {
		return err
	}

	ctx, cancel := context.WithCancelCause(callerCtx)
	defer cancel(nil)
	k.startWatchdog(cancel)
	defer func() {
		success := err == nil
		k.end(success, nil /* unresponsiveErr */) // also releases k.windowShare
	}()

	if err = k.sendUntilFinal(ctx, send); err == nil {
		return nil
	}
	canceledByWatchdog := ctx.Err() != nil && callerCtx.Err() == nil
	if canceledByWatchdog {
		return context.Cause(ctx) // says more than the "canceled" that send has returned
	}
	if rpc.IsUnreachable(err) {
		k.client.health.machineFailed(k.node)
	}
	return err
}

// startWatchdog registers the call as running, and starts a timer that invokes cancel if the datanode stays silent for
// too long. It also starts timing the call, for the detection of unusually slow datanodes.
func (k *call) startWatchdog(cancel context.CancelCauseFunc) {
	cfg := &k.client.cfg
	silenceLimit := cfg.Silence
	diskMayBeAsleep := k.peer.begin(k)
	if diskMayBeAsleep && cfg.SpinUp > 0 {
		// Give the disk time to spin up. Do not time this call, or the datanode would look unusually slow.
		silenceLimit = max(silenceLimit, cfg.SpinUp)
	} else {
		k.measured = k.client.Outliers().Begin(outlier.Source{Node: k.node.GetId(), Kind: k.kind})
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	k.timer = time.AfterFunc(silenceLimit, func() { k.checkSilence(silenceLimit, cancel) })
}

// sendUntilFinal repeats send for as long as the datanode answers that it is not done yet, or until ctx ends. It
// returns the result of the last attempt.
func (k *call) sendUntilFinal(ctx context.Context, send func(context.Context) error) error {
	for {
		err := send(ctx)
		switch {
		case err == nil:
			k.peer.answered(k)
			return nil
		case errors.Is(err, ozerr.InProgress) || isBusy(err):
			k.peer.answered(k) // the datanode is slow but working, which counts as progress
		case errors.Is(err, ozerr.Timeout):
			// The datanode's disk has completed nothing. Ask again, but record no progress, so that the watchdog
			// cancels ctx if the disk stays stuck.
		default:
			return err
		}
		if !ticks.Sleep(ctx, k.client.cfg.RetryPause) {
			return err
		}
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

// end stops the call's watchdog timer, records its outcome, and releases its share of the bytes in flight to the
// datanode. unresponsiveErr is nil unless the call was given up because the datanode stopped responding.
func (k *call) end(success bool, unresponsiveErr error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.ended {
		return // both the watchdog and the returning request call end, and the first one counts
	}

	k.ended = true
	k.timer.Stop()
	k.peer.end(k, unresponsiveErr) // an error also fails the calls that are queued for this datanode
	k.measured.End(k.bytes, success)
	k.windowShare.Release()
}

// silence returns how long the call has gone without progress, and the latency of recent calls to the same datanode.
func (k *call) silence() (silentFor, latency time.Duration) {
	lastProgress, latency := k.peer.lastProgress(k)
	silentFor = time.Since(lastProgress)

	// On a slow network, a large payload can hold up all answers for a long time. The datanode is alive as long as
	// bytes of such a payload keep moving, so that counts as progress too.
	datanode := k.client.nodes.Node(k.node)
	if remote, ok := datanode.(RemoteBlocks); ok {
		silentFor = min(silentFor, time.Since(remote.LastSlowTransfer()))
	}
	return silentFor, latency
}

// untilLate returns how much longer to wait for a read before another datanode is asked too. A datanode that is merely
// busy keeps answering at its own rate, so its reads are not late, and hedging adds no load to saturated disks.
func (k *call) untilLate() time.Duration {
	silent, latency := k.silence()
	return max(k.client.cfg.HedgeAfter, lateFactor*latency) - silent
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
