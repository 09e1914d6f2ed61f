package evaluation

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Shard is a shard of an encoded container that the metadata names or a datanode reports.
type Shard struct {
	Replica
	Encoding *commonpb.Encoding
	Number   int
}

// ID returns the id of the shard.
func (sh Shard) ID() dnpb.Shard { return fleet.IDOf(sh.Encoding, sh.Number) }

// hasEncoding reports whether the shard belongs to an encoding.
func (sh Shard) hasEncoding(e *commonpb.Encoding) bool {
	return sh.Number < ompb.SchemeOf(e).Shards() && sh.ID() == fleet.IDOf(e, sh.Number)
}

// readable reports whether a living datanode holds the shard, perhaps with some bad bytes.
func (sh Shard) readable() bool { return sh.Report != nil && sh.condition() != dead }

// mayBeIntact reports whether the shard is present, or may be.
func (sh Shard) mayBeIntact() bool { return sh.isAnyOf(present, unclosed, unreported) }

// Sound reports whether a healthy datanode holds the shard, without damage.
func (sh Shard) Sound() bool { return sh.condition() == present && sh.Node.Health == fleet.Healthy }

func count(shards []Shard, f func(Shard) bool) (n int) {
	for _, sh := range shards {
		if f(sh) {
			n++
		}
	}
	return n
}

// Scheme returns the scheme that the container has now.
func (c *Container) Scheme() ompb.Scheme { return ompb.SchemeOf(c.Info.Encoding) }

// countDistinctShards counts the different shard numbers among the members and strays that have the container's
// encoding and satisfy f.
func (c *Container) countDistinctShards(f func(Shard) bool) int {
	numbers := map[int]bool{}
	for _, sh := range slices.Concat(c.Shards, c.Strays) {
		if sh.hasEncoding(c.Info.Encoding) && f(sh) {
			numbers[sh.Number] = true
		}
	}
	return len(numbers)
}

// NodeCanRewrite reports whether a datanode can write its own shard again.
func (sh Shard) NodeCanRewrite() bool { return sh.Node.Health == fleet.Healthy && !sh.Node.leaving() }

// MinShardsInService returns how many shards must be on nodes in service while others are in maintenance. These shards
// tolerate as many losses as MaintenanceMinimum replicas would. The number is capped so that one member can always
// enter maintenance.
func (c *Container) MinShardsInService() int {
	return c.Scheme().Data + min(c.MaintenanceMinimum, c.Scheme().Parity) - 1
}

// evaluateEncoded determines the health of a closed, erasure-coded container, and adds the actions that keep its shards
// complete and well spread.
func (ev *evaluator) evaluateEncoded() {
	// The container is empty if om lists no block in it, and no slow writer can still commit one.
	if !ev.HasListedBlocks && !ev.shardsMayGetCommit() {
		ev.Health = Empty
		ev.dropEncoding()
		return
	}

	ev.Health = ev.healthOfShards()
	ev.Degraded = ev.Health == Missing || slices.ContainsFunc(ev.Shards, Shard.isLostOrDamaged)
	if ev.countDistinctShards(Shard.readable) < ev.Scheme().Data {
		return // too few shards are left to compute the others
	}
	ev.repairShards()
	if ev.Health != Healthy || len(ev.Rebuilding) > 0 {
		return
	}

	// Nothing needs a rebuild, so a shard may move to a safer machine or rack.
	if ev.allShardsSound() && ev.shardsCouldSpreadBetter() {
		ev.Health = MisReplicated
		ev.addAction(Action{Kind: Rebuild, Safer: true})
	}
}

// isLostOrDamaged reports whether the shard is known to be gone or damaged. The shard of a node that is switched off
// for maintenance is expected back, and does not count as lost.
func (sh Shard) isLostOrDamaged() bool {
	isOffForMaintenance := sh.is(dead) && sh.Node.inMaintenance()
	return !sh.mayBeIntact() && !isOffForMaintenance
}

// healthOfShards returns the health of an encoded container that has blocks. If a living node has yet to report, its
// shard is presumed to be intact.
func (ev *evaluator) healthOfShards() Health {
	neededForRead := ev.Scheme().Data
	isIntactOrDamaged := func(sh Shard) bool { return sh.readable() || sh.mayBeIntact() }
	switch {
	case ev.countDistinctShards(isIntactOrDamaged) < neededForRead:
		return Missing // too few shards exist at all
	case ev.countDistinctShards(Shard.mayBeIntact) < neededForRead:
		return Unhealthy // enough shards exist, but a read has to rely on damaged ones
	case len(ev.shardsToRebuild()) > 0:
		return UnderReplicated
	default:
		return Healthy
	}
}

