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
	surplusSince     map[heldKey]time.Time // time since which a replica or shard can be deleted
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
	shard dnpb.Shard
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

// addForecast simulates all repairs of an assessment to see whether they fit on the disks. It adds to the report how
// many containers will have to wait for space, and how many bytes each datanode lacks.
func (s *survey) addForecast(assessed *assessment) {
	assessed.forecast = s.cluster.TryRepairs(assessed.work)
	report := assessed.Encoding

	// WithoutSpare counts the containers for whose new copy no datanode is available. So far it includes those that
	// find none even by themselves. Add those that find no space once all repairs compete for it.
	for _, finding := range assessed.work {
		if !assessed.forecast.Waiting[finding.Container.Info.Id] {
			continue
		}
		isAlreadyCounted := s.cluster.LacksSpare(&finding.Container, finding.Verdict)
		if !isAlreadyCounted {
			report.WithoutSpare++
		}
	}

	for _, shortfall := range assessed.forecast.Shortfalls {
		report.Shortfalls = append(report.Shortfalls, &ompb.Shortfall{Node: shortfall.Node, Bytes: shortfall.Bytes})
	}
}

func (s *survey) newAssessment() *assessment {
	return &assessment{
		tally:        newTally(s),
		basis:        s,
		made:         s.at,
		suspect:      map[uint64]time.Time{},
		short:        map[uint64]time.Time{},
		surplusSince: map[heldKey]time.Time{},
		waiting:      map[string]int{},
		late:         map[uint64]bool{},
		unconfirmed:  map[uint64]bool{},
		toCheck:      map[uint64]bool{},
		offers:       planner.NewOffers(),
		backlogs:     map[string]*backlog{},
	}
}

// assessor returns the callback for a scan of the containers. The callback evaluates one container and records the
// outcome in result, and also in cache unless that is nil. If collectMovable is set, it also collects the containers
// that the balancer may move.
func (s *survey) assessor(result *assessment, cache *resultCache,
	collectMovable bool) func(info *ompb.ContainerInfo, hasBlocksInMetadata func() bool) {
	last := s.lastAssessment.Load()

	// Good copies are counted on the most cautious assumptions: no datanode's report is known to be up to date, and a
	// block may have reached only one replica.
	var noFreshReports map[string]bool
	const leastAcks = 1
	goodCopies := s.newCopyCounter(s, noFreshReports, leastAcks)

	return func(info *ompb.ContainerInfo, hasBlocksInMetadata func() bool) {
		container, verdict := s.evaluateAndCount(result, last, cache, info, hasBlocksInMetadata)

		// Note what has to be done for the container.
		result.noteSince(last, info.Id, verdict, s.at)
		result.noteMaintenanceDelays(s, container, verdict)
		if result.scheduleCheck(s, *container, verdict, last) {
			result.toCheck[info.Id] = true
		}
		if result.toCheck[info.Id] || concernsPlanner(container, verdict) {
			result.work = append(result.work, planner.Finding{Container: *container, Verdict: verdict})
		}
		if collectMovable {
			result.offers.Add(container, verdict)
		}
		result.noteHousekeeping(s, container, verdict)

		// Update the figures that show how much work is left.
		result.noteRebuildable(goodCopies, container, verdict)
		result.noteBacklog(s, container, verdict)
	}
}

// evaluateAndCount evaluates one container and adds it to the counts of result. It also offers the outcome to cache,
// unless that is nil. last is the assessment of the previous round.
func (s *survey) evaluateAndCount(result, last *assessment, cache *resultCache, info *ompb.ContainerInfo,
	hasBlocksInMetadata func() bool) (*evaluation.Container, evaluation.Verdict) {
	// Any step below sets s.uncacheable if it relies on something that can change without the cache noticing. The cache
	// reads the flag at the end, and then has the container evaluated again in the next round.
	s.uncacheable = false
	container := s.describe(info, func() bool {
		s.uncacheable = true // the cache does not watch om's list of blocks
		return hasBlocksInMetadata()
	})
	verdict := evaluation.Evaluate(container)

	// After a failed write, some replicas may lack blocks. That suspicion lasts until all are closed and agree.
	writeMayHaveFailed := last.isUnconfirmed(info) || s.damage.hasFailedWrite(info.Id)
	if writeMayHaveFailed && !membersAreComplete(&container) {
		result.unconfirmed[info.Id] = true
		s.uncacheable = true
	}

	counts := result.add(s, &container, verdict)
	if cache != nil {
		cache.note(s, &container, verdict, counts)
	}
	return &container, verdict
}

// noteMaintenanceDelays counts a container for each of its nodes that has to wait for work on the container before it
// can enter maintenance.
func (a *assessment) noteMaintenanceDelays(survey *survey, container *evaluation.Container,
	verdict evaluation.Verdict) {
	for _, node := range container.Info.Nodes {
		isEntering := survey.datanodes[node].State == ompb.EnteringMaintenance
		if isEntering && survey.delaysMaintenance(*container, verdict, node) {
			a.waiting[node]++
		}
	}
}

