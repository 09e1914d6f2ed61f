// While space is short, freed blocks are deleted within seconds, and writers wait for that.

package blocks

import (
	"context"
	"errors"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// ShortGrace is the grace period while space is short. A client announces its read after a second (client.keep).
	ShortGrace = 3 * time.Second
	// timeToNoticeFullDisks allows for a heartbeat, and a round of the history.
	timeToNoticeFullDisks = 6 * time.Second
	// maxReportWait is how long all datanodes need to report the space that they have freed.
	maxReportWait = 3 * time.Second
)

// SetShort says whether space is short, and reports whether DeleteFreed should run now instead of after its interval:
// then, and until it has worked off a backlog. It must not run at the same time as DeleteFreed.
func (m *Manager) SetShort(short bool) (urgent bool) {
	m.gc.isSpaceShort = short
	return short || m.gc.behind
}

// grace returns how long a freed block stays if no reader has asked for it.
func (g *collector) grace() time.Duration {
	if g.isSpaceShort {
		return min(g.cfg.DeleteGrace, ShortGrace)
	}
	return g.cfg.DeleteGrace
}

// IsFreeing reports whether writers have a reason to wait: a considerable amount is about to be freed, or just was.
// Otherwise a client that deletes tiny objects could keep all others from learning that the store is full.
func (m *Manager) IsFreeing(expected uint64) bool {
	considerable := m.cfg.MinFree / 64 // a full disk needs up to MinFree before it takes blocks again
	return expected+m.gc.flow.justDeleted() > considerable
}

// WriterHasWaited reports whether a writer has found no space within the time that an eviction needs to take effect.
func (m *Manager) WriterHasWaited() bool {
	last := m.lastFull.Load()
	return last != nil && time.Since(*last) < reclaimTime
}

// AllocateOrWait is Allocate, but waits if the disks are full and space is about to become free. It fails with DiskFull
// if that is not so, and with Timeout if the context ends first. expected returns the bytes that are about to be freed.
func (m *Manager) AllocateOrWait(ctx context.Context, req *ompb.AllocateBlocks,
	expected func() uint64) (*ompb.BlockLeases, error) {
	return m.awaitSpace(ctx, expected, func() (*ompb.BlockLeases, error) {
		m.awaitAllReports(ctx, m.wouldNarrowStripes)
		return m.Allocate(ctx, req)
	})
}

// awaitAllReports briefly delays a writer while the store is recovering from being full.
//
// The datanodes report their freed space one after the other. Blocks that are written after the first few reports would
// be striped over only these few datanodes. Such narrow stripes take up to twice the space, and a nearly full store
// cannot convert them later. So the writer waits while stripesWouldBeNarrow is true, for at most maxReportWait.
func (m *Manager) awaitAllReports(ctx context.Context, stripesWouldBeNarrow func() bool) {
	const pollInterval = 100 * time.Millisecond
	began := time.Now()
	for m.fullSince.Load() != nil && stripesWouldBeNarrow() {
		if time.Since(began) >= maxReportWait || !ticks.Sleep(ctx, pollInterval) {
			return
		}
	}
}

// wouldNarrowStripes reports whether the datanodes with space are enough for a write, but only with fewer data shards
// than the default scheme has.
func (m *Manager) wouldNarrowStripes() bool {
	scheme := m.alloc.wantedScheme(allocRequest{replication: fleet.ReplicationName(m.cfg.Replication)})
	withSpace := m.view.Usable(nil, m.cfg.MinFree)
	return withSpace > scheme.Parity && withSpace < min(scheme.Shards(), m.view.Usable(nil, fleet.EvenIfFull))
}

// awaitSpace repeats try while it fails with DiskFull and space may be about to become free. expected returns how many
// bytes are about to be freed.
func (m *Manager) awaitSpace(ctx context.Context, expected func() uint64,
	try func() (*ompb.BlockLeases, error)) (*ompb.BlockLeases, error) {
	for {
		leases, err := try()
		if err == nil {
			m.fullSince.Store(nil)
		}
		if !errors.Is(err, ozerr.DiskFull) {
			return leases, err
		}
		m.lastFull.Store(new(time.Now()))
		// All writers share one timer, which the first of them to fail starts.
		m.fullSince.CompareAndSwap(nil, new(time.Now()))
		since := m.fullSince.Load() // nil if another writer has just found space
		// om needs some seconds to notice full disks and to evict past versions. Only after that time does a low
		// estimate mean that waiting is pointless.
		isEstimateReliable := since != nil && time.Since(*since) >= timeToNoticeFullDisks
		if isEstimateReliable && !m.IsFreeing(expected()) {
			return nil, err
		}
		if !ticks.Sleep(ctx, 100*time.Millisecond) {
			return nil, ozerr.New(ozerr.Timeout, "the datanodes are full, and space is still being freed")
		}
	}
}
