// The choice of the datanode for one new replica or shard.

package planner

import (
	"cmp"
	"maps"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
)

// option is a datanode that can take a replica or shard. For the fields up to exposure, lower is better.
type option struct {
	overdrawn  int // 1 if the work may not write the bytes; only the trial has such options
	oneMachine int // 1 if the loss of one machine would destroy the container
	// Space comes before exposure. Otherwise the data of a lost disk would fill the other disks of its machine.
	level    diskspace.Level
	crowded  int // 1 if the datanode is beyond BackfillFull, and another one has more than twice its free bytes
	exposure int

	node Datanode
	free int64 // bytes before the level Full, after the write
}

func compareOptions(a, b option) int {
	return cmp.Or(a.overdrawn-b.overdrawn, a.oneMachine-b.oneMachine, int(a.level-b.level), a.crowded-b.crowded,
		a.exposure-b.exposure)
}

// chooseTarget returns the datanode for the replica or shard of an action, or "" if the action has to wait. Of the best
// options, it takes the one with the most free bytes that can get an order now.
func (p *plan) chooseTarget(c *evaluation.Container, a evaluation.Action, why need) string {
	options := p.options(c, a, why)
	if len(options) == 0 {
		return ""
	}
	// If all of the best options are busy, the action waits instead of taking a worse one.
	best := slices.MinFunc(options, compareOptions)
	var chosen option
	for _, o := range options {
		isEmptier := chosen.node.ID == "" || o.free > chosen.free
		if compareOptions(o, best) != 0 || !isEmptier {
			continue
		}
		const anySource, wholeLimit = "", 1
		if p.withinLimits(o.node.ID, anySource, wholeLimit) && !p.awaitsDeletions(o.node, o.level, why) {
			chosen = o
		}
	}
	return chosen.node.ID
}

// options returns the datanodes that may get the replica or shard of an action, even if they are busy now. Each option
// has the figures by which the caller ranks it.
func (p *plan) options(c *evaluation.Container, a evaluation.Action, why need) []option {
	others := p.domainsBesides(c, a.Replaces)
	barred := p.barredMachines(c, a.Replaces)
	bytes := copyBytes(c)
	byDomain := map[fleet.FailureDomain]option{} // caches the figures that all datanodes of a machine have in common
	options := make([]option, 0, len(p.targets))
	var mostFree int64
	for _, n := range p.targets {
		level := p.levelFor(n, bytes) // how full the datanode would get
		allowedLevel := p.Forecast.copyWork(why, n.ID).StopsAt()
		isRefused := level > allowedLevel && !p.isTrial // a trial goes on, to find out how much space is missing
		if isRefused {
			continue
		}
		if !p.mayHold(c, n) || slices.Contains(barred, n.Domain) {
			continue
		}
		o, known := byDomain[n.Domain]
		if !known {
			domains := append(others, n.Domain)
			o = option{exposure: c.Exposure(domains), oneMachine: oneIf(dependsOnOneMachine(c, domains))}
			byDomain[n.Domain] = o
		}
		// An action with Safer only serves a better spread over the failure domains.
		if a.Safer && !isSafer(c, others, n.Domain, o.exposure) {
			continue
		}
		o.node = n
		o.level = level
		o.overdrawn = oneIf(level > allowedLevel)
		o.free = p.available(n, diskspace.Full) - int64(bytes)
		options = append(options, o)
		mostFree = max(mostFree, o.free)
	}
	// Among nearly full datanodes, one with less than half the free space of the emptiest comes later.
	for i, o := range options {
		options[i].crowded = oneIf(o.level == diskspace.Full && 2*o.free < mostFree)
	}
	return options
}

func oneIf(condition bool) int {
	if condition {
		return 1
	}
	return 0
}

// isSafer reports whether a container gains from a replica or shard in another failure domain. A shard moves there,
// with the given exposure. A replica is added, and a later round removes the one that is then of the least use.
func isSafer(c *evaluation.Container, others []fleet.FailureDomain, to fleet.FailureDomain, exposure int) bool {
	if c.Info.Encoding == nil {
		return fleet.Safer(others, to)
	}
	return exposure < c.Exposure(c.DomainsWithout(""))
}

// domainsBesides returns the failure domains that a container's replicas or shards will be in when its running and
// planned orders are done. It leaves out dead datanodes, and the datanode with the id member.
func (p *plan) domainsBesides(c *evaluation.Container, member string) []fleet.FailureDomain {
	replaced := []string{member}
	var domains []fleet.FailureDomain
	for _, s := range p.load.additions(c.Info.Id) {
		if !isMember(c, s.Node) {
			domains = append(domains, p.Datanodes[s.Node].Domain)
			replaced = append(replaced, s.Replaces)
		}
	}
	for _, r := range c.Members() {
		if r.Node.Health != fleet.Dead && !slices.Contains(replaced, r.Node.ID) {
			domains = append(domains, r.Node.Domain)
		}
	}
	return domains
}

// mayHold reports whether a datanode can become another member of a container, if the datanode has space.
func (p *plan) mayHold(c *evaluation.Container, n Datanode) bool {
	isInvolved := isMember(c, n.ID) || p.load.IsTaken(c.Info.Id, n.ID)
	if n.Failed || isInvolved {
		return false
	}
	return c.Info.Encoding != nil || !hasReplica(c, n.ID) // the evaluation decides about old replicas
}

func hasReplica(c *evaluation.Container, node string) bool {
	return slices.ContainsFunc(c.Replicas, func(r evaluation.Replica) bool { return r.Node.ID == node })
}

// copyBytes estimates the size of one more replica or shard.
func copyBytes(c *evaluation.Container) (bytes uint64) {
	if c.Info.Encoding != nil {
		return c.RebuildBytes()
	}
	for _, r := range c.Replicas {
		bytes = max(bytes, bytesOnDisk(r))
	}
	return cmp.Or(bytes, c.Info.UsedBytes) // only the backup has the container
}

func bytesOnDisk(r evaluation.Replica) uint64 {
	return max(r.Report.GetUsedBytes(), r.Report.GetDiskBytes())
}

// fillGaps gives each shard of a Switch a node: ["a", "", "c"] becomes ["a", "b", "c"]. It prefers nodes that can
// rebuild the shard. Any other node is later replaced like a failed datanode. It returns nil if there are too few.
func (p *plan) fillGaps(nodes []string) []string {
	if !slices.Contains(nodes, "") {
		return nodes
	}
	var preferred []string
	for _, n := range p.targets {
		preferred = append(preferred, n.ID)
	}
	nodes = slices.Clone(nodes)
	for _, id := range slices.Concat(preferred, slices.Sorted(maps.Keys(p.Datanodes))) {
		if gap := slices.Index(nodes, ""); gap >= 0 && !slices.Contains(nodes, id) {
			nodes[gap] = id
		}
	}
	if slices.Contains(nodes, "") {
		return nil
	}
	return nodes
}
