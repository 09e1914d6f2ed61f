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
)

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
	isNotable  bool // it is more than routine
}

// pending is the work that one container needs.
type pending struct {
	bytes    uint64
	written  uint64   // by the running orders
	nodes    []string // whose replicas or shards are replaced
	obstacle Obstacle // as far as the container alone shows it
}

// noteBacklog adds a container to the backlog of each kind of work that it needs: restore, removal, rebuild or
// conversion. A container without blocks in use needs none.
func (a *assessment) noteBacklog(s *survey, c *evaluation.Container, v evaluation.Verdict) {
	if !c.Listed || v.Health == evaluation.Empty {
		return
	}
	add := func(kind string, bytes uint64, nodes []string) *backlog {
		b := a.backlogOf(kind)
		b.containers[c.Info.Id] = pending{
			bytes: bytes, written: min(bytes, arrivedBytes(c)), nodes: nodes, obstacle: s.obstacleOf(kind, c, v),
		}
		for _, id := range nodes {
			b.nodes[id] = true
		}
		return b
	}
	if c.Info.InBackup() {
		add(ompb.WorkRestore, c.Info.UsedBytes, nil)
		return
	}
	lost, leaving := lostAndLeaving(c) // ids of datanodes
	isShort := v.Health == evaluation.UnderReplicated || v.LostWhileOpen
	// A leaving datanode makes its containers under-replicated too, but that counts as a removal, not as a rebuild.
	isOnlyMoved := len(leaving) > 0 && len(lost) == 0
	needsRebuild := isShort && !isOnlyMoved
	if len(leaving) > 0 {
		add(ompb.WorkRemoval, c.RebuildBytes()*uint64(len(leaving)), leaving)
	}
	switch {
	case needsRebuild || isUnreadable(v):
		add(ompb.WorkRebuild, c.RebuildBytes()*uint64(max(len(lost), 1)), lost)
	case !isOnlyMoved && isConversionDue(c, v):
		bytes, _ := c.Size()
		b := add(ompb.WorkConversion, bytes, nil)
		// The encoding of a few containers that have just closed is routine, which the status does not show.
		// A conversion is shown if it changes an existing encoding or is overdue, or if many containers are waiting.
		isOverdue := s.at.Sub(time.Unix(0, c.Info.ModifiedNs)) > s.cfg.EncodeAfter+routineDelay
		isFresh := c.Info.Encoding == nil && !isOverdue
		if !isFresh || len(b.containers) >= len(s.datanodes)+routineQueue {
			b.isNotable = true
		}
	}
}

// backlogOf returns the backlog of a kind of work, and creates it if necessary. Only conversions begin as routine.
func (a *assessment) backlogOf(kind string) *backlog {
	if a.backlogs[kind] == nil {
		a.backlogs[kind] = &backlog{
			containers: map[uint64]pending{}, nodes: map[string]bool{}, isNotable: kind != ompb.WorkConversion,
		}
	}
	return a.backlogs[kind]
}

// arrivedBytes returns what running orders have written of new replicas and shards. Many large containers are copied at
// the same time, so it can take minutes until one of them is complete.
func arrivedBytes(c *evaluation.Container) (sum uint64) {
	// A new replica or shard becomes a member of the replica set only when it is complete. Busy means that it has an
	// order.
	for _, r := range c.Replicas {
		if r.Busy && !r.Member {
			sum += r.Report.GetUsedBytes()
		}
	}
	for _, sh := range c.Strays {
		if sh.Busy {
			sum += sh.Report.GetUsedBytes()
		}
	}
	return sum
}

func isUnreadable(v evaluation.Verdict) bool {
	return v.Health == evaluation.Missing || v.Health == evaluation.Unhealthy
}

func isConversionDue(c *evaluation.Container, v evaluation.Verdict) bool {
	isEarly := v.Waits == evaluation.ForClose || c.Goal.Young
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

// obstacleOf returns what holds up a kind of work for one container, as far as the container alone shows it.
func (s *survey) obstacleOf(kind string, c *evaluation.Container, v evaluation.Verdict) Obstacle {
	isConversion := kind == ompb.WorkConversion
	isConvertedSoon := c.Goal.Young && v.Waits == evaluation.ForTurn
	switch {
	case isUnreadable(v):
		return NoSource
	case c.Info.State < dnpb.ContainerState_CLOSED:
		return StillOpen
	case isConversion && v.Waits == evaluation.ForRepair:
		return NeedsRepair
	case isConversion && v.Waits == evaluation.ForDatanodes:
		return NoSpace
	case isConvertedSoon && s.cluster.LacksSpare(c, v):
		// Without a spare datanode only the conversion helps, and the container was closed too recently for that.
		return JustClosed
	}
	return NoObstacle
}

// countDone carries the backlogs of the last round forward, and counts what has left them as done.
func (a *assessment) countDone(last *assessment) {
	for kind, b := range a.backlogs {
		before := last.backlogs[kind]
		// Progress is counted only once the work is notable, which means more than routine. It then stays notable.
		if before == nil || !before.isNotable {
			continue
		}
		b.isNotable = true
		b.done = before.done
		for id, p := range before.containers {
			stillLeft := min(p.bytes, b.containers[id].bytes) // 0 if the container has left the backlog
			b.done += p.bytes - stillLeft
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
	for kind, b := range last.backlogs {
		if !b.isNotable {
			continue
		}
		// The mildest obstacle of all containers is reported, so the search begins with the worst.
		sum := Backlog{Done: b.done, Nodes: b.nodes, Obstacle: NoSource}
		for id, p := range b.containers {
			switch {
			case copying[id]:
				p.obstacle = NoObstacle
			case m.stopped.Load():
				p.obstacle = Stopped
			case slices.ContainsFunc(p.nodes, isSilent):
				p.obstacle = NotDeadYet
			case last.forecast.Waiting[id]:
				p.obstacle = NoSpace
			case failures[id] != "":
				p.obstacle = FailedOrder
				// Of several reasons, max picks the same one each time, whatever the order of the map.
				sum.Failure = max(sum.Failure, failures[id])
			case last.forecast.AwaitsMachine[id]:
				p.obstacle = AbsentMachine
			case last.forecast.WithoutTarget[id]:
				p.obstacle = NoSpare
			}
			sum.Done += p.written
			sum.Left += p.bytes - p.written
			sum.Obstacle = min(sum.Obstacle, p.obstacle)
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
		if t.IsHeavy() && !isSilent(at.node) {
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

// UntilRebuild returns the silent datanodes whose rebuild has not begun yet, each with the time until it counts as
// dead. unreachable has those that have just failed a probe, which shows a loss long before the datanode is stale.
func (m *Manager) UntilRebuild(unreachable map[string]bool) map[string]time.Duration {
	last := m.lastAssessment.Load()
	silent := map[string]time.Duration{}
	for id, containers := range last.needed {
		if containers == 0 || last.dead[id] {
			continue // there is nothing to rebuild, or the rebuild has begun
		}
		if id == ompb.BackupNode || m.nodes.State(id) == ompb.InMaintenance {
			continue // its silence starts no rebuild
		}
		n := m.view.Status(id)
		// A failed probe alone is not enough: a datanode that still sends heartbeats never counts as dead.
		toleratedSilence := m.cfg.StaleAfter / 6 // 2.5 s by default
		missesHeartbeats := m.now().Sub(n.Seen) > toleratedSilence
		hasJustFailed := unreachable[id] && missesHeartbeats
		if n.Health != fleet.Healthy || hasJustFailed {
			silent[id] = m.view.UntilDead(id)
		}
	}
	return silent
}
