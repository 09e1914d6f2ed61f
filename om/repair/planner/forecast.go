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

// recordTrialWrite records how full a step would make its datanode. It does so only in a trial, the simulated plan from
// which TryRepairs forecasts whether all repairs fit on the disks. Call it before adding the step to the plan, or the
// step's bytes count twice.
//
// kindOfWork classifies the write, which determines how full the datanode may get. It is a function because the answer
// depends on the forecast, and the final forecast is known only after the trial.
func (p *plan) recordTrialWrite(step *Step, reason need, kindOfWork func(Forecast) diskspace.Work) {
	if !p.isTrial {
		return
	}
	node := p.Datanodes[step.Node]
	// The result is negative if the datanode stays below the fill level.
	bytesBeyond := func(level diskspace.Level) int64 { return int64(step.Bytes) - p.available(node, level) }
	p.writes = append(p.writes, trialWrite{
		container:  step.Container,
		node:       step.Node,
		bytes:      step.Bytes,
		why:        reason,
		work:       kindOfWork,
		level:      p.levelFor(node, step.Bytes),
		beyondFull: bytesBeyond(diskspace.Full),
		beyondStop: bytesBeyond(kindOfWork(p.Forecast).StopsAt()),
	})
}

// allowedLevel returns how full the write may make its datanode under a forecast.
func (w trialWrite) allowedLevel(forecast Forecast) diskspace.Level {
	return w.work(forecast).StopsAt()
}

// countAsFreed makes the rest of a trial treat the space of a replica or shard as free.
func (p *plan) countAsFreed(held evaluation.Replica) { p.freed[held.Node.ID] += bytesOnDisk(held) }

// TryRepairs forecasts whether the disks have space for all the repairs and datanode removals that the findings call
// for, and if not, how many bytes each datanode lacks. To find out, it makes a trial: a plan that does all this work at
// once, ignores the limits on orders and on space, and is never carried out.
func (c *Cluster) TryRepairs(findings []Finding) Forecast {
	trial := c.newTrial()
	// Old copies whose deletion waits for no repair count as free space from the start.
	for _, finding := range findings {
		for _, old := range trial.leftovers(&finding) {
			if isDeletedFirst(finding.Verdict, old) {
				trial.countAsFreed(old.Replica)
			}
		}
	}
	for _, finding := range mostUrgentFirst(findings) {
		trial.addToTrial(finding)
	}

	forecast := trial.judgeTrial()
	trial.addShortfalls(&forecast)
	trial.addWithoutTarget(&forecast, findings)

	// Conversions to another redundancy scheme may lack space too, but they can wait. As long as repairs lack space,
	// the operator should see only the amount that the repairs need.
	if len(forecast.Shortfalls) == 0 {
		forecast.Shortfalls = trial.tryWaitingConversions(findings)
	}
	return forecast
}

// addWithoutTarget records in forecast.WithoutTarget the containers that need a new replica or shard which no datanode
// may take. forecast.AwaitsMachine marks those of them that have a copy on a machine that is down and expected back.
//
// p must have planned all findings without limits on orders or space. If a container got no step even so, it has no
// eligible datanode.
func (p *plan) addWithoutTarget(forecast *Forecast, findings []Finding) {
	forecast.WithoutTarget = map[uint64]bool{}
	forecast.AwaitsMachine = map[uint64]bool{}
	for i := range findings {
		container := &findings[i].Container
		id := container.Info.Id
		needsTarget := func(action evaluation.Action) bool { return adds(action) && !isConversion(container, action) }
		isPlanned := len(p.load.additions(id)) > 0 || p.load.Converts(id)
		if !isPlanned && slices.ContainsFunc(findings[i].Verdict.Actions, needsTarget) {
			forecast.WithoutTarget[id] = true
			forecast.AwaitsMachine[id] = slices.ContainsFunc(container.Info.Nodes, p.isExpectedBack)
		}
	}
}

