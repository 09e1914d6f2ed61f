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

// of reports whether the shard belongs to an encoding.
func (sh Shard) of(e *commonpb.Encoding) bool {
	return sh.Number < ompb.SchemeOf(e).Shards() && sh.ID() == fleet.IDOf(e, sh.Number)
}

// readable reports whether a living datanode holds the shard, perhaps with some bad bytes.
func (sh Shard) readable() bool { return sh.Report != nil && sh.condition() != dead }

// mayBeIntact reports whether the shard is present, or may be.
func (sh Shard) mayBeIntact() bool { return sh.is(present, unclosed, unsure) }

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
		if sh.of(c.Info.Encoding) && f(sh) {
			numbers[sh.Number] = true
		}
	}
	return len(numbers)
}

// TakesShard reports whether a datanode can write its own shard again.
func (sh Shard) TakesShard() bool { return sh.Node.Health == fleet.Healthy && !sh.Node.leaving() }

// ShardsElsewhere returns how many shards must be on nodes in service while others are in maintenance. These shards
// tolerate as many losses as MaintenanceMinimum replicas would. The number is capped so that one member can always
// enter maintenance.
func (c *Container) ShardsElsewhere() int {
	return c.Scheme().Data + min(c.MaintenanceMinimum, c.Scheme().Parity) - 1
}

// evaluateEncoded decides the health of a closed, encoded container, and adds the actions that keep its shards
// complete.
func (j *evaluator) evaluateEncoded() {
	need := j.Scheme().Data
	if !j.Listed && !j.shardsMayGetCommit() {
		j.Health = Empty
		j.dropEncoding()
		return
	}
	j.Degraded = slices.ContainsFunc(j.Shards, func(sh Shard) bool {
		isOffForMaintenance := sh.is(dead) && sh.Node.maintained()
		return !sh.mayBeIntact() && !isOffForMaintenance
	})
	// A readable shard is on a living datanode, but may be damaged. One that may be intact has no known damage, but
	// its datanode may not have reported it yet.
	switch {
	case j.countDistinctShards(func(sh Shard) bool { return sh.readable() || sh.mayBeIntact() }) < need:
		j.Health = Missing
		j.Degraded = true
	case j.countDistinctShards(Shard.mayBeIntact) < need:
		j.Health = Unhealthy
	case len(j.shardsToRebuild()) > 0:
		j.Health = UnderReplicated
	default:
		j.Health = Healthy
	}
	if j.countDistinctShards(Shard.readable) < need {
		return // too few sources for any rebuild
	}
	for _, sh := range j.shardsToRebuild() {
		j.rebuild(sh)
	}
	j.closeShards()
	contentsDiffer := !j.allAgree && !j.alone
	hasLeftovers := len(j.Strays)+len(j.others) > 0 // they are deleted only after a comparison
	j.compare(toCompare{unverified: contentsDiffer, neverCompared: hasLeftovers})
	if j.Health != Healthy || len(j.Rebuilding) > 0 {
		return
	}
	// With nothing to repair, a shard moves if the shards could be spread better over the failure domains.
	if j.complete() && j.exposed() {
		j.Health = MisReplicated
		j.do(Action{Kind: Rebuild, Safer: true})
	}
}

// shardsMayGetCommit reports whether a slow writer may still commit a block that om does not list, because enough
// shards have blocks.
func (j *evaluator) shardsMayGetCommit() bool {
	return !j.OnlyListedBlocksCount() && count(j.Shards, Shard.hasBlocks) >= j.Scheme().Data
}

func (sh Shard) hasBlocks() bool { return sh.readable() && sh.Report.Blocks > 0 }

// MayLeave reports whether a member of an empty container is being decommissioned, and is known to have no block. Such
// a node need not wait for the fence, although the container keeps its members until then if dead members may hold a
// block.
func (sh Shard) MayLeave() bool {
	isKnownEmpty := sh.is(lacking, present) && !sh.hasBlocks()
	return sh.Node.leaving() && isKnownEmpty
}

// closeShards closes the shards of datanodes that were offline when the container was closed.
func (j *evaluator) closeShards() {
	for _, sh := range j.Shards {
		if sh.is(unclosed) {
			j.orderWhenSettled(Close, sh.Replica)
		}
	}
}

// complete reports whether the container is encoded, and each member of the replica set has its shard and is healthy.
func (j *evaluator) complete() bool {
	return len(j.Shards) > 0 && count(j.Shards, Shard.Sound) == len(j.Shards)
}

