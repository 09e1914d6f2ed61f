// The choice of datanodes for the shards of an encoded container.

package fleet

import "github.com/mini-ozone/mini-ozone/proto/ompb"

// Spread is like Choose, for shards of which `parity` may be lost.
func Spread(candidates []Candidate, n int, existing []FailureDomain, parity int, intn func(int) int) []Candidate {
	return choose(candidates, n, existing, intn, func(shards []FailureDomain, p FailureDomain) int {
		return added(shards, p, parity)
	})
}

// BestDomains returns the failure domains of the shards of a scheme if they are spread over the candidates. It
// returns fewer failure domains than shards if there are too few candidates.
func BestDomains(candidates []Candidate, s ompb.Scheme) []FailureDomain {
	return Domains(Spread(candidates, s.Shards(), nil, s.Parity, func(int) int { return 0 }))
}

// Domains returns the failure domains of candidates.
func Domains(candidates []Candidate) []FailureDomain {
	domains := make([]FailureDomain, len(candidates))
	for i, c := range candidates {
		domains[i] = c.Domain
	}
	return domains
}

// AutoScheme returns the scheme that "auto" stands for on these datanodes: the widest of 6+3, 4+2 and 2+2 that
// survives the loss of as many datanodes, machines and racks as three replicas. If none does, it returns replicas.
func AutoScheme(cluster []Candidate) ompb.Scheme {
	replicas := ReplicaTolerance(Domains(cluster))
	for _, s := range []ompb.Scheme{{Data: 6, Parity: 3}, {Data: 4, Parity: 2}, {Data: 2, Parity: 2}} {
		if len(cluster) >= s.Shards() && ToleranceOf(BestDomains(cluster, s), s.Parity).Covers(replicas) {
			return s
		}
	}
	return ompb.Scheme{}
}