// repairShards adds the actions that rebuild, close and verify the shards of a closed container.
func (ev *evaluator) repairShards() {
	for _, shard := range ev.shardsToRebuild() {
		ev.rebuild(shard)
	}
	ev.closeShards() // a datanode that was offline may have missed the closing of the container

	// Decide when the shards have to be compared with om's list of blocks.
	var compare whenToCompare
	if ev.contentsDiffer() {
		compare.ifContentChanged = true // only the list can tell which of the shards are complete
	}
	if copiesOutsideReplicaSet := len(ev.Strays) + len(ev.nonMembers); copiesOutsideReplicaSet > 0 {
		compare.atLeastOnce = true // those copies are deleted only after the shards have proved complete
	}
	ev.orderComparisons(compare)
}

// contentsDiffer reports whether the copies in the replica set fail to agree on the container's content.
func (ev *evaluator) contentsDiffer() bool {
	if ev.onlyOnePresent {
		return false // a single copy has nothing to differ from
	}
	return !ev.allAgree
}

// shardsMayGetCommit reports whether a slow writer may still commit a block that om does not list, because enough
// shards have blocks.
func (ev *evaluator) shardsMayGetCommit() bool {
	return !ev.IgnoresUnlistedBlocks() && count(ev.Shards, Shard.hasBlocks) >= ev.Scheme().Data
}

func (sh Shard) hasBlocks() bool { return sh.readable() && sh.Report.Blocks > 0 }

// MayLeave reports whether the shard's node is being decommissioned, and can leave the replica set of an empty
// container at once. That is safe if the node is known to hold no block, not even one that a slow writer has yet to
// commit.
func (sh Shard) MayLeave() bool {
	isContentKnown := sh.isAnyOf(lacking, present) // a living node reports either no shard, or a closed one
	isKnownEmpty := isContentKnown && !sh.hasBlocks()
	return sh.Node.leaving() && isKnownEmpty
}

// closeShards closes the shards of datanodes that were offline when the container was closed.
func (ev *evaluator) closeShards() {
	for _, sh := range ev.Shards {
		if sh.is(unclosed) {
			ev.orderIfProblemPersists(Close, sh.Replica)
		}
	}
}

// allShardsSound reports whether the container is encoded, and each member of the replica set has its shard and is
// healthy.
func (ev *evaluator) allShardsSound() bool {
	return len(ev.Shards) > 0 && count(ev.Shards, Shard.Sound) == len(ev.Shards)
}

// shardsCouldSpreadBetter reports whether all shards are on nodes in service, but could be in safer failure domains.
func (ev *evaluator) shardsCouldSpreadBetter() bool {
	return count(ev.Shards, func(sh Shard) bool { return sh.Node.inService() }) == len(ev.Shards) &&
		ev.Exposure(ev.LivingDomains()) > ev.LeastExposure
}

// shardsToRebuild returns the shards of the replica set that have to be written again, because they are lost or
// damaged, or because their nodes go out of service.
func (ev *evaluator) shardsToRebuild() []Shard {
	var toRebuild, inMaintenance []Shard
	for _, shard := range ev.Shards {
		switch {
		case shard.isLostOrDamaged(), shard.Node.leaving():
			toRebuild = append(toRebuild, shard)
		case shard.Node.inMaintenance():
			inMaintenance = append(inMaintenance, shard)
		}
	}

	// A node in maintenance is expected back, so its shard moves only if too few shards would be in service meanwhile.
	inServiceNow := count(ev.Shards, func(sh Shard) bool { return sh.Node.inService() && sh.mayBeIntact() })
	inServiceAfterRebuilds := inServiceNow + len(toRebuild)
	shortfall := max(ev.MinShardsInService()-inServiceAfterRebuilds, 0)
	toMove := inMaintenance[:min(shortfall, len(inMaintenance))]
	return append(toRebuild, toMove...)
}

// rebuild adds the action that writes a shard again, unless it is too early to tell or the rebuild is running already.
func (ev *evaluator) rebuild(shard Shard) {
	if shard.is(lacking) {
		// The node has listed what it holds, and the shard is not on the list. The list may just be out of date, so
		// wait until the problem has lasted for a while.
		ev.noteProblem()
		if !ev.SuspicionHasLasted {
			return
		}
	}
	if shard.is(unreported) {
		return // the node has not yet listed what it holds, so nothing is known about the shard
	}
	if !slices.Contains(ev.Rebuilding, shard.Number) {
		ev.addAction(ev.rebuildAction(shard))
	}
}

