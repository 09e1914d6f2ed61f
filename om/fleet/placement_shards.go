// The choice of datanodes for the shards of an encoded container.

package fleet

import (
	"cmp"
	"slices"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Spread is like Choose, for shards of which `parity` may be lost.
func Spread(candidates []Candidate, n int, existing []FailureDomain, parity int, intn func(int) int) []Candidate {
	return choose(candidates, n, existing, intn, func(shards []FailureDomain, p FailureDomain) int {
		return addedExposure(shards, p, parity)
	})
}

// BestDomains returns the failure domains of the shards of a scheme if they are spread over the candidates. It
// returns fewer failure domains than shards if there are too few candidates.
func BestDomains(candidates []Candidate, s ompb.Scheme) []FailureDomain {
	return Domains(SpreadOverEmptiest(candidates, s))
}

// SpreadOverEmptiest spreads the shards of a scheme over the candidates. Of equally safe ones, it takes the emptiest,
// so that disks become full at the same time, and stripes stay wide for as long as possible.
func SpreadOverEmptiest(candidates []Candidate, s ompb.Scheme) []Candidate {
	sorted := slices.SortedStableFunc(slices.Values(candidates), func(a, b Candidate) int {
		return cmp.Compare(b.Remaining, a.Remaining)
	})
	alwaysFirst := func(int) int { return 0 } // replaces the random draw, so that the emptiest candidate wins
	return Spread(sorted, s.Shards(), nil /* no existing shards */, s.Parity, alwaysFirst)
}

// Widest narrows the wanted erasure coding scheme until it fits on the candidates and survives the required number of
// lost machines and racks. It gives up only data shards: 6+3 becomes 5+3, then 4+3, and so on. If even one data shard
// is too many, it returns the zero Scheme.
func Widest(candidates []Candidate, wanted ompb.Scheme, required Tolerance) ompb.Scheme {
	maxDataShards := min(wanted.Data, len(candidates)-wanted.Parity) // each shard needs a datanode of its own
	for dataShards := maxDataShards; dataShards > 0; dataShards-- {
		scheme := ompb.Scheme{Data: dataShards, Parity: wanted.Parity}
		if bestTolerance(candidates, scheme).Covers(required) {
			return scheme
		}
	}
	return ompb.Scheme{}
}

// bestTolerance returns how many lost machines and racks a scheme survives, if its shards are spread over the
// candidates as well as possible.
func bestTolerance(candidates []Candidate, scheme ompb.Scheme) Tolerance {
	return ToleranceOf(BestDomains(candidates, scheme), scheme.Parity)
}

// Candidates returns the nodes that are healthy, in service and not excluded, and have space for uploads, ordered by
// id. margin is the space that uploads must leave free.
func (v *View) Candidates(exclude []string, margin uint64) (list []Candidate) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for id, n := range v.nodes {
		if v.usable(id, margin) && !slices.Contains(exclude, id) {
			list = append(list, Candidate{ID: id, Domain: DomainOf(n.heartbeat.Node), Remaining: n.heartbeat.Remaining})
		}
	}
	slices.SortFunc(list, func(a, b Candidate) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

// Domains returns the failure domains of candidates.
func Domains(candidates []Candidate) []FailureDomain {
	domains := make([]FailureDomain, len(candidates))
	for i, c := range candidates {
		domains[i] = c.Domain
	}
	return domains
}

// AutoScheme returns the erasure coding scheme that the setting "auto" selects for a cluster. It takes the widest
// scheme that is at least as safe there as three replicas. If there is none, it returns the zero Scheme, which stands
// for plain replication.
func AutoScheme(cluster []Candidate) ompb.Scheme {
	required := ReplicaTolerance(Domains(cluster)) // how many lost machines and racks three replicas would survive
	widestFirst := []ompb.Scheme{{Data: 6, Parity: 3}, {Data: 4, Parity: 2}, {Data: 3, Parity: 2}, {Data: 2, Parity: 2}}
	for _, scheme := range widestFirst {
		if len(cluster) >= scheme.Shards() && bestTolerance(cluster, scheme).Covers(required) {
			return scheme
		}
	}
	return ompb.Scheme{}
}
