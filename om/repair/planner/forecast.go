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
	// MayUseReserve has the datanodes that may go beyond the level Full for that.
	MayUseReserve map[string]bool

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

func (f Forecast) fits(why writeReason) bool {
	if why == forRemoval {
		return f.RemovalsFit
	}
	return why == forRepair && f.RepairsFit
}

// trialWrite is a replica or a shard that the trial of all repairs has put on a datanode.
type trialWrite struct {
	container uint64
	node      string
	bytes     uint64
	why       writeReason
	limit     fillLimit

	levelNeeded      diskspace.Level // see levelNeededFor
	bytesBeyondFull  int64           // by how many bytes the write has passed the level Full
	bytesBeyondLimit int64           // the same for the level at which its work stops in the trial
}

// addWrite adds a step that writes a new replica or shard. If the plan only simulates whether repairs fit on the disks,
// the write is also recorded for that judgement.
func (p *plan) addWrite(step *Step, reason writeReason, limit fillLimit) {
	if p.isTrial {
		p.recordTrialWrite(step, reason, limit)
	}
	p.add(step)
}

// recordTrialWrite records how full a simulated step would make its datanode. The level that the step needs later
// decides whether the work fits. If it does not fit, the two byte counts tell how much space is missing.
//
// Call it before adding the step to the plan, or the step's bytes count twice.
func (p *plan) recordTrialWrite(step *Step, reason writeReason, limit fillLimit) {
	node := p.Datanodes[step.Node]
	// The result is negative if the datanode stays below the fill level.
	bytesBeyond := func(level diskspace.Level) int64 { return int64(step.Bytes) - p.bytesLeftBefore(node, level) }
	p.writes = append(p.writes, trialWrite{
		container:        step.Container,
		node:             step.Node,
		bytes:            step.Bytes,
		why:              reason,
		limit:            limit,
		levelNeeded:      p.levelNeededFor(node, step.Bytes),
		bytesBeyondFull:  bytesBeyond(diskspace.Full),
		bytesBeyondLimit: bytesBeyond(limit.maxLevelGiven(p.Forecast)),
	})
}

// allowedLevel returns how full the write may make its datanode under a forecast.
func (w trialWrite) allowedLevel(forecast Forecast) diskspace.Level {
	return w.limit.maxLevelGiven(forecast)
}

// countAsFreed makes the rest of a trial treat the space of a replica or shard as free.
func (p *plan) countAsFreed(held evaluation.Replica) { p.freed[held.Node.ID] += bytesOnDisk(held) }

// TryRepairs forecasts whether the disks have space for all the repairs and datanode removals that the findings call
// for, and if not, how many bytes each datanode lacks.
//
// It simulates all this work at once in a trial plan, which may overfill disks. Then it looks at how full they got.
func (c *Cluster) TryRepairs(findings []Finding) Forecast {
	trial := c.newTrial()
	trial.simulatePendingDeletions(findings) // first, because the repairs can use the space that they free
	for _, finding := range mostUrgentFirst(findings) {
		trial.simulateRepair(finding)
	}

	// Decide whether the work fits, and then record what holds it up: too little space, or no eligible datanode.
	forecast := trial.judgeTrial()
	trial.addShortfalls(&forecast)
	trial.findContainersWithoutTarget(&forecast, findings)

	// Conversions to another redundancy scheme may lack space too, but they can wait. As long as repairs lack space,
	// the operator should see only the amount that the repairs need.
	if len(forecast.Shortfalls) == 0 {
		forecast.Shortfalls = trial.tryWaitingConversions(findings)
	}
	return forecast
}

// simulatePendingDeletions counts as free space the obsolete copies that will be deleted even if nothing is repaired.
func (p *plan) simulatePendingDeletions(findings []Finding) {
	for _, finding := range findings {
		for _, old := range p.leftovers(&finding) {
			if isDeletedWithoutRepair(finding.Verdict, old) {
				p.countAsFreed(old.Replica)
			}
		}
	}
}

// findContainersWithoutTarget records in the forecast which containers cannot be repaired because no datanode is
// eligible for their new replica or shard.
//
// p must have planned all findings without limits on orders or space. A container that still gets no new copy is taken
// to lack a datanode. Optional moves do not count, because a trial plan skips them.
func (p *plan) findContainersWithoutTarget(forecast *Forecast, findings []Finding) {
	forecast.WithoutTarget = map[uint64]bool{}
	forecast.AwaitsMachine = map[uint64]bool{}
	for i := range findings {
		info := findings[i].Container.Info
		needsNewCopy := slices.ContainsFunc(findings[i].copyActions(), func(action evaluation.Action) bool {
			return p.reasonForAction(&findings[i].Container, action) != forImprovement
		})
		if needsNewCopy && !p.getsNewCopies(info.Id) {
			forecast.WithoutTarget[info.Id] = true
			// The problem may solve itself if one of the container's machines is only switched off.
			forecast.AwaitsMachine[info.Id] = slices.ContainsFunc(info.Nodes, p.isExpectedBack)
		}
	}
}