// tryWaitingConversions returns how many bytes each datanode lacks for the conversions that wait only for space. To
// find out, it adds them to p, which must be a trial: a simulated plan that may overfill disks, and logs each write in
// p.writes.
func (p *plan) tryWaitingConversions(findings []Finding) []Shortfall {
	p.writes = nil // drop the writes of the repairs, so that only the conversions count below
	for _, finding := range findings {
		// If a conversion waits for datanodes although enough of them work, those datanodes must be too full.
		if finding.Verdict.Waits == evaluation.ForDatanodes && p.layout(finding.Verdict.Wanted).possible {
			p.simulateConversion(finding.Container)
		}
	}

	// A datanode lacks as many bytes as its worst write has gone beyond the limit.
	missing := map[string]int64{}
	for _, write := range p.writes {
		missing[write.node] = max(missing[write.node], write.beyondStop)
	}
	return p.shortfalls(missing)
}

// simulateConversion adds a container's conversion to a trial plan, although the datanodes lack the space for it.
func (p *plan) simulateConversion(container evaluation.Container) {
	// Evaluate asks for a conversion only if the new scheme fits on the disks, so pretend that it does.
	container.Goal.Fits = true
	p.convert(&container, evaluation.Evaluate(container).Actions)

	if isPlanned := p.load.Converts(container.Info.Id); isPlanned {
		// The present replicas or shards are deleted after the conversion.
		for _, member := range container.Members() {
			p.countAsFreed(member)
		}
	}
}

// judgeTrial decides whether repairs and datanode removals may fill the disks beyond the level BackfillFull, at which
// background work normally stops. They may if they can all be finished and leave enough space for uploads. p is a
// trial, a simulated plan that contains all this work.
func (p *plan) judgeTrial() Forecast {
	passesBackfillFull := func(w trialWrite) bool { return w.level > diskspace.BackfillFull }
	if !slices.ContainsFunc(p.writes, passesBackfillFull) {
		return Forecast{RepairsFit: true, RemovalsFit: true, Tight: map[string]bool{}}
	}

	// How many bytes of uploads the cluster can take now, and after the simulated work.
	uploadLimit := diskspace.Upload.StopsAt()
	spaceBefore := p.usable(func(node Datanode) int64 { return node.Space.AvailableBefore(uploadLimit) })
	spaceAfter := p.usable(func(node Datanode) int64 { return p.available(node, uploadLimit) })
	uploadsHaveStopped := spaceBefore == 0
	tight := p.nodesAllowedBeyondFull(uploadsHaveStopped)

	// The work cannot be finished if a write would exceed its limit even under a favourable decision.
	favourable := Forecast{RepairsFit: true, RemovalsFit: true, Tight: tight}
	if slices.ContainsFunc(p.writes, func(w trialWrite) bool { return w.level > w.allowedLevel(favourable) }) {
		return Forecast{RepairsFit: false, RemovalsFit: false, Tight: tight}
	}

	// Repairs start by themselves, and must not surprise the operator with a full store. A removal was asked for, so
	// it only has to keep uploads possible.
	leavesHalf := 2*spaceAfter >= spaceBefore
	return Forecast{RepairsFit: leavesHalf, RemovalsFit: leavesHalf || spaceAfter > 0, Tight: tight}
}

// nodesAllowedBeyondFull says for each datanode whether repairs may fill it beyond the level Full, at which it refuses
// uploads. p is a simulated plan that contains all repairs.
//
// Passing that level costs nothing extra if uploads have stopped already, or if the datanode ends up beyond the level
// in any case. Uploads count on every other datanode, so those must not become full even temporarily.
func (p *plan) nodesAllowedBeyondFull(uploadsHaveStopped bool) map[string]bool {
	allowed := map[string]bool{}
	for _, node := range p.targets {
		allowed[node.ID] = uploadsHaveStopped || p.available(node, diskspace.Full) < 0
	}
	return allowed
}

