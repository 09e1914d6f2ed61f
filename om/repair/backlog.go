// How far rebuilds, removals, conversions and restores are, and what holds them up. Only the status reads this.

package repair

import (
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/om/repair/planner"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Each container that closes may be converted. That is routine, and not reported, until a container has been due for
// routineDelay, or routineQueue more of them are due than there are datanodes.
const (
	routineDelay = time.Hour
	routineQueue = 10
)

// Obstacle is what keeps work from going on.
type Obstacle int

// Of the obstacles of several containers, the first in this list is reported. So work waits only if all of it waits.
const (
	NoObstacle    Obstacle = iota
	Stopped                // an administrator has stopped the repairs
	NotDeadYet             // see UntilRebuild
	NoSpace                // see ompb.EncodingReport.Shortfalls
	AbsentMachine          // like NoSpare, but the return of a machine would help too
	NoSpare                // no datanode may take the replica or shard
	FailedOrder            // see Backlog.Failure
	StillOpen              // only closed containers are copied
	JustClosed             // only a conversion helps, and Config.EncodeAfter has not passed
	NeedsRepair            // a conversion follows the repair
	NoSource               // too few replicas or shards can be read

	worstObstacle = NoSource
)

// milderObstacle returns the less severe of two obstacles. The constants are declared from mildest to worst.
func milderObstacle(a, b Obstacle) Obstacle { return min(a, b) }

// Backlog is the state of one kind of work.
type Backlog struct {
	Done, Left uint64          // estimated bytes to write; Done counts from the beginning of the work or of the term
	Partial    uint64          // the part of Done that is in unfinished containers
	Nodes      map[string]bool // the datanodes whose data are rebuilt or moved; read-only
	Obstacle   Obstacle
	Failure    string // why an order has failed
}

// backlog is what an assessment has found of one kind of work. Clean containers need none.
type backlog struct {
	containers map[uint64]pending
	nodes      map[string]bool
	done       uint64
	isShown    bool // false while the work is only routine
}

// pending is the work that one container needs.
type pending struct {
	bytes    uint64
	nodes    []string // whose replicas or shards are replaced
	obstacle Obstacle // as far as the container alone shows it
}

// noteBacklog adds a container to the backlog of each kind of work that it needs: a restore from the backup, a removal
// from datanodes that are being decommissioned, a rebuild of lost copies, or a conversion to another redundancy scheme.
func (a *assessment) noteBacklog(survey *survey, container *evaluation.Container, verdict evaluation.Verdict) {
	if !container.HasListedBlocks || verdict.Health == evaluation.Empty {
		return // there are no blocks to copy
	}
	add := func(kind string, bytes uint64, replacedNodes []string) {
		a.backlogOf(kind).add(container.Info.Id, pending{
			bytes:    bytes,
			nodes:    replacedNodes,
			obstacle: survey.obstacleOf(kind, container, verdict),
		})
	}
	if container.Info.InBackup() {
		add(ompb.WorkRestore, container.Info.UsedBytes, nil)
		return
	}

	lostNodes, leavingNodes := lostAndLeaving(container)
	hasLostCopies := len(lostNodes) > 0 || isUnreadable(verdict) // as opposed to copies that only have to move
	needsRemoval := len(leavingNodes) > 0
	if needsRemoval {
		add(ompb.WorkRemoval, container.RebuildBytes()*uint64(len(leavingNodes)), leavingNodes)
	}

	switch {
	case needsRemoval && !hasLostCopies:
		// The removal accounts for every copy that the container is short of, so the container joins no second backlog.
	case hasTooFewCopies(verdict):
		copiesToWrite := max(len(lostNodes), 1) // the replica set can be too small without having lost a node
		add(ompb.WorkRebuild, container.RebuildBytes()*uint64(copiesToWrite), lostNodes)
	case isConversionDue(container, verdict):
		bytes, _ := container.Size()
		add(ompb.WorkConversion, bytes, nil)
		// Containers are converted all the time, so the status hides this backlog until it has an unusual entry.
		a.showConversionsUnlessRoutine(survey, container.Info)
	}
}

// showConversionsUnlessRoutine makes the backlog of conversions visible in the status if the container that was just
// added to it is out of the ordinary. This backlog starts out hidden, because containers are converted all the time.
func (a *assessment) showConversionsUnlessRoutine(survey *survey, added *ompb.ContainerInfo) {
	conversions := a.backlogOf(ompb.WorkConversion)
	if !survey.isRoutineConversion(added, len(conversions.containers)) {
		conversions.isShown = true
	}
}

// add records the work that a container needs.
func (b *backlog) add(container uint64, work pending) {
	b.containers[container] = work
	for _, id := range work.nodes {
		b.nodes[id] = true
	}
}

// hasTooFewCopies reports whether a container has fewer usable replicas or shards than it should.
func hasTooFewCopies(verdict evaluation.Verdict) bool {
	// A container that is still open is never rated UnderReplicated, so its losses have a flag of their own.
	return verdict.Health == evaluation.UnderReplicated ||
		verdict.LostWhileOpen ||
		isUnreadable(verdict)
}

// isRoutineConversion reports whether a container's conversion is just the usual erasure coding of a freshly closed
// container, which the status does not show. queued is the number of containers whose conversion is due.
func (s *survey) isRoutineConversion(info *ompb.ContainerInfo, queued int) bool {
	if info.Encoding != nil { // an existing encoding is being changed
		return false
	}
	isOverdue := s.at.Sub(time.Unix(0, info.ModifiedNs)) > s.cfg.EncodeAfter+routineDelay
	// Each datanode works on one conversion at a time, so a larger cluster can have a longer queue.
	isQueueLong := queued >= len(s.datanodes)+routineQueue
	return !isOverdue && !isQueueLong
}

// backlogOf returns the backlog of a kind of work, and creates it if necessary.
func (a *assessment) backlogOf(kind string) *backlog {
	if a.backlogs[kind] == nil {
		a.backlogs[kind] = &backlog{
			containers: map[uint64]pending{},
			nodes:      map[string]bool{},
			// Containers are converted to erasure coding all the time, so the status hides conversions by default.
			isShown: kind != ompb.WorkConversion,
		}
	}
	return a.backlogs[kind]
}

// copyProgress is how far the orders for one container are, in bytes.
type copyProgress struct{ copied, ordered uint64 }

// partOf returns how many of a container's pending bytes are done. Orders can write more than is pending, because a
// conversion writes all shards anew.
func (p copyProgress) partOf(pending uint64) uint64 {
	share := float64(p.copied) / float64(max(p.copied, p.ordered, pending, 1))
	return uint64(share * float64(pending))
}

// progressByContainer returns the progress that the last assessment has not counted as done.
func (r *running) progressByContainer() map[uint64]copyProgress {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := map[uint64]copyProgress{}
	for key, task := range r.copies {
		sum := all[key.container]
		sum.copied += task.copied
		sum.ordered += task.Bytes
		all[key.container] = sum
	}
	return all
}

// forgetCountedCopies drops the progress of orders that have failed, or that countDone has counted. The others are kept
// beyond their end, or the progress would fall while a new shard waits for the rest of its conversion.
func (r *running) forgetCountedCopies(previous, current *assessment) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for key, task := range r.copies {
		left := current.pendingBytes(key.container)
		isCounted := left == 0 || left < previous.pendingBytes(key.container)
		_, hasFailed := r.failures[key]
		if hasEnded := r.tasks[key] != task; hasEnded && (isCounted || hasFailed) {
			delete(r.copies, key)
		}
	}
}

