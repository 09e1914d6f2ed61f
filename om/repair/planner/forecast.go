// Repairs that cannot be finished must not take the last space of the disks, because that would end uploads and gain
// little. Repairs that can be finished should be, however full the disks are: the replacement of a full disk is the
// usual case. So the planner first tries all repairs together, on paper.

package planner

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/diskspace"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Forecast says whether all repairs and removals together fit on the disks.
type Forecast struct {
	// RepairsFit means that at least half of the usable space is left afterwards. Nobody has asked for a repair, so a
	// repair must not surprise the operator with a full store.
	RepairsFit bool
	// RemovalsFit means that uploads are still possible afterwards.
	RemovalsFit bool
	// Tight has the datanodes that may go beyond the level Full for that.
	Tight map[string]bool

	Waiting map[uint64]bool // the containers whose repair or removal will wait for space
	// Shortfalls is what they wait for, ordered by datanode. If they lack nothing, it is what conversions wait for.
	Shortfalls []Shortfall

	WithoutTarget map[uint64]bool // the containers whose new replica or shard no datanode may take, whatever its space
	AwaitsMachine map[uint64]bool // those of them with a replica or shard on an absent machine
}

// Shortfall is how many bytes a datanode lacks.
type Shortfall struct {
	Node  string
	Bytes uint64
}

func (f Forecast) fits(why need) bool {
	if why == removal {
		return f.RemovalsFit
	}
	return why == repair && f.RepairsFit
}

// trialWrite is a replica or a shard that the trial of all repairs has put on a datanode.
type trialWrite struct {
	container uint64
	node      string
	bytes     uint64
	why       need
	work      func(Forecast) diskspace.Work

	level      diskspace.Level // see levelFor
	beyondFull int64           // by how many bytes the write has passed the level Full
	beyondStop int64           // the same for the level at which its work stops in the trial
}

// noteWrite records how full a step would make its datanode, if the plan is the trial of all repairs. It must be called
// before the step is added. beyondFull and beyondStop are the bytes by which the write passes the level Full and the
// limit of its kind of work; they are negative if it fits.
func (p *plan) noteWrite(s *Step, why need, work func(Forecast) diskspace.Work) {
	if !p.isTrial {
		return
	}
	n := p.Datanodes[s.Node]
	p.writes = append(p.writes, trialWrite{
		container: s.Container, node: s.Node, bytes: s.Bytes, why: why, work: work,
		level: p.levelFor(n, s.Bytes), beyondFull: int64(s.Bytes) - p.available(n, diskspace.Full),
		beyondStop: int64(s.Bytes) - p.available(n, work(p.Forecast).StopsAt()),
	})
}

// TryRepairs plans all repairs and removals among the findings on paper, without limits, and returns whether they fit
// on the disks and what they lack.
func (c *Cluster) TryRepairs(findings []Finding) Forecast {
	p := c.newTrial()
	// Old copies that are deleted in any case count as free space from the start.
	for _, f := range findings {
		for _, old := range p.leftovers(&f) {
			if isDeletedFirst(f.Verdict, old) {
				p.freed[old.Node.ID] += bytesOnDisk(old.Replica)
			}
		}
	}
	for _, f := range mostUrgentFirst(findings) {
		p.addToTrial(f)
	}
	forecast := p.judgeTrial()
	p.addShortfalls(&forecast)
	p.addWithoutTarget(&forecast, findings)
	// What conversions lack is reported only if the repairs lack nothing. Conversions can wait, and their needs would
	// hide how little space would let the repairs finish.
	if len(forecast.Shortfalls) == 0 {
		forecast.Shortfalls = p.tryWaitingConversions(findings)
	}
	return forecast
}

// addWithoutTarget adds the containers for which the trial has found no datanode.
func (p *plan) addWithoutTarget(f *Forecast, findings []Finding) {
	f.WithoutTarget = map[uint64]bool{}
	f.AwaitsMachine = map[uint64]bool{}
	for i := range findings {
		c := &findings[i].Container
		id := c.Info.Id
		needsTarget := func(a evaluation.Action) bool { return adds(a) && !isConversion(c, a) }
		isPlanned := len(p.load.additions(id)) > 0 || p.load.Converts(id)
		if !isPlanned && slices.ContainsFunc(findings[i].Verdict.Actions, needsTarget) {
			f.WithoutTarget[id] = true
			f.AwaitsMachine[id] = slices.ContainsFunc(c.Info.Nodes, p.isExpectedBack)
		}
	}
}

