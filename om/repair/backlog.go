// How far rebuilds, removals, conversions and restores are, and what holds them up. Only the status reads this.

package repair

import (
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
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
	written  uint64   // by the running orders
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
			written:  min(bytes, arrivedBytes(container)),
			nodes:    replacedNodes,
			obstacle: survey.obstacleOf(kind, container, verdict),
		})
	}
	if container.Info.InBackup() {
		add(ompb.WorkRestore, container.Info.UsedBytes, nil)
		return
	}

	lostNodes, leavingNodes := lostAndLeaving(container)
	if len(leavingNodes) > 0 {
		add(ompb.WorkRemoval, container.RebuildBytes()*uint64(len(leavingNodes)), leavingNodes)
		if len(lostNodes) == 0 && !isUnreadable(verdict) {
			return // a leaving datanode makes the container under-replicated, but the removal already covers that
		}
	}

	switch {
	case hasTooFewCopies(verdict):
		copiesToWrite := max(len(lostNodes), 1)
		add(ompb.WorkRebuild, container.RebuildBytes()*uint64(copiesToWrite), lostNodes)
	case isConversionDue(container, verdict):
		bytes, _ := container.Size()
		add(ompb.WorkConversion, bytes, nil)
		conversions := a.backlogOf(ompb.WorkConversion)
		if !survey.isRoutineConversion(container.Info, len(conversions.containers)) {
			conversions.isShown = true
		}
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

// arrivedBytes returns how many bytes running orders have written so far to a container's new replicas and shards.
// Without these bytes, the reported progress would stand still for the minutes that it takes to finish a copy.
func arrivedBytes(container *evaluation.Container) (sum uint64) {
	// An unfinished copy has an order (Busy), and has not joined the replica set yet.
	for _, replica := range container.Replicas {
		if replica.Busy && !replica.Member {
			sum += replica.Report.GetUsedBytes()
		}
	}
	for _, shard := range container.Strays { // the shards outside the replica set
		if shard.Busy {
			sum += shard.Report.GetUsedBytes()
		}
	}
	return sum
}

func isUnreadable(v evaluation.Verdict) bool {
	return v.Health == evaluation.Missing || v.Health == evaluation.Unhealthy
}

func isConversionDue(c *evaluation.Container, v evaluation.Verdict) bool {
	isEarly := v.Waits == evaluation.ForClose || c.Goal.RecentlyClosed
	isWanted := v.Waits != "" && v.Wanted != c.Scheme()
	return isWanted && !isEarly
}

// lostAndLeaving returns the members of the replica set whose replica or shard is gone, and the others that are being
// decommissioned.
func lostAndLeaving(c *evaluation.Container) (lost, leaving []string) {
	for _, r := range c.Members() {
		isDead := r.Node.Health == fleet.Dead && r.Node.State != ompb.InMaintenance
		isLacking := r.Node.HasReported && r.Report == nil
		switch {
		case isDead, isLacking, r.Report.GetState() == dnpb.ContainerState_UNHEALTHY:
			lost = append(lost, r.Node.ID)
		case r.Node.State == ompb.Decommissioning:
			leaving = append(leaving, r.Node.ID)
		}
	}
	return lost, leaving
}

// obstacleOf returns what holds up a kind of work for one container, as far as the container's own state shows it.
func (s *survey) obstacleOf(kind string, container *evaluation.Container, verdict evaluation.Verdict) Obstacle {
	if isUnreadable(verdict) {
		return NoSource
	}
	if container.Info.State < dnpb.ContainerState_CLOSED {
		return StillOpen
	}

	// verdict.Waits says what the container's conversion to another redundancy scheme is waiting for.
	if kind == ompb.WorkConversion {
		switch verdict.Waits {
		case evaluation.ForRepair:
			return NeedsRepair
		case evaluation.ForDatanodes: // too few datanodes have space for the new scheme
			return NoSpace
		}
	}

	// If no spare datanode can take a new copy, the only way forward is a scheme that fits the remaining datanodes. But
	// a container is not converted until some time after it was closed.
	conversionOnlyNeedsTime := verdict.Waits == evaluation.ForTurn
	isTooEarlyToConvert := conversionOnlyNeedsTime && container.Goal.RecentlyClosed
	if isTooEarlyToConvert && s.cluster.LacksSpare(container, verdict) {
		return JustClosed
	}
	return NoObstacle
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

// Backlogs returns the unfinished work by the kinds of ompb.Work, as of the last round. It leaves out routine work. The
// keys of silent are the datanodes that do not answer, but do not count as dead yet.
func (m *Manager) Backlogs(silent map[string]time.Duration) map[string]Backlog {
	last := m.lastAssessment.Load()
	isSilent := func(node string) bool {
		_, found := silent[node]
		return found
	}
	copying, failures := m.running.byContainer(isSilent)

	all := map[string]Backlog{}
	for kind, backlog := range last.backlogs {
		if !backlog.isShown {
			continue
		}
		sum := Backlog{Done: backlog.done, Nodes: backlog.nodes, Obstacle: worstObstacle}
		for id, work := range backlog.containers {
			sum.Done += work.written
			sum.Left += work.bytes - work.written

			obstacle := work.obstacle // from the container's own state; the cases below take precedence
			switch {
			case copying[id]:
				obstacle = NoObstacle
			case m.stopped.Load():
				obstacle = Stopped
			case slices.ContainsFunc(work.nodes, isSilent):
				obstacle = NotDeadYet
			case last.forecast.Waiting[id]:
				obstacle = NoSpace
			case failures[id] != "":
				obstacle = FailedOrder
				// Of several reasons, max picks the same one each time, whatever the order of the map.
				sum.Failure = max(sum.Failure, failures[id])
			case last.forecast.AwaitsMachine[id]:
				obstacle = AbsentMachine
			case last.forecast.WithoutTarget[id]:
				obstacle = NoSpare
			}
			// The work as a whole is held up only if every container is.
			sum.Obstacle = milderObstacle(sum.Obstacle, obstacle)
		}
		all[kind] = sum
	}
	return all
}

// byContainer returns the containers that are being copied, and why others have to wait after a failed order. An order
// does not count as copying if isSilent is true for its datanode.
func (r *running) byContainer(isSilent func(string) bool) (copying map[uint64]bool, failures map[uint64]string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	copying = map[uint64]bool{}
	failures = map[uint64]string{}
	for at, t := range r.tasks {
		if t.CopiesData() && !isSilent(at.node) {
			copying[at.container] = true
		}
	}
	for at, f := range r.failures {
		// The delay ends at f.until, but the order is repeated only in the next round, up to an Interval later.
		if r.now().Before(f.until.Add(r.cfg.Interval)) {
			// Of several reasons, max picks the same one each time, whatever the order of the map.
			failures[at.container] = max(failures[at.container], f.reason)
		}
	}
	return copying, failures
}

// UntilRebuild returns the datanodes that have stopped answering, each with the time left until om declares it dead and
// begins to rebuild its data. failedProbe is the set of datanodes that the caller has just failed to reach.
func (m *Manager) UntilRebuild(failedProbe map[string]bool) map[string]time.Duration {
	last := m.lastAssessment.Load()
	timeLeft := map[string]time.Duration{}
	for id, containerCount := range last.needed {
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
