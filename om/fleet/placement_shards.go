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
	return Spread(sorted, s.Shards(), nil, s.Parity, func(int) int { return 0 })
}

// Widest returns the scheme with the parity of wanted, and as many of its data shards as the candidates can take with
// this tolerance. It is zero if they cannot even take one.
func Widest(candidates []Candidate, wanted ompb.Scheme, least Tolerance) ompb.Scheme {
	s := ompb.Scheme{Data: min(wanted.Data, len(candidates)-wanted.Parity), Parity: wanted.Parity}
	for ; s.Data > 0; s.Data-- {
		if ToleranceOf(BestDomains(candidates, s), s.Parity).Covers(least) {
			return s
		}
	}
	return ompb.Scheme{}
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

// AutoScheme returns the scheme that "auto" stands for on these datanodes: the widest of 6+3, 4+2, 3+2 and 2+2
// that survives the loss of as many datanodes, machines and racks as three replicas, or else replicas.
func AutoScheme(cluster []Candidate) ompb.Scheme {
	replicas := ReplicaTolerance(Domains(cluster))
	for _, s := range []ompb.Scheme{
		{Data: 6, Parity: 3}, {Data: 4, Parity: 2}, {Data: 3, Parity: 2}, {Data: 2, Parity: 2},
	} {
		if len(cluster) >= s.Shards() && ToleranceOf(BestDomains(cluster, s), s.Parity).Covers(replicas) {
			return s
		}
	}
	return ompb.Scheme{}
}
