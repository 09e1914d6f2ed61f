// This file continues a write in another block after a datanode has failed or a container has closed.

package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// maxClosed is how many containers in a row may refuse a block. om has several open containers,
// and all of them may close while the client has leases for them.
const maxClosed = 16

// maxSilent is how often one chunk may wait in vain for silent datanodes.
const maxSilent = 2

// errLeaseClosed means that the container of a lease has closed before its block was begun on
// every replica.
var errLeaseClosed = errors.New("the container has closed")

// errNodeStopping means that a block must end at its last acknowledged length, because one of its datanodes is about
// to stop.
var errNodeStopping = errors.New("a datanode is stopping")

// failedWrites counts the vain attempts to write the same bytes.
type failedWrites struct {
	attempts int // those that count against Config.Attempts
	closed   int // the block had to end, although no datanode failed
	silent   int // a datanode did not answer
}

// allowAnother reports whether all counts are below their limits.
func (f failedWrites) allowAnother(maxAttempts int) bool {
	if f.closed >= maxClosed || f.silent >= maxSilent {
		return false
	}
	return f.attempts < maxAttempts
}

// writeWithFailover writes some of the waiting bytes to the current block, and returns their number. If the block
// fails, it is truncated at its last acknowledged length, and the bytes go to another block.
func (w *writer) writeWithFailover() (int, error) {
	var failure error
	var count failedWrites
	begun := time.Now()
	for ; count.allowAnother(w.c.cfg.Attempts); count.attempts++ {
		if err := w.ensureBlock(); err != nil {
			// After a full disk, om delays the request for a lease while it frees space. A timeout then only means that
			// om needs longer.
			omFreesSpace := errors.Is(err, ozerr.Timeout) && errors.Is(failure, ozerr.DiskFull)
			if omFreesSpace && w.ctx.Err() == nil {
				continue
			}
			return 0, err
		}
		if w.cur.tokenExpiresSoon() {
			if err := w.endBlockEarly(); err != nil {
				return 0, err
			}
			if err := w.ensureBlock(); err != nil {
				return 0, err
			}
		}
		n, commit := w.nextWrite(w.cur)
		failed, err := w.write(w.cur, n, commit)
		switch {
		case err == nil && commit:
			return n, w.finishBlock()
		case err == nil && failed == 0:
			return n, nil
		case w.ctx.Err() != nil:
			return 0, ozerr.Ended(w.ctx, "writing")
		case err == nil: // stored, but a replica was lost: continue in another block
			return n, w.endBlockEarly()
		}
		failure = err
		if errors.Is(err, ozerr.Timeout) {
			count.silent++
		}
		// Usually the block now ends at its old length. But a datanode that has just committed it cannot shorten it.
		// If too many have, the only way is to repeat the write until the full datanodes accept it too.
		tooManyCommitted := commit && failed < w.cur.min // only the failed ones could still commit it shorter
		mustFinish := tooManyCommitted && w.cur.off > 0  // without earlier bytes, the block can simply be given up
		mustWait := count.attempts > 0 || mustFinish     // after a first failure, another block is tried at once
		if errors.Is(err, ozerr.DiskFull) && mustWait {
			// Wait until om learns that the disk is full. om then either frees space or refuses the write.
			if ticks.Sleep(w.ctx, fullFor/3) && time.Since(begun) < 4*fullFor {
				// Other writers may take the space that om frees. So attempts do not count during the first four
				// heartbeat intervals (fullFor each). This cancels the loop's increment.
				count.attempts--
			}
			if mustFinish {
				continue
			}
		}
		if isAnyOf(err, errLeaseClosed, errNodeStopping, errNodeSlow) {
			count.closed++
			count.attempts-- // no datanode failed
		}
		if err := w.endBlockEarly(); err != nil {
			return 0, err
		}
	}
	return 0, ozerr.Wrap(ozerr.Unavailable, failure, "found no datanodes to write to in %v",
		time.Since(begun).Round(time.Millisecond))
}

// endBlockEarly commits the block with its current length, so that the next byte goes to another block.
// The client no longer holds the bytes of this one. So if too few replicas can commit it, the whole
// write fails.
func (w *writer) endBlockEarly() error {
	b := w.cur
	if b.off == 0 {
		w.abandon()
		return nil
	}
	if _, err := w.write(b, 0, true); err != nil { // a commit without further bytes
		if w.ctx.Err() != nil {
			return ozerr.Ended(w.ctx, "writing")
		}
		if errors.Is(err, ozerr.DiskFull) { // the other disks may have space, so the client should try again
			err = ozerr.New(ozerr.Unavailable, "%v", err) // Wrap alone would keep the code DiskFull
		}
		return ozerr.Wrap(ozerr.Unavailable, err, "commit block %d/%d", b.id.GetContainer(), b.id.GetLocal())
	}
	return w.finishBlock()
}

