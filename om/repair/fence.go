package repair

import (
	"context"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// maxChoresPerKind limits how many containers one round fences, and also how many it forgets.
const maxChoresPerKind = 1000

// fenceDue reports whether a container has been closed for Config.FenceAfter. Preserved containers
// are never fenced, so their unknown blocks are kept.
func (s *survey) fenceDue(info *ompb.ContainerInfo) bool {
	if info.Fenced || info.Preserved {
		return false
	}
	return info.State >= dnpb.ContainerState_CLOSED && s.unchangedFor(info) >= s.cfg.FenceAfter
}

// unchangedFor returns the time that has certainly passed since a container was last modified, as by its closing. It
// leaves a margin for a clock that has jumped ahead. Downtime looks like such a jump, so the result is too low for an
// hour after the machine was off.
func (s *survey) unchangedFor(info *ompb.ContainerInfo) time.Duration {
	return s.earliest.Sub(time.Unix(0, info.ModifiedNs))
}

// rebootGrace is how long a container that needs its fence waits for a dead datanode, which may only be rebooting.
// A dead datanode that is being decommissioned is not expected to return.
const rebootGrace = 15 * time.Minute

// deadMemberAwaitsFence reports whether a container should be fenced early, so that a dead datanode can be dropped from
// its replica set.
//
// To fence a container is to refuse any further commit of a block in it. That normally happens a day after the
// container was closed. Until then a dead datanode stays in the replica set, because it may hold a block that a slow
// writer has yet to commit. For a container without blocks, the day is cut to minutes or seconds.
func (s *survey) deadMemberAwaitsFence(info *ompb.ContainerInfo, verdict evaluation.Verdict) bool {
	if info.Fenced || info.Preserved {
		return false // fenced already, or exempt from fencing in order to keep its blocks after a recovery of om
	}
	// An early fence can fail the slow writer's upload. That is acceptable only if no living datanode has a block,
	// because the uploaded object would then be unreadable anyway.
	isKnownEmpty := verdict.Health == evaluation.Empty && s.allReported
	if !isKnownEmpty {
		return false
	}

	dead := s.deadAmong(info.Nodes)
	switch {
	case len(dead) == 0:
		return false
	case areAllInState(dead, ompb.InMaintenance):
		return false // they are off on purpose, and stay in the replica set
	case areAllInState(dead, ompb.Decommissioning):
		// They are not expected back. Wait only the few seconds by which the report of a living datanode may be late.
		return s.unchangedFor(info) >= s.cfg.Settle
	default:
		return s.unchangedFor(info) >= rebootGrace // a dead datanode may only be rebooting
	}
}

// areAllInState reports whether each of the datanodes is in the given operational state.
func areAllInState(nodes []evaluation.Node, state ompb.NodeState) bool {
	for _, node := range nodes {
		if node.State != state {
			return false
		}
	}
	return true
}

// deadAmong returns those of the given datanodes that are dead.
func (s *survey) deadAmong(ids []string) (dead []evaluation.Node) {
	for _, id := range ids {
		if node := s.datanode(id); node.Health == fleet.Dead {
			dead = append(dead, node)
		}
	}
	return dead
}

// conversionNeedsFence reports whether a container that has lost shards should be fenced early, so that a conversion to
// another scheme can restore its redundancy. Fencing makes om refuse further commits in the container.
//
// A block that a slow writer has yet to commit may have too few pieces left to be converted. The fence rules out such a
// commit. That fails the writer's upload, so an early fence is a last resort.
func (s *survey) conversionNeedsFence(container *evaluation.Container, verdict evaluation.Verdict) bool {
	if !verdict.NeedsFence {
		return false // no conversion is waiting for the fence
	}
	if !s.cluster.LacksSpare(container, verdict) {
		return false // the lost shards can be rebuilt on spare datanodes, without any conversion
	}
	for _, shard := range container.Shards {
		node := shard.Node
		isExpectedBack := node.Health != fleet.Healthy && node.State != ompb.Decommissioning
		if isExpectedBack && s.silence(node.ID) < rebootGrace {
			return false // the datanode may only be rebooting
		}
	}
	// Just after the container has changed, a shard may only seem lost because its report is late.
	return s.unchangedFor(container.Info) >= s.cfg.Settle
}

// closeAndFence fences a container without waiting for its dead datanodes to close it. They may only be cut off and
// still take blocks, but the fence refuses the commits of those blocks.
func (m *Manager) closeAndFence(ctx context.Context, container uint64) error {
	closed := &ompb.SetContainerState{Container: container, State: dnpb.ContainerState_CLOSED}
	if _, err := m.propose(ctx, ompb.New(closed)); err != nil {
		return err
	}
	return m.fenceContainers(ctx, []uint64{container})
}

// fenceContainers makes om refuse any further commit of a block in the containers, and schedules their cleanup.
func (m *Manager) fenceContainers(ctx context.Context, containers []uint64) error {
	if len(containers) == 0 {
		return nil
	}
	_, err := m.propose(ctx, ompb.New(&ompb.FenceContainers{Containers: containers}))
	if err != nil {
		return err
	}
	m.log.Info().Uints64("containers", containers).Msg("fenced containers")
	// om's lists of blocks cannot grow any more. So when the datanodes check their copies against those lists, they can
	// remove the blocks that were never committed.
	m.damage.scheduleRoutineChecks(containers...)
	m.RunSoon()
	return nil
}

// maxForgotten limits the containers that one log entry removes, because om scans the deleted rows of each container.
const maxForgotten = 20

// isGoneForGood reports whether nothing is left of a container, and no registered datanode can bring anything back.
func (s *survey) isGoneForGood(container *evaluation.Container, verdict evaluation.Verdict) bool {
	info := container.Info
	staysEmpty := verdict.Health == evaluation.Empty && info.Fenced // om commits no new block in a fenced container
	isIdle := len(verdict.Actions) == 0 && !s.load.Busy[info.Id]
	if !staysEmpty || !isIdle {
		return false
	}
	if !s.allReported {
		return false // a datanode that has not reported yet may hold the container
	}
	if s.view.IsHeld(info.Id) {
		return false // a datanode still reports a copy
	}
	return len(s.possibleHolders(info)) == 0 // dead datanodes and failed disks may hide a copy
}

// forgetContainers removes containers from the Manager's memory and from the metadata. The caller has made sure, with
// isGoneForGood, that they have no data and can never get any. While an administrator has stopped the repairs, the
// containers are left for a later round.
func (m *Manager) forgetContainers(ctx context.Context, containers []uint64) error {
	if len(containers) == 0 || m.stopped.Load() {
		return nil
	}

	for _, id := range containers {
		check := m.damage.pendingCheck(id)
		m.damage.endCheck(id, check) // cancels the check, if there is one
		m.missing.forget(id)
		m.bucketCache.forget(id)
	}
	m.running.forgetContainers(setOf(containers))

	for batch := range slices.Chunk(containers, maxForgotten) {
		if _, err := m.propose(ctx, ompb.New(&ompb.ForgetContainers{Containers: batch})); err != nil {
			return err
		}
	}
	return nil
}
