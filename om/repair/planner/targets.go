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

// chooseTarget returns the datanode that gets the new replica or shard of an action. Among the options with the best
// rank, it chooses the one with the most free bytes that can take an order now.
//
// It returns "" if there is none. The action then waits, instead of settling for an option of a worse rank.
func (p *plan) chooseTarget(container *evaluation.Container, action evaluation.Action, why need) string {
	options := p.options(container, action, why)
	if len(options) == 0 {
		return ""
	}

	best := slices.MinFunc(options, compareOptions)
	var chosen option
	for _, candidate := range options {
		if compareOptions(candidate, best) != 0 {
			continue
		}
		isEmptiestSoFar := chosen.node.ID == "" || candidate.free > chosen.free
		if isEmptiestSoFar && p.canTakeOrderNow(candidate, why) {
			chosen = candidate
		}
	}
	return chosen.node.ID
}

// canTakeOrderNow reports whether a datanode can be ordered to write a replica or shard in this round.
func (p *plan) canTakeOrderNow(target option, why need) bool {
	if !p.withinLimits(target.node.ID, noSource, fullShare) {
		return false // the datanode or the cluster is busy with other orders
	}
	// A nearly full datanode that is about to delete old copies does that first, so that it does not fill up meanwhile.
	return !p.awaitsDeletions(target.node, target.level, why)
}

// options returns the datanodes that may get the new replica or shard of an action, including those that are busy now.
// Each option is rated for free space and for safety, so that compareOptions can rank it.
func (p *plan) options(container *evaluation.Container, action evaluation.Action, why need) []option {
	options := p.optionsWithSpace(container, action, why)

	otherCopies := p.domainsBesides(container, action.Replaces)
	rateSafety(options, container, otherCopies)
	if action.Safer {
		// The action's only purpose is to spread the container better over machines and racks, so drop the datanodes
		// that would not achieve that.
		options = slices.DeleteFunc(options, func(candidate option) bool {
			return !isSafer(container, otherCopies, candidate.node.Domain, candidate.exposure)
		})
	}

	markCrowded(options)
	return options
}

// optionsWithSpace returns the datanodes that may hold the new replica or shard of an action, and have space for it.
// Each option says how full its datanode would be after the write.
func (p *plan) optionsWithSpace(container *evaluation.Container, action evaluation.Action, why need) []option {
	barredMachines := p.barredMachines(container, action.Replaces)
	bytes := copyBytes(container)

	options := make([]option, 0, len(p.targets))
	for _, node := range p.targets {
		// Each kind of work may fill a disk only up to a certain level.
		work := p.Forecast.copyWork(why, node.ID)
		levelAfterWrite := p.levelFor(node, bytes)
		lacksSpace := levelAfterWrite > work.StopsAt()
		// A trial is only a simulation. It overfills datanodes to find out how much space is missing.
		if lacksSpace && !p.isTrial {
			continue
		}
		if !p.mayHold(container, node) || slices.Contains(barredMachines, node.Domain) {
			continue
		}
		options = append(options, option{
			node:      node,
			level:     levelAfterWrite,
			overdrawn: oneIf(lacksSpace),
			free:      p.available(node, diskspace.Full) - int64(bytes),
		})
	}
	return options
}

// rateSafety records in each option how badly the loss of one machine or rack could hit a container, if the container's
// new copy went to that datanode. otherCopies has the failure domains of the container's other copies.
func rateSafety(options []option, container *evaluation.Container, otherCopies []fleet.FailureDomain) {
	// All datanodes of a machine get the same rating, so it is computed only once.
	type rating struct{ exposure, oneMachine int }
	byMachine := map[fleet.FailureDomain]rating{}

	for i := range options {
		machine := options[i].node.Domain
		rated, known := byMachine[machine]
		if !known {
			domains := append(otherCopies, machine)
			rated.exposure = container.Exposure(domains)
			rated.oneMachine = oneIf(dependsOnOneMachine(container, domains))
			byMachine[machine] = rated
		}
		options[i].exposure = rated.exposure
		options[i].oneMachine = rated.oneMachine
	}
}

// markCrowded lowers the rank of each nearly full datanode that has less than half the free space of the emptiest
// option.
func markCrowded(options []option) {
	var mostFree int64
	for _, candidate := range options {
		mostFree = max(mostFree, candidate.free)
	}
	for i, candidate := range options {
		isNearlyFull := candidate.level == diskspace.Full // Full is the next level that the datanode would reach
		options[i].crowded = oneIf(isNearlyFull && 2*candidate.free < mostFree)
	}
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

// domainsBesides returns the failure domains that a container's replicas or shards will be in once its running and
// planned orders are done. It leaves out the copy on excludedNode, and the copies on dead datanodes.
func (p *plan) domainsBesides(container *evaluation.Container, excludedNode string) []fleet.FailureDomain {
	var domains []fleet.FailureDomain

	// The datanodes that are joining the replica set.
	var replacedNodes []string
	for _, step := range p.load.additions(container.Info.Id) {
		if !isMember(container, step.Node) {
			domains = append(domains, p.Datanodes[step.Node].Domain)
			replacedNodes = append(replacedNodes, step.Replaces)
		}
	}

	// The datanodes that stay in it.
	for _, held := range container.Members() {
		isLeftOut := held.Node.ID == excludedNode || slices.Contains(replacedNodes, held.Node.ID)
		if !isLeftOut && held.Node.Health != fleet.Dead {
			domains = append(domains, held.Node.Domain)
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