// pendingBytes returns the work that a container needs, in all backlogs.
func (a *assessment) pendingBytes(container uint64) (bytes uint64) {
	for _, backlog := range a.backlogs {
		bytes += backlog.containers[container].bytes
	}
	return bytes
}

func isUnreadable(v evaluation.Verdict) bool {
	return v.Health == evaluation.Missing || v.Health == evaluation.Unhealthy
}

func isConversionDue(c *evaluation.Container, v evaluation.Verdict) bool {
	isEarly := v.Waits == evaluation.ForClose || c.Goal.RecentlyClosed
	isWanted := v.Waits != "" && v.Wanted != c.Scheme()
	return isWanted && !isEarly
}

// lostAndLeaving returns the datanodes in a container's replica set that have to be replaced. Those in lost have no
// usable copy any more. Those in leaving still have their copy, but are being decommissioned.
func lostAndLeaving(container *evaluation.Container) (lost, leaving []string) {
	for _, replica := range container.Members() {
		node := replica.Node
		isDead := node.Health == fleet.Dead && node.State != ompb.InMaintenance // maintenance is a planned outage
		hasNoCopy := node.HasReported && replica.Report == nil
		isDamaged := replica.Report.GetState() == dnpb.ContainerState_UNHEALTHY
		switch {
		case isDead, hasNoCopy, isDamaged:
			lost = append(lost, node.ID)
		case node.State == ompb.Decommissioning:
			leaving = append(leaving, node.ID)
		}
	}
	return lost, leaving
}

