package standalone

import (
	"context"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// diskOwner is the layout whose disks are watched.
type diskOwner interface {
	// beginRound does the layout's own part of a round, and reports whether the rest of the round may change datanodes.
	beginRound(ctx context.Context, nodes []client.NodeInfo) bool
	// mayRetire reports whether this machine decides about a datanode that is on none of its disks.
	mayRetire(client.NodeInfo) bool
	// vacate asks om to leave the disk at a path, and reports whether om can do without that disk now.
	vacate(path string) bool
}

// roundTimeout limits the requests to om in one step of a round.
const roundTimeout = 2 * watchInterval

// watchDisks keeps the datanodes, the labels and om's list of datanodes in step with the disks, until the store closes.
func (s *diskStore) watchDisks(owner diskOwner, interval time.Duration) {
	s.c.background(func(ctx context.Context) {
		var logged []string
		for range ticks.Every(ctx, interval) {
			logged = s.logNewTroubles(logged)
			s.reconcile(ctx, owner)
		}
	})
}

// logNewTroubles returns why disks are not used, and logs the reasons that are not among the logged ones.
func (s *diskStore) logNewTroubles(logged []string) []string {
	now := troubles(s.set.Status().Disks)
	for _, trouble := range now {
		if !slices.Contains(logged, trouble) {
			s.c.opts.Log.Error().Msg(`not using ` + trouble + ` ("ozone admin status" says what to do)`)
		}
	}
	return now
}

// reconcile brings the datanodes, the labels and om's list of datanodes in step with the disks. It ignores errors,
// because the next round tries again.
func (s *diskStore) reconcile(ctx context.Context, owner diskOwner) {
	if s.disksMu.LockContext(ctx) != nil {
		return
	}
	defer s.disksMu.Unlock()
	s.reconcileDatanodes()
	listing, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	nodes, err := s.c.client.ListNodes(listing)
	if err != nil {
		return
	}
	if err := s.recordNodes(ctx); err != nil {
		return
	}
	if !owner.beginRound(ctx, nodes) {
		return
	}
	s.retireNodes(ctx, nodes, owner)
	s.tendReadOnly(nodes)
	s.removeEmptied(ctx, nodes, owner)
	_ = s.recommissionReturned(ctx) // comes last, because it makes the states in nodes outdated
}
