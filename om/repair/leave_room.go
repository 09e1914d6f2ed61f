// The data of a lost disk are spread over the other disks. A store that was three quarters full can be full afterwards,
// so that the history is evicted and uploads fail. A repair that can wait therefore stops before space is short.

package repair

import (
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
)

// keptPercent is the part of a datanode that such a repair leaves free. The history gives way below 10%.
const keptPercent = 15

// takesNeededRoom reports whether an action must not write bytes to a target, because uploads and the undo window need
// that space. On a disk that other programs have filled, as much room as the store uses there is enough.
func (s *survey) takesNeededRoom(c *evaluation.Container, a evaluation.Action, target string, bytes uint64) bool {
	n := s.used[target]
	kept := min(n.Capacity/100*keptPercent, n.Used) + fleet.LeastRoom(n.Capacity, s.cfg.MinFree)
	if a.Safer || bytes == 0 || n.Remaining >= kept+s.incoming[target]+bytes {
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
