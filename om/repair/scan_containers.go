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
	basis             *survey
	assessedAt        time.Time
	suspectSince      map[uint64]time.Time  // time since which a container looks wrong
	shortSince        map[uint64]time.Time  // time since which a container has too few replicas or shards
	surplusSince      map[heldKey]time.Time // time since which a replica or shard can be deleted
	blocksMaintenance map[string]int        // containers that keep a node from going into maintenance
	unconfirmed       map[uint64]bool       // replicas may lack acknowledged blocks, see good_copies.go
	postponedChecks   map[uint64]bool       // the regular check was due while something else was wrong
	dueChecks         []uint64              // containers whose regular check begins now
	toFence           []uint64              // containers to fence
	toForget          []uint64              // containers to forget
	retired           []uint64              // forgotten containers that a datanode has brought back
	needBucketLookup  []uint64              // containers whose buckets have to be looked up
	work              []planner.Finding
	toCheck           map[uint64]bool // containers of work whose replicas or shards are to be compared with om's list
	forecast          planner.Forecast
	movable           *planner.Offers // for the balancer
	unknown           int             // reported containers that the metadata does not have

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

// assess works out what each container needs, without using the cache or changing anything. collectMovable also
// collects the containers that the balancer may move. After an error, the result covers the containers that were read
// until then.
func (s *survey) assess(collectMovable bool) (*assessment, error) {
	result := s.newAssessment()
	var noCache *resultCache
	err := s.loadContainers(s.assessor(result, noCache, collectMovable))
	s.addForecast(result)
	return result, err
}

// addForecast simulates all repairs of an assessment together, to see whether they fit on the disks. The outcome goes
// into the report's section on encoding: how many containers will find no datanode with space for their new copy
// (WithoutSpare), and how many bytes each datanode lacks (Shortfalls).
func (s *survey) addForecast(assessed *assessment) {
	assessed.forecast = s.cluster.TryRepairs(assessed.work)
	section := assessed.ReplicationReport.Encoding

	for _, finding := range assessed.work {
		willWaitForSpace := assessed.forecast.Waiting[finding.Container.Info.Id]
		if !willWaitForSpace {
			continue
		}
		// A container that lacks a spare datanode even before other repairs use up space was counted when it was
		// assessed.
		isAlreadyCounted := s.cluster.LacksSpare(&finding.Container, finding.Verdict)
		if !isAlreadyCounted {
			section.WithoutSpare++
		}
	}

	for _, shortfall := range assessed.forecast.Shortfalls {
		section.Shortfalls = append(section.Shortfalls, &ompb.Shortfall{Node: shortfall.Node, Bytes: shortfall.Bytes})
	}
}

func (s *survey) newAssessment() *assessment {
	return &assessment{
		tally:             newTally(s),
		basis:             s,
		assessedAt:        s.at,
		suspectSince:      map[uint64]time.Time{},
		shortSince:        map[uint64]time.Time{},
		surplusSince:      map[heldKey]time.Time{},
		blocksMaintenance: map[string]int{},
		postponedChecks:   map[uint64]bool{},
		unconfirmed:       map[uint64]bool{},
		toCheck:           map[uint64]bool{},
		movable:           planner.NewOffers(),
		backlogs:          map[string]*backlog{},
	}
}

// assessor returns the callback for a scan of the containers. The callback evaluates one container and records the
// outcome in result, and also in cache unless that is nil. If collectMovable is set, it also collects the containers
// that the balancer may move.
func (s *survey) assessor(result *assessment, cache *resultCache,
	collectMovable bool) func(info *ompb.ContainerInfo, hasBlocksInMetadata func() bool) {
	lastRound := s.lastAssessment.Load()
	copyCounter := s.newCautiousCopyCounter() // assumes that a write may have reached only one replica

	return func(info *ompb.ContainerInfo, hasBlocksInMetadata func() bool) {
		container, verdict := s.evaluateAndCount(result, lastRound, cache, info, hasBlocksInMetadata)

		// Some actions have to wait: a repair until its problem has lasted a while, and the maintenance of a datanode
		// until the container can do without that datanode.
		result.noteProblemStartTimes(lastRound, info.Id, verdict, s.at)
		result.noteMaintenanceDelays(s, container, verdict)

		// Queue the work for this round.
		result.queueForPlanner(s, container, verdict, lastRound)
		if collectMovable {
			result.movable.Add(container, verdict)
		}
		result.noteHousekeeping(s, container, verdict) // chores such as removing an empty container's row

		// Update the figures that tell operators how much work is left.
		result.noteRebuildable(copyCounter, container, verdict)
		result.noteBacklog(s, container, verdict)
	}
}