// newTrial returns an empty trial: a plan that is never carried out, and only shows whether repairs fit on the disks.
//
// Every plan needs a forecast, which tells it how far repairs may fill each disk. The real forecast will be the result
// of the trial, so the trial itself runs with the most permissive one.
func (c *Cluster) newTrial() *plan {
	mayUseReserve := map[string]bool{}
	for _, node := range c.targets {
		mayUseReserve[node.ID] = true
	}
	permissive := Forecast{RepairsFit: true, RemovalsFit: true, Tight: mayUseReserve}

	trial := c.newPlan(Request{Unlimited: true, Forecast: permissive})
	trial.isTrial = true
	return trial
}

// leftovers returns the replicas and shards of a container that are neither in its replica set nor about to join it.
// They remain from earlier moves and conversions, and are deleted some minutes after the container is complete.
func (p *plan) leftovers(finding *Finding) (leftovers []evaluation.Shard) {
	container := &finding.Container
	if container.Info.Preserved { // nothing of such a container is ever deleted
		return nil
	}

	writes := p.load.additions(container.Info.Id)
	wanted := finding.Verdict.Wanted
	for _, held := range allCopies(container) {
		isBeingWritten := slices.ContainsFunc(writes, func(s *Step) bool { return isTargetOf(s.Action, held) })
		hasNewScheme := wanted != container.Scheme() && ompb.SchemeOf(held.Encoding) == wanted
		isAboutToJoin := isBeingWritten || hasNewScheme
		if !held.Member && !isAboutToJoin {
			leftovers = append(leftovers, held)
		}
	}
	return leftovers
}

// isDeletedFirst reports whether a leftover is deleted even if its container gets no further replica or shard.
func isDeletedFirst(v evaluation.Verdict, old evaluation.Shard) bool {
	isDue := slices.ContainsFunc(v.Actions, func(a evaluation.Action) bool {
		return isDeletion(a) && isTargetOf(a, old)
	})
	return isDue || !slices.ContainsFunc(v.Actions, adds)
}

func adds(a evaluation.Action) bool { return a.Kind == evaluation.Copy || a.Kind == evaluation.Rebuild }

// addToTrial simulates the repair of one container in p, the trial plan that shows whether all repairs fit on the
// disks. It plans the new replicas or shards, and counts the copies that they make obsolete as free space.
func (p *plan) addToTrial(finding *Finding) {
	// First plan the new copies in the container's present redundancy scheme.
	container := &finding.Container
	for _, action := range finding.Verdict.Actions {
		if adds(action) && !isConversion(container, action) {
			p.act(container, action)
		}
	}

	// A conversion to another scheme is normally optional, and no part of the trial. But if a copy is lost or its
	// datanode is leaving, the conversion may have to serve as the repair. It then counts even if the container was
	// closed too recently to be converted right now.
	isOptional := p.load.needOf(container) == improvement
	if !isOptional {
		p.convert(container, actionsWhenOld(finding))
	}

	p.freeObsoleteCopies(finding)
}

// freeObsoleteCopies counts as free space the copies of a container that will be deleted once its running and planned
// writes have finished.
func (p *plan) freeObsoleteCopies(finding *Finding) {
	container := &finding.Container
	writes := p.load.additions(container.Info.Id)
	isConverting := p.load.Converts(container.Info.Id)
	if len(writes) == 0 && !isConverting {
		return
	}

	for _, member := range container.Members() {
		isReplaced := slices.ContainsFunc(writes, func(s *Step) bool { return s.Replaces == member.Node.ID })
		if isReplaced || isConverting { // a conversion replaces the whole replica set
			p.countAsFreed(member)
		}
	}
	// Old copies outside the replica set go too. Those whose deletion does not wait for the writes have counted as free
	// since the start of the plan, and must not count twice.
	for _, old := range p.leftovers(finding) {
		if !isDeletedFirst(finding.Verdict, old) {
			p.countAsFreed(old.Replica)
		}
	}
}

// actionsWhenOld returns the actions that a container has once it is old enough for a conversion.
func actionsWhenOld(f *Finding) []evaluation.Action {
	if !f.Container.Goal.RecentlyClosed {
		return f.Verdict.Actions
	}
	old := f.Container
	old.Goal.RecentlyClosed = false
	return evaluation.Evaluate(old).Actions
}

