package repair

import (
	"hash/fnv"
	"time"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/om/repair/planner"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// assessment is the result of one pass over all containers. The next assessment carries some of its fields forward.
type assessment struct {
	*tally
	basis            *survey
	made             time.Time
	suspect          map[uint64]time.Time  // time since which a container looks wrong
	short            map[uint64]time.Time  // time since which a container has too few replicas or shards
	surplus          map[heldKey]time.Time // time since which a replica or shard can be deleted
	waiting          map[string]int        // containers that keep a node from going into maintenance
	unconfirmed      map[uint64]bool       // replicas may lack acknowledged blocks, see good_copies.go
	late             map[uint64]bool       // the regular check was due while something else was wrong
	due              []uint64              // containers whose regular check begins now
	toFence          []uint64              // containers to fence
	toForget         []uint64              // containers to forget
	retired          []uint64              // forgotten containers that a datanode has brought back
	needBucketLookup []uint64              // containers whose buckets have to be looked up
	work             []planner.Finding
	toCheck          map[uint64]bool // containers of work whose replicas or shards are to be compared with om's list
	forecast         planner.Forecast
	offers           *planner.Offers // for the balancer
	unknown          int             // reported containers that the metadata does not have

	rebuildable int                 // see noteRebuildable
	backlogs    map[string]*backlog // by the kinds of ompb.Work
}

// heldKey identifies a replica or a shard on a node.
type heldKey struct {
	replicaKey
	id dnpb.Shard
}

// subjectOf returns the replica or the shard that an action is about.
func subjectOf(container uint64, a evaluation.Action) heldKey {
	return heldKey{replicaKey{container, a.Node}, fleet.IDOf(a.Encoding, a.Shard)}
}

// assess looks at all containers, and changes nothing. Only a balancer needs the offers.
func (s *survey) assess(withOffers bool) (*assessment, error) {
	a := s.newAssessment()
	err := s.loadContainers(s.assessor(a, nil, withOffers))
	s.addForecast(a)
	return a, err
}

// addForecast plans all repairs on trial, and adds to the assessment how many containers will wait for space, and how
// many bytes each datanode lacks.
func (s *survey) addForecast(a *assessment) {
	a.forecast = s.cluster.TryRepairs(a.work)
	for _, f := range a.work {
		// addStored has already counted the containers for which LacksSpare is true.
		if a.forecast.Waiting[f.Container.Info.Id] && !s.cluster.LacksSpare(&f.Container, f.Verdict) {
			a.Encoding.WithoutSpare++
		}
	}
	for _, short := range a.forecast.Shortfalls {
		a.Encoding.Shortfalls = append(a.Encoding.Shortfalls, &ompb.Shortfall{Node: short.Node, Bytes: short.Bytes})
	}
}

func (s *survey) newAssessment() *assessment {
	return &assessment{
		tally:       newTally(s),
		basis:       s,
		made:        s.at,
		suspect:     map[uint64]time.Time{},
		short:       map[uint64]time.Time{},
		surplus:     map[heldKey]time.Time{},
		waiting:     map[string]int{},
		late:        map[uint64]bool{},
		unconfirmed: map[uint64]bool{},
		toCheck:     map[uint64]bool{},
		offers:      planner.NewOffers(),
		backlogs:    map[string]*backlog{},
	}
}

// assessor returns a function that adds a container to an assessment, and to a resultCache unless that is nil.
// withOffers also collects the containers that the balancer may move.
func (s *survey) assessor(a *assessment, cache *resultCache, withOffers bool) func(*ompb.ContainerInfo, func() bool) {
	last := s.lastAssessment.Load()
	copies := s.newCopyCount(s, nil, 1) // no datanode was probed, so only closed replicas can confirm each other
	return func(info *ompb.ContainerInfo, listed func() bool) {
		s.uncacheable = false
		c := s.describe(info, func() bool {
			s.uncacheable = true // the cache does not notice changes of om's list of blocks
			return listed()
		})
		v := evaluation.Evaluate(c)
		// After a failed write, some replicas may lack blocks. That suspicion lasts until all are closed and agree.
		writeMayHaveFailed := last.isUnconfirmed(info) || s.damage.hasFailedWrite(info.Id)
		if writeMayHaveFailed && !membersAreComplete(&c) {
			a.unconfirmed[info.Id] = true
			s.uncacheable = true
		}
		counts := a.add(s, &c, v)
		if cache != nil {
			cache.note(s, &c, v, counts)
		}
		a.noteSince(last, info.Id, v, s.at)
		for _, id := range info.Nodes {
			if s.datanodes[id].State == ompb.EnteringMaintenance && s.delaysMaintenance(c, v, id) {
				a.waiting[id]++ // the node has to wait for further copies of this container
			}
		}
		if a.scheduleCheck(s, c, v, last) {
			a.toCheck[info.Id] = true // it is to be compared with om's list in this round
		}
		isBeingWritten := c.Goal.Converting || c.Arriving+len(c.Rebuilding) > 0
		isChanging := v.Suspect || isBeingWritten
		mattersForForecast := isChanging || v.Waits == evaluation.ForDatanodes
		hasWork := len(v.Actions) > 0 || a.toCheck[info.Id]
		if hasWork || mattersForForecast {
			a.work = append(a.work, planner.Finding{Container: c, Verdict: v})
		}
		if withOffers {
			a.offers.Add(&c, v)
		}
		a.noteHousekeeping(s, &c, v)
		a.noteRebuildable(copies, &c, v)
		a.noteBacklog(s, &c, v)
	}
}

// noteSince records since when a container has been suspect, has had too few copies, or has had a surplus copy.
func (a *assessment) noteSince(last *assessment, container uint64, v evaluation.Verdict, now time.Time) {
	if v.Suspect {
		a.suspect[container] = since(last.suspect, container, now)
	}
	if v.Health == evaluation.UnderReplicated {
		a.short[container] = since(last.short, container, now)
	}
	for _, action := range v.Actions {
		if action.Kind == evaluation.Delete || action.Kind == evaluation.Discard {
			held := subjectOf(container, action)
			a.surplus[held] = since(last.surplus, held, now)
		}
	}
}

// noteHousekeeping notes a container that is to be fenced or forgotten, or whose buckets have to be looked up.
func (a *assessment) noteHousekeeping(s *survey, c *evaluation.Container, v evaluation.Verdict) {
	info := c.Info
	needsEarlyFence := func() bool { return s.deadMemberAwaitsFence(info, v) || s.conversionNeedsFence(c, v) }
	needsFence := s.fenceDue(info) || needsEarlyFence()
	if needsFence && len(a.toFence) < maxFenced {
		a.toFence = append(a.toFence, info.Id)
	}
	// The limit for one round is the same as for fences.
	if len(a.toForget) < maxFenced && s.isGoneForGood(c, v) {
		a.toForget = append(a.toForget, info.Id)
	}
	followsBuckets := !info.FixedScheme && v.Health != evaluation.Empty
	bucketsMatter := s.schemesDiffer && followsBuckets
	if bucketsMatter && s.wishes.expired(info.Id, s.at) {
		a.needBucketLookup = append(a.needBucketLookup, info.Id)
	}
}

// since returns the time that the last assessment recorded for key, or now if there is none.
func since[K comparable](last map[K]time.Time, key K, now time.Time) time.Time {
	if at, noted := last[key]; noted {
		return at
	}
	return now
}

// scheduleCheck decides whether a container is checked in this round. A check compares its replicas with om's list of
// blocks. It is urgent if a replica is known to be incomplete, and otherwise routine.
func (a *assessment) scheduleCheck(s *survey, c evaluation.Container, v evaluation.Verdict, last *assessment) bool {
	id := c.Info.Id
	pending := s.damage.pendingCheck(id)
	readsBackup := pending != nil && pending.Backup != nil
	isLost := c.Incomplete && v.Health == evaluation.Missing
	// The check of a lost container fetches its blocks from the backup. It must not wait for the state CLOSED.
	if isLost && readsBackup {
		return c.Info.State != dnpb.ContainerState_OPEN // a container stays CLOSING while all its datanodes are dead
	}
	if c.Info.State < dnpb.ContainerState_CLOSED {
		return false
	}
	if c.Incomplete && v.Health != evaluation.Missing {
		return true
	}
	return a.scheduleRoutineCheck(s, c, v, last)
}

// scheduleRoutineCheck reports whether a closed container gets a check in this round that is not urgent. A regular
// check is due once per Config.CheckInterval. It is added to a.due, or to a.late if it has to wait for a repair.
func (a *assessment) scheduleRoutineCheck(s *survey, c evaluation.Container, v evaluation.Verdict,
	last *assessment) bool {
	id := c.Info.Id
	// The start of the interval follows from the id. That spreads the work, and a new leader keeps the schedule.
	isNewInterval := func(interval time.Duration) bool {
		return !last.made.IsZero() && intervalBegins(id, last.made, a.made, interval)
	}
	due := last.late[id] || isNewInterval(s.cfg.CheckInterval)
	// A container with lost blocks is checked more often, because their objects may have been deleted since.
	if c.HasLostBlocks {
		due = due || isNewInterval(s.lostBlocksInterval())
	}
	// A check normally waits for the repairs. But that wait could be endless: without a spare datanode, only a
	// conversion can restore the redundancy; the conversion waits while blocks are lost; and it takes a check to find
	// that those blocks are no longer needed.
	lossDelaysConversion := c.HasLostBlocks && v.Waits == evaluation.ForRepair
	isStuck := lossDelaysConversion && s.cluster.LacksSpare(&c, v)
	needsRepair := v.Health != evaluation.Healthy || len(v.Actions) > 0
	if needsRepair && !isStuck {
		if due {
			a.late[id] = true
		}
		return false
	}
	if due {
		a.due = append(a.due, id)
	}
	return due || s.damage.pendingCheck(id) != nil
}

// intervalBegins reports whether a new interval of a container begins between two times.
func intervalBegins(container uint64, from, to time.Time, interval time.Duration) bool {
	return nextInterval(container, from, interval) != nextInterval(container, to, interval)
}

// nextInterval returns when the next interval of a container begins, in nanoseconds since 1970. The intervals are
// offset by a hash of the container's id.
func nextInterval(container uint64, at time.Time, interval time.Duration) int64 {
	h := fnv.New64a()
	_, _ = h.Write(table.U64(container)) // never fails
	shift := int64(h.Sum64() % uint64(interval))
	current := (at.UnixNano() + shift) / int64(interval)
	return (current+1)*int64(interval) - shift
}

// lostBlocksInterval returns how often a container with missing blocks is checked. Its copies do not count until a
// check succeeds, which is possible as soon as nothing needs the blocks any more.
func (s *survey) lostBlocksInterval() time.Duration {
	if s.MissingObjectCount() == 0 {
		return time.Minute
	}
	return time.Hour
}
