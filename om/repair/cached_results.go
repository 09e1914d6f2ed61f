// A round skips clean containers and uses their cached results. A container is clean if it was healthy and needed no
// work at its last assessment, and nothing that affects it has changed since.
//
// Invariant: assessing a clean container again would yield its cached contribution to the counts and no work. Every
// input of describe must therefore be covered in one of four ways:
//   - isClusterUnchanged compares the inputs that all containers have in common.
//   - outdatedResults lists the containers whose own inputs have changed.
//   - expiry accounts for the passing of time.
//   - Code that reads any other input calls preventCaching.
//
// No order or deletion is ever based on a cached result.

package repair

import (
	"maps"
	"time"

	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// maxCacheAge is the maximum age of a cached result. It limits the harm if a change goes unnoticed.
const maxCacheAge = 2 * time.Hour

// resultCache caches the results of one round for the next.
type resultCache struct {
	lastSurvey *survey
	raftIndex  uint64 // the log index up to which changes of containers have been seen
	results    map[uint64]cachedResult
	sum        *tally          // of the clean containers
	uncached   map[uint64]bool // the containers that the next round must assess
	// leastExposures holds evaluation.Container.LeastExposure for the schemes of the clean containers.
	leastExposures map[ompb.Scheme]int
}

type cachedResult struct {
	until int64 // in nanoseconds since 1970
	*contribution

	// These are cached for Manager.Copies.
	allCopiesComplete bool // every replica or shard is known to have all blocks
	copiesToRead      int  // how many replicas or shards are enough to read the container
	copiesWanted      int  // how many the container should have
}

// assessChanged works out what each container needs, and updates the Manager's cache of these results. Where possible,
// it assesses only the containers whose cached results are outdated. collectMovable also collects the containers that
// the balancer may move. Only the repair loop may call assessChanged.
func (s *survey) assessChanged(collectMovable bool) (*assessment, error) {
	s.assessing.Lock()
	defer s.assessing.Unlock()
	// An error would leave the cache half updated. So take it from the Manager, and put it back only on success.
	cache := s.Manager.resultCache
	s.Manager.resultCache = nil

	changedReports := s.view.TakeTouched()
	outdated, raftIndex, err := s.outdatedResults(cache, changedReports)
	if err != nil {
		return nil, err
	}

	result := s.newAssessment()
	if collectMovable || !s.canReuse(cache, outdated) { // the balancer has to see unchanged containers too
		cache = newResultCache(s)
		err = s.assessAllInto(result, cache, collectMovable)
	} else {
		err = s.assessOutdatedInto(result, cache, outdated)
	}
	if err != nil {
		return nil, err
	}
	s.addForecast(result) // predicts whether the necessary repairs will fit on the disks

	// Note which state of the cluster and of the metadata the cache reflects. The next call looks for changes since.
	cache.lastSurvey = s
	cache.raftIndex = raftIndex
	s.Manager.resultCache = cache
	return result, nil
}

// preventCaching keeps the result for the container that is being assessed out of the cache. It must be called whenever
// that result depends on something that can change without the cache noticing.
func (s *survey) preventCaching() { s.uncacheable = true }

// newResultCache returns an empty cache.
func newResultCache(survey *survey) *resultCache {
	return &resultCache{
		results:        map[uint64]cachedResult{},
		sum:            newTally(survey),
		uncached:       map[uint64]bool{},
		leastExposures: map[ompb.Scheme]int{},
	}
}

// assessAllInto assesses every container in the metadata, and records the outcomes in both result and cache. If
// collectMovable is set, result also gets the candidates for the balancer. Finally, containers that exist only on
// datanodes are noted in result.
func (s *survey) assessAllInto(result *assessment, cache *resultCache, collectMovable bool) error {
	// List the datanodes' containers first. Otherwise one that is created during the scan would seem to have no row.
	onDatanodes := setOf(s.view.Held())

	assess := s.assessor(result, cache, collectMovable)
	if err := s.loadContainers(assess); err != nil {
		return err
	}
	s.noteContainersWithoutRow(result, cache, onDatanodes)
	return nil
}

// assessOutdatedInto fills in this round's assessment without scanning all containers. It assesses only those that are
// in outdated, to which it adds those whose cache entries have expired, and caches the new results. The figures for all
// other containers come from the cache.
func (s *survey) assessOutdatedInto(thisRound *assessment, cache *resultCache, outdated map[uint64]bool) error {
	cache.addExpiredTo(outdated, s.at)
	cache.invalidate(outdated)
	s.takeCachedResults(thisRound, cache)

	// The containers that the last round could not cache are part of outdated. Start a new set for this round.
	cache.uncached = map[uint64]bool{}

	const collectMovable = false // only the balancer needs movable containers, and it always gets a full scan
	assess := s.assessor(thisRound, cache, collectMovable)
	if err := s.loadEachContainer(outdated, assess); err != nil {
		return err
	}

	// Some of the ids come from the reports of datanodes, and may have no row in the metadata.
	s.noteContainersWithoutRow(thisRound, cache, outdated)
	return nil
}

// takeCachedResults starts a new assessment off with what the cached containers contribute to it: their counts, and
// their periodic lookups of which buckets use them.
func (s *survey) takeCachedResults(result *assessment, cache *resultCache) {
	result.needBucketLookup = s.dueBucketLookups(cache)
	result.merge(cache.sum)
}

// noteContainersWithoutRow adds to result the candidate containers that exist on a datanode but not in om's metadata.
// It must run after the candidates' metadata rows have been assessed.
func (s *survey) noteContainersWithoutRow(result *assessment, cache *resultCache, candidates map[uint64]bool) {
	for id := range candidates {
		hasRow := cache.hasSeen(id) // assessing a row always leaves its id in the cache
		if !hasRow && s.view.IsHeld(id) {
			cache.reassessNextRound(id) // this finding is not cached, so each round has to make it anew
			result.noteWithoutRow(s, id)
		}
	}
}

// hasSeen reports whether the cache knows of a container, whether or not it has a result for it.
func (cache *resultCache) hasSeen(container uint64) bool {
	_, hasResult := cache.results[container]
	return hasResult || cache.uncached[container]
}

// reassessNextRound makes the next round assess a container even if the container does not change.
func (cache *resultCache) reassessNextRound(container uint64) { cache.uncached[container] = true }

// canReuse reports whether it is correct and worthwhile to assess only the outdated containers, and to take the rest
// from the cache. outdated is nil if it is unknown which containers have changed.
func (s *survey) canReuse(cache *resultCache, outdated map[uint64]bool) bool {
	if outdated == nil || !s.isClusterUnchanged(cache) {
		return false
	}
	// Outdated containers are looked up one by one. If they outnumber the cached ones, a scan of all containers is
	// faster. A small number of lookups is cheap in any case.
	const cheapLookups = 1000
	cachedCount := len(cache.results)
	return len(outdated) <= cachedCount+cheapLookups
}

// outdatedResults returns the containers for which the cache has no valid result, and the raft index up to which it has
// looked for changes. changedReports is the set of containers that datanodes now report differently, and is
// overwritten.
//
// In this function, a nil set always means "unknown": any container may have changed.
func (s *survey) outdatedResults(cache *resultCache,
	changedReports map[uint64]bool) (outdated map[uint64]bool, raftIndex uint64, err error) {
	if cache == nil {
		raftIndex, err = s.currentRaftIndex() // from which the caller can start a new cache
		return nil, raftIndex, err
	}
	changedRows, raftIndex, err := s.catalog.changedContainers(cache.raftIndex)
	if err != nil {
		return nil, raftIndex, err
	}
	if changedReports == nil || changedRows == nil {
		return nil, raftIndex, nil
	}

	outdated = changedReports
	maps.Copy(outdated, changedRows)
	maps.Copy(outdated, cache.uncached)

	// A cached result says that a container needs no work. Any recent, running or upcoming repair calls that into
	// question.
	maps.Copy(outdated, cache.lastSurvey.load.Busy)
	maps.Copy(outdated, s.load.Busy)
	maps.Copy(outdated, s.damage.containersToCheck())
	maps.Copy(outdated, s.damage.failedWrites())
	return outdated, raftIndex, nil
}

// currentRaftIndex returns the raft index that the metadata has reached. The catalog reveals that index only along with
// a list of changes, which is discarded here.
func (m *Manager) currentRaftIndex() (uint64, error) {
	_, raftIndex, err := m.catalog.changedContainers(0)
	return raftIndex, err
}

func setOf(ids []uint64) map[uint64]bool {
	set := make(map[uint64]bool, len(ids))
	for _, id := range ids {
		set[id] = true
	}
	return set
}

// isClusterUnchanged reports whether the cluster as a whole is as it was when the cache was last updated. If it is not,
// any cached result may be wrong.
func (s *survey) isClusterUnchanged(cache *resultCache) bool {
	last := cache.lastSurvey
	switch {
	case s.hasBestSpreadChanged(cache):
		return false // shards that were spread over machines as well as possible may now have to move
	case s.at.UnixNano() < last.at.UnixNano():
		return false // the clock was set back, so the expiry times of the results are off
	case s.allReported != last.allReported:
		return false // some work is held back until all datanodes have reported their containers
	case !s.sameGoals(last):
		return false // containers may need another redundancy scheme
	}

	// Free space can be ignored, because a result that depends on it is never cached.
	sameButForSpace := func(a, b evaluation.Node) bool {
		a.Free = b.Free
		return a == b
	}
	return maps.EqualFunc(s.datanodes, last.datanodes, sameButForSpace)
}

// hasBestSpreadChanged reports whether the cluster can now spread shards over machines and racks better or worse than
// the cached results have assumed. LeastExposure is the score of the best possible spread for a scheme.
func (s *survey) hasBestSpreadChanged(cache *resultCache) bool {
	for scheme, assumed := range cache.leastExposures {
		if s.cluster.LeastExposure(scheme) != assumed {
			return true
		}
	}
	return false
}

// sameGoals reports whether two surveys want the same redundancy on the same datanodes.
func (s *survey) sameGoals(o *survey) bool {
	sameState := func(a, b evaluation.Node) bool { return a.State == b.State }
	if s.autoScheme != o.autoScheme || s.replicaTolerance != o.replicaTolerance {
		return false
	}
	return s.sameWantedSchemes(o) && maps.EqualFunc(s.datanodes, o.datanodes, sameState)
}

// sameWantedSchemes reports whether the buckets ask for the same redundancy schemes in both surveys.
func (s *survey) sameWantedSchemes(other *survey) bool {
	if s.schemesDiffer != other.schemesDiffer {
		return false
	}
	if s.schemesDiffer { // the buckets disagree among themselves, so each bucket's setting matters
		return maps.Equal(s.bucketSettings, other.bucketSettings)
	}

	// All buckets want one common scheme, so it does not matter which buckets exist. Having none at all is different,
	// though: nothing is wanted then, and containers keep the scheme that they have.
	hasBuckets := len(s.bucketSettings) > 0
	otherHasBuckets := len(other.bucketSettings) > 0
	return hasBuckets == otherHasBuckets && s.commonScheme.hasSameEffect(other.commonScheme)
}

// addExpiredTo adds the containers whose cached results have expired to the set outdated.
func (cache *resultCache) addExpiredTo(outdated map[uint64]bool, now time.Time) {
	nowNanos := now.UnixNano()
	for id, cached := range cache.results {
		if cached.until <= nowNanos {
			outdated[id] = true
		}
	}
}

// invalidate drops the cached results of the given containers, and subtracts them from the cached totals.
func (cache *resultCache) invalidate(containers map[uint64]bool) {
	for id := range containers {
		if cached, ok := cache.results[id]; ok {
			cache.sum.count(cached.contribution, -1)
			delete(cache.results, id)
		}
	}
}

// dueBucketLookups returns the cached containers for which it is time to look up again which buckets have blocks in
// them. Those buckets determine a container's redundancy scheme, and they change as objects are copied and deleted.
func (s *survey) dueBucketLookups(cache *resultCache) (containers []uint64) {
	if !s.schemesDiffer { // all buckets want the same scheme, so a lookup could change nothing
		return nil
	}
	for id, cached := range cache.results {
		if cached.followsBuckets && s.bucketCache.expired(id, s.at) {
			containers = append(containers, id)
		}
	}
	return containers
}

// note records a container that was just assessed. If the container needs no work, its result is cached, so that later
// rounds can skip it. counts is what the container adds to the totals of the replication report.
func (cache *resultCache) note(survey *survey, container *evaluation.Container, verdict evaluation.Verdict,
	counts *contribution) {
	id := container.Info.Id
	// survey.uncacheable is reset for each container. It says that this container's verdict relies on something that
	// can change without the cache noticing, such as free space.
	if survey.uncacheable || !needsNothing(container, verdict) {
		cache.reassessNextRound(id)
		return
	}

	copiesToRead, copiesWanted := neededAndWanted(container)
	cache.results[id] = cachedResult{
		until:             survey.expiry(container.Info),
		contribution:      counts,
		allCopiesComplete: membersAreComplete(container),
		copiesToRead:      copiesToRead,
		copiesWanted:      copiesWanted,
	}
	cache.sum.count(counts, +1) // invalidate subtracts the counts again when it drops the entry

	if isErasureCoded := container.Info.Encoding != nil; isErasureCoded {
		// The shards were judged against the best spread over machines and racks that the cluster allows. Remember that
		// benchmark, because the cached verdict is void if the benchmark changes.
		cache.leastExposures[container.Scheme()] = container.LeastExposure
	}
}

// needsNothing reports whether a container is healthy, and no work for it is due or running.
func needsNothing(c *evaluation.Container, v evaluation.Verdict) bool {
	looksHealthy := v.Health == evaluation.Healthy && !v.Suspect
	if !looksHealthy || c.HasLostBlocks {
		return false
	}
	hasDueWork := len(v.Actions) > 0 || v.Waits != ""
	hasRunningWork := c.Checking || c.Unrepaired || c.Goal.Converting
	return !hasDueWork && !hasRunningWork
}

// expiry returns when a healthy container's cached result expires: at its next check, at its fence, or within
// maxCacheAge, whichever comes first.
func (s *survey) expiry(info *ompb.ContainerInfo) int64 {
	until := min(nextInterval(info.Id, s.at, s.cfg.CheckInterval), nextInterval(info.Id, s.at, maxCacheAge))
	if !info.Fenced && !info.Preserved { // a preserved container is never fenced
		until = min(until, info.ModifiedNs+int64(s.cfg.FenceAfter))
	}
	return until
}