// copyActions returns the actions that give the container a new replica or shard in its present redundancy scheme.
func (f *Finding) copyActions() (actions []evaluation.Action) {
	for _, action := range f.Verdict.Actions {
		if addsCopy(action) && !isConversion(&f.Container, action) {
			actions = append(actions, action)
		}
	}
	return actions
}

// getsNewCopies reports whether a running or planned order writes a replica or shard of a container, either in its
// present redundancy scheme or by converting it to another.
func (p *plan) getsNewCopies(container uint64) bool {
	return len(p.load.pendingWrites(container)) > 0 || p.load.Converts(container)
}

// tryWaitingConversions returns how many bytes each datanode lacks for the conversions that wait only for space. To
// find out, it adds them to p, which must be a trial: a simulated plan that may overfill disks, and logs each write in
// p.writes.
func (p *plan) tryWaitingConversions(findings []Finding) []Shortfall {
	p.writes = nil // drop the writes of the repairs, so that only the conversions count below
	for _, finding := range findings {
		if p.conversionWaitsForSpace(finding.Verdict) {
			p.simulateConversion(finding.Container)
		}
	}

	// A datanode lacks as many bytes as its worst write has gone beyond the limit.
	missing := map[string]int64{}
	for _, write := range p.writes {
		missing[write.node] = max(missing[write.node], write.bytesBeyondLimit)
	}
	return p.shortfalls(missing)
}

// conversionWaitsForSpace reports whether only full disks keep a container from getting its wanted redundancy scheme.
func (c *Cluster) conversionWaitsForSpace(verdict evaluation.Verdict) bool {
	// ForDatanodes means that the datanodes are either too few or too full, so rule out the former.
	return verdict.Waits == evaluation.ForDatanodes && c.layout(verdict.Wanted).hasEnoughNodes
}

// simulateConversion simulates rewriting a container in its wanted redundancy scheme, although the datanodes lack the
// space for that.
func (p *plan) simulateConversion(container evaluation.Container) {
	// Evaluate asks for a conversion only if the new scheme fits on the disks, so pretend that it does.
	container.Goal.Fits = true
	p.convert(&container, evaluation.Evaluate(container).Actions)

	// convert may have declined. If it has planned any steps, they now show in p.load.
	if isPlanned := p.load.Converts(container.Info.Id); isPlanned {
		// The present replicas or shards are deleted after the conversion.
		for _, member := range container.Members() {
			p.countAsFreed(member)
		}
	}
}

// judgeTrial decides whether the repairs and datanode removals that p has simulated fit on the disks. They fit if they
// can all be finished, and leave enough space for uploads.
func (p *plan) judgeTrial() Forecast {
	// As a disk fills, it passes two thresholds: optional background work stops at BackfillFull, and uploads stop at
	// Full. Work that stays below the first threshold does not compete with uploads, and always fits.
	takesUploadSpace := func(write trialWrite) bool { return write.levelNeeded > diskspace.BackfillFull }
	if !slices.ContainsFunc(p.writes, takesUploadSpace) {
		return Forecast{RepairsFit: true, RemovalsFit: true, MayUseReserve: map[string]bool{}}
	}

	spaceBefore, spaceAfter := p.spaceForUploads()
	// Repairs may go beyond Full, into the disk's emergency reserve, on datanodes that would take no uploads anyway.
	forecast := Forecast{MayUseReserve: p.nodesAllowedBeyondFull(spaceBefore)}

	switch {
	case !p.canFinishAllWrites(forecast.MayUseReserve):
		// Neither repairs nor removals fit.
	case 2*spaceAfter >= spaceBefore: // at least half of the space is left
		forecast.RepairsFit = true
		forecast.RemovalsFit = true
	case spaceAfter > 0:
		// Little space is left. That is acceptable for a removal, which the operator has asked for. Repairs start by
		// themselves, and must not surprise the operator with a nearly full store.
		forecast.RemovalsFit = true
	}
	return forecast
}

// spaceForUploads returns how many bytes of objects the cluster can take before and after the work that p has planned.
func (p *plan) spaceForUploads() (before, after uint64) {
	uploadLimit := diskspace.Upload.StopsAt()
	before = p.usableSpace(func(node Datanode) int64 { return node.Space.AvailableBefore(uploadLimit) })
	after = p.usableSpace(func(node Datanode) int64 { return p.bytesLeftBefore(node, uploadLimit) })
	return before, after
}

// canFinishAllWrites reports whether all simulated writes find space in the best case, in which repairs may fill every
// disk as far as uploads may. On the datanodes in mayUseReserve, they may also use the disk's emergency reserve.
func (p *plan) canFinishAllWrites(mayUseReserve map[string]bool) bool {
	// How full a write may make its disk depends on the forecast, so assume the most favourable forecast.
	bestCase := generousForecast(mayUseReserve)
	for _, write := range p.writes {
		if overfillsDisk := write.levelNeeded > write.allowedLevel(bestCase); overfillsDisk {
			return false
		}
	}
	return true
}

