// The rules for placing a new container, as pure functions. The allocator follows them, and so does the estimate of the
// usable space.

package fleet

import (
	"cmp"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Policy says how new blocks are to be stored.
type Policy struct {
	Scheme      ompb.Scheme // zero: replicas
	Replicas    int         // if there is no scheme, or too few datanodes work for one
	MinReplicas int         // how many are enough if the other datanodes have failed
	// AcrossMachines refuses redundant blocks that would not survive the loss of a machine.
	AcrossMachines bool
}

// Datanodes is what placement must know of the datanodes.
type Datanodes struct {
	Cluster  []Candidate // are expected to take blocks, now or after a short outage
	Working  int         // how many have not failed, with or without space
	Writable []Candidate // work, and have not reached diskspace.Full
}

// Layout chooses the erasure coding scheme for new blocks, given the present state of the datanodes. The zero scheme
// stands for plain replication. ok is false if the datanodes are too full to store blocks safely.
//
// If too few datanodes are writable for p.Scheme, Layout gives up data shards but keeps the parity shards: 6+3 may
// become 4+3. That costs space instead of safety.
func (p Policy) Layout(nodes Datanodes) (_ ompb.Scheme, ok bool) {
	replication := ompb.Scheme{}
	if p.Scheme == replication {
		return replication, true
	}

	// New blocks must survive as many lost machines and racks as the wanted scheme would in the whole cluster.
	tolerance := bestTolerance(nodes.Cluster, p.Scheme)
	if p.AcrossMachines {
		tolerance.Machines = max(tolerance.Machines, 1)
	}

	widest := Widest(nodes.Writable, p.Scheme, tolerance)
	switch {
	case widest == ompb.Scheme{Data: 1, Parity: 2}: // three full copies, which is exactly what plain replication stores
		return replication, true
	case widest.Data > 0:
		return widest, true
	}
	// No scheme can be spread over enough machines and racks. Drop that requirement, and store full copies.
	return p.fallbackLayout(nodes)
}

// fallbackLayout chooses how to store new blocks when no erasure coding scheme can be spread over enough machines and
// racks. The zero scheme stands for plain replication. ok is false if writes have to be refused for lack of space.
func (p Policy) fallbackLayout(nodes Datanodes) (_ ompb.Scheme, ok bool) {
	const replicas = 3 // of plain replication
	replication := ompb.Scheme{}

	// This many full copies of a block survive as many lost datanodes as the wanted scheme.
	copiesNeeded := p.Scheme.Parity + 1
	switch {
	case copiesNeeded <= replicas:
		return replication, true
	case len(nodes.Writable) >= copiesNeeded:
		return p.Scheme.Copies(), true // a scheme in which each shard is a full copy
	case nodes.Working < copiesNeeded:
		return replication, true // less safe than wanted, which is accepted while datanodes are down
	default:
		return replication, false // enough datanodes are up, and being full is no excuse for less safety
	}
}

// LeastNodes returns on how many datanodes a container with a layout must be. Only failed datanodes are a reason for
// fewer replicas than wanted. Full ones are not, because the missing replicas could never be made.
func (p Policy) LeastNodes(layout ompb.Scheme, working int) int {
	return cmp.Or(layout.Shards(), max(p.MinReplicas, min(p.Replicas, working)))
}

// LeastAcks returns how many datanodes must acknowledge a block, so that the block survives the loss of any machine.
// machines has the location of each datanode of the container.
//
// For example, replicas on the machines A, A and B need three acknowledgements, since two could both come from A.
// Replicas on A, A and A need four, which tells the caller that no write can succeed.
func (p Policy) LeastAcks(layout ompb.Scheme, machines []FailureDomain) int {
	if !p.AcrossMachines || p.Replicas == 1 {
		return 0 // the policy does not require blocks to survive the loss of a machine
	}

	mostOnOneMachine := 0
	copies := map[FailureDomain]int{}
	for _, machine := range machines {
		copies[machine]++
		mostOnOneMachine = max(mostOnOneMachine, copies[machine])
	}
	neededToRead := max(layout.Data, 1) // as many as there are data shards, or one replica
	return mostOnOneMachine + neededToRead
}

// Place chooses the datanodes for a new container. layout is its erasure coding scheme, or zero for replication. The
// result is nil if too few datanodes are writable. intn(k) returns a random number in [0, k).
func (p Policy) Place(layout ompb.Scheme, nodes Datanodes, intn func(int) int) []Candidate {
	var chosen []Candidate
	if isErasureCoded := layout.Shards() > 0; isErasureCoded {
		chosen = SpreadOverEmptiest(nodes.Writable, layout)
	} else {
		chosen = Choose(nodes.Writable, p.Replicas, nil, intn)
	}

	// A container may start with fewer replicas because datanodes are down, but not because they are full. So the
	// minimum depends on all working datanodes, including those that are too full to be writable.
	if len(chosen) == 0 || len(chosen) < p.LeastNodes(layout, nodes.Working) {
		return nil
	}

	// Each write must also be acknowledged by a minimum number of datanodes. That number can be higher, if blocks have
	// to survive the loss of a machine. With fewer datanodes, no write to the container could succeed.
	if len(chosen) < p.LeastAcks(layout, Domains(chosen)) {
		return nil
	}
	return chosen
}
