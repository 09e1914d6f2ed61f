// A datanode forgets uncommitted bytes when it stops, and their writers no longer have them. So before a planned stop,
// the writers get the time to commit what they have sent.
//
// Invariant: a draining Set accepts only commits of blocks that have begun. It answers every other request with
// NodeStopping, and a writer with an unfinished block sends a request every second, if only a probe.

package store

import (
	"context"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

const (
	// writerSilence is the time without a request after which Drain no longer waits for the writer of a block.
	writerSilence = 5 * time.Second
	drainPoll     = 20 * time.Millisecond
)

var errDraining = ozerr.New(ozerr.NodeStopping, "the datanode is stopping")

// Drain accepts no more bytes for unfinished or new blocks, and returns when the writers have committed their blocks
// or are silent, or with an error when ctx ends. Reads go on.
func (s *Set) Drain(ctx context.Context) error {
	s.draining.Store(true)
	for s.writes.Load() > 0 || slices.ContainsFunc(s.containers(), (*container).hasActiveWriter) {
		if !ticks.Sleep(ctx, drainPoll) {
			return ozerr.Ended(ctx, "waiting for unfinished blocks")
		}
	}
	return nil
}

// DrainProgress returns when the last accepted write ended during Drain, or the zero time.
func (s *Set) DrainProgress() time.Time {
	if last := s.drainProgress.Load(); last != nil {
		return *last
	}
	return time.Time{}
}

func (s *Set) noteDrainProgress() {
	if s.draining.Load() {
		s.drainProgress.Store(new(time.Now()))
	}
}

// admit decides whether a write request may proceed. Before a planned stop (draining), only requests that end a begun
// block may.
func (s *Set) admit(req *dnpb.WriteRequest) error {
	commitsBegunBlock := req.GetCommit() && req.GetOffset() > 0
	endsBlock := commitsBegunBlock || req.GetTruncate()
	if s.draining.Load() && !endsBlock {
		if c, err := s.find(logFor(req)); err == nil {
			c.noteWriter(req.GetBlock().GetLocal()) // the writer is alive, so the stop waits for it to end its block
		}
		return errDraining
	}
	if req.GetProbe() {
		return s.answerWriterProbe(req)
	}
	return nil
}

// answerWriterProbe notes that an idle writer is alive, and tells it whether to go on. ozerr.ContainerClosed makes the
// writer end its block, so that it does not delay the closing.
func (s *Set) answerWriterProbe(req *dnpb.WriteRequest) error {
	if c, err := s.find(logFor(req)); err == nil {
		if isOpen := c.noteWriter(req.GetBlock().GetLocal()); !isOpen {
			return ozerr.New(ozerr.ContainerClosed, "container %d is closing", req.GetBlock().GetContainer())
		}
	}
	return nil
}

// noteWriter notes that the writer of an unfinished block is alive, although it stores nothing. It reports whether the
// container is open.
func (c *container) noteWriter(local uint64) (open bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pending[local] != nil {
		c.writerHeard = c.opt.Now()
		*c.pending[local].touched = c.writerHeard
	}
	return c.state.isOpen()
}

// hasActiveWriter reports whether the container has an unfinished block that its writer may still commit.
func (c *container) hasActiveWriter() bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return len(c.pending) > 0 && c.opt.Now().Sub(c.writerHeard) < writerSilence
}