// rebuildAction returns the action that writes a shard again, on the most suitable node.
func (ev *evaluator) rebuildAction(shard Shard) Action {
	// The first choice is a node outside the replica set that has the shard already, for example from an order of an
	// earlier leader.
	for _, stray := range ev.Strays {
		isUsableCopy := stray.ID() == shard.ID() && stray.usable()
		isNodeFree := !stray.Busy && !slices.Contains(ev.Info.Nodes, stray.Node.ID)
		if isUsableCopy && isNodeFree {
			return Action{Kind: Rebuild, Shard: shard.Number, Node: stray.Node.ID, Replaces: shard.Node.ID}
		}
	}

	// The second choice is the shard's own node, which leaves the replica set unchanged. That helps only a lost or
	// damaged shard. An intact shard is rebuilt precisely to get it off its node.
	isLostOnGoodNode := !shard.mayBeIntact() && shard.NodeCanRewrite()
	isLikelyToSucceed := !shard.RepairFailed && shard.Node.Free >= ev.RebuildBytes()
	if isLostOnGoodNode && isLikelyToSucceed {
		return Action{Kind: Rebuild, Shard: shard.Number, Node: shard.Node.ID}
	}

	// Otherwise the planner chooses a node.
	return Action{Kind: Rebuild, Shard: shard.Number, Replaces: shard.Node.ID}
}

// usable reports whether a stray shard can become a member of the replica set after a reconciliation.
func (sh Shard) usable() bool {
	isAvailable := sh.readable() && sh.Node.Works()
	return isAvailable && !sh.RepairFailed
}

// mayHaveBlocks reports whether a shard may hold a block that a client needs, although om lists no block in the
// container. A reader may still be using a freed block, or a slow writer may be about to commit a new one.
func (ev *evaluator) mayHaveBlocks(shard Shard) bool {
	switch {
	case shard.hasBlocks():
		return true
	case shard.is(unreported):
		return true // the node's first report may still show blocks
	case ev.isWrittenOff(shard):
		// An exception to the next case: by decommissioning the dead node, the administrator has given up its blocks.
		return false
	case shard.isAnyOf(dead, unclosed, damaged):
		// Such a shard may hold a new block that no report shows. That matters as long as the block can be committed.
		acceptsCommits := !ev.Info.Fenced
		return acceptsCommits
	default:
		return false
	}
}

// isWrittenOff reports whether the administrator has given up the uncommitted blocks that a dead node may hold.
//
// Normally such blocks stop mattering when om fences the container against further commits. But a container that is
// preserved after a recovery of om is never fenced. There, decommissioning the dead node is the way to end the wait.
func (ev *evaluator) isWrittenOff(shard Shard) bool {
	isDeadAndDecommissioned := shard.is(dead) && shard.Node.leaving()
	return ev.Info.Preserved && isDeadAndDecommissioned
}

// dropEncoding works towards deleting the shards of a container in which om lists no blocks. It does so by turning the
// container into a replicated one, which needs no copy on any disk while it is empty.
func (ev *evaluator) dropEncoding() {
	// A client may need a block that om does not list: one that was freed during a read, or one that is not committed
	// yet. So the encoding stays as long as the shards could serve any block.
	neededForRead := ev.Scheme().Data
	if count(ev.Shards, ev.mayHaveBlocks) >= neededForRead {
		ev.purgeUncommittedBlocks() // so that a later round finds the shards empty
		return
	}

	// Switch to replication. One node stays listed, only because the metadata does not allow an empty replica set.
	ev.addAction(Action{Kind: Switch, Nodes: []string{ev.nodeToKeepWhenEmpty()}})
}

// purgeUncommittedBlocks orders the datanodes of an empty container to remove blocks that were never committed.
func (ev *evaluator) purgeUncommittedBlocks() {
	ev.closeShards()

	// A datanode removes such blocks when it compares its shard with om's list of blocks, but only once the container
	// is fenced (refuses further commits). So only then is a change in a shard worth an extra comparison.
	var compare whenToCompare
	if ev.Info.Fenced {
		compare.ifContentChanged = true
	}
	ev.orderComparisons(compare)
}

// nodeToKeepWhenEmpty chooses the one node that stays in the replica set of an empty container. The node is only a
// placeholder, because a replica set must not be empty. None of its data are needed.
//
// A living node is preferred, because om can replace it at any time. A dead node cannot confirm that it holds no
// blocks, so it would be stuck in the replica set until the container stops accepting commits.
func (ev *evaluator) nodeToKeepWhenEmpty() string {
	for _, shard := range ev.Shards {
		if !shard.is(dead) {
			return shard.Node.ID
		}
	}
	return ev.Info.Nodes[0] // all nodes of the replica set are dead, so any of them will do
}
