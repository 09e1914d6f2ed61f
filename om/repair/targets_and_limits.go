package repair

import (
	"math"
	"slices"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// checkShare is the share of the limit of running orders that checks can use.
const checkShare = 0.25

// step is one thing to do: an order to a datanode, or a change of the metadata. Manager.carryOut does it.
type step struct {
	evaluation.Action // with Node filled in; for Adopt, Node takes the place of Replaces
	container         uint64
	sources           []source // Copy, Repair, Rebuild: to read from, the best first
	bytes             uint64   // Copy, Rebuild: estimated
	locals            []uint64 // Repair: of these blocks only
	check             *check   // Repair: the check that it belongs to, or nil
	balance           bool     // the balancer has planned the step
	converts          bool     // Copy, Rebuild: the step is part of a conversion to another scheme
	fences            bool     // Copy, Rebuild: the container has to be fenced first
	before            []string // Switch: the members until now
}

// source is a replica or a shard to read from.
type source struct {
	*commonpb.Node
	shard dnpb.Shard
}

// replica returns the key of the step's order. A node has one order for a container at a time.
func (s *step) replica() replicaKey { return replicaKey{s.container, s.Node} }

func (s *step) subject() heldKey { return subjectOf(s.container, s.Action) }

// source returns the id of the first source, or "".
func (s *step) source() string {
	if len(s.sources) == 0 {
		return ""
	}
	return s.sources[0].Id
}

// isHeavy reports whether the step moves many bytes and counts towards the limits.
func (s *step) isHeavy() bool {
	return s.adds() || s.Kind == evaluation.Repair
}

// adds reports whether the step writes a replica or a shard, which a later round handles in Manager.arrivals.
func (s *step) adds() bool { return s.Kind == evaluation.Copy || s.Kind == evaluation.Rebuild }

// load holds the running and the planned orders.
type load struct {
	taken    map[replicaKey]bool // replicas with an order, or that have to wait after a failure
	to, from map[string]int      // orders that move many bytes, by node
	busy     map[uint64]bool     // containers with an order, or with a failure that is remembered
	heavy    int
	arriving map[uint64]int // copies by container
	moves    []*step        // the balancer's steps

	rebuilds    map[uint64][]*step // by container
	converting  map[string]bool    // nodes that carry out a conversion
	conversions map[uint64]bool    // containers that are being converted
	incoming    map[string]uint64  // bytes that orders are going to write, by node
}

func newLoad() *load {
	return &load{
		taken: map[replicaKey]bool{}, to: map[string]int{}, from: map[string]int{}, arriving: map[uint64]int{},
		rebuilds: map[uint64][]*step{}, converting: map[string]bool{}, incoming: map[string]uint64{},
		conversions: map[uint64]bool{}, busy: map[uint64]bool{},
	}
}

func (l *load) add(s *step) {
	l.taken[s.replica()], l.busy[s.container] = true, true
	if s.converts {
		l.converting[s.Node], l.conversions[s.container] = true, true
	}
	if s.adds() {
		l.incoming[s.Node] += s.bytes
	}
	if s.Kind == evaluation.Rebuild && !s.converts {
		l.rebuilds[s.container] = append(l.rebuilds[s.container], s)
	}
	if s.isHeavy() {
		l.heavy++
		l.to[s.Node]++
		l.from[s.source()]++
	}
	if s.Kind == evaluation.Copy {
		l.arriving[s.container]++
	}
	if s.balance {
		l.moves = append(l.moves, s)
	}
}

// plan is what a round is going to do. Making a plan changes nothing, so a dry run can show it. Planned steps count
// towards the limits like running orders.
type plan struct {
	*survey
	*assessment
	unlimited bool // all steps that are necessary now, not only those within the limits
	steps     []*step
	checks    []checking
	useless   map[replicaKey]bool // replicas whose bad blocks lead to no step; true if the replica is a member
	freeing   map[string]bool     // see nodesFreeingSpace
	bal       *balancer           // the running one, or nil
	balanced  outcome             // for bal
}

// checking holds the steps of one check.
type checking struct {
	container uint64
	check     *check
	steps     []*step
	more      bool // other replicas have to wait
}

// plan returns the steps that follow from an assessment. bal is the running balancer, or nil.
func (s *survey) plan(a *assessment, bal *balancer, unlimited bool) (*plan, error) {
	p := &plan{survey: s, assessment: a, unlimited: unlimited, bal: bal, useless: map[replicaKey]bool{}}
	if err := p.replaceBlocks(); err != nil {
		return nil, err
	}
	// Containers that can lose the fewest members come first.
	slices.SortStableFunc(a.work, func(x, y finding) int { return x.verdict.Spare - y.verdict.Spare })
	for _, f := range a.work {
		for _, action := range f.verdict.Actions {
			yields := f.check && action.Kind == evaluation.Repair && p.awaitsBackup(f.container, action.Node) &&
				slices.Contains(f.container.Info.Nodes, action.Node)
			if !yields && !isConversion(&f.container, action) {
				p.act(f.container, action)
			}
		}
		if c := s.damage.check(f.container.Info.Id); f.check && c != nil {
			p.check(f.container, c)
		}
	}
	p.freeing = nodesFreeingSpace(a.work)
	for _, f := range a.work { // after all repairs, which are more urgent
		p.convert(&f.container, f.verdict.Actions)
	}
	if bal != nil {
		p.balance(bal)
	}
	return p, nil
}

func (p *plan) add(s *step) *step {
	p.steps = append(p.steps, s)
	p.load.add(s)
	return s
}

// act plans an action that a container needs.
func (p *plan) act(c evaluation.Container, a evaluation.Action) {
	s := &step{Action: a, container: c.Info.Id}
	switch a.Kind {
	case evaluation.Copy:
		if p.copy(c, a, false) == nil && a.Node == "" {
			p.repairAgain(c, a.Replaces)
		}
		return
	case evaluation.Repair:
		p.repair(c, a.Node, nil)
		return
	case evaluation.Adopt:
		s.Node, s.Replaces = p.target(c, a, 0), a.Node
		if s.Node == "" {
			return
		}
	case evaluation.Rebuild:
		p.rebuild(&c, a)
		return
	case evaluation.Switch:
		s.Nodes, s.before = p.filled(a.Nodes), c.Info.Nodes
		if s.Nodes == nil {
			return
		}
	case evaluation.Delete, evaluation.Discard:
		// Wait before deleting, because clients may still be reading the replica. Also, a member may only seem to be
		// alive: if its disks have moved to a new node, this surplus replica is really the member's replica.
		if p.taken[s.replica()] ||
			p.at.Sub(p.surplus[s.subject()]) < max(p.cfg.DeleteGrace, p.cfg.StaleAfter) {
			return
		}
	}
	p.add(s)
}

// copy plans a further replica. It returns nil if no node can take it now.
func (p *plan) copy(c evaluation.Container, a evaluation.Action, balance bool) *step {
	bytes, _ := p.view.Usage(c.Info.Id, c.Info.Nodes)
	if a.Node == "" {
		if a.Node = p.target(c, a, bytes); a.Node == "" {
			return nil // the report shows it as under-replicated
		}
	}
	s := &step{Action: a, container: c.Info.Id, sources: p.sources(c, a), bytes: bytes, balance: balance}
	if len(s.sources) == 0 && !holds(c, a.Node) {
		return nil
	}
	return p.reconcile(s)
}

// repairAgain plans another repair of a member whose repairs have failed, because no other node can replace it.
func (p *plan) repairAgain(c evaluation.Container, node string) {
	failed := slices.ContainsFunc(c.Replicas, func(r evaluation.Replica) bool {
		return r.Node.ID == node && r.RepairFailed && r.Node.Health == fleet.Healthy && r.Node.State == ompb.InService
	})
	if failed && len(p.sources(c, repairOf(c, node))) > 0 {
		p.repair(c, node, nil)
	}
}

// repair plans the comparison of a replica, or of some blocks of it, with om's list, and the
// replacement of blocks that are missing or damaged.
func (p *plan) repair(c evaluation.Container, node string, locals []uint64) *step {
	a := repairOf(c, node)
	return p.reconcile(&step{Action: a, container: c.Info.Id, sources: p.sources(c, a), locals: locals})
}

// repairOf returns the repair of a member's replica or shard.
func repairOf(c evaluation.Container, node string) evaluation.Action {
	a := evaluation.Action{Kind: evaluation.Repair, Node: node}
	if c.Info.Encoding != nil {
		a.Encoding, a.Shard = c.Info.Encoding, slices.Index(c.Info.Nodes, node)
	}
	return a
}

// reconcile adds a step if it is within the limits and the replica has no other order. Repairs of single
// blocks have no limits, because they move few bytes.
func (p *plan) reconcile(s *step) *step {
	if p.taken[s.replica()] || (s.locals == nil && !p.room(s.Node, s.source(), 1)) {
		return nil
	}
	return p.add(s)
}

// room reports whether the limits allow one more order that copies from source to target. If source is "",
// no source limit applies. share is the fraction of the cluster-wide limit that this kind of order may use.
func (p *plan) room(target, source string, share float64) bool {
	limit := p.cfg.Limit
	total := max(1, int(math.Ceil(p.cfg.InflightFactor*float64(limit*len(p.targets))*share)))
	return p.unlimited || (p.to[target] < limit && (source == "" || p.from[source] < limit) && p.heavy < total)
}

// target chooses a node for a new replica, "" if there is none. The node has no replica, no recent failure and enough
// space, and is in the safest failure domain relative to the other replicas.
func (p *plan) target(c evaluation.Container, a evaluation.Action, bytes uint64) string {
	others, barred := c.DomainsWithout(a.Replaces), p.barredMachines(&c, a.Replaces)
	var candidates []fleet.Candidate
	for _, n := range p.targets {
		if p.spare(n) >= max(bytes, 1) && p.free(c, n.ID) && p.room(n.ID, "", 1) &&
			!slices.Contains(barred, n.Domain) && (!a.Safer || fleet.Safer(others, n.Domain)) &&
			!p.takesNeededRoom(&c, a, n.ID, bytes) {
			candidates = append(candidates, n)
		}
	}
	chosen := fleet.Choose(candidates, 1, others, p.intn)
	if len(chosen) == 0 {
		return ""
	}
	return chosen[0].ID
}

// free reports whether the node has no replica of the container, and no order or recent failure.
func (p *plan) free(c evaluation.Container, node string) bool {
	return !p.taken[replicaKey{c.Info.Id, node}] &&
		!slices.ContainsFunc(c.Replicas, func(x evaluation.Replica) bool { return x.Node.ID == node })
}

// holds reports whether the node has a replica. If the node has returned under a new id, its replica may be the only
// one. That replica needs no source, and is only compared with om's list.
func holds(c evaluation.Container, node string) bool {
	return slices.ContainsFunc(c.Replicas, func(x evaluation.Replica) bool {
		return x.Node.ID == node && x.Report != nil
	})
}

// sources returns the replicas and shards that an action can read from, best first: healthy nodes before
// stale ones, undamaged logs before damaged ones, then the node with the fewest copies under way.
func (p *plan) sources(c evaluation.Container, a evaluation.Action) (list []source) {
	all := slices.Concat(c.Shards, c.Strays)
	for _, x := range c.Replicas {
		all = append(all, evaluation.Shard{Replica: x})
	}
	slices.SortStableFunc(all, func(a, b evaluation.Shard) int { return p.rank(a.Replica) - p.rank(b.Replica) })
	for _, x := range all {
		id, n := x.ID(), p.nodes.Get(x.Node.ID)
		switch {
		case x.Report == nil || x.Node.Health == fleet.Dead || n == nil:
		case !c.Info.Fenced && handedOver(c, x): // before the fence, an order fails unless every source answers
		case x.Node.ID == a.Node && id == fleet.IDOf(a.Encoding, a.Shard):
		default:
			list = append(list, source{n.Node, id})
		}
	}
	return list
}

// handedOver reports whether a shard is on a decommissioned node, which may be switched off at any time, and a member
// has a sound copy of that shard.
func handedOver(c evaluation.Container, old evaluation.Shard) bool {
	return old.Node.State == ompb.Decommissioned && slices.ContainsFunc(c.Shards, func(sh evaluation.Shard) bool {
		return sh.ID() == old.ID() && sh.Node.ID != old.Node.ID && sh.Sound()
	})
}

func (p *plan) rank(x evaluation.Replica) int {
	n := min(p.from[x.Node.ID], 1000)
	if x.Report.GetState() != dnpb.ContainerState_CLOSED {
		n += 2000
	}
	if x.Report.GetState() == dnpb.ContainerState_UNHEALTHY {
		n += 4000
	}
	if x.Node.Health != fleet.Healthy {
		n += 8000
	}
	if x.Node.ID == ompb.BackupNode {
		n += 16000
	}
	return n
}

// replaceBlocks plans repairs of bad blocks, one step per replica. These repairs are planned before all other work.
func (p *plan) replaceBlocks() error {
	bad := p.damage.noted()
	for _, at := range inOrder(bad) {
		if p.taken[at] {
			continue
		}
		c, known, err := p.find(at.container)
		if err != nil {
			return err
		}
		member := known && slices.Contains(c.Info.Nodes, at.node)
		if member && p.view.Health(at.node) == fleet.Dead {
			continue // it may come back; if not, it is replaced
		}
		if member && p.awaitsBackup(c, at.node) {
			continue
		}
		// Without sources the datanode only verifies the blocks and reports those that are lost. A
		// damaged replica is rewritten as a whole, which the evaluation orders.
		if !member || p.beyondRepair(c, at.node) {
			p.useless[at] = member
			continue
		}
		p.repair(c, at.node, bad[at][:min(len(bad[at]), maxBadOrdered)])
	}
	return nil
}

// awaitsBackup reports whether a member's other repairs must let a check that reads from the backup go first. They all
// share one retry delay, so the failing repair of a lost block would starve the only step that can restore the block.
func (p *plan) awaitsBackup(c evaluation.Container, node string) bool {
	k := p.damage.check(c.Info.Id)
	return k != nil && k.backup != nil && !k.ordered[node] && c.Info.State >= dnpb.ContainerState_CLOSED
}

func (p *plan) beyondRepair(c evaluation.Container, node string) bool {
	a := repairOf(c, node)
	report, _ := p.view.Report(node, c.Info.Id, subjectOf(c.Info.Id, a).id)
	return len(p.sources(c, a)) < max(c.Scheme().Data, 1) &&
		(report.GetState() == dnpb.ContainerState_UNHEALTHY || (report == nil && c.Info.Encoding != nil))
}

// check plans the comparison of every member with om's list, as far as the limits allow. A single
// replica is compared too, to remove blocks that were never committed.
func (p *plan) check(c evaluation.Container, running *check) {
	now, share := checking{container: c.Info.Id, check: running}, checkShare
	if running.urgent {
		share = 1
	}
	for _, x := range c.Members() {
		if running.ordered[x.Node.ID] || x.Node.Health == fleet.Dead {
			continue
		}
		var s *step
		if !x.Busy && p.room(x.Node.ID, "", share) {
			s = p.repair(c, x.Node.ID, nil)
		}
		if s == nil {
			now.more = true
			continue
		}
		s.check = running
		if running.backup != nil {
			s.sources = append(s.sources, source{Node: running.backup})
		}
		now.steps = append(now.steps, s)
	}
	if running.backup != nil && !p.fetchAgain(c, running) {
		now.more = true
	}
	p.checks = append(p.checks, now)
}

// fetchAgain plans to read a container from the backup, because its datanodes have died. It returns false if that has
// to wait for other orders.
//
// Invariant: the container is fenced before the first order. Otherwise a writer could commit a block that only the dead
// datanodes have after the new members were found complete, and the block would be deleted when those datanodes return.
func (p *plan) fetchAgain(c evaluation.Container, running *check) bool {
	neverFenced := c.Info.Preserved && !c.Info.Fenced
	if neverFenced || c.Arriving > 0 || evaluation.Evaluate(c).Health != evaluation.Missing {
		return true
	}
	first := len(p.steps)
	for i, shard := range c.Shards {
		if shard.Node.Health == fleet.Dead && !slices.Contains(c.Rebuilding, i) {
			p.rebuild(&c, evaluation.Action{Kind: evaluation.Rebuild, Encoding: c.Info.Encoding, Shard: i,
				Replaces: shard.Node.ID})
		}
	}
	alive := func(r evaluation.Replica) bool { return r.Node.Health != fleet.Dead }
	if c.Info.Encoding == nil && !slices.ContainsFunc(c.Members(), alive) {
		a := evaluation.Action{Kind: evaluation.Copy} // the dead members stay, because the backup may lack blocks
		if a.Node = p.target(c, a, c.Info.UsedBytes); a.Node != "" {
			p.reconcile(&step{Action: a, container: c.Info.Id, bytes: c.Info.UsedBytes})
		}
	}
	limited := slices.ContainsFunc(p.targets, func(n fleet.Candidate) bool { return !p.room(n.ID, "", 1) })
	for i, s := range p.steps[first:] {
		s.fences = i == 0 && !c.Info.Fenced // if this step fails, carryOut skips the others
		s.check, s.sources = running, append(s.sources, source{Node: running.backup})
	}
	return !limited
}
