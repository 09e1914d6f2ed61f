// The choice of datanodes for the shards of an encoded container.

package fleet

import "github.com/mini-ozone/mini-ozone/proto/ompb"

// Spread is like Choose, for shards of which `parity` may be lost.
func Spread(candidates []Candidate, n int, existing []Place, parity int, intn func(int) int) []Candidate {
	return choose(candidates, n, existing, intn, func(shards []Place, p Place) int { return added(shards, p, parity) })
}

// BestPlaces returns the places of the shards of a scheme if they are spread over the candidates. It returns fewer
// places than shards if there are too few candidates.
func BestPlaces(candidates []Candidate, s ompb.Scheme) []Place {
	return Places(Spread(candidates, s.Shards(), nil, s.Parity, func(int) int { return 0 }))
}

// Places returns the places of candidates.
func Places(candidates []Candidate) []Place {
	places := make([]Place, len(candidates))
	for i, c := range candidates {
		places[i] = c.Place
	}
	return places
}

// AutoScheme returns the scheme that "auto" stands for on these datanodes: the widest of 6+3, 4+2 and 2+2 that
// survives the loss of as many datanodes, machines and racks as three replicas. If none does, it returns replicas.
func AutoScheme(cluster []Candidate) ompb.Scheme {
	replicas := ReplicaTolerance(Places(cluster))
	for _, s := range []ompb.Scheme{{Data: 6, Parity: 3}, {Data: 4, Parity: 2}, {Data: 2, Parity: 2}} {
		if len(cluster) >= s.Shards() && ToleranceOf(BestPlaces(cluster, s), s.Parity).Covers(replicas) {
			return s
		}
	}
	return ompb.Scheme{}
}