// exposed reports whether all shards are on nodes in service, but could be in safer failure domains.
func (j *evaluator) exposed() bool {
	return count(j.Shards, func(sh Shard) bool { return sh.Node.inService() }) == len(j.Shards) &&
		j.Exposure(j.DomainsWithout("")) > j.LeastExposure
}

// shardsToRebuild returns the members of the replica set whose shards are lost or damaged, or have to move to other
// nodes.
func (j *evaluator) shardsToRebuild() (list []Shard) {
	inService := count(j.Shards, func(sh Shard) bool { return sh.Node.inService() && sh.mayBeIntact() })
	var inMaintenance []Shard
	for _, sh := range j.Shards {
		// A node in maintenance may be switched off, and is expected back with its shard.
		isIntactOrOff := sh.mayBeIntact() || sh.is(dead)
		switch {
		case sh.Node.maintained() && isIntactOrOff:
			inMaintenance = append(inMaintenance, sh)
		case sh.Node.leaving() || !sh.mayBeIntact():
			list = append(list, sh)
		}
	}
	// ShardsElsewhere is how many shards must stay in service during a maintenance. Each shard in list will be in
	// service after its rebuild. Only if that is still too few do shards in maintenance move as well.
	shortfall := max(j.ShardsElsewhere()-inService-len(list), 0)
	return append(list, inMaintenance[:min(shortfall, len(inMaintenance))]...)
}

// rebuild orders the replacement of a shard, on the first of these nodes:
//   - A node outside the replica set that has the shard already (a stray), for example from an earlier leader's order.
//   - The shard's own node, if a rebuild there is likely to succeed.
//   - A node of the planner's choice. The action then names none.
func (j *evaluator) rebuild(sh Shard) {
	if sh.condition() == lacking {
		j.Suspect = true
		if !j.Settled {
			return // the report of the shard may only be late
		}
	}
	// There is nothing to do while the shard's node has yet to report, or its rebuild is running.
	if sh.condition() == unsure || slices.Contains(j.Rebuilding, sh.Number) {
		return
	}
	a := Action{Kind: Rebuild, Shard: sh.Number, Replaces: sh.Node.ID}
	stray := slices.IndexFunc(j.Strays, func(o Shard) bool {
		isUsableCopy := o.ID() == sh.ID() && o.usable()
		isNodeFree := !o.Busy && !slices.Contains(j.Info.Nodes, o.Node.ID)
		return isUsableCopy && isNodeFree
	})
	isLostOnGoodNode := !sh.mayBeIntact() && sh.TakesShard()
	isLikelyToSucceed := !sh.RepairFailed && sh.Node.Free >= j.RebuildBytes()
	if stray >= 0 {
		a.Node = j.Strays[stray].Node.ID
	} else if isLostOnGoodNode && isLikelyToSucceed {
		a.Node = sh.Node.ID
		a.Replaces = ""
	}
	j.do(a)
}

// usable reports whether a stray shard can become a member of the replica set after a reconciliation.
func (sh Shard) usable() bool {
	isAvailable := sh.readable() && sh.Node.Works()
	return isAvailable && !sh.RepairFailed
}

// mayHaveBlocks reports whether a shard of an empty container may still hold a block that somebody needs. Clients may
// read freed blocks until the datanodes have deleted them. And before the fence, a writer may still commit a block.
func (j *evaluator) mayHaveBlocks(sh Shard) bool {
	isWrittenOff := sh.is(dead) && sh.Node.leaving()
	if isWrittenOff && j.Info.Preserved {
		// A preserved container is never fenced, so the decommissioning of the dead node has to be enough.
		return false
	}
	if sh.hasBlocks() || sh.is(unsure) {
		return true
	}
	return !j.Info.Fenced && sh.is(dead, unclosed, damaged)
}

// dropEncoding switches an empty container from shards to replicas. An empty replicated container needs no copy on any
// disk, so the shards can then be discarded. The switch waits until too few shards are left to read any block.
func (j *evaluator) dropEncoding() {
	if count(j.Shards, j.mayHaveBlocks) < j.Scheme().Data {
		// One node stays in the replica set. A living one is better: om could not forget a dead one before the fence.
		keeper := j.Info.Nodes[0]
		if i := slices.IndexFunc(j.Shards, func(sh Shard) bool { return sh.condition() != dead }); i >= 0 {
			keeper = j.Shards[i].Node.ID
		}
		j.do(Action{Kind: Switch, Nodes: []string{keeper}})
		return
	}
	j.closeShards()
	// After the fence, a comparison with om's list quarantines the blocks that were never committed, which empties the
	// shards.
	j.compare(toCompare{unverified: j.Info.Fenced})
}
