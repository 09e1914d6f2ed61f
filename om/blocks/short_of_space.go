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
	// spaceNoticed is how long om needs to notice that space is short, and to free the first blocks.
	spaceNoticed = 3 * time.Second
	// spaceReported is how long the space of deleted blocks needs to appear in a heartbeat.
	spaceReported = 5 * time.Second
	// spaceWait is the longest wait of a writer, unless the history is giving way. Clients ask again after 15 seconds.
	spaceWait = 12 * time.Second
)

// SetShort says whether space is short, and reports whether DeleteFreed should run now instead of after its interval:
// then, and until it has worked off a backlog. It must not run at the same time as DeleteFreed.
func (m *Manager) SetShort(short bool) (urgent bool) {
	m.gc.short = short
	return short || m.gc.behind
}

// grace returns how long a freed block stays if no reader has asked for it.
func (g *collector) grace() time.Duration {
	if g.short {
		return min(g.cfg.DeleteGrace, ShortGrace)
	}
	return g.cfg.DeleteGrace
}

// noteFreeing records that blocks are about to be deleted, or have just been.
func (g *collector) noteFreeing() {
	if g.short {
		g.freeing.Store(new(time.Now()))
	}
}

// Freeing reports whether space is short, and more is about to become free. If writes have been failing for a while,
// deletions of blocks are no reason to expect that, because they may be tiny.
func (m *Manager) Freeing() bool {
	since := m.fullSince.Load()
	return isWithin(m.gc.freeing.Load(), spaceReported) && (since == nil || isWithin(since, 2*spaceWait))
}

func isWithin(last *time.Time, d time.Duration) bool { return last != nil && time.Since(*last) < d }

// AllocateOrWait is Allocate, but waits if the disks are full and space may be about to become free. It fails with
// DiskFull if that is not so, and with Timeout if the context ends first. givingWay reports whether the history has
// just freed a considerable amount.
func (m *Manager) AllocateOrWait(ctx context.Context, req *ompb.AllocateBlocks,
	givingWay func() bool) (*ompb.BlockLeases, error) {
	return m.awaitSpace(ctx, givingWay, func() (*ompb.BlockLeases, error) {
		m.awaitAllReports(ctx, m.wouldNarrowStripes)
		return m.Allocate(ctx, req)
	})
}

// awaitAllReports holds the first writers after a full store for a moment, while narrow returns true. The datanodes
// report freed space one after the other. Stripes on the first few of them would need up to twice the space, and a full
// store has no room to convert such stripes later.
func (m *Manager) awaitAllReports(ctx context.Context, narrow func() bool) {
	for began := time.Now(); m.fullSince.Load() != nil && narrow() && time.Since(began) < spaceNoticed; {
		if !ticks.Sleep(ctx, 100*time.Millisecond) {
			return
		}
	}
}

// wouldNarrowStripes reports whether the datanodes with room are enough for a write, but only with fewer data shards
// than the default scheme has.
func (m *Manager) wouldNarrowStripes() bool {
	scheme := m.alloc.wantedScheme(allocRequest{replication: fleet.ReplicationName(m.cfg.Replication)})
	roomy := m.view.Usable(nil, m.cfg.MinFree)
	return roomy > scheme.Parity && roomy < min(scheme.Shards(), m.view.Usable(nil, 0))
}

func (m *Manager) awaitSpace(ctx context.Context, givingWay func() bool,
	try func() (*ompb.BlockLeases, error)) (*ompb.BlockLeases, error) {
	for began := time.Now(); ; {
		leases, err := try()
		if err == nil {
			m.fullSince.Store(nil)
		}
		if !errors.Is(err, ozerr.DiskFull) {
			return leases, err
		}
		m.fullSince.CompareAndSwap(nil, &began)
		if !givingWay() && (time.Since(began) > spaceWait || !m.expectsSpace()) {
			return nil, err
		}
		if !ticks.Sleep(ctx, 100*time.Millisecond) {
			return nil, ozerr.New(ozerr.Timeout, "the datanodes are full, and space is still being freed")
		}
	}
}

// expectsSpace reports whether the disks have only just become full, or blocks have just been deleted. If the freed
// space was too little, om frees more only after it has been reported. The history may also need another round of
// heartbeats to see that the disks are full.
func (m *Manager) expectsSpace() bool {
	since := m.fullSince.Load()
	return since == nil || isWithin(since, 2*spaceNoticed) || isWithin(m.gc.freeing.Load(), spaceReported+spaceNoticed)
}
