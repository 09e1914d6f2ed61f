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

// Layout returns the scheme that new blocks get now; zero for replicas. It reports false if the datanodes are too full.
//
// Invariant: missing or full datanodes lower the number of data shards, never that of parity shards. Only if too few
// datanodes work even for one data shard are blocks written as replicas, by the rules for these.
func (p Policy) Layout(d Datanodes) (_ ompb.Scheme, ok bool) {
	replicas := ompb.Scheme{}
	if p.Scheme == replicas {
		return replicas, true
	}
	// New blocks must survive as many lost machines and racks as the wanted scheme would in the whole cluster.
	tolerance := ToleranceOf(BestDomains(d.Cluster, p.Scheme), p.Scheme.Parity)
	if p.AcrossMachines {
		tolerance.Machines = max(tolerance.Machines, 1)
	}
	widest := Widest(d.Writable, p.Scheme, tolerance)
	switch {
	case widest == ompb.Scheme{Data: 1, Parity: 2}: // that is the same as three replicas
		return replicas, true
	case widest.Data > 0:
		return widest, true
	case p.Scheme.Parity <= 2: // no stripe fits, and three replicas are as safe
		return replicas, true
	case len(d.Writable) > p.Scheme.Parity: // whole copies are as safe as is possible now
		return p.Scheme.Copies(), true
	}
	// Replicas are less safe than the wanted scheme. Failed datanodes excuse that, but full ones do not.
	return replicas, d.Working <= p.Scheme.Parity
}

// LeastNodes returns on how many datanodes a container with a layout must be. Only failed datanodes are a reason for
// fewer replicas than wanted. Full ones are not, because the missing replicas could never be made.
func (p Policy) LeastNodes(layout ompb.Scheme, working int) int {
	return cmp.Or(layout.Shards(), max(p.MinReplicas, min(p.Replicas, working)))
}

// LeastAcks returns how many datanodes in these failure domains must acknowledge a block, so that the block survives
// the loss of any machine. The result is 0 if that is not required, and exceeds their number if it is impossible.
func (p Policy) LeastAcks(layout ompb.Scheme, domains []FailureDomain) int {
	if !p.AcrossMachines || p.Replicas == 1 {
		return 0
	}
	most := 0
	copies := map[FailureDomain]int{}
	for _, machine := range domains {
		copies[machine]++
		most = max(most, copies[machine])
	}
	// Without the machine that has the most copies, one replica or a full set of data shards must be left.
	return most + max(layout.Data, 1)
}

// Place returns the datanodes of a new container with a layout, or nil if there are too few. intn(k) returns a random
// number in [0, k).
func (p Policy) Place(layout ompb.Scheme, d Datanodes, intn func(int) int) []Candidate {
	var chosen []Candidate
	if layout.Shards() > 0 {
		chosen = SpreadOverEmptiest(d.Writable, layout)
	} else {
		chosen = Choose(d.Writable, p.Replicas, nil, intn)
	}
	// The datanodes must be enough for the layout itself (LeastNodes), and for a block to survive the loss of a
	// machine, if that is required (LeastAcks).
	least := max(p.LeastNodes(layout, d.Working), p.LeastAcks(layout, Domains(chosen)), 1)
	if len(chosen) < least {
		return nil
	}
	return chosen
}