// usable returns how many bytes of objects the cluster can take, if uploads may write available(node) bytes to each
// datanode.
func (c *Cluster) usable(available func(Datanode) int64) uint64 {
	var working []fleet.Candidate
	for _, node := range c.targets {
		if node.Failed {
			continue
		}
		working = append(working, fleet.Candidate{
			ID:        node.ID,
			Domain:    node.Domain,
			Remaining: uint64(max(available(node), 0)),
			Capacity:  node.Space.Capacity,
		})
	}
	// Fill simulates uploads until one fails. It is told that the working datanodes are the whole cluster, so that the
	// result measures their free space, regardless of datanodes that are down.
	wholeCluster := working
	return c.Uploads.Fill(wholeCluster, working).ObjectBytes
}

// addShortfalls records which repairs will have to wait for space. It goes through the writes that p has simulated, and
// finds those that make a datanode fuller than the forecast allows. Their containers go into forecast.Waiting, and the
// bytes that each datanode lacks into forecast.Shortfalls.
func (p *plan) addShortfalls(forecast *Forecast) {
	forecast.Waiting = map[uint64]bool{}
	missing := map[string]int64{}
	for _, write := range p.writes {
		allowed := write.allowedLevel(*forecast)
		if p.Datanodes[write.node].Space.Remaining == 0 {
			// A datanode reports only the free space outside its reserve. When that is 0, the reserve may be used up
			// as well, so no write can count on it.
			allowed = min(allowed, diskspace.Reserve)
		}
		if write.level > allowed {
			forecast.Waiting[write.container] = true
			missing[write.node] = max(missing[write.node], p.missingBytes(write, allowed))
		}
	}
	forecast.Shortfalls = p.shortfalls(missing)
}

// missingBytes estimates how much more space a datanode needs for a simulated write that has filled it beyond the
// allowed level. p contains all simulated writes and deletions.
func (p *plan) missingBytes(write trialWrite, allowed diskspace.Level) int64 {
	if write.why == removal {
		// Once the removal of a datanode is known to fit, it may fill the other datanodes up to the level Full.
		allowed = diskspace.Full
	}
	availableAtEnd := p.available(p.Datanodes[write.node], allowed) // negative if the datanode ends up too full
	excess := -availableAtEnd
	if write.level > diskspace.Full {
		// Old copies are deleted only after the write, so the datanode may be fuller at that time than at the end.
		excess = max(excess, write.beyondFull)
	}
	if excess < 0 {
		return 0
	}
	// Add a margin of one copy, because the next simulation may distribute the copies differently.
	return excess + int64(write.bytes)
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

// LacksSpare reports whether the cluster has too few spare datanodes to rebuild a container's shards. Each shard that
// is lost or has to move needs its own spare: a datanode outside the replica set with space for the shard.
//
// A container that is being converted to another redundancy scheme needs no spare, because all its shards are replaced.
func (c *Cluster) LacksSpare(container *evaluation.Container, verdict evaluation.Verdict) bool {
	needed := 0
	for _, action := range verdict.Actions {
		if isConversion(container, action) {
			return false
		}
		needsNewNode := action.Kind == evaluation.Rebuild && action.Node == ""
		isOptional := action.Safer // the move only improves the spread over machines and racks
		if needsNewNode && !isOptional {
			needed++
		}
	}
	// Arriving counts whole replicas that are being written. An encoded container gets those only in a conversion.
	isBeingConverted := container.Goal.Converting || container.Arriving > 0
	if needed == 0 || isBeingConverted {
		return false
	}

	spares := 0
	shardBytes := int64(container.RebuildBytes())
	for _, node := range c.targets {
		hasSpace := !node.Failed && node.Space.Available(diskspace.UrgentRepair) >= shardBytes
		if hasSpace && !isMember(container, node.ID) {
			spares++
		}
	}
	return spares < needed
}
