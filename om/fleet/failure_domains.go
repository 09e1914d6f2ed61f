package fleet

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// DefaultRack is Ozone's name for the rack of nodes without a configured one.
const DefaultRack = "/default-rack"

// FailureDomain is where a datanode is. Everything in one rack, or on one machine, can fail at the same time.
type FailureDomain struct{ Rack, Machine string }

// DomainOf returns the failure domain of a datanode.
func DomainOf(n *commonpb.Node) FailureDomain {
	machine := cmp.Or(n.GetMachine(), n.GetHost())
	if rack := strings.Trim(n.GetRack(), "/"); rack != "" {
		return FailureDomain{"/" + rack, machine}
	}
	return FailureDomain{DefaultRack, machine}
}

// Exposure scores how badly a container's replicas are concentrated, given the rack and machine of each replica. Lower
// is better. The score is 0 if no two replicas share a machine, and not all are in one rack.
func Exposure(replicas []FailureDomain) int {
	maxNeighbours := 0 // the most replicas that share a machine with any one replica
	oneRack := len(replicas) > 1
	for _, replica := range replicas {
		onMachine := 0
		for _, other := range replicas {
			if other == replica { // same rack and same machine
				onMachine++
			}
		}
		maxNeighbours = max(maxNeighbours, onMachine-1) // without replica itself
		oneRack = oneRack && replica.Rack == replicas[0].Rack
	}
	if oneRack {
		return maxNeighbours + len(replicas) // worse than any sharing of machines in several racks
	}
	return maxNeighbours
}

// Safer reports whether moving any one of the replicas to the failure domain p would spread them better over machines
// and racks, which means lowering their Exposure.
func Safer(replicas []FailureDomain, p FailureDomain) bool {
	now := Exposure(replicas)
	moved := slices.Clone(replicas)
	for i, old := range replicas {
		moved[i] = p
		if Exposure(moved) < now {
			return true
		}
		moved[i] = old
	}
	return false
}

// ShardExposure is like Exposure, for shards of which `parity` may be lost. In this order, it counts shards beyond
// that number on one machine and in one rack, and pairs of shards that share a machine and a rack. Each shard adds
// more the fuller its failure domain is, so choosing or moving shards one at a time finds the lowest value.
func ShardExposure(shards []FailureDomain, parity int) int {
	sum := 0
	for i, p := range shards {
		sum += addedExposure(shards[:i], p, parity)
	}
	return sum
}

// addedExposure returns a penalty for putting one more shard of a container into the target failure domain, given where
// the existing shards are. The more shards a single machine or rack would take with it, the higher the penalty. parity
// is the number of shards that the container can afford to lose.
func addedExposure(existing []FailureDomain, target FailureDomain, parity int) int {
	// The weights are so far apart that each outweighs all lesser penalties of a container together. (A penalty applies
	// at most once to each pair of shards, and no container has 256 pairs.)
	const (
		sharesRack         = 1
		sharesMachine      = 256 * sharesRack
		rackLossIsFatal    = 256 * sharesMachine
		machineLossIsFatal = 256 * rackLossIsFatal
	)

	var onSameMachine, inSameRack int
	for _, domain := range existing {
		if domain == target {
			onSameMachine++
		}
		if domain.Rack == target.Rack {
			inSameRack++
		}
	}

	penalty := onSameMachine*sharesMachine + inSameRack*sharesRack
	if onSameMachine+1 > parity { // counting the new shard
		penalty += machineLossIsFatal
	}
	if inSameRack+1 > parity {
		penalty += rackLossIsFatal
	}
	return penalty
}

// Tolerance is how many machines, or how many racks, can be lost, whichever they are. It counts only up to what
// three replicas achieve: two machines and one rack.
type Tolerance struct{ Machines, Racks int }

// Covers reports whether t is at least as high as u.
func (t Tolerance) Covers(u Tolerance) bool { return t.Machines >= u.Machines && t.Racks >= u.Racks }

// ToleranceOf returns how many machines, and how many racks, may fail without losing more than parity of the shards at
// these locations. The result is capped at what three replicas achieve: two machines and one rack.
func ToleranceOf(shards []FailureDomain, parity int) Tolerance {
	perMachine, perRack := countByMachineAndRack(shards)
	return Tolerance{Machines: min(losable(perMachine, parity), 2), Racks: min(losable(perRack, parity), 1)}
}

// ReplicaTolerance returns how many lost machines and racks three replicas survive, given the locations of a cluster's
// datanodes. Replicas are spread over up to three machines and two racks, and one of each must remain.
func ReplicaTolerance(cluster []FailureDomain) Tolerance {
	machines, racks := countByMachineAndRack(cluster)
	return Tolerance{Machines: min(len(machines), 3) - 1, Racks: min(len(racks), 2) - 1}
}

// countByMachineAndRack takes the location (rack and machine) of each of some shards or datanodes, and counts how many
// are on each machine and in each rack. The keys of perRack have no machine.
func countByMachineAndRack(locations []FailureDomain) (perMachine, perRack map[FailureDomain]int) {
	perMachine = map[FailureDomain]int{}
	perRack = map[FailureDomain]int{}
	for _, location := range locations {
		perMachine[location]++
		perRack[FailureDomain{Rack: location.Rack}]++
	}
	return perMachine, perRack
}

// losable returns how many failure domains may be lost in the worst case, in which those with the most shards fail
// first. With 3, 2 and 1 shards in three domains and a parity of 4, that is one domain: two could take 5 shards.
func losable(shards map[FailureDomain]int, parity int) (n int) {
	counts := slices.Sorted(maps.Values(shards))
	for _, count := range slices.Backward(counts) {
		parity -= count
		if parity >= 0 {
			n++
		}
	}
	return n
}