// obstacleOf returns what holds up a kind of work for one container, as far as the container's own state shows it.
func (s *survey) obstacleOf(kind string, container *evaluation.Container, verdict evaluation.Verdict) Obstacle {
	isConversion := kind == ompb.WorkConversion
	conversionWaits := verdict.Waits
	switch {
	case isUnreadable(verdict):
		return NoSource
	case container.Info.State < dnpb.ContainerState_CLOSED:
		return StillOpen
	case isConversion && conversionWaits == evaluation.ForRepair:
		return NeedsRepair
	case isConversion && conversionWaits == evaluation.ForDatanodes: // too few have space for the new scheme
		return NoSpace
	case s.isTooRecentlyClosedToRebuild(container, verdict):
		return JustClosed
	default:
		return NoObstacle
	}
}

// isTooRecentlyClosedToRebuild reports whether a container's lost or leaving shards cannot be replaced until the
// container has been closed for longer.
//
// Such a shard normally goes to a spare datanode at once. If there is no spare, the container must instead be converted
// to a scheme for fewer datanodes, and a conversion does not begin until some time after the container was closed.
func (s *survey) isTooRecentlyClosedToRebuild(container *evaluation.Container, verdict evaluation.Verdict) bool {
	isConversionQueued := verdict.Waits == evaluation.ForTurn
	return isConversionQueued &&
		container.Goal.RecentlyClosed &&
		s.cluster.LacksSpare(container, verdict)
}

// countDone works out how many bytes of each backlog are done. It takes the total of the previous assessment, and adds
// the bytes that were pending then and are not pending any more.
func (a *assessment) countDone(previous *assessment) {
	for kind, current := range a.backlogs {
		before := previous.backlogs[kind]
		if before == nil || !before.isShown {
			continue // progress counts from the time at which the status first shows the work
		}
		current.isShown = true // once shown, the work stays visible until it is finished

		current.done = before.done
		for id, work := range before.containers {
			stillPending := min(work.bytes, current.containers[id].bytes) // 0 if the container is finished
			current.done += work.bytes - stillPending
		}
	}
}

// Backlogs returns the unfinished work that the status should show, as of the last round. The result is keyed by the
// kinds of ompb.Work. The keys of silent are the datanodes that do not answer, but do not count as dead yet.
func (m *Manager) Backlogs(silent map[string]time.Duration) map[string]Backlog {
	lastRound := m.lastAssessment.Load()
	isSilent := func(node string) bool {
		_, found := silent[node]
		return found
	}
	copying, failureReasons := m.running.copyingAndFailedContainers(isSilent)
	conditions := workConditions{
		copying:        copying,
		progress:       m.running.progressByContainer(),
		failureReasons: failureReasons,
		isStopped:      m.stopped.Load,
		isSilent:       isSilent,
		forecast:       lastRound.forecast,
	}

	summaries := map[string]Backlog{}
	for kind, backlog := range lastRound.backlogs {
		if backlog.isShown {
			summaries[kind] = backlog.summarize(conditions)
		}
	}
	return summaries
}

// workConditions are the circumstances in the cluster that decide whether the work on a container advances.
type workConditions struct {
	copying        map[uint64]bool        // the containers whose data are being copied right now
	failureReasons map[uint64]string      // for the containers that wait for the retry of a failed order
	isStopped      func() bool            // an administrator has stopped the repairs
	isSilent       func(node string) bool // the datanode does not answer, but does not count as dead yet
	forecast       planner.Forecast
	progress       map[uint64]copyProgress
}

