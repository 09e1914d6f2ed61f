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
			current := troubles(s.set.Status().Disks)
			s.logNewTroubles(current, logged)
			logged = current
			s.reconcile(ctx, owner)
		}
	})
}

// logNewTroubles logs each of the current troubles, unless it was logged already. A trouble is a text with the path of
// a disk and the reason why the disk is not used.
func (s *diskStore) logNewTroubles(current, alreadyLogged []string) {
	for _, trouble := range current {
		if !slices.Contains(alreadyLogged, trouble) {
			s.c.opts.Log.Error().Msg(`not using ` + trouble + ` ("ozone admin status" says what to do)`)
		}
	}
}

// reconcile is one round of the disk watch. It adjusts the running datanodes, and their states in om, to the disks that
// have come or gone. layout makes the decisions that differ between a single server and a machine of a cluster. Errors
// are ignored, because the next round tries again.
func (s *diskStore) reconcile(ctx context.Context, layout diskOwner) {
	if s.disksMu.LockContext(ctx) != nil {
		return
	}
	defer s.disksMu.Unlock()

	// Starting and stopping datanodes works even while om is down. All further steps need om.
	s.reconcileDatanodes()
	listCtx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	nodes, err := s.c.client.ListNodes(listCtx)
	if err != nil {
		return
	}

	// Record which datanode is on which disk, because the steps below rely on that.
	if err := s.recordNodes(ctx); err != nil {
		return
	}
	// In a cluster, another machine may have replaced this one, which must then leave the datanodes alone.
	if mayManageNodes := layout.beginRound(ctx, nodes); !mayManageNodes {
		return
	}

	s.retireNodes(ctx, nodes, layout) // decommissions the datanodes of removed and replaced disks
	s.reconcileReadOnlyDisks(nodes)
	s.removeEmptied(ctx, nodes, layout) // completes the removal of disks whose data has been moved away
	// Disks that have returned go back into service last, because that makes the states in nodes outdated.
	_ = s.recommissionReturned(ctx)
}
