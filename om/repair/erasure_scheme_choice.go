package repair

import (
	"cmp"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// schemes is the part of a survey that says which schemes the buckets want and which the cluster can provide.
type schemes struct {
	replicated fleet.Tolerance // of three replicas in the cluster

	fallback string // the default of the cluster
	auto     ompb.Scheme
	choices  map[uint64]choice // by bucket
	resolved map[choice]wish
	// schemesDiffer is true if buckets want different schemes, so that a container's goal depends on which buckets own
	// its blocks. Otherwise common is the wish of all buckets.
	schemesDiffer bool
	common        wish
}

// permanentDatanodes lists the datanodes that stay, regardless of health, so that an outage does not change any scheme.
// A dead datanode counts until it has been replaced in all non-empty containers, or while its whole machine is down.
func (s *survey) permanentDatanodes() (list []fleet.Candidate) {
	last := s.lastAssessment.Load()
	down := s.machinesDown()
	for _, registered := range s.nodes.All() {
		n := s.datanode(registered.Node.Id)
		// The last round, if there was one, has found no container on this datanode that objects need.
		isUnneeded := !last.made.IsZero() && last.needed[n.ID] == 0
		hasDiedAlone := n.Health == fleet.Dead && !down[n.Domain]
		isReplaced := hasDiedAlone && isUnneeded
		leaves := n.State == ompb.Decommissioning || n.State == ompb.Decommissioned
		if !leaves && !isReplaced {
			list = append(list, fleet.Candidate{ID: n.ID, Domain: n.Domain})
		}
	}
	return list
}

// uploadPolicy returns how new objects of a bucket with the default redundancy are stored.
func (s *survey) uploadPolicy() fleet.Policy {
	usual := choice{replication: fleet.ReplicationName(s.cfg.Replication)}
	return fleet.Policy{
		Scheme:         usual.resolve(s.fallback, s.auto).scheme,
		Replicas:       s.view.Copies(s.cfg.Replication),
		MinReplicas:    1, // an outage that stops uploads is no reason to hold repairs back
		AcrossMachines: s.cfg.AcrossMachines,
	}
}

// surveySchemes finds out which schemes the permanent datanodes allow, and whether all buckets want the same one.
func (s *survey) surveySchemes(permanent []fleet.Candidate) {
	s.fallback, _ = ompb.SchemeName(cmp.Or(s.cfg.Scheme, ompb.SchemeNone)) // validated when om starts
	s.replicated = fleet.ReplicaTolerance(fleet.Domains(permanent))
	s.auto = fleet.AutoScheme(permanent)
	s.choices = s.wishes.choices()
	s.resolved = map[choice]wish{}
	for _, c := range s.choices {
		w := s.resolve(c) // also adds w to s.resolved
		s.common = w      // any wish will do, since common is used only if all are alike
	}
	for _, w := range s.resolved {
		s.schemesDiffer = s.schemesDiffer || !w.hasSameEffect(s.common)
	}
}

// machinesDown returns the machines that have several datanodes, all of them dead. The other machines can take over all
// shards of such a machine, but its outage is no reason to convert the whole store to a scheme for fewer machines.
func (s *survey) machinesDown() map[fleet.FailureDomain]bool {
	all := map[fleet.FailureDomain]int{}
	dead := map[fleet.FailureDomain]int{}
	for _, n := range s.datanodes {
		all[n.Domain]++
		if n.Health == fleet.Dead {
			dead[n.Domain]++
		}
	}
	down := map[fleet.FailureDomain]bool{}
	for machine, count := range dead {
		down[machine] = count > 1 && count == all[machine]
	}
	return down
}

// resolve returns the concrete scheme for the settings of a bucket, and caches the result in s.resolved.
func (s *survey) resolve(c choice) wish {
	w, known := s.resolved[c]
	if !known {
		w = c.resolve(s.fallback, s.auto)
		s.resolved[c] = w
	}
	return w
}

// goal returns how a container should be stored.
func (s *survey) goal(c *evaluation.Container) evaluation.Goal {
	// This age uses the clock, and not the earliest possible time, which lags for an hour after a machine was off. An
	// early conversion loses nothing, while a repair or the removal of a disk may be waiting for the conversion.
	age := s.at.Sub(time.Unix(0, c.Info.ModifiedNs))
	g := evaluation.Goal{
		Scheme:     c.Scheme(),
		Unreported: !s.ready,
		Converting: s.load.Converts(c.Info.Id),
		Young:      age < s.cfg.EncodeAfter && !c.Info.InBackup(),
	}
	var wanted []wish
	wanted, g.Unknown = s.wishesOf(c.Info)
	if len(wanted) > 0 { // otherwise none of the container's blocks belongs to a known bucket
		w := slices.MaxFunc(wanted, compareWishes) // the safest scheme that one of its buckets wants
		// A single replica may be what its writer has asked for. It gets more redundancy only if a bucket has
		// explicitly chosen a redundant scheme.
		if c.Factor > 1 || w.overridesSingleReplica() {
			scheme, dependsOnSpace := s.cluster.ChooseScheme(c, w.scheme, s.cfg.EncodeMinSize)
			g.Scheme = scheme
			g.Raise = w.overridesSingleReplica()
			// Free space changes without any change to the container, so such a result must not be cached.
			s.uncacheable = s.uncacheable || dependsOnSpace
		}
	}
	if g.Scheme != c.Scheme() {
		g.Fits = s.cluster.Fits(c, g.Scheme)
	}
	return g
}

// wishesOf returns the schemes that are wanted for a container, normally one for each bucket with blocks in it. unknown
// is true if those buckets have not been looked up yet.
func (s *survey) wishesOf(info *ompb.ContainerInfo) (list []wish, unknown bool) {
	switch {
	case info.FixedScheme: // of a storage class, whatever the buckets want
		return []wish{s.resolve(choice{info.Replication, info.Scheme})}, false
	case len(s.choices) == 0: // there are no buckets
		return nil, false
	case !s.schemesDiffer: // all buckets want the same
		return []wish{s.common}, false
	}
	buckets := s.wishes.bucketsOf(info.Id)
	for _, id := range buckets.ids {
		if c, exists := s.choices[id]; exists {
			list = append(list, s.resolve(c))
		}
	}
	return list, buckets.expires.IsZero() // only the result of a lookup has an expiry time
}