// summarize adds up the progress of a backlog's containers, and determines what holds up the backlog as a whole.
func (b *backlog) summarize(conditions workConditions) Backlog {
	// The backlog advances as long as any container does, so its obstacle is the mildest among its containers.
	// The search for that minimum starts from the worst value.
	sum := Backlog{Done: b.done, Nodes: b.nodes, Obstacle: worstObstacle}
	for id, work := range b.containers {
		written := conditions.progress[id].partOf(work.bytes)
		sum.Partial += written
		sum.Done += written
		sum.Left += work.bytes - written

		obstacle := conditions.obstacleOf(id, work)
		sum.Obstacle = milderObstacle(sum.Obstacle, obstacle)
		if obstacle == FailedOrder {
			// Only one reason is shown. max picks the same one each time, whatever the order of the map.
			sum.Failure = max(sum.Failure, conditions.failureReasons[id])
		}
	}
	return sum
}

// obstacleOf returns what holds up the pending work on a container. If several obstacles apply, the first case wins.
func (c workConditions) obstacleOf(container uint64, work pending) Obstacle {
	switch {
	case c.copying[container]: // the work is evidently advancing
		return NoObstacle
	case c.isStopped():
		return Stopped
	case slices.ContainsFunc(work.nodes, c.isSilent): // om has yet to give up on a datanode that is to be replaced
		return NotDeadYet
	case c.forecast.Waiting[container]: // the planner expects that the new copy will not fit
		return NoSpace
	case c.failureReasons[container] != "":
		return FailedOrder
	case c.forecast.AwaitsMachine[container]: // a special case of the next one
		return AbsentMachine
	case c.forecast.WithoutTarget[container]:
		return NoSpare
	default: // nothing in the cluster is in the way, but the container's own state may be
		return work.obstacle
	}
}

// copyingAndFailedContainers summarizes the tasks by container. copying is the set of containers whose data are being
// copied. failureReasons has an error message for each container that is waiting for the retry of a failed task.
func (r *running) copyingAndFailedContainers(isSilent func(node string) bool) (copying map[uint64]bool,
	failureReasons map[uint64]string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	copying = map[uint64]bool{}
	for replica, task := range r.tasks {
		if task.CopiesData() && !isSilent(replica.node) { // a datanode that does not answer is presumably not copying
			copying[replica.container] = true
		}
	}

	failureReasons = map[uint64]string{}
	for replica, failure := range r.failures {
		// The retry comes in the first round after the backoff has ended, which can take another Interval.
		latestRetry := failure.until.Add(r.cfg.Interval)
		if r.now().Before(latestRetry) {
			// Of several reasons, max picks the same one each time, whatever the order of the map.
			failureReasons[replica.container] = max(failureReasons[replica.container], failure.reason)
		}
	}
	return copying, failureReasons
}

// UntilRebuild returns the datanodes that have stopped answering, each with the time left until om declares it dead and
// begins to rebuild its data. failedProbe is the set of datanodes that the caller has just failed to reach.
func (m *Manager) UntilRebuild(failedProbe map[string]bool) map[string]time.Duration {
	last := m.lastAssessment.Load()
	timeLeft := map[string]time.Duration{}
	for id, containerCount := range last.neededByNode {
		if containerCount == 0 || last.dead[id] {
			continue // there is nothing to rebuild, or the rebuild has begun
		}
		if id == ompb.BackupNode || m.nodes.State(id) == ompb.InMaintenance {
			continue // these may be off without causing a rebuild
		}
		if m.hasStoppedAnswering(id, failedProbe[id]) {
			timeLeft[id] = m.view.UntilDead(id)
		}
	}
	return timeLeft
}

// hasStoppedAnswering reports whether a datanode seems to be down. om rates a datanode as healthy until its heartbeats
// have been missing for StaleAfter. If an attempt to reach it has just failed, a fraction of that time is enough.
func (m *Manager) hasStoppedAnswering(node string, failedProbe bool) bool {
	status := m.view.Status(node)
	// A failed probe alone is not enough: a datanode that still sends heartbeats is never declared dead.
	toleratedSilence := m.cfg.StaleAfter / 6 // 2.5 s by default
	missesHeartbeats := m.now().Sub(status.Seen) > toleratedSilence
	hasJustFailed := failedProbe && missesHeartbeats
	return status.Health != fleet.Healthy || hasJustFailed
}
