package om

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/tasks"
)

// never is the interval of a task that runs only once per term, and whenever its Due function returns true.
const never = time.Duration(math.MaxInt64 / 4)

// backgroundTasks returns all background work of the leader, except the delivery of events.
func (s *Server) backgroundTasks() []*tasks.Task {
	// The tasks of one lane run one after the other.
	const (
		containers = "containers"
		rows       = "rows"
		rules      = "lifecycle"
		missing    = "missing objects"
	)
	cleanup := s.cfg.Lifecycle.UploadInterval
	all := []*tasks.Task{
		{Name: "watch datanodes", Lane: containers, Batch: s.inTerm(s.watchDatanodes)},
		{Name: "close containers", Lane: containers, Batch: s.inTerm(func(ctx context.Context, t *leaderState) error {
			return t.blocks.CloseContainers(ctx)
		})},
		{Name: "renew token keys", Lane: containers, Batch: s.inTerm(func(ctx context.Context, t *leaderState) error {
			return t.tokens.Renew(ctx)
		})},
		{
			Name: "repair replicas", Lane: containers, Batch: s.inTerm(s.repairReplicas),
			Every: never, Due: s.repairIsDue, Oldest: s.oldestRepair,
		},
		{
			Name: "count missing objects", Lane: missing, Every: time.Second, Long: true,
			Batch: s.inTerm(func(ctx context.Context, t *leaderState) error { return t.repair.WatchMissing(ctx) }),
		},
		{
			Name: "delete freed blocks", Lane: containers, Batch: s.inTerm(s.deleteFreed),
			Every: s.cfg.Blocks.DeleteInterval, Due: s.deletionIsUrgent, Oldest: s.oldestFreed,
		},
		{
			Name: "check the store", Lane: "check", Batch: s.inTerm(s.checkStore), Long: true,
			Every: min(time.Minute, cmp.Or(s.cfg.CheckInterval, never)), Due: s.checkIsRequested,
		},
		{Name: "count uses of keys", Lane: "keys", Batch: s.inTerm(s.countKeyUses), Long: true},
		{Name: "keep history", Lane: rows, Batch: s.history.Batch},
		{Name: "measure shared history", Lane: rows, Batch: s.history.MeasureSharing, Long: true},
		{Name: "trim events", Lane: rows, Batch: s.inTerm(s.trimEvents), Every: s.cfg.Blocks.DeleteInterval},
		{
			Name: "abort expired uploads", Lane: rules, Batch: s.byDate(s.lifecycle.AbortExpiredUploads),
			Every: min(cleanup, max(s.cfg.Lifecycle.UploadExpiry/4, time.Minute)),
		},
		{Name: "prune results", Lane: rules, Batch: s.byDate(s.pruneResults), Every: cleanup},
	}
	if s.cfg.Lifecycle.Enabled {
		all = append(all, &tasks.Task{
			Name: "apply lifecycle rules", Lane: rules, Batch: s.byDate(s.applyRules), Every: s.cfg.Lifecycle.Period(),
			Long: true,
		})
	}
	return all
}

// batch is tasks.Task.Batch.
type batch = func(context.Context) (more bool, err error)

// inTerm returns a batch that calls f once the leader has prepared its term.
func (s *Server) inTerm(f func(context.Context, *leaderState) error) batch {
	return func(ctx context.Context) (bool, error) {
		t, err := s.leader(ctx)
		if err != nil {
			return false, err
		}
		return false, f(ctx, t)
	}
}

// byDate wraps a task that deletes what has expired. The task waits while the clock may be wrong, and does nothing
// while the store is paused after a restore.
func (s *Server) byDate(f func(context.Context, *raftnode.Node) (bool, error)) batch {
	return func(ctx context.Context) (bool, error) {
		if _, err := s.leader(ctx); err != nil {
			return false, err
		}
		if !s.member.Clocks.Good() {
			return false, tasks.ErrNotYet
		}
		if paused, err := raftnode.Read(s.node, state.Paused); paused || err != nil {
			return false, err
		}
		return f(ctx, s.node)
	}
}

func (s *Server) watchDatanodes(_ context.Context, t *leaderState) error {
	t.watch.Update(t.nodes, s.view)
	return nil
}

func (s *Server) repairIsDue(last time.Time) bool {
	t := s.currentTerm()
	return t != nil && t.repair.Due(time.Now(), last)
}

func (s *Server) oldestRepair() time.Duration {
	if t := s.currentTerm(); t != nil {
		return t.repair.LongestShortage()
	}
	return 0
}

func (s *Server) repairReplicas(ctx context.Context, t *leaderState) error {
	return t.repair.Run(ctx, time.Now(), s.member.Clocks.Lag())
}

func (s *Server) deletionIsUrgent(time.Time) bool {
	t := s.currentTerm()
	return t != nil && t.blocks.SetShort(s.freeSpace().IsShort())
}

func (s *Server) deleteFreed(ctx context.Context, t *leaderState) error {
	if t.lastCheck.Load().GetDeletionsStopped() {
		return nil
	}
	t.blocks.SetShort(s.freeSpace().IsShort())
	return t.blocks.DeleteFreed(ctx, time.Now(), s.member.Clocks.Lag())
}

// oldestFreed returns how long ago the grace period of the oldest freed block has ended. The time before this
// term does not count, because the store may have been switched off. Nor does time that the clocks have not confirmed.
func (s *Server) oldestFreed() time.Duration {
	t := s.currentTerm()
	if t == nil {
		return 0
	}
	age, _ := raftnode.Read(s.node, func(tx *table.Txn) time.Duration { // 0 after an error
		for _, row := range table.Deleted.Scan(tx, nil, nil) {
			// The oldest row comes first. A block that is still in use is never deleted, so it is skipped here; the
			// status reports it as a contradiction.
			if !state.UseOf(tx, row.Id).InUse() {
				return time.Since(time.Unix(0, row.DeletedNs)) - s.cfg.Blocks.DeleteGrace
			}
		}
		return 0
	})
	// Lag is how far this om's clock may be ahead.
	return min(age-s.member.Clocks.Lag(), time.Since(t.since))
}

func (s *Server) trimEvents(ctx context.Context, _ *leaderState) error {
	return s.events.TrimBacklog(ctx, s.node)
}

func (s *Server) applyRules(ctx context.Context, node *raftnode.Node) (bool, error) {
	return false, s.lifecycle.Round(ctx, node)
}