// tryWaitingConversions returns how many bytes each datanode lacks for the conversions that wait only for space. To
// find out, it adds them to the trial p. A trial is a plan that ignores the limits on space.
func (p *plan) tryWaitingConversions(findings []Finding) []Shortfall {
	p.writes = nil // only the writes of these conversions are to count below
	for _, f := range findings {
		lacksOnlySpace := f.Verdict.Waits == evaluation.ForDatanodes && p.layout(f.Verdict.Wanted).possible
		if !lacksOnlySpace {
			continue
		}
		c := &f.Container
		c.Goal.Fits = true // in this copy of the finding, so that the evaluation asks for the conversion
		p.convert(c, evaluation.Evaluate(*c).Actions)
		if p.load.Converts(c.Info.Id) { // its old replicas or shards are deleted afterwards
			for _, member := range c.Members() {
				p.freed[member.Node.ID] += bytesOnDisk(member)
			}
		}
	}
	missing := map[string]int64{}
	for _, w := range p.writes {
		// beyondStop is how far the datanode is over its limit after this write. The worst point counts.
		missing[w.node] = max(missing[w.node], w.beyondStop)
	}
	return p.shortfalls(missing)
}

// judgeTrial decides whether repairs and removals may fill disks beyond the level BackfillFull, where background
// work normally stops. They may if they all fit and leave space for uploads. p is a trial that has planned them all.
func (p *plan) judgeTrial() Forecast {
	f := Forecast{RepairsFit: true, RemovalsFit: true, Tight: map[string]bool{}}
	passesBackfillFull := func(w trialWrite) bool { return w.level > diskspace.BackfillFull }
	if !slices.ContainsFunc(p.writes, passesBackfillFull) {
		return f
	}
	// The usable space for uploads, before and after all writes of the trial.
	before := p.usable(func(n Datanode) int64 { return n.Space.Available(diskspace.Upload) })
	after := p.usable(func(n Datanode) int64 { return p.available(n, diskspace.Full) })
	for _, n := range p.targets {
		// Tight allows a datanode to pass the level Full, at which it takes no uploads. That costs nothing more if
		// uploads have stopped anyway, or if the datanode ends up beyond Full. Any other datanode would refuse uploads
		// for a while, although its space is counted as usable.
		f.Tight[n.ID] = before == 0 || p.available(n, diskspace.Full) < 0
	}
	// Does every write stay within its limit, supposing that repairs and removals are allowed to go that far?
	isPossible := !slices.ContainsFunc(p.writes, func(w trialWrite) bool { return w.level > w.work(f).StopsAt() })
	f.RepairsFit = isPossible && 2*after >= before // nobody has asked for a repair, so it must leave half of the space
	leavesSomeSpace := isPossible && after > 0
	f.RemovalsFit = f.RepairsFit || leavesSomeSpace
	return f
}

// newTrial returns a plan in which repairs may go as far as any forecast could let them.
func (c *Cluster) newTrial() *plan {
	best := Forecast{RepairsFit: true, RemovalsFit: true, Tight: map[string]bool{}}
	for _, n := range c.targets {
		best.Tight[n.ID] = true
	}
	p := c.newPlan(Request{Unlimited: true, Forecast: best})
	p.isTrial = true
	return p
}

// leftovers returns the replicas and shards that earlier moves and conversions have left of a container. They are
// deleted some minutes after the container is complete.
func (p *plan) leftovers(f *Finding) []evaluation.Shard {
	c := &f.Container
	if c.Info.Preserved { // nothing of such a container is deleted
		return nil
	}
	steps := p.load.additions(c.Info.Id)
	return slices.DeleteFunc(allCopies(c), func(held evaluation.Shard) bool {
		isWritten := slices.ContainsFunc(steps, func(s *Step) bool { return isTargetOf(s.Action, held) })
		isOfNewScheme := f.Verdict.Wanted != c.Scheme() && ompb.SchemeOf(held.Encoding) == f.Verdict.Wanted
		becomesMember := isWritten || isOfNewScheme
		return held.Member || becomesMember
	})
}

// isDeletedFirst reports whether a leftover is deleted even if its container gets no further replica or shard.
func isDeletedFirst(v evaluation.Verdict, old evaluation.Shard) bool {
	isDue := slices.ContainsFunc(v.Actions, func(a evaluation.Action) bool {
		return isDeletion(a) && isTargetOf(a, old)
	})
	return isDue || !slices.ContainsFunc(v.Actions, adds)
}

func adds(a evaluation.Action) bool { return a.Kind == evaluation.Copy || a.Kind == evaluation.Rebuild }

