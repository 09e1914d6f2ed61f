// The data of a lost disk are spread over the other disks. A store that was three quarters full can be full afterwards,
// so that the history is evicted and uploads fail. A repair that can wait therefore stops before space is short.

package repair

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// keptPercent is the part of a datanode that such a repair leaves free. The history gives way below 10%.
const keptPercent = 15

// leavesRoom reports whether a target can take more bytes, and still has the space that uploads and the undo window
// need. On a disk that other programs have filled, as much room as the store uses there is enough.
func (s *survey) leavesRoom(target string, bytes uint64) bool {
	n := s.used[target]
	kept := min(n.Capacity/100*keptPercent, n.Used) + fleet.LeastRoom(n.Capacity, s.cfg.MinFree)
	return n.Remaining >= kept+s.incoming[target]+bytes
}

// conversionTargets returns the nodes that may take a part of a container in another scheme. Narrower stripes and
// replicas need more space for good, so they leave room as long as the container has a shard to spare.
func (s *survey) conversionTargets(c *evaluation.Container, to ompb.Scheme) []fleet.Candidate {
	sound := slices.DeleteFunc(slices.Clone(c.Shards), func(sh evaluation.Shard) bool { return !sh.Sound() })
	if to.Data >= c.Scheme().Data || len(sound) <= c.Scheme().Data {
		return s.targets
	}
	bytes := c.ShardBytes(to)
	return slices.DeleteFunc(slices.Clone(s.targets), func(n fleet.Candidate) bool {
		return !s.leavesRoom(n.ID, bytes)
	})
}

// takesNeededRoom reports whether an action must not write bytes to a target, because too little room would be left.
func (s *survey) takesNeededRoom(c *evaluation.Container, a evaluation.Action, target string, bytes uint64) bool {
	if a.Safer || bytes == 0 || s.leavesRoom(target, bytes) {
		return false
	}
	return s.canWait(c, a.Replaces) && !s.isReplacement(c, target, a.Replaces)
}

// isReplacement reports whether a target has joined the store after a member was last known to work. Such a target
// may become as full as the member was.
func (s *survey) isReplacement(c *evaluation.Container, target, member string) bool {
	workedNs, lost := c.Info.CreatedNs, s.used[member]
	if lost.Health == fleet.Dead && !lost.Seen.IsZero() && !fleet.AllFailed(lost.Disks) {
		workedNs = lost.Seen.UnixNano()
	}
	return s.nodes.Get(target).GetRegisteredNs() >= workedNs
}
