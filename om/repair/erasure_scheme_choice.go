package repair

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// schemes is the part of a survey that says which schemes the buckets want and which the cluster can provide.
type schemes struct {
	// cluster lists the permanent datanodes regardless of health, so that an outage does not change any scheme. A dead
	// datanode counts until it has been replaced in all non-empty containers, or while its whole machine is down.
	cluster    []fleet.Candidate
	replicated fleet.Tolerance // of three replicas in the cluster
	layouts    map[ompb.Scheme]layout

	fallback string // the default of the cluster
	auto     ompb.Scheme
	choices  map[uint64]choice // by bucket
	resolved map[choice]wish
	// mixed is true if buckets want different schemes, so that a container's goal depends on which buckets own its
	// blocks. Otherwise common is the wish of all buckets.
	mixed  bool
	common wish
}

// layout says how the shards of a scheme can be placed now.
type layout struct {
	exposure  int             // the lowest exposure that a placement can achieve
	tolerance fleet.Tolerance // required of new shards; the highest that the cluster allows
	room      uint64          // the size of the largest shard that fits; 0 if the shards cannot be placed
}

func (s *survey) surveySchemes() {
	last, down := s.last.Load(), s.machinesDown()
	for _, registered := range s.nodes.All() {
		n := s.datanode(registered.Node.Id)
		replaced := n.Health == fleet.Dead && !last.made.IsZero() && last.needed[n.ID] == 0 && !down[n.Domain]
		if n.State != ompb.Decommissioning && n.State != ompb.Decommissioned && !replaced {
			s.cluster = append(s.cluster, fleet.Candidate{ID: n.ID, Domain: n.Domain})
		}
	}
	s.fallback, _ = ompb.SchemeName(cmp.Or(s.cfg.Scheme, ompb.SchemeNone)) // validated when om starts
	s.replicated, s.auto = fleet.ReplicaTolerance(fleet.Domains(s.cluster)), fleet.AutoScheme(s.cluster)
	s.choices, s.resolved, s.layouts = s.wishes.choices(), map[choice]wish{}, map[ompb.Scheme]layout{}
	for _, c := range s.choices {
		s.common = s.resolve(c)
	}
	for _, w := range s.resolved {
		s.mixed = s.mixed || w.scheme != s.common.scheme || w.raises() != s.common.raises()
	}
}

// machinesDown returns the machines that have several datanodes, all of them dead. The other machines can take over all
// shards of such a machine, but its outage is no reason to convert the whole store to a scheme for fewer machines.
func (s *survey) machinesDown() map[fleet.FailureDomain]bool {
	all, dead := map[fleet.FailureDomain]int{}, map[fleet.FailureDomain]int{}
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

func (s *survey) resolve(c choice) wish {
	w, known := s.resolved[c]
	if !known {
		w = c.resolve(s.fallback, s.auto)
		s.resolved[c] = w
	}
	return w
}

// layout returns the layout of a scheme.
func (s *survey) layout(scheme ompb.Scheme) layout {
	l, known := s.layouts[scheme]
	if known {
		return l
	}
	l.exposure = fleet.ShardExposure(fleet.BestDomains(s.targets, scheme), scheme.Parity)
	l.tolerance = fleet.ToleranceOf(fleet.BestDomains(s.cluster, scheme), scheme.Parity)
	if scheme.Shards() == 0 {
		l.room = s.roomOn(s.targets, func(nodes []fleet.Candidate) bool { return len(nodes) >= s.view.Copies(3) })
	} else {
		l.room = s.roomOn(s.targets, func(nodes []fleet.Candidate) bool {
			return l.allows(fleet.BestDomains(nodes, scheme), scheme)
		})
	}
	s.layouts[scheme] = l
	return l
}

// allows reports whether new shards may be in these failure domains.
func (l layout) allows(domains []fleet.FailureDomain, scheme ompb.Scheme) bool {
	return len(domains) == scheme.Shards() && fleet.ToleranceOf(domains, scheme.Parity).Covers(l.tolerance)
}

// roomOn returns the largest size in bytes for which the nodes with that much spare room satisfy enough, or 0.
func (s *survey) roomOn(nodes []fleet.Candidate, enough func([]fleet.Candidate) bool) uint64 {
	sorted := slices.SortedFunc(slices.Values(nodes), func(a, b fleet.Candidate) int {
		return cmp.Compare(s.spare(b), s.spare(a))
	})
	last := sort.Search(len(sorted), func(i int) bool { return enough(sorted[:i+1]) })
	if last == len(sorted) {
		return 0
	}
	return s.spare(sorted[last])
}

// goal returns how a container should be stored.
func (s *survey) goal(c *evaluation.Container) evaluation.Goal {
	g := evaluation.Goal{
		Scheme: c.Scheme(), Unreported: !s.ready, Converting: s.conversions[c.Info.Id],
		Young: s.earliest.Sub(time.Unix(0, c.Info.ModifiedNs)) < s.cfg.EncodeAfter && !c.Info.InBackup(),
	}
	var list []wish
	list, g.Unknown = s.wishesOf(c.Info)
	if len(list) > 0 { // otherwise none of the container's blocks belongs to a known bucket
		if w := slices.MaxFunc(list, compareWishes); c.Factor > 1 || w.raises() {
			g.Scheme, g.Raise = s.worthwhile(c, w.scheme, g.Converting), w.raises()
		}
	}
	if g.Scheme != c.Scheme() {
		g.Fits = s.fits(c, g.Scheme)
	}
	return g
}

// spareFactor is the headroom needed to widen a container's stripes, as a multiple of the size of the new shards.
const spareFactor = 4

// worthwhile returns the scheme that a container should get, given the scheme that its buckets want. A container of
// small blocks keeps full copies. So does a container with little data, unless copies are less safe than the wanted
// scheme. Narrower stripes with the same parity are just as safe, so they are widened only if there is room to spare.
func (s *survey) worthwhile(c *evaluation.Container, wanted ompb.Scheme, converting bool) ompb.Scheme {
	has := c.Scheme()
	bytes, blocks := c.Size()
	little := blocks > 0 && bytes < s.cfg.EncodeMinSize
	if has.Data <= 1 && blocks > 0 && bytes/blocks <= ompb.SmallBlock+1<<10 { // a piece is a little longer
		wanted = wanted.Copies()
	}
	widens := has.Parity == wanted.Parity && has.Data < wanted.Data && !converting && !c.Begun(wanted)
	s.unsteady = s.unsteady || (widens && !little)
	if (little && has.Shards() == 0 && wanted.Parity <= 2) ||
		(widens && (little || s.layout(wanted).room < spareFactor*c.ShardBytes(wanted))) {
		return has
	}
	return wanted
}

// wishesOf returns the wishes that apply to a container. unknown is true if its buckets have not been looked up yet.
func (s *survey) wishesOf(info *ompb.ContainerInfo) (list []wish, unknown bool) {
	switch {
	case info.FixedScheme:
		return []wish{s.resolve(choice{info.Replication, info.Scheme})}, false
	case len(s.choices) == 0:
		return nil, false
	case !s.mixed:
		return []wish{s.common}, false
	}
	buckets := s.wishes.bucketsOf(info.Id)
	for _, id := range buckets.ids {
		if c, exists := s.choices[id]; exists {
			list = append(list, s.resolve(c))
		}
	}
	return list, buckets.expires.IsZero()
}
