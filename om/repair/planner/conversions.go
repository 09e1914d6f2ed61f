// Orders that give a container another scheme.

package planner

import (
	"cmp"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// conversionShare is the share of the limits on orders that conversions can use. The rest stays free for repairs.
const conversionShare = 0.5

// isConversion reports whether an action writes a container in another redundancy scheme than its present one.
func isConversion(container *evaluation.Container, action evaluation.Action) bool {
	makesReplicaFromShards := action.Kind == evaluation.Copy && container.Info.Encoding != nil
	return action.Kind == evaluation.Encode || makesReplicaFromShards
}

// convert plans those of a container's actions that convert it to another redundancy scheme.
//
// Either all the new replicas or shards are planned, or none. If conversions could start piecemeal, many of them might
// each lack one last target, and fill the disks without ever finishing.
func (p *plan) convert(container *evaluation.Container, actions []evaluation.Action) {
	isOtherAction := func(action evaluation.Action) bool { return !isConversion(container, action) }
	actions = slices.DeleteFunc(slices.Clone(actions), isOtherAction)
	if len(actions) == 0 {
		return
	}
	if len(p.load.rebuilds[container.Info.Id]) > 0 {
		return // a shard is being rebuilt, and repairs come before conversions
	}

	// The more pressing the reason for the conversion, the fuller its targets may get.
	reason := p.load.reasonToWrite(container)
	newScheme := ompb.SchemeOf(actions[0].Encoding) // the same in all actions
	limit := p.fillLimitOfConversion(reason, container, newScheme)

	maxFillLevel := limit.maxLevelGiven(p.Forecast)
	steps := p.conversionSteps(container, actions, reason, maxFillLevel)
	hasBusyTarget := slices.ContainsFunc(steps, func(s *Step) bool { return !p.mayConvert(s.Node, s.Container) })
	if hasBusyTarget {
		return
	}
	for _, step := range steps {
		step.Sources = p.sources(container, step.Action)
		p.addWrite(step, reason, limit)
	}
}

// conversionSteps chooses a datanode for each new replica or shard of a conversion, and returns the steps that write
// them. It first considers only datanodes with plenty of free space, and then admits fuller ones, up to the fill level
// maxLevel. It returns nil if too few datanodes qualify even then.
func (p *plan) conversionSteps(container *evaluation.Container, actions []evaluation.Action, reason writeReason,
	maxLevel diskspace.Level) []*Step {
	if p.isTrial {
		// A trial plan is only a simulation, and overfills disks to learn how much space they lack.
		maxLevel = beyondAllLevels
	}
	scheme := ompb.SchemeOf(actions[0].Encoding)
	const lowestLevel = diskspace.BackfillFull // a disk below this threshold still has ample space for uploads
	for level := lowestLevel; level <= maxLevel; level++ {
		targets := p.conversionTargets(container, scheme, level, reason)
		var steps []*Step
		if isErasureCoded := scheme.Shards() > 0; isErasureCoded {
			steps = p.encodingSteps(container, actions[0], targets) // one action stands for all shards
		} else {
			steps = p.replicaSteps(container, actions, targets)
		}
		if steps != nil {
			return steps
		}
	}
	return nil
}

// mayConvert reports whether a datanode can begin its part of a conversion. A datanode runs one conversion at a time.
func (p *plan) mayConvert(node string, container uint64) bool {
	isIdle := !p.load.converting[node] && p.withinLimits(node, noSource, conversionShare)
	isAllowed := p.Unlimited || isIdle
	return isAllowed && !p.load.IsTaken(container, node)
}

// conversionTargets returns the datanodes that can take one shard or replica of a container's new scheme without
// getting fuller than maxLevel. The best targets come first.
func (p *plan) conversionTargets(container *evaluation.Container, newScheme ompb.Scheme, maxLevel diskspace.Level,
	reason writeReason) []fleet.Candidate {
	bytes := container.ShardBytes(newScheme)

	var ready, busy []Datanode
	for _, node := range p.working() {
		fillLevel := p.levelNeededFor(node, bytes)
		if fillLevel > maxLevel {
			continue
		}
		if p.awaitsDeletions(node, fillLevel, reason) {
			continue // unless the reason is urgent, a nearly full datanode first deletes its obsolete copies
		}
		if p.load.IsTaken(container.Info.Id, node.ID) {
			continue // a datanode gets one order per container at a time
		}

		if p.mayConvert(node.ID, container.Info.Id) {
			ready = append(ready, node)
		} else {
			busy = append(busy, node) // suitable, but the conversion would have to wait for it
		}
	}

	p.sortEmptiestFirst(ready)
	p.sortEmptiestFirst(busy)
	return candidates(append(ready, busy...))
}

// sortEmptiestFirst sorts datanodes by how many more bytes they can take until they are full, in descending order.
func (p *plan) sortEmptiestFirst(nodes []Datanode) {
	freeBytes := func(node Datanode) int64 { return p.bytesLeftBefore(node, diskspace.Full) }
	slices.SortStableFunc(nodes, func(a, b Datanode) int { return cmp.Compare(freeBytes(b), freeBytes(a)) })
}

// encodingSteps returns a step for each shard that a conversion to erasure coding has yet to finish. It returns nil if
// the shards cannot be spread safely over the targets.
//
// action.Nodes has an entry for each shard: the node on which an earlier attempt has begun the shard, or "" if the
// shard needs one of the targets.
func (p *plan) encodingSteps(container *evaluation.Container, action evaluation.Action,
	targets []fleet.Candidate) (steps []*Step) {
	scheme := ompb.SchemeOf(action.Encoding)
	chosen, isSafe := p.chooseShardNodes(scheme, action.Nodes, targets)
	if !isSafe {
		return nil
	}

	// Clients normally read only the data shards, which have the lowest numbers. To spread those reads over all
	// datanodes, each container starts handing out its shards at a different position in chosen.
	next := 0
	if len(chosen) > 0 { // chosen has one node for each "" in action.Nodes
		next = int(container.Info.Id % uint64(len(chosen)))
	}
	for i, holder := range action.Nodes {
		write := evaluation.Action{Kind: evaluation.Rebuild, Node: holder, Encoding: action.Encoding, Shard: i}
		if isShardWritten(container, write) {
			continue
		}
		step := &Step{Action: write, Container: container.Info.Id, Converts: true}
		if needsNode := holder == ""; needsNode {
			step.Node = chosen[next%len(chosen)].ID
			step.Bytes = container.ShardBytes(scheme)
			next++
		}
		steps = append(steps, step)
	}
	return steps
}

// chooseShardNodes chooses one of the targets for each shard that has no node yet. holders names the node of each shard
// of the scheme, or "" if there is none. isSafe reports whether all shards then have a node, and are spread over
// machines and racks as safely as the cluster allows. The call overwrites targets.
func (p *plan) chooseShardNodes(scheme ompb.Scheme, holders []string,
	targets []fleet.Candidate) (chosen []fleet.Candidate, isSafe bool) {
	var occupied []fleet.FailureDomain
	for _, id := range holders {
		if id != "" {
			occupied = append(occupied, p.Datanodes[id].Domain)
		}
	}
	needed := len(holders) - len(occupied)
	targets = slices.DeleteFunc(targets, func(n fleet.Candidate) bool { return slices.Contains(holders, n.ID) })

	tolerableLosses := scheme.Parity
	chosen = fleet.Spread(targets, needed, occupied, tolerableLosses, pickFirst) // not random: plans are reproducible

	// Spread may have found too few nodes. allows checks their number as well as their failure domains.
	return chosen, p.layout(scheme).allows(append(occupied, fleet.Domains(chosen)...))
}

// isShardWritten reports whether the shard that a conversion would write is already finished on its node. Until the
// conversion ends, such a shard is among the strays, the shards outside the replica set.
func isShardWritten(container *evaluation.Container, write evaluation.Action) bool {
	return slices.ContainsFunc(container.Strays, func(stray evaluation.Shard) bool {
		return isTargetOf(write, stray) && stray.Done()
	})
}

// replicaSteps returns the steps that convert an erasure-coded container to whole replicas, one for each action in
// copies. The result is nil if there are too few targets.
//
// An action names its node if that node has an old replica, which only needs completing. Each other action gets one of
// the targets.
func (p *plan) replicaSteps(container *evaluation.Container, copies []evaluation.Action,
	targets []fleet.Candidate) (steps []*Step) {
	mostNeeded := len(copies) // if no action names its node
	newNodes := chooseReplicaNodes(container, targets, mostNeeded)

	replicaBytes := container.ShardBytes(ompb.Scheme{}) // the zero scheme stands for whole replicas
	for _, action := range copies {
		if action.Node == "" {
			if len(newNodes) == 0 {
				return nil
			}
			action.Node = newNodes[0].ID
			newNodes = newNodes[1:]
		}
		steps = append(steps, &Step{Action: action, Container: container.Info.Id, Bytes: replicaBytes, Converts: true})
	}
	return steps
}

// chooseReplicaNodes chooses up to count of the targets for further replicas of a container, the best first. It avoids
// the machines and racks that have a replica in service already. The call overwrites targets.
func chooseReplicaNodes(container *evaluation.Container, targets []fleet.Candidate, count int) []fleet.Candidate {
	var occupied []fleet.FailureDomain
	for _, replica := range container.Replicas {
		if replica.Node.Health != fleet.Dead && replica.Node.State == ompb.InService {
			occupied = append(occupied, replica.Node.Domain)
		}
	}
	targets = slices.DeleteFunc(targets, func(n fleet.Candidate) bool { return hasReplica(container, n.ID) })
	return fleet.Choose(targets, count, occupied, pickFirst) // not random: plans are reproducible
}
