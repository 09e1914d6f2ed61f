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

// maxFenced limits how many containers one round fences, and also how many it forgets.
const maxFenced = 1000

// fenceDue reports whether a container has been closed for Config.FenceAfter. Preserved containers
// are never fenced, so their unknown blocks are kept.
func (s *survey) fenceDue(info *ompb.ContainerInfo) bool {
	if info.Fenced || info.Preserved {
		return false
	}
	return info.State >= dnpb.ContainerState_CLOSED && s.unchangedFor(info) >= s.cfg.FenceAfter
}

// unchangedFor returns the time that has certainly passed since a container was last modified, as by its closing.
func (s *survey) unchangedFor(info *ompb.ContainerInfo) time.Duration {
	return s.earliest.Sub(time.Unix(0, info.ModifiedNs))
}

// rebootGrace is how long a container that needs its fence waits for a dead datanode, which may only be rebooting.
// A dead datanode that is being decommissioned is not expected to return.
const rebootGrace = 15 * time.Minute

// deadMemberAwaitsFence reports whether an empty container should be fenced ahead of time, so that a dead datanode can
// leave its replica set.
//
// Until a container is fenced, a slow writer may still commit a block in it. The dead datanode might hold that block,
// and so has to stay in the replica set. Fencing early costs little here: the living datanodes have no blocks, so
// nobody could read such a block anyway.
func (s *survey) deadMemberAwaitsFence(info *ompb.ContainerInfo, verdict evaluation.Verdict) bool {
	if info.Fenced || info.Preserved { // a preserved container is never fenced
		return false
	}
	isKnownEmpty := verdict.Health == evaluation.Empty && s.allReported
	if !isKnownEmpty {
		return false
	}

	dead := s.deadAmong(info.Nodes)
	hasToLeave := func(node evaluation.Node) bool { return node.State != ompb.InMaintenance }
	if !slices.ContainsFunc(dead, hasToLeave) {
		return false
	}

	mayBeRebooting := func(node evaluation.Node) bool { return node.State != ompb.Decommissioning }
	if slices.ContainsFunc(dead, mayBeRebooting) {
		return s.unchangedFor(info) >= rebootGrace
	}
	// No dead datanode is expected back. Wait only the few seconds by which the report of a living one may be late.
	return s.unchangedFor(info) >= s.cfg.Settle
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

// conversionNeedsFence reports whether a container should be fenced ahead of time, so that it can be converted to
// another redundancy scheme. Fencing makes om refuse any further commit in the container.
//
// When a container has lost shards and no spare datanode can take them, only a conversion restores its redundancy. That
// conversion may have to wait for the fence. An early fence can fail a running upload, but the safety of the stored
// objects matters more.
func (s *survey) conversionNeedsFence(container *evaluation.Container, verdict evaluation.Verdict) bool {
	if !verdict.NeedsFence || !s.cluster.LacksSpare(container, verdict) {
		return false
	}
	for _, shard := range container.Shards {
		node := shard.Node
		mayBeRebooting := node.Health != fleet.Healthy && node.State != ompb.Decommissioning
		if mayBeRebooting && s.silence(node.ID) < rebootGrace {
			return false // the shard may still come back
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
	return m.fenceOld(ctx, []uint64{container})
}

// fenceOld fences containers, so that no further block in them can be committed. Then each replica is compared with
// om's list, and blocks that were never committed are removed from it.
func (m *Manager) fenceOld(ctx context.Context, containers []uint64) error {
	if len(containers) == 0 {
		return nil
	}
	_, err := m.propose(ctx, ompb.New(&ompb.FenceContainers{Containers: containers}))
	if err != nil {
		return err
	}
	m.log.Info().Uints64("containers", containers).Msg("fenced containers")
	m.damage.begin(containers, routineCheck, nil)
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
	isForgotten := setOf(containers)
	m.running.forget(func(key heldKey) bool { return isForgotten[key.container] })

	for batch := range slices.Chunk(containers, maxForgotten) {
		if _, err := m.propose(ctx, ompb.New(&ompb.ForgetContainers{Containers: batch})); err != nil {
			return err
		}
	}
	return nil
}
