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
	return !info.Fenced && !info.Preserved && info.State >= dnpb.ContainerState_CLOSED &&
		s.earliest.Sub(time.Unix(0, info.ModifiedNs)) >= s.cfg.FenceAfter
}

// earlyFence is how long a container that needs its fence waits for a dead member, which may only be rebooting.
// A dead member that is being decommissioned is not expected to return.
const earlyFence = 15 * time.Minute

// onlyKeepsTheDead reports whether an empty container should be fenced early, so that a dead member can leave it. The
// living members have no blocks, so the fence refuses only commits that nobody could read.
func (s *survey) onlyKeepsTheDead(info *ompb.ContainerInfo, v evaluation.Verdict) bool {
	if v.Health != evaluation.Empty || info.Fenced || info.Preserved || !s.ready {
		return false
	}
	hasDead, wait := false, s.cfg.Settle // a report of a living member may be late
	for _, id := range info.Nodes {
		n := s.datanode(id)
		if n.Health != fleet.Dead {
			continue
		}
		hasDead = hasDead || n.State != ompb.InMaintenance
		if n.State != ompb.Decommissioning {
			wait = earlyFence
		}
	}
	return hasDead && s.earliest.Sub(time.Unix(0, info.ModifiedNs)) >= wait
}

// conversionNeedsFence reports whether a container should be fenced early, because too few datanodes can take its lost
// shards, and only a conversion restores its redundancy. The stored objects then matter more than a running upload,
// which fails at its commit. A member that may only be rebooting is no such reason.
func (s *survey) conversionNeedsFence(c *evaluation.Container, v evaluation.Verdict) bool {
	mayReturnSoon := func(sh evaluation.Shard) bool {
		n := sh.Node
		return n.Health != fleet.Healthy && n.State != ompb.Decommissioning && s.silence(n.ID) < earlyFence
	}
	return v.NeedsFence && s.cluster.LacksSpare(c, v) && !slices.ContainsFunc(c.Shards, mayReturnSoon) &&
		s.earliest.Sub(time.Unix(0, c.Info.ModifiedNs)) >= s.cfg.Settle
}

// closeAndFence fences a container without waiting for its dead members to close it. They may only be cut off and still
// take blocks, but the fence refuses the commits of those blocks.
func (m *Manager) closeAndFence(ctx context.Context, container uint64) error {
	closed := &ompb.SetContainerState{Container: container, State: dnpb.ContainerState_CLOSED}
	if _, err := m.propose(ctx, ompb.New(closed)); err != nil {
		return err
	}
	return m.fenceOld(ctx, []uint64{container})
}

// fenceOld fences containers. Then each replica is compared with om's list, and blocks that were
// never committed are removed from it.
func (m *Manager) fenceOld(ctx context.Context, containers []uint64) error {
	if len(containers) == 0 {
		return nil
	}
	_, err := m.propose(ctx, ompb.New(&ompb.FenceContainers{Containers: containers}))
	if err != nil {
		return err
	}
	m.log.Info().Uints64("containers", containers).Msg("fenced containers")
	m.damage.begin(containers, false, nil)
	m.RunSoon()
	return nil
}

// maxForgotten limits the containers that one log entry removes, because om scans the deleted rows of each container.
const maxForgotten = 20

// isOver reports whether nothing is left of a container, and no registered datanode can bring anything back.
func (s *survey) isOver(c *evaluation.Container, v evaluation.Verdict) bool {
	return v.Health == evaluation.Empty && c.Info.Fenced && len(v.Actions) == 0 && !s.load.Busy[c.Info.Id] && s.ready &&
		!s.view.IsHeld(c.Info.Id) && len(s.mayHold(c.Info, s)) == 0
}

// forgetOver removes containers for which isOver is true from the metadata and from memory.
func (m *Manager) forgetOver(ctx context.Context, containers []uint64) error {
	if len(containers) == 0 || m.stopped.Load() {
		return nil
	}
	for _, id := range containers {
		m.damage.checked(id, m.damage.check(id))
		m.missing.note(id, nil, nil)
		m.wishes.forget(id)
	}
	over := setOf(containers)
	m.running.forget(func(p heldKey) bool { return over[p.container] })
	for some := range slices.Chunk(containers, maxForgotten) {
		if _, err := m.propose(ctx, ompb.New(&ompb.ForgetContainers{Containers: some})); err != nil {
			return err
		}
	}
	return nil
}
