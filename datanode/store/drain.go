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

// Drain prepares for a planned stop, which would lose all uncommitted bytes. From now on, writers may only commit the
// blocks that they have begun. Any other write is refused, which prompts its writer to commit what it has sent so far.
// Reads are not affected.
//
// Drain returns once no write is running and every writer has either committed or gone silent. It fails if ctx ends
// first.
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

// admit returns an error if a write request must be turned away. While the datanode is draining for a planned stop, it
// admits only requests that finish a partly written block.
func (s *Set) admit(req *dnpb.WriteRequest) error {
	commitsEarlierBytes := req.GetCommit() && req.GetOffset() > 0
	finishesBlock := commitsEarlierBytes || req.GetTruncate() // a truncation implies a commit
	if s.draining.Load() && !finishesBlock {
		// If the writer has a block here, it will react to the error with a commit. Drain waits only for writers that
		// were recently active, so record this writer as active.
		if c, err := s.find(logFor(req)); err == nil {
			c.noteWriter(req.GetBlock().GetLocal())
		}
		return errDraining
	}

	// A probe is an empty request with which an idle writer asks whether it may keep its block open. The datanode is
	// not draining, so the answer depends on the container.
	if req.GetProbe() {
		return s.answerWriterProbe(req)
	}
	return nil
}

// answerWriterProbe handles the keep-alive request of an idle writer. If the writer's container is closing, it returns
// ContainerClosed. The writer then commits its unfinished block, which would otherwise hold up the closing.
func (s *Set) answerWriterProbe(req *dnpb.WriteRequest) error {
	c, err := s.find(logFor(req))
	if err != nil {
		return nil // without a container, there is no block to keep alive and no closing to hold up
	}
	if isOpen := c.noteWriter(req.GetBlock().GetLocal()); !isOpen {
		return ozerr.New(ozerr.ContainerClosed, "container %d is closing", req.GetBlock().GetContainer())
	}
	return nil
}

// noteWriter records a sign of life from the writer of an unfinished block, for a request that writes no data. It
// reports whether the container is open.
func (c *container) noteWriter(blockID uint64) (open bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pending[blockID] != nil {
		c.writerHeard = c.opt.Now() // makes Drain wait for this container
		// Keep the block from being dropped as abandoned. All copies of a pending block share this timestamp.
		*c.pending[blockID].touched = c.writerHeard
	}
	return c.state.isOpen()
}

// hasActiveWriter reports whether the container has an unfinished block that its writer may still commit.
func (c *container) hasActiveWriter() bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return len(c.pending) > 0 && c.opt.Now().Sub(c.writerHeard) < writerSilence
}
