// Orders that give a container another scheme.

package planner

import (
	"cmp"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// conversionShare is the share of the limits on orders that conversions can use. The rest stays free for repairs.
const conversionShare = 0.5

func isConversion(c *evaluation.Container, a evaluation.Action) bool {
	decodes := a.Kind == evaluation.Copy && c.Info.Encoding != nil
	return a.Kind == evaluation.Encode || decodes
}

// convert plans all replicas or shards that the conversion of a container still needs, or none. Otherwise many
// conversions could each lack one target, never finish, and only fill the disks.
func (p *plan) convert(c *evaluation.Container, actions []evaluation.Action) {
	actions = slices.DeleteFunc(slices.Clone(actions), func(a evaluation.Action) bool { return !isConversion(c, a) })
	if len(actions) == 0 || len(p.load.rebuilds[c.Info.Id]) > 0 {
		return
	}
	to := ompb.SchemeOf(actions[0].Encoding)
	why := p.load.needOf(c)
	work := func(f Forecast) diskspace.Work { return f.conversionWork(why, c, to, p.Replicas) }
	stop := work(p.Forecast).StopsAt()
	if p.isTrial {
		stop = overdrawn // the trial passes all levels, to find out how much space is missing
	}
	// First only datanodes with much free space are tried, and then fuller ones, as far as this work may fill them.
	for level := diskspace.BackfillFull; level <= stop; level++ {
		targets := p.conversionTargets(c, to, level, why)
		var steps []*Step
		if to.Shards() > 0 {
			steps = p.encode(c, actions[0], targets) // one action stands for all shards
		} else {
			steps = p.decode(c, actions, targets)
		}
		if steps == nil {
			continue // too few datanodes have space at this level
		}
		if slices.ContainsFunc(steps, func(s *Step) bool { return !p.mayConvert(s.Node, s.Container) }) {
			return // a target is busy, so the whole conversion waits
		}
		for _, s := range steps {
			s.Sources = p.sources(c, s.Action)
			p.noteWrite(s, why, work)
			p.add(s)
		}
		return
	}
}

// mayConvert reports whether a datanode can begin its part of a conversion. A datanode runs one conversion at a time.
func (p *plan) mayConvert(node string, container uint64) bool {
	isIdle := !p.load.converting[node] && p.withinLimits(node, "", conversionShare)
	isAllowed := p.Unlimited || isIdle
	return isAllowed && !p.load.IsTaken(container, node)
}

// conversionTargets returns the datanodes that can take a shard or replica of a container in the scheme to, without
// getting fuller than level. Those that can begin now come first, and among equals the emptiest ones.
func (p *plan) conversionTargets(c *evaluation.Container, to ompb.Scheme, level diskspace.Level,
	why need) []fleet.Candidate {
	nodes := slices.DeleteFunc(p.working(), func(n Datanode) bool {
		levelAfter := p.levelFor(n, c.ShardBytes(to))
		lacksSpace := levelAfter > level || p.awaitsDeletions(n, levelAfter, why)
		// A datanode gets only one order for a container at a time.
		return lacksSpace || p.load.IsTaken(c.Info.Id, n.ID)
	})
	waits := func(n Datanode) int { return oneIf(!p.mayConvert(n.ID, c.Info.Id)) }
	slices.SortStableFunc(nodes, func(a, b Datanode) int {
		readyFirst := waits(a) - waits(b)
		emptiestFirst := cmp.Compare(p.available(b, diskspace.Full), p.available(a, diskspace.Full))
		return cmp.Or(readyFirst, emptiestFirst)
	})
	return candidates(nodes)
}

// encode returns the steps that write the missing shards of an Encode. It returns nil unless their failure domains are
// as safe as the cluster allows.
func (p *plan) encode(c *evaluation.Container, a evaluation.Action, targets []fleet.Candidate) (steps []*Step) {
	scheme := ompb.SchemeOf(a.Encoding)
	var domains []fleet.FailureDomain
	// a.Nodes names the holders of the shards that an earlier attempt has begun, and has "" for the others.
	for _, id := range a.Nodes {
		if id != "" {
			domains = append(domains, p.Datanodes[id].Domain)
		}
	}
	targets = slices.DeleteFunc(targets, func(n fleet.Candidate) bool { return slices.Contains(a.Nodes, n.ID) })
	// One datanode is chosen for each "". The choice is not random, so that the plan is reproducible.
	chosen := fleet.Spread(targets, len(a.Nodes)-len(domains), domains, scheme.Parity, pickFirst)
	if !p.layout(scheme).allows(append(domains, fleet.Domains(chosen)...)) {
		return nil
	}
	// Only data shards are read. Each container begins at another datanode, so that all datanodes get some of them.
	next := int(c.Info.Id % uint64(max(len(chosen), 1)))
	for i, id := range a.Nodes {
		isDone := func(sh evaluation.Shard) bool {
			isThisShard := sh.Node.ID == id && sh.ID() == fleet.IDOf(a.Encoding, i)
			return isThisShard && sh.Done()
		}
		if slices.ContainsFunc(c.Strays, isDone) {
			continue
		}
		shard := evaluation.Action{Kind: evaluation.Rebuild, Node: id, Encoding: a.Encoding, Shard: i}
		s := &Step{Action: shard, Container: c.Info.Id, Converts: true}
		if id == "" {
			s.Node = chosen[next%len(chosen)].ID
			s.Bytes = c.ShardBytes(scheme)
			next++
		}
		steps = append(steps, s)
	}
	return steps
}

// decode returns the steps for the copies that bring an encoded container back to replicas, or nil if there are too few
// targets.
func (p *plan) decode(c *evaluation.Container, copies []evaluation.Action, targets []fleet.Candidate) (steps []*Step) {
	var domains []fleet.FailureDomain
	for _, r := range c.Replicas {
		if r.Node.Health != fleet.Dead && r.Node.State == ompb.InService {
			domains = append(domains, r.Node.Domain)
		}
	}
	targets = slices.DeleteFunc(targets, func(n fleet.Candidate) bool { return hasReplica(c, n.ID) })
	// The choice is not random, so that the plan is reproducible.
	chosen := fleet.Choose(targets, len(copies), domains, pickFirst)
	// A copy that names no node yet gets the next of the chosen ones.
	for _, a := range copies {
		if a.Node == "" && len(chosen) == 0 {
			return nil
		}
		if a.Node == "" {
			a.Node = chosen[0].ID
			chosen = chosen[1:]
		}
		bytes := c.ShardBytes(ompb.Scheme{}) // of a whole replica
		steps = append(steps, &Step{Action: a, Container: c.Info.Id, Bytes: bytes, Converts: true})
	}
	return steps
}