// addToTrial adds a container to the trial of all repairs. It plans the new replicas and shards, and counts the old
// ones that are deleted afterwards as free space.
func (p *plan) addToTrial(f *Finding) {
	c := &f.Container
	for _, a := range f.Verdict.Actions {
		if adds(a) && !isConversion(c, a) {
			p.act(c, a)
		}
	}
	// If the container needs a repair or a removal, a conversion may have to do that job. It is planned even if the
	// container is still too young for it.
	if p.load.needOf(c) != improvement {
		p.convert(c, actionsWhenOld(f))
	}
	steps := p.load.additions(c.Info.Id)
	isConverted := p.load.Converts(c.Info.Id)
	if len(steps) == 0 && !isConverted {
		return
	}
	for _, member := range c.Members() {
		if isConverted || slices.ContainsFunc(steps, func(s *Step) bool { return s.Replaces == member.Node.ID }) {
			p.freed[member.Node.ID] += bytesOnDisk(member)
		}
	}
	for _, old := range p.leftovers(f) {
		// TryRepairs has already counted the leftovers whose deletion does not wait for these steps.
		if !isDeletedFirst(f.Verdict, old) {
			p.freed[old.Node.ID] += bytesOnDisk(old.Replica)
		}
	}
}

// actionsWhenOld returns the actions that a container has once it is old enough for a conversion.
func actionsWhenOld(f *Finding) []evaluation.Action {
	if !f.Container.Goal.Young {
		return f.Verdict.Actions
	}
	old := f.Container
	old.Goal.Young = false
	return evaluation.Evaluate(old).Actions
}

// usable returns how many bytes of objects the cluster can take, if uploads may write available(n) bytes to each
// datanode n.
func (c *Cluster) usable(available func(Datanode) int64) uint64 {
	var working []fleet.Candidate
	for _, n := range c.targets {
		if !n.Failed {
			working = append(working, fleet.Candidate{
				ID: n.ID, Domain: n.Domain, Remaining: uint64(max(available(n), 0)), Capacity: n.Space.Capacity,
			})
		}
	}
	return c.Uploads.Fill(working, working).Objects
}

// addShortfalls finds the writes of the trial that fill a datanode further than the forecast allows. It adds their
// containers to f.Waiting, and the bytes that each datanode lacks to f.Shortfalls.
func (p *plan) addShortfalls(f *Forecast) {
	f.Waiting = map[uint64]bool{}
	missing := map[string]int64{}
	for _, w := range p.writes {
		n := p.Datanodes[w.node]
		limit := w.work(*f).StopsAt()
		// Remaining excludes the datanode's reserve. At 0, the reserve may be used up too, so no write counts on it.
		if n.Space.Remaining == 0 {
			limit = min(limit, diskspace.Reserve)
		}
		if w.level <= limit {
			continue
		}
		f.Waiting[w.container] = true
		if w.why == removal {
			limit = diskspace.Full // with that much space, the forecast lets the removal finish
		}
		short := -p.available(n, limit) // how far the datanode is beyond the limit at the end of the trial
		// The peak may be higher than the end, because old copies are deleted only after the write.
		if w.level > diskspace.Full {
			short = max(short, w.beyondFull)
		}
		if short >= 0 {
			// The size of one more copy is added, because the next trial may pack the disks in another way.
			missing[w.node] = max(missing[w.node], short+int64(w.bytes))
		}
	}
	f.Shortfalls = p.shortfalls(missing)
}

// shortfalls lists the datanodes that lack bytes, ordered by id.
func (c *Cluster) shortfalls(missing map[string]int64) (list []Shortfall) {
	for _, n := range c.targets {
		if bytes := missing[n.ID]; bytes > 0 {
			list = append(list, Shortfall{n.ID, uint64(bytes)})
		}
	}
	return list
}

// LacksSpare reports whether more shards need another datanode than there are datanodes with any space for them.
func (c *Cluster) LacksSpare(container *evaluation.Container, v evaluation.Verdict) bool {
	needed := 0
	for _, a := range v.Actions {
		if isConversion(container, a) {
			return false // the conversion replaces all shards
		}
		needsTarget := a.Kind == evaluation.Rebuild && a.Node == ""
		if needsTarget && !a.Safer { // a move that only improves the spread is optional
			needed++
		}
	}
	isBeingConverted := container.Goal.Converting || container.Arriving > 0
	if needed == 0 || isBeingConverted {
		return false
	}
	bytes := int64(container.RebuildBytes())
	for _, n := range c.targets {
		hasSpace := !n.Failed && n.Space.Available(diskspace.UrgentRepair) >= bytes
		if hasSpace && !isMember(container, n.ID) {
			needed--
		}
	}
	return needed > 0
}
