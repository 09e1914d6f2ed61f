// What repairs lack if they do not fit: bytes on certain datanodes, or spare datanodes.

package planner

import (
	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
)

// addShortfalls completes a forecast that already says whether the repairs fit as a whole. From the writes that p has
// simulated, it adds which containers must wait for space (Waiting), and how much each datanode lacks (Shortfalls).
func (p *plan) addShortfalls(forecast *Forecast) {
	forecast.Waiting = map[uint64]bool{}
	missing := map[string]int64{}
	for _, write := range p.writes {
		// A write has to wait if it would make its disk fuller than the forecast permits.
		maxLevel := p.maxFillLevel(write, *forecast)
		if write.levelNeeded <= maxLevel {
			continue
		}
		forecast.Waiting[write.container] = true
		// Each estimate includes the datanode's other writes, so the estimates are not added up.
		missing[write.node] = max(missing[write.node], p.missingBytes(write, maxLevel))
	}
	forecast.Shortfalls = p.shortfalls(missing)
}

// maxFillLevel returns how full a simulated write may make its datanode's disk.
//
// The last part of each disk is an emergency reserve, which the forecast opens to some repairs. That permission is
// worthless if the reserve is used up, so the result then stops short of the reserve.
func (p *plan) maxFillLevel(write trialWrite, forecast Forecast) diskspace.Level {
	allowed := write.allowedLevel(forecast)

	// A datanode reports only the free space outside its reserve. When that is 0, the reserve may be used up as well.
	if p.Datanodes[write.node].Space.Remaining == 0 {
		const startOfReserve = diskspace.Reserve
		return min(allowed, startOfReserve)
	}
	return allowed
}

// missingBytes estimates how much space the operator has to add to a datanode, so that a simulated write can go ahead.
// presentLimit is how full the write may make the datanode while space is short.
func (p *plan) missingBytes(write trialWrite, presentLimit diskspace.Level) int64 {
	// Adding space can itself raise the limit. Writes that empty a decommissioned datanode have a low limit while its
	// data do not all fit elsewhere. Once the data fit, these writes may go up to Full, so estimate with that limit.
	futureLimit := presentLimit
	if write.why == forRemoval {
		futureLimit = diskspace.Full
	}

	excess := p.excessBytes(write, futureLimit)
	if excess < 0 {
		return 0
	}
	// Add a margin of one copy, because the next simulation may distribute the copies differently.
	return excess + int64(write.bytes)
}

// excessBytes returns by how many bytes the datanode of a simulated write is too full, or a negative number if it has
// space to spare. The datanode has to meet two requirements, and the one that it misses by more decides.
func (p *plan) excessBytes(write trialWrite, limit diskspace.Level) int64 {
	// First, it must be within the limit at the end, after all writes and deletions.
	bytesLeftAtEnd := p.bytesLeftBefore(p.Datanodes[write.node], limit) // p contains the whole simulation by now
	excessAtEnd := -bytesLeftAtEnd

	// Second, it must not be more than Full right after this write, when some of the deletions are still to come.
	if write.levelNeeded > diskspace.Full {
		return max(excessAtEnd, write.bytesBeyondFull)
	}
	return excessAtEnd
}

// shortfalls lists the datanodes that lack bytes, ordered by id.
func (c *Cluster) shortfalls(missing map[string]int64) (list []Shortfall) {
	for _, n := range c.targets {
		if bytes := missing[n.ID]; bytes > 0 {
			list = append(list, Shortfall{n.ID, uint64(bytes)})
		}
	}
	return list
}

// LacksSpare reports whether the cluster has too few spare datanodes to rebuild a container's shards. Each shard that
// is lost or has to move needs its own spare: a datanode outside the replica set with space for the shard.
//
// A container that is being converted to another redundancy scheme needs no spare, because all its shards are replaced.
func (c *Cluster) LacksSpare(container *evaluation.Container, verdict evaluation.Verdict) bool {
	needed := 0
	for _, action := range verdict.Actions {
		if isConversion(container, action) {
			return false // a conversion is about to start
		}
		needsNewNode := action.Kind == evaluation.Rebuild && action.Node == ""
		isOptional := action.Safer // the move only improves the spread over machines and racks
		if needsNewNode && !isOptional {
			needed++
		}
	}
	// A conversion may also be running already. One from shards to replicas shows in the replicas that are arriving.
	isBeingConverted := container.Goal.Converting || container.Arriving > 0
	if needed == 0 || isBeingConverted {
		return false
	}

	spares := 0
	shardBytes := int64(container.RebuildBytes())
	for _, node := range c.targets {
		hasSpace := !node.Failed && node.Space.Available(diskspace.UrgentRepair) >= shardBytes
		if hasSpace && !isMember(container, node.ID) {
			spares++
		}
	}
	return spares < needed
}