// newCautiousCopyCounter returns a counter of good copies that assumes the worst: no datanode's report is known to be
// up to date, and a block may have reached only one replica.
func (s *survey) newCautiousCopyCounter() *copyCounter {
	var noFreshReports map[string]bool
	const leastAcks = 1
	return s.newCopyCounter(noFreshReports, leastAcks)
}

// queueForPlanner adds a container to the planner's input if it is to be checked against om's list of blocks in this
// round, or if it concerns the planner for another reason.
func (a *assessment) queueForPlanner(survey *survey, container *evaluation.Container, verdict evaluation.Verdict,
	lastRound *assessment) {
	a.scheduleCheck(survey, container, verdict, lastRound) // may add the container to a.toCheck
	if a.toCheck[container.Info.Id] || concernsPlanner(container, verdict) {
		a.work = append(a.work, planner.Finding{Container: *container, Verdict: verdict})
	}
}

// evaluateAndCount evaluates one container and adds it to the counts of result. Unless cache is nil, it also offers the
// outcome to the cache, which declines if any step of the evaluation has called preventCaching.
func (s *survey) evaluateAndCount(result, lastRound *assessment, cache *resultCache, info *ompb.ContainerInfo,
	hasBlocksInMetadata func() bool) (*evaluation.Container, evaluation.Verdict) {
	// Each container starts out cacheable. preventCaching sets this flag, and cache.note reads it.
	s.uncacheable = false

	// describe looks up the blocks only if it has to. The cache does not watch blocks, so a verdict that depends on the
	// lookup must not be cached.
	lookUpBlocks := func() bool {
		s.preventCaching()
		return hasBlocksInMetadata()
	}
	container := s.describe(info, lookUpBlocks)
	verdict := evaluation.Evaluate(container)

	// A failed write may leave some replicas without a block. The container is then marked as unconfirmed, and each
	// round takes the mark over from the last, until all replicas are proven complete.
	needsProof := lastRound.isUnconfirmed(info) || s.damage.hasFailedWrite(info.Id)
	if needsProof && !membersAreComplete(&container) {
		result.unconfirmed[info.Id] = true
		s.preventCaching() // a round that skipped the container would lose the mark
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
			a.blocksMaintenance[node]++
		}
	}
}

// concernsPlanner reports whether the planner has to see a container, either to plan its actions or to forecast the
// space that its new copies will take.
func concernsPlanner(container *evaluation.Container, verdict evaluation.Verdict) bool {
	switch {
	case len(verdict.Actions) > 0:
		return true
	case container.Goal.Converting, // copies in another redundancy scheme are being written
		container.Arriving > 0,        // new replicas are being written
		len(container.Rebuilding) > 0: // new shards are being written
		return true
	case verdict.Suspect: // something looks wrong, and will be repaired unless a late report clears it up
		return true
	default:
		// Waits says what holds up a conversion. ForDatanodes means that too few datanodes have space for it.
		conversionWaitsForSpace := verdict.Waits == evaluation.ForDatanodes
		return conversionWaitsForSpace
	}
}

// noteProblemStartTimes records since when a container has been suspect, has had too few copies, or has had a surplus
// copy.
func (a *assessment) noteProblemStartTimes(last *assessment, container uint64, v evaluation.Verdict, now time.Time) {
	if v.Suspect {
		a.suspectSince[container] = firstSeen(last.suspectSince, container, now)
	}
	if v.Health == evaluation.UnderReplicated {
		a.shortSince[container] = firstSeen(last.shortSince, container, now)
	}
	for _, action := range v.Actions {
		if action.Kind == evaluation.Delete || action.Kind == evaluation.Discard {
			held := subjectOf(container, action)
			a.surplusSince[held] = firstSeen(last.surplusSince, held, now)
		}
	}
}

