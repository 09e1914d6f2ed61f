// The places of the shards of an encoded container. place.go handles those of replicas.

package fleet

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// ShardExposure is like Exposure, for shards of which `parity` may be lost. In this order, it counts shards beyond
// that number on one machine and in one rack, and pairs of shards that share a machine and a rack. Each shard adds
// more the fuller its place is, so choosing or moving shards one at a time finds the lowest value.
func ShardExposure(shards []Place, parity int) int {
	sum := 0
	for i, p := range shards {
		sum += added(shards[:i], p, parity)
	}
	return sum
}

// added returns by how much a further shard raises the ShardExposure.
func added(shards []Place, p Place, parity int) int {
	machine, rack := 0, 0
	for _, q := range shards {
		if q == p {
			machine++
		}
		if q.Rack == p.Rack {
			rack++
		}
	}
	sum := machine<<8 + rack // a scheme has fewer than 256 pairs of shards
	if machine >= parity {
		sum += 1 << 24
	}
	if rack >= parity {
		sum += 1 << 16
	}
	return sum
}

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

// Tolerance is how many machines, or how many racks, can be lost, whichever they are. It counts only up to what
// three replicas achieve: two machines and one rack.
type Tolerance struct{ Machines, Racks int }

// Covers reports whether t is at least as high as u.
func (t Tolerance) Covers(u Tolerance) bool { return t.Machines >= u.Machines && t.Racks >= u.Racks }

// ToleranceOf returns the tolerance of shards in these places, of which `parity` may be lost.
func ToleranceOf(shards []Place, parity int) Tolerance {
	machines, racks := domains(shards)
	return Tolerance{min(losable(machines, parity), 2), min(losable(racks, parity), 1)}
}

// ReplicaTolerance returns the tolerance of three replicas in a cluster with datanodes in these places.
func ReplicaTolerance(cluster []Place) Tolerance {
	machines, racks := domains(cluster)
	return Tolerance{min(len(machines), 3) - 1, min(len(racks), 2) - 1}
}

// domains returns how many of the places are on each machine and in each rack.
func domains(places []Place) (machines, racks map[Place]int) {
	machines, racks = map[Place]int{}, map[Place]int{}
	for _, p := range places {
		machines[p]++
		racks[Place{Rack: p.Rack}]++
	}
	return machines, racks
}

// losable returns how many of the fullest domains have at most `parity` shards together.
func losable(shards map[Place]int, parity int) (n int) {
	counts := make([]int, 0, len(shards))
	for _, count := range shards {
		counts = append(counts, count)
	}
	slices.Sort(counts)
	for _, count := range slices.Backward(counts) {
		if parity -= count; parity >= 0 {
			n++
		}
	}
	return n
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