// concernsPlanner reports whether the planner has to see a container, either to plan its actions or to forecast the
// space that it will take.
func concernsPlanner(container *evaluation.Container, verdict evaluation.Verdict) bool {
	if len(verdict.Actions) > 0 {
		return true
	}
	isBeingWritten := container.Goal.Converting || container.Arriving+len(container.Rebuilding) > 0
	mayBeWrittenLater := verdict.Suspect || verdict.Waits == evaluation.ForDatanodes
	return isBeingWritten || mayBeWrittenLater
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
			a.surplusSince[held] = since(last.surplusSince, held, now)
		}
	}
}

// noteHousekeeping puts a container on the lists for the chores that a round does after the repairs.
func (a *assessment) noteHousekeeping(survey *survey, container *evaluation.Container, verdict evaluation.Verdict) {
	const maxPerRound = maxFenced
	id := container.Info.Id

	// A fence makes om refuse further commits in the container. It is due some time after the container was closed, or
	// earlier if other work is waiting for it.
	needsFence := survey.fenceDue(container.Info) ||
		survey.deadMemberAwaitsFence(container.Info, verdict) ||
		survey.conversionNeedsFence(container, verdict)
	if needsFence && len(a.toFence) < maxPerRound {
		a.toFence = append(a.toFence, id)
	}

	// A container of which nothing is left is removed from the metadata.
	if len(a.toForget) < maxPerRound && survey.isGoneForGood(container, verdict) {
		a.toForget = append(a.toForget, id)
	}

	// Unless its redundancy scheme is fixed, a container gets the scheme of the buckets that have blocks in it. Looking
	// those up is expensive, so it is done only if buckets differ in their schemes, and the last result has expired.
	dependsOnBuckets := !container.Info.FixedScheme && verdict.Health != evaluation.Empty
	needsBuckets := survey.schemesDiffer && dependsOnBuckets
	if needsBuckets && survey.bucketCache.expired(id, survey.at) {
		a.needBucketLookup = append(a.needBucketLookup, id)
	}
}

// since returns the time that the last assessment recorded for key, or now if there is none.
func since[K comparable](last map[K]time.Time, key K, now time.Time) time.Time {
	if at, noted := last[key]; noted {
		return at
	}
	return now
}

// scheduleCheck reports whether a container is checked in this round. A check compares its replicas with om's list of
// blocks, and fetches the blocks that they lack.
func (a *assessment) scheduleCheck(survey *survey, container evaluation.Container, verdict evaluation.Verdict,
	last *assessment) bool {
	pending := survey.damage.pendingCheck(container.Info.Id)
	readsBackup := pending != nil && pending.Backup != nil
	isOpenOrClosing := container.Info.State < dnpb.ContainerState_CLOSED

	// A container that is known to lack blocks is checked as soon as possible, if there is a source for those blocks.
	if container.Incomplete {
		canReadFromDatanodes := verdict.Health != evaluation.Missing
		if canReadFromDatanodes {
			return !isOpenOrClosing
		}
		if readsBackup {
			// Do not wait for the state CLOSED: a container stays CLOSING while all its datanodes are dead.
			return container.Info.State != dnpb.ContainerState_OPEN
		}
	}

	if isOpenOrClosing {
		return false
	}
	return a.scheduleRoutineCheck(survey, container, verdict, last)
}

// scheduleRoutineCheck reports whether a closed container gets a routine check against om's list of blocks in this
// round. If a new check begins, it adds the container to a.due. last is the assessment of the previous round.
func (a *assessment) scheduleRoutineCheck(survey *survey, container evaluation.Container, verdict evaluation.Verdict,
	last *assessment) bool {
	id := container.Info.Id
	wasPostponed := last.late[id]
	isDue := wasPostponed || survey.checkFallsDue(&container, last.made, a.made)

	if survey.checkWaitsForRepair(&container, verdict) {
		if isDue {
			a.late[id] = true // postpone the check to the next round
		}
		return false
	}
	if isDue {
		a.due = append(a.due, id)
		return true
	}
	// A check that began earlier stays pending, and continues, until every replica has got its order.
	return survey.damage.pendingCheck(id) != nil
}

// checkFallsDue reports whether the time for a container's periodic check lies between the previous round and this one.
// The times follow from the container's id, which spreads the work and lets a new leader keep the schedule.
func (s *survey) checkFallsDue(container *evaluation.Container, previousRound, thisRound time.Time) bool {
	if previousRound.IsZero() {
		return false // this is the leader's first round
	}
	id := container.Info.Id
	if intervalBegins(id, previousRound, thisRound, s.cfg.CheckInterval) {
		return true
	}
	// A container with lost blocks is checked more often, to notice when the objects with those blocks are deleted.
	return container.HasLostBlocks && intervalBegins(id, previousRound, thisRound, s.lostBlocksInterval())
}

// checkWaitsForRepair reports whether a container's routine check has to wait until the container has been repaired.
func (s *survey) checkWaitsForRepair(container *evaluation.Container, verdict evaluation.Verdict) bool {
	lostBlocksPreventConversion := container.HasLostBlocks && verdict.Waits == evaluation.ForRepair
	if lostBlocksPreventConversion && s.cluster.LacksSpare(container, verdict) {
		// Waiting would be a deadlock. Without a spare datanode, the conversion to another scheme is the only possible
		// repair. And the conversion cannot begin until a check finds that no object needs the lost blocks any more.
		return false
	}
	return verdict.Health != evaluation.Healthy || len(verdict.Actions) > 0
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