// noteHousekeeping queues a container for whichever of three independent chores it needs: fencing it, removing it from
// the metadata, and looking up its buckets. doHousekeeping does these chores after the round's repairs.
func (a *assessment) noteHousekeeping(survey *survey, container *evaluation.Container, verdict evaluation.Verdict) {
	id := container.Info.Id

	// A fence makes om refuse further commits in the container. It is due some time after the container was closed, or
	// earlier if other work is waiting for it.
	needsFence := survey.fenceDue(container.Info) ||
		survey.deadMemberAwaitsFence(container.Info, verdict) ||
		survey.conversionNeedsFence(container, verdict)
	if needsFence && len(a.toFence) < maxChoresPerKind {
		a.toFence = append(a.toFence, id)
	}

	// A container of which nothing is left is removed from the metadata.
	if len(a.toForget) < maxChoresPerKind && survey.isGoneForGood(container, verdict) {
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

// firstSeen returns the time that the last assessment recorded for key, or now if there is none.
func firstSeen[K comparable](last map[K]time.Time, key K, now time.Time) time.Time {
	if at, noted := last[key]; noted {
		return at
	}
	return now
}

// scheduleCheck adds a container to a.toCheck if it is to be checked in this round. In a check, the datanodes compare
// their copies with om's list of blocks, and fetch the blocks that they lack.
func (a *assessment) scheduleCheck(survey *survey, container *evaluation.Container, verdict evaluation.Verdict,
	lastRound *assessment) {
	isClosed := container.Info.State >= dnpb.ContainerState_CLOSED
	switch {
	case container.Incomplete && survey.canFetchBlocksNow(container, verdict):
		a.toCheck[container.Info.Id] = true // a copy is known to lack blocks, so do not wait for the routine check
	case isClosed: // the copies of an open container are still changing
		a.scheduleRoutineCheck(survey, container, verdict, lastRound)
	}
}

// canFetchBlocksNow reports whether the blocks that a container's copies lack can be fetched now. That takes a source
// for the blocks, and a container that is no longer being written.
func (s *survey) canFetchBlocksNow(container *evaluation.Container, verdict evaluation.Verdict) bool {
	canReadFromDatanodes := verdict.Health != evaluation.Missing
	if canReadFromDatanodes {
		return container.Info.State >= dnpb.ContainerState_CLOSED
	}

	// The only other source is the backup. If there is one to try, the container's pending check names it.
	check := s.damage.pendingCheck(container.Info.Id)
	canReadFromBackup := check != nil && check.Backup != nil
	// Do not wait for the state CLOSED here: a container stays CLOSING while all its datanodes are dead.
	return canReadFromBackup && container.Info.State != dnpb.ContainerState_OPEN
}

// scheduleRoutineCheck decides whether a closed container is checked in this round, and if so adds it to a.toCheck. In
// a check, the datanodes compare their copies with om's list of blocks.
//
// A check becomes due periodically, and can be postponed from round to round. Once it has begun, it is pending until
// all datanodes have been told to compare.
func (a *assessment) scheduleRoutineCheck(survey *survey, container *evaluation.Container, verdict evaluation.Verdict,
	lastRound *assessment) {
	id := container.Info.Id
	isDue := lastRound.postponedChecks[id] || survey.isPeriodicCheckDue(container, lastRound.assessedAt, a.assessedAt)

	switch {
	case survey.mustPostponeCheck(container, verdict):
		if isDue {
			a.postponedChecks[id] = true // keeps the check due in the next round
		}
	case isDue:
		a.dueChecks = append(a.dueChecks, id) // these become pending checks at the end of the assessment
		a.toCheck[id] = true
	case survey.damage.pendingCheck(id) != nil:
		a.toCheck[id] = true // an earlier check continues; it can take several rounds to reach all datanodes
	}
}

// isPeriodicCheckDue reports whether the time for a container's periodic check lies between the previous round and this
// one. The times follow from the container's id, which spreads the work and lets a new leader keep the schedule.
func (s *survey) isPeriodicCheckDue(container *evaluation.Container, previousRound, thisRound time.Time) bool {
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

// mustPostponeCheck reports whether a container's routine check has to wait. Repairs go first, unless the repair is
// itself waiting for the check.
func (s *survey) mustPostponeCheck(container *evaluation.Container, verdict evaluation.Verdict) bool {
	if s.repairDependsOnCheck(container, verdict) {
		return false
	}
	needsRepair := verdict.Health != evaluation.Healthy || len(verdict.Actions) > 0
	return needsRepair
}

// repairDependsOnCheck reports whether a container cannot regain its redundancy until it has been checked against om's
// list of blocks.
//
// If no spare datanode can take a lost shard, the only repair is a conversion to another scheme. But a container with
// lost blocks cannot be converted until a check finds that no object needs those blocks any more.
func (s *survey) repairDependsOnCheck(container *evaluation.Container, verdict evaluation.Verdict) bool {
	// ForRepair means that a conversion is wanted, but that the container's condition prevents it.
	lostBlocksPreventConversion := container.HasLostBlocks && verdict.Waits == evaluation.ForRepair

	return lostBlocksPreventConversion && s.cluster.LacksSpare(container, verdict)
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