// generousForecast returns the forecast that lets repairs and removals fill the disks furthest: as far as uploads may,
// and on the given datanodes even further.
func generousForecast(mayUseReserve map[string]bool) Forecast {
	return Forecast{RepairsFit: true, RemovalsFit: true, MayUseReserve: mayUseReserve}
}

// nodesAllowedBeyondFull says for each datanode whether repairs may fill it beyond the level Full, at which it refuses
// uploads. p is a simulated plan that contains all repairs.
//
// Passing that level costs nothing extra if uploads have stopped already, or if the datanode ends up beyond the level
// in any case. The remaining datanodes are still needed for uploads, and must not become full even temporarily.
func (p *plan) nodesAllowedBeyondFull(spaceForUploadsNow uint64) map[string]bool {
	uploadsHaveStopped := spaceForUploadsNow == 0
	allowed := map[string]bool{}
	for _, node := range p.targets {
		allowed[node.ID] = uploadsHaveStopped || p.bytesLeftBefore(node, diskspace.Full) < 0
	}
	return allowed
}

// newTrial returns an empty trial: a plan that is never carried out, and only shows whether repairs can fit on the
// disks at all. So it has no limits on orders, and the most generous limits on space on every datanode.
func (c *Cluster) newTrial() *plan {
	mayUseReserve := map[string]bool{}
	for _, node := range c.targets {
		mayUseReserve[node.ID] = true
	}

	trial := c.newPlan(Request{Unlimited: true, Forecast: generousForecast(mayUseReserve)})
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

	writes := p.load.pendingWrites(container.Info.Id)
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

// isDeletedWithoutRepair reports whether an obsolete copy will be deleted even if its container gets no new replica or
// shard. Obsolete copies are normally kept until their container is complete.
func isDeletedWithoutRepair(verdict evaluation.Verdict, old evaluation.Shard) bool {
	isDeletionRequested := slices.ContainsFunc(verdict.Actions, func(action evaluation.Action) bool {
		return isDeletion(action) && isTargetOf(action, old)
	})
	isContainerComplete := !slices.ContainsFunc(verdict.Actions, addsCopy)
	return isDeletionRequested || isContainerComplete
}

func addsCopy(a evaluation.Action) bool {
	return a.Kind == evaluation.Copy || a.Kind == evaluation.Rebuild
}

// simulateRepair adds the repair of one container to p, the trial plan that shows whether all repairs fit on the disks.
// It plans the new replicas or shards, and counts the copies that they make obsolete as free space.
func (p *plan) simulateRepair(finding *Finding) {
	container := &finding.Container
	for _, action := range finding.copyActions() {
		p.planAction(container, action)
	}

	// The container may also be due for conversion to another redundancy scheme, which writes all copies anew. That is
	// normally optional work, and left out. But if a copy has to be replaced, the conversion may be what replaces it.
	if p.load.mustReplaceCopy(container) {
		// Conversions wait until a container has been closed for a while. Ignore that: the space will be needed soon.
		p.convert(container, actionsIgnoringAge(finding))
	}

	p.creditObsoleteCopies(finding)
}

// creditObsoleteCopies credits a simulated plan with the space that comes back after a container's repair, when
// the copies that the repair has made obsolete are deleted.
func (p *plan) creditObsoleteCopies(finding *Finding) {
	container := &finding.Container
	if !p.getsNewCopies(container.Info.Id) {
		return
	}

	// The copies that the writes replace.
	writes := p.load.pendingWrites(container.Info.Id)
	isConverting := p.load.Converts(container.Info.Id)
	for _, held := range container.Members() {
		isReplaced := slices.ContainsFunc(writes, func(s *Step) bool { return s.Replaces == held.Node.ID })
		if isReplaced || isConverting { // a conversion replaces the whole replica set
			p.countAsFreed(held)
		}
	}

	// The leftovers of earlier moves and conversions, which are kept only until the container is complete again.
	for _, old := range p.leftovers(finding) {
		if isDeletedWithoutRepair(finding.Verdict, old) {
			continue // such copies were credited at the start of the simulation, and must not count twice
		}
		p.countAsFreed(old.Replica)
	}
}

// actionsIgnoringAge returns the actions that a container has once it is old enough for a conversion.
func actionsIgnoringAge(f *Finding) []evaluation.Action {
	if !f.Container.Goal.RecentlyClosed {
		return f.Verdict.Actions
	}
	old := f.Container
	old.Goal.RecentlyClosed = false
	return evaluation.Evaluate(old).Actions
}

// usableSpace returns how many bytes of objects the cluster can take, if uploads may write available(node) bytes to
// each datanode.
func (c *Cluster) usableSpace(available func(Datanode) int64) uint64 {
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
