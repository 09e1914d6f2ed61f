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

// earlyFence is how long a container that needs its fence waits for a dead datanode, which may only be rebooting.
// A dead datanode that is being decommissioned is not expected to return.
const earlyFence = 15 * time.Minute

// deadMemberAwaitsFence reports whether an empty container should be fenced early. A dead member can leave the replica
// set only after the fence, which forbids further commits. The living members have no blocks, so the fence refuses only
// commits that nobody could read.
func (s *survey) deadMemberAwaitsFence(info *ompb.ContainerInfo, v evaluation.Verdict) bool {
	isKnownEmpty := v.Health == evaluation.Empty && s.ready
	awaitsFence := !info.Fenced && !info.Preserved // a preserved container is never fenced
	if !isKnownEmpty || !awaitsFence {
		return false
	}
	hasDead := false
	wait := s.cfg.Settle // a report of a living datanode may be late
	for _, id := range info.Nodes {
		n := s.datanode(id)
		if n.Health != fleet.Dead {
			continue
		}
		hasDead = hasDead || n.State != ompb.InMaintenance // a node in maintenance stays a member
		if n.State != ompb.Decommissioning {
			wait = earlyFence // the node may only be rebooting
		}
	}
	return hasDead && s.unchangedFor(info) >= wait
}

// conversionNeedsFence reports whether a container should be fenced early, which forbids further commits of its blocks.
// That is so if too few datanodes can take its lost shards, so that only a conversion restores its redundancy, and the
// conversion waits for the fence. The stored objects then matter more than a running upload, which fails at its commit.
// The fence still waits for a datanode that may only be rebooting.
func (s *survey) conversionNeedsFence(c *evaluation.Container, v evaluation.Verdict) bool {
	if !v.NeedsFence || !s.cluster.LacksSpare(c, v) {
		return false
	}
	mayReturnSoon := func(sh evaluation.Shard) bool {
		n := sh.Node
		isExpectedBack := n.Health != fleet.Healthy && n.State != ompb.Decommissioning
		return isExpectedBack && s.silence(n.ID) < earlyFence
	}
	return !slices.ContainsFunc(c.Shards, mayReturnSoon) && s.unchangedFor(c.Info) >= s.cfg.Settle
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
func (s *survey) isGoneForGood(c *evaluation.Container, v evaluation.Verdict) bool {
	staysEmpty := v.Health == evaluation.Empty && c.Info.Fenced
	isIdle := len(v.Actions) == 0 && !s.load.Busy[c.Info.Id]
	if !staysEmpty || !isIdle {
		return false
	}
	if !s.ready {
		return false // a datanode that has not reported yet may hold the container
	}
	return !s.view.IsHeld(c.Info.Id) && len(s.possibleHolders(c.Info, s)) == 0
}

// forgetContainers removes containers from memory and from the metadata. They must be empty and fenced, and no
// datanode may hold them or be able to bring them back.
func (m *Manager) forgetContainers(ctx context.Context, containers []uint64) error {
	if len(containers) == 0 || m.stopped.Load() {
		return nil
	}
	for _, id := range containers {
		m.damage.endCheck(id, m.damage.pendingCheck(id))
		m.missing.forget(id)
		m.wishes.forget(id)
	}
	isForgotten := setOf(containers)
	m.running.forget(func(key heldKey) bool { return isForgotten[key.container] })
	for some := range slices.Chunk(containers, maxForgotten) {
		if _, err := m.propose(ctx, ompb.New(&ompb.ForgetContainers{Containers: some})); err != nil {
			return err
		}
	}
	return nil
}
