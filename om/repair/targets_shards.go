package repair

import (
	"cmp"
	"maps"
	"slices"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// conversionShare is the share of the limit of running orders that conversions can use.
const conversionShare = 0.5

func isConversion(c *evaluation.Container, a evaluation.Action) bool {
	return a.Kind == evaluation.Encode || (a.Kind == evaluation.Copy && c.Info.Encoding != nil)
}

// convert plans the conversion of a container, unless its shards are being rebuilt.
func (p *plan) convert(c *evaluation.Container, actions []evaluation.Action) {
	actions = slices.DeleteFunc(slices.Clone(actions), func(a evaluation.Action) bool { return !isConversion(c, a) })
	switch {
	case len(actions) == 0 || len(p.rebuilds[c.Info.Id]) > 0:
	case actions[0].Kind == evaluation.Encode:
		p.encode(c, actions[0])
	default:
		p.decode(c, actions)
	}
}

// idle reports whether a node can begin a conversion. A node runs only one conversion at a time.
func (p *plan) idle(node string) bool {
	return p.unlimited || (!p.converting[node] && p.room(node, "", conversionShare))
}

// spare returns the bytes that a node can take and still accept new blocks.
func (s *survey) spare(n fleet.Candidate) uint64 {
	return n.Remaining - min(n.Remaining, fleet.LeastRoom(s.used[n.ID].Capacity, s.cfg.MinFree))
}

// roomy returns the nodes that will still have room for the given bytes after all running and planned orders.
func (p *plan) roomy(nodes []fleet.Candidate, bytes uint64) (list []fleet.Candidate) {
	for _, n := range nodes {
		if p.spare(n) >= max(p.incoming[n.ID]+bytes, 1) {
			n.Remaining -= p.incoming[n.ID]
			list = append(list, n)
		}
	}
	return list
}

// encode plans all shards that a conversion still needs, or none. Their failure domains must be as safe as the
// cluster allows.
func (p *plan) encode(c *evaluation.Container, a evaluation.Action) {
	scheme, nodes := ompb.SchemeOf(a.Encoding), slices.Clone(a.Nodes)
	var domains []fleet.FailureDomain
	for _, id := range nodes {
		if id != "" {
			domains = append(domains, p.datanodes[id].Domain)
		}
	}
	bytes := c.ShardBytes(scheme)
	candidates := slices.DeleteFunc(p.readyToConvert(c, scheme), func(n fleet.Candidate) bool {
		return slices.Contains(nodes, n.ID) || p.taken[replicaKey{c.Info.Id, n.ID}]
	})
	chosen := fleet.Spread(candidates, len(nodes)-len(domains), domains, scheme.Parity, p.intn)
	if !p.layout(scheme).allows(append(domains, fleet.Domains(chosen)...), scheme) {
		return
	}
	var steps []*step
	for i, id := range nodes {
		s := &step{Action: evaluation.Action{Kind: evaluation.Rebuild, Node: id, Encoding: a.Encoding, Shard: i},
			container: c.Info.Id, converts: true}
		if id == "" { // only data shards are read, so no node should always get parity
			j := p.intn(len(chosen))
			s.Node, s.bytes = chosen[j].ID, bytes
			chosen = slices.Delete(chosen, j, j+1)
		}
		done := func(sh evaluation.Shard) bool { return sh.Node.ID == id && sh.ID() == s.subject().id && sh.Done() }
		if slices.ContainsFunc(c.Strays, done) {
			continue
		}
		if !p.idle(s.Node) || p.taken[s.replica()] {
			return
		}
		s.sources, steps = p.sources(*c, s.Action), append(steps, s)
	}
	for _, s := range steps {
		p.add(s)
	}
}

// decode plans all copies that bring an encoded container back to replicas, or none. Many conversions that each lack
// one copy could not finish, and would only fill the disks.
func (p *plan) decode(c *evaluation.Container, copies []evaluation.Action) {
	bytes := c.ShardBytes(ompb.Scheme{})
	candidates := slices.DeleteFunc(p.readyToConvert(c, ompb.Scheme{}),
		func(n fleet.Candidate) bool { return !p.free(*c, n.ID) })
	var domains []fleet.FailureDomain
	for _, r := range c.Replicas {
		if r.Node.Health != fleet.Dead && r.Node.State == ompb.InService {
			domains = append(domains, r.Node.Domain)
		}
	}
	chosen := fleet.Choose(candidates, len(copies), domains, p.intn)
	for i := range copies {
		if copies[i].Node == "" && len(chosen) > 0 {
			copies[i].Node, chosen = chosen[0].ID, chosen[1:]
		}
		if copies[i].Node == "" || !p.idle(copies[i].Node) {
			return
		}
	}
	for _, a := range copies {
		p.add(&step{Action: a, container: c.Info.Id, sources: p.sources(*c, a), bytes: bytes, converts: true})
	}
}

// rebuild plans to write a shard again. If no other node can take it, its own node is tried once more.
func (p *plan) rebuild(c *evaluation.Container, a evaluation.Action) {
	if a.Safer {
		a.Shard = p.crowded(c)
		a.Replaces = c.Info.Nodes[a.Shard]
	}
	if a.Node == "" {
		a.Node = p.shardTarget(c, a)
	}
	if own := c.Shards[a.Shard]; a.Node == "" && !own.Sound() && own.TakesShard() {
		a.Node, a.Replaces = own.Node.ID, ""
	}
	if a.Node != "" {
		p.writeShard(c, a, false)
	}
}

// writeShard adds a Rebuild if it is within the limits.
func (p *plan) writeShard(c *evaluation.Container, a evaluation.Action, balance bool) *step {
	a.Encoding = c.Info.Encoding
	return p.reconcile(
		&step{Action: a, container: c.Info.Id, sources: p.sources(*c, a), bytes: c.RebuildBytes(), balance: balance})
}

// spares returns the nodes that can take a shard of the container now. If no node has enough room, a lost shard may go
// to a node that has nearly enough, because the replacement for a full disk must be able to take all its shards.
func (p *plan) spares(c *evaluation.Container, lost bool) []fleet.Candidate {
	unfit := func(n fleet.Candidate) bool {
		return slices.Contains(c.Info.Nodes, n.ID) || p.taken[replicaKey{c.Info.Id, n.ID}] || !p.room(n.ID, "", 1)
	}
	if list := slices.DeleteFunc(p.roomy(p.targets, c.RebuildBytes()), unfit); len(list) > 0 || !lost {
		return list
	}
	return slices.DeleteFunc(slices.Clone(p.targets), func(n fleet.Candidate) bool {
		return unfit(n) || !p.nearlyFits(n, p.incoming[n.ID]+c.RebuildBytes())
	})
}

// nearlyFits reports whether a node has room for a rebuild, counting the part of its reserve that rebuilds may use.
func (s *survey) nearlyFits(n fleet.Candidate, bytes uint64) bool {
	return n.Remaining+min(s.cfg.MinFree, s.used[n.ID].Capacity/50) >= bytes
}

// shardTarget chooses the safest node for a shard, "" if there is none.
func (p *plan) shardTarget(c *evaluation.Container, a evaluation.Action) string {
	others := c.DomainsWithout(a.Replaces)
	for _, s := range p.rebuilds[c.Info.Id] {
		if s.Replaces != "" {
			others = append(others, p.datanodes[s.Node].Domain)
		}
	}
	barred := p.barredMachines(c, a.Replaces)
	spares := slices.DeleteFunc(p.spares(c, !c.Shards[a.Shard].Sound()), func(n fleet.Candidate) bool {
		return slices.Contains(barred, n.Domain) || p.takesNeededRoom(c, a, n.ID, c.RebuildBytes())
	})
	chosen := fleet.Spread(spares, 1, others, c.Scheme().Parity, p.intn)
	if len(chosen) == 0 ||
		(a.Safer && c.Exposure(append(others, chosen[0].Domain)) >= c.Exposure(c.DomainsWithout(""))) {
		return ""
	}
	return chosen[0].ID
}

// crowded returns the shard whose move to a spare node makes the container safest.
func (p *plan) crowded(c *evaluation.Container) int {
	spares, exposures := p.spares(c, false), make([]int, len(c.Shards))
	for i, id := range c.Info.Nodes {
		others := c.DomainsWithout(id)
		to := fleet.Spread(spares, 1, others, c.Scheme().Parity, p.intn)
		exposures[i] = c.Exposure(append(others, fleet.Domains(to)...))
	}
	return slices.Index(exposures, slices.Min(exposures))
}

// filled returns the nodes of a Switch with each "" replaced by a registered node, or nil if there are too few nodes.
// It prefers nodes that can rebuild the shard. Any other node is later replaced like a failed member.
func (p *plan) filled(nodes []string) []string {
	if !slices.Contains(nodes, "") {
		return nodes
	}
	rank := func(id string) int {
		if slices.ContainsFunc(p.targets, func(n fleet.Candidate) bool { return n.ID == id }) {
			return 0
		}
		return 1
	}
	others := slices.SortedFunc(maps.Keys(p.datanodes), func(a, b string) int {
		return cmp.Or(rank(a)-rank(b), cmp.Compare(a, b))
	})
	others = slices.DeleteFunc(others, func(id string) bool { return slices.Contains(nodes, id) })
	nodes = slices.Clone(nodes)
	for i, id := range nodes {
		if id == "" && len(others) == 0 {
			return nil
		}
		if id == "" {
			nodes[i], others = others[0], others[1:]
		}
	}
	return nodes
}
