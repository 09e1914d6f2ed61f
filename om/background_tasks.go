package om

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/tasks"
)

// never is the interval of a task that runs only once per term, and whenever its Due function returns true.
const never = time.Duration(math.MaxInt64 / 4)

// The lanes that several tasks share, or that events wake. The tasks of one lane run one after the other.
const (
	containersLane = "containers"
	rowsLane       = "rows"
	expiryLane     = "lifecycle"
	restoreLane    = "restore"
)

// backgroundTasks returns all background work of the leader, except the delivery of events.
//
// Tasks with the same Lane take turns, and different lanes run in parallel. A task runs at the interval Every (by
// default at every tick), and also whenever Due returns true. Long exempts a task from the usual deadline. Oldest tells
// how far a task is behind.
func (s *Server) backgroundTasks() []*tasks.Task {
	countMissing := func(ctx context.Context, leader *leaderState) error { return leader.repair.WatchMissing(ctx) }
	// checkStore itself decides whether a scheduled check is due, so it is polled at least once a minute.
	checkInterval := cmp.Or(s.cfg.CheckInterval, never) // 0 turns scheduled checks off
	checkPollInterval := min(time.Minute, checkInterval)

	housekeeping := []*tasks.Task{
		{
			Name: "count missing objects", Lane: "missing objects", Batch: s.asLeader(countMissing),
			Every: time.Second, Long: true,
		},
		{
			Name: "delete freed blocks", Lane: containersLane, Batch: s.asLeader(s.deleteFreed),
			Every: s.cfg.Blocks.DeleteInterval, Due: s.deletionIsUrgent, Oldest: s.deletionBacklog,
		},
		{
			Name: "check the store", Lane: "check", Batch: s.asLeader(s.checkStore),
			Every: checkPollInterval, Due: s.checkIsRequested, Long: true,
		},
		{Name: "count uses of keys", Lane: "keys", Batch: s.asLeader(s.countKeyUses), Long: true},
		{Name: "deliver orders of a restore", Lane: restoreLane, Batch: s.asLeader(s.deliverRestoreOrders)},
		{Name: "keep history", Lane: rowsLane, Batch: s.history.Batch},
		{Name: "measure shared history", Lane: rowsLane, Batch: s.history.MeasureSharing, Long: true},
		{
			Name: "trim events", Lane: rowsLane, Batch: s.asLeader(s.trimEvents),
			Every: s.cfg.Blocks.DeleteInterval,
		},
	}
	return slices.Concat(s.datanodeTasks(), housekeeping, s.expiryTasks())
}

// datanodeTasks returns the background tasks that keep the datanodes and their containers usable. The tasks share a
// lane, which means that they take turns. All but the repair run at every tick.
func (s *Server) datanodeTasks() []*tasks.Task {
	closeContainers := func(ctx context.Context, leader *leaderState) error {
		return leader.blocks.CloseDueContainers(ctx)
	}
	renewTokenKeys := func(ctx context.Context, leader *leaderState) error { return leader.tokens.Renew(ctx) }

	return []*tasks.Task{
		{Name: "watch datanodes", Lane: containersLane, Batch: s.asLeader(s.watchDatanodes)},
		{Name: "close containers", Lane: containersLane, Batch: s.asLeader(closeContainers)},
		{Name: "renew token keys", Lane: containersLane, Batch: s.asLeader(renewTokenKeys)},
		{
			Name: "repair replicas", Lane: containersLane, Batch: s.asLeader(s.repairReplicas),
			Every: never, Due: s.repairIsDue, // no fixed interval: the repair manager says when to run
			Oldest: s.oldestRepair,
		},
	}
}

