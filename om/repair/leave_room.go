// The data of a lost or removed disk are spread over the other disks, and a conversion stores a container twice for
// some minutes. Either can fill a store that was three quarters full, so that the history is evicted and uploads fail.
//
// Invariant: work that needs more space for good takes the last room of a disk only if the work is urgent, or the disk
// replaces another one. A conversion that saves space may use that room, but first waits for old copies to be deleted.

package repair

import (
	"cmp"
	"slices"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// keptPercent is the part of a datanode that background work leaves free. The history gives way below 10%.
const keptPercent = 15

// leavesRoom reports whether a target can take more bytes, and still has the space that uploads and the undo window
// need. On a disk that other programs have filled, as much room as the store uses there is enough.
func (s *survey) leavesRoom(target string, bytes uint64) bool {
	n := s.used[target]
	kept := min(n.Capacity/100*keptPercent, n.Used) + fleet.LeastRoom(n.Capacity, s.cfg.MinFree)
	return n.Remaining >= kept+s.incoming[target]+bytes
}

// isUrgent reports whether one more failed disk would lose a container, even after the orders that are running or
// planned. A member that is being decommissioned protects the container as long as the member works.
func (s *survey) isUrgent(c *evaluation.Container) bool {
	rebuilds := s.rebuilds[c.Info.Id]
	spare := evaluation.Evaluate(*c).Spare + s.arriving[c.Info.Id] + len(rebuilds)
	for _, member := range c.Members() {
		isMoving := slices.ContainsFunc(rebuilds, func(r *step) bool { return r.Replaces == member.Node.ID })
		if member.Node.State == ompb.Decommissioning && !isMoving && (evaluation.Shard{Replica: member}).Sound() {
			spare++
		}
	}
	return spare < 1
}

// takesNeededRoom reports whether an action must not write bytes to a target, because too little room would be left.
func (s *survey) takesNeededRoom(c *evaluation.Container, a evaluation.Action, target string, bytes uint64) bool {
	if a.Safer || bytes == 0 || s.leavesRoom(target, bytes) {
		return false
	}
	return !s.isReplacement(c, target, a.Replaces) && !s.isUrgent(c)
}

// isReplacement reports whether a target has joined the store after a member was last known to work. Such a target
// may become as full as the member was.
func (s *survey) isReplacement(c *evaluation.Container, target, member string) bool {
	workedNs, lost := c.Info.CreatedNs, s.used[member]
	isLeaving := s.datanodes[member].State == ompb.Decommissioning // it may have failed during its replacement
	if !isLeaving && lost.Health == fleet.Dead && !lost.Seen.IsZero() && !fleet.AllFailed(lost.Disks) {
		workedNs = lost.Seen.UnixNano()
	}
	return s.nodes.Get(target).GetRegisteredNs() >= workedNs
}

// removalWaitsForRoom reports whether a container cannot leave a decommissioning member, because all datanodes that
// could take the container are too full.
func (s *survey) removalWaitsForRoom(c *evaluation.Container, v evaluation.Verdict) bool {
	i := slices.IndexFunc(v.Actions, func(a evaluation.Action) bool {
		return a.Node == "" && s.datanodes[a.Replaces].State == ompb.Decommissioning
	})
	if i < 0 || v.Waits == evaluation.ForTurn {
		return false
	}
	waits := false
	for _, n := range s.targets {
		if slices.Contains(c.Info.Nodes, n.ID) {
			continue
		}
		if waits = s.takesNeededRoom(c, v.Actions[i], n.ID, c.RebuildBytes()); !waits {
			break
		}
	}
	return waits
}

// conversionTargets returns the nodes that may take a part of a container in another scheme, now or in their turn.
// The caller must not change the result.
func (s *survey) conversionTargets(c *evaluation.Container, to ompb.Scheme) []fleet.Candidate {
	bytes := c.ShardBytes(to)
	isTooFull := func(n fleet.Candidate) bool { return !s.leavesRoom(n.ID, bytes) }
	grows := overhead(to, s.view.Copies(3)) > overhead(c.Scheme(), c.Factor)
	if !grows || c.Begun(to) || !slices.ContainsFunc(s.targets, isTooFull) || s.isUrgent(c) {
		return s.targets
	}
	return slices.DeleteFunc(slices.Clone(s.targets), isTooFull)
}

// fits reports whether enough datanodes in enough failure domains have room for a container in another scheme.
func (s *survey) fits(c *evaluation.Container, to ompb.Scheme) bool {
	l := s.layout(to)
	if l.room <= c.ShardBytes(to) {
		return false
	}
	targets := s.conversionTargets(c, to)
	if to.Shards() == 0 {
		return len(targets) >= s.view.Copies(3)
	}
	return len(targets) == len(s.targets) || l.allows(fleet.BestDomains(targets, to), to)
}

// overhead returns the bytes on disk for each byte of data. The zero scheme stands for the given number of replicas.
func overhead(scheme ompb.Scheme, replicas int) float64 {
	return float64(cmp.Or(scheme.Shards(), replicas)) / float64(max(scheme.Data, 1))
}

// readyToConvert returns the conversion targets that can take their part now. A node that is short of room waits until
// the old replicas and shards on that node have been deleted, unless the container is urgent.
func (p *plan) readyToConvert(c *evaluation.Container, to ompb.Scheme) []fleet.Candidate {
	bytes := c.ShardBytes(to)
	return slices.DeleteFunc(p.roomy(p.conversionTargets(c, to), bytes), func(n fleet.Candidate) bool {
		return p.freeing[n.ID] && !p.leavesRoom(n.ID, bytes) && !p.isUrgent(c)
	})
}

// nodesFreeingSpace returns the nodes with an old replica or shard that will soon be deleted.
func nodesFreeingSpace(work []finding) map[string]bool {
	nodes := map[string]bool{}
	for _, f := range work {
		c, v := &f.container, f.verdict
		switches := len(v.Actions) == 1 && v.Actions[0].Kind == evaluation.Switch
		isDone := v.Waits == "" && (v.Health == evaluation.Healthy || v.Health == evaluation.OverReplicated)
		if c.Info.Preserved || (!switches && !isDone) {
			continue
		}
		for _, sh := range c.Strays {
			nodes[sh.Node.ID] = true
		}
		for _, r := range c.Replicas {
			nodes[r.Node.ID] = nodes[r.Node.ID] || !r.Member
		}
	}
	return nodes
}