// ensureRepair makes sure that a block which lacks a replica gets it. om compares replicas only after their
// container has closed, which can take a week. So the container must be closing before the write is acknowledged.
// A report in the background is not enough, because it is lost if om is unreachable or this process exits.
func (c *Client) ensureRepair(ctx context.Context, b *openBlock) error {
	// b.lease.replicas are the datanodes that om has chosen, and b.replicas those that have acknowledged every write.
	// The key names no datanode, because one confirmed report for each container is enough.
	key := replicaKey{container: b.id.GetContainer()}
	isMissing := func(n *commonpb.Node) bool { return !slices.Contains(b.replicas, n) }
	missing := slices.IndexFunc(b.lease.replicas, isMissing)
	if missing < 0 || c.health.reported.has(key) {
		return nil
	}
	_, err := c.submit(ctx, ompb.New(&ompb.ReportBadReplica{Block: b.id, NodeId: b.lease.replicas[missing].GetId(),
		Reason: "it lacks a new block", CloseContainer: true}))
	if err == nil {
		c.health.reported.add(key, closedFor)
	}
	return err
}

// anyContainerClosed reports whether a replica accepts no new blocks. The order to close a container
// reaches its replicas at different times. While the client still holds all bytes of the block, it
// can write them to another container, on all replicas.
func anyContainerClosed(lost []replicaError) bool {
	return slices.ContainsFunc(lost, func(f replicaError) bool { return errors.Is(f.err, ozerr.ContainerClosed) })
}

// anyNodeStopping reports whether a replica has refused a request because its datanode is about to stop.
func anyNodeStopping(lost []replicaError) bool {
	return slices.ContainsFunc(lost, func(f replicaError) bool { return errors.Is(f.err, ozerr.NodeStopping) })
}

// checkAcks decides whether a write counts as stored. There are three rules:
//   - At least b.min datanodes must have acknowledged it.
//   - The first stripe of a block needs all its datanodes. If one fails, om can still offer a narrower scheme with the
//     same parity.
//   - No datanode may be full, because there may be no space to replace its replica.
//
// If full disks are the only obstacle, the error is DiskFull, because a retry would not help soon.
func checkAcks(b *openBlock, acked int, lost []replicaError) error {
	need := b.min
	full := 0
	if b.striped() && b.off == 0 {
		need = len(b.replicas)
	}
	for _, f := range lost {
		if errors.Is(f.err, ozerr.DiskFull) {
			full++
		}
	}
	code := ozerr.Unavailable
	switch {
	case acked >= need && full == 0:
		return nil
	case acked+full >= need:
		code = ozerr.DiskFull
	}
	required := max(need, acked+full) // by the third rule, the full datanodes had to acknowledge too
	e := ozerr.New(code, "%d of %d replicas of container %d acknowledged, %d must", acked, len(b.replicas),
		b.id.GetContainer(), required)
	if len(lost) > 0 {
		e.Message += ": " + lost[0].err.Error()
		e.Err = lost[0].err
	}
	return e
}

const (
	reportTimeout = 5 * time.Second
	maxReports    = 8 // concurrent reports; further ones are dropped, because om does not depend on them
)

// blame handles the failure of a replica. The next writes avoid the container, and possibly the
// node, and om gets a report.
func (c *Client) blame(ctx context.Context, id *commonpb.BlockID, f replicaError) {
	if ctx.Err() != nil { // the caller gave up; the datanode is not to blame
		return
	}
	c.health.closed.add(id.GetContainer(), closedFor)
	switch ozerr.CodeOf(f.err) {
	case ozerr.ContainerClosed, ozerr.BlockTokenRefused:
		return // this is normal: containers close, and clocks differ
	case ozerr.BlockConflict, ozerr.BlockNotFound, ozerr.ContainerNotFound, ozerr.InvalidRequest, ozerr.InvalidArgument:
		// The node works, but this replica has lost its uncommitted bytes.
	case ozerr.DiskFull:
		c.health.nodeFull(f.node.GetId())
	default:
		c.health.nodeFailed(f.node.GetId())
		c.leases.avoidFailedNodes()
	}
	key := replicaKey{container: id.GetContainer(), node: f.node.GetId()}
	c.report(key, &ompb.ReportBadReplica{
		Block: id, NodeId: f.node.GetId(), Reason: f.err.Error(), CloseContainer: true,
	})
}

// report reports a bad replica to om, in the background and once for each fault.
func (c *Client) report(key replicaKey, op *ompb.ReportBadReplica) {
	if !c.health.reported.claim(key, c.cfg.AvoidFor) {
		return
	}
	select {
	case c.reports <- struct{}{}:
	default: // too many reports are under way, so this one is dropped
		return
	}
	c.wg.Go(func() {
		defer func() { <-c.reports }()
		ctx, cancel := context.WithTimeout(c.ctx, reportTimeout)
		defer cancel()
		// An error does not matter, because nothing acknowledged depends on this report; see ensureRepair.
		_, _ = c.submit(ctx, ompb.New(op))
	})
}