// expiryTasks returns the background tasks that delete things because of their age. The tasks share a lane, which means
// that they take turns.
func (s *Server) expiryTasks() []*tasks.Task {
	cleanupInterval := s.cfg.Lifecycle.UploadInterval
	// If uploads expire quickly, look for them more often: four times per expiry period, up to once a minute.
	abortInterval := min(cleanupInterval, max(s.cfg.Lifecycle.UploadExpiry/4, time.Minute))

	all := []*tasks.Task{
		{
			Name: "abort expired uploads", Lane: expiryLane, Every: abortInterval,
			Batch: s.whenSafeToExpire(s.lifecycle.AbortExpiredUploads),
		},
		{
			Name: "prune results", Lane: expiryLane, Every: cleanupInterval,
			Batch: s.whenSafeToExpire(s.pruneResults),
		},
	}
	if s.cfg.Lifecycle.Enabled {
		all = append(all, &tasks.Task{
			Name: "apply lifecycle rules", Lane: expiryLane, Every: s.cfg.Lifecycle.Period(),
			Batch: s.whenSafeToExpire(s.applyRules),
			Long:  true, // exempt from the usual deadline
		})
	}
	return all
}

// taskFunc is tasks.Task.Batch.
type taskFunc = func(context.Context) (more bool, err error)

// asLeader adapts a function that needs the leader's in-memory state to the signature of a background task. The task
// never reports that there is more to do, so any work that the function leaves over waits for the task's next run.
func (s *Server) asLeader(work func(context.Context, *leaderState) error) taskFunc {
	return func(ctx context.Context) (more bool, err error) {
		leader, err := s.leader(ctx)
		if err != nil {
			return false, err
		}
		return false, work(ctx, leader)
	}
}

// whenSafeToExpire wraps a background task that deletes expired things. The task runs only if this om leads, its clock
// can be trusted, and the store is not paused after a restore. The result more says that further expired things remain.
func (s *Server) whenSafeToExpire(expire func(context.Context, *raftnode.Node) (more bool, err error)) taskFunc {
	return func(ctx context.Context) (more bool, err error) {
		if _, err := s.leader(ctx); err != nil {
			return false, err
		}
		if !s.member.Clocks.Good() { // a wrong clock could delete things before their time
			return false, tasks.ErrNotYet
		}
		if paused, err := s.node.Read(state.Paused); paused || err != nil {
			return false, err
		}
		return expire(ctx, s.node)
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
	defer s.hurryRestore(t, restoreLane) // the round may have given orders
	return t.repair.Run(ctx, time.Now(), s.member.Clocks.Lag())
}

// needsFreedSpace reports whether repairs or uploads need the space of freed blocks now.
func (s *Server) needsFreedSpace(t *leaderState) bool {
	return t.repair.WaitsForSpace() || s.freeSpace().IsShort()
}

func (s *Server) deletionIsUrgent(time.Time) bool {
	t := s.currentTerm()
	return t != nil && t.blocks.SetShort(s.needsFreedSpace(t))
}

func (s *Server) deleteFreed(ctx context.Context, t *leaderState) error {
	if t.lastCheck.Load().GetDeletionsStopped() {
		return nil
	}
	t.blocks.SetShort(s.needsFreedSpace(t))
	return t.blocks.DeleteFreed(ctx, time.Now(), s.member.Clocks.Lag())
}

// deletionBacklog returns for how long the deletion of the oldest freed block has been overdue. A freed block is due
// when its grace period ends. The result is zero or negative if no block is overdue.
func (s *Server) deletionBacklog() time.Duration {
	leader := s.currentTerm()
	if leader == nil {
		return 0
	}
	overdue, _ := s.node.Read(func(tx *table.Txn) time.Duration { // 0 after an error
		for _, freed := range table.Deleted.Scan(tx, nil, nil) { // oldest first
			if state.UseOf(tx, freed.Id).InUse() {
				continue // such a block is never deleted, and the status reports it separately
			}
			return time.Since(time.Unix(0, freed.DeletedNs)) - s.cfg.Blocks.DeleteGrace
		}
		return 0
	})

	// In case this machine's clock is fast, deletions deliberately wait a little longer. That wait is no backlog.
	maxClockError := s.member.Clocks.Lag()
	overdue -= maxClockError
	// The time before this om became the leader does not count, because the store may have been switched off.
	return min(overdue, time.Since(leader.since))
}

func (s *Server) trimEvents(ctx context.Context, _ *leaderState) error {
	return s.events.TrimBacklog(ctx, s.node)
}

func (s *Server) applyRules(ctx context.Context, node *raftnode.Node) (bool, error) {
	return false, s.lifecycle.Round(ctx, node)
}
