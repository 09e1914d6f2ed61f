// A round skips clean containers and uses their cached results. A container is clean if it was healthy and needed no
// work at its last assessment, and nothing that affects it has changed since.
//
// Invariant: assessing a clean container again would yield its cached share of the counts and no work. Every input of
// describe must therefore be covered in one of four ways. sameConditions compares the inputs that all containers have
// in common. survey.outdatedResults lists the containers whose own inputs have changed. expiry accounts for the passing
// of time. Any other input sets survey.uncacheable, which keeps the container dirty. No order or deletion is ever based
// on a cached result.

package repair

import (
	"cmp"
	"maps"
	"slices"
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
	clean      map[uint64]cachedResult
	sum        *tally          // of the clean containers
	dirty      map[uint64]bool // the containers that the next round must assess
	// leastExposures holds evaluation.Container.LeastExposure for the schemes of the clean containers.
	leastExposures map[ompb.Scheme]int
}

type cachedResult struct {
	until int64 // in nanoseconds since 1970
	*share

	// These are cached for Manager.Copies.
	allCopiesComplete bool // every replica or shard is known to have all blocks
	copiesToRead      int  // how many replicas or shards are enough to read the container
	copiesWanted      int  // how many the container should have
}

// assessChanged works out what each container needs. Where possible, it assesses only the containers that have changed
// or needed work in the previous round, and takes the rest from the result cache. collectMovable also collects the
// containers that the balancer may move. Only a round may call assessChanged, because it updates the cache.
func (s *survey) assessChanged(collectMovable bool) (*assessment, error) {
	s.assessing.Lock()
	defer s.assessing.Unlock()
	// The cache is put back only on success, so that the round after an error assesses everything.
	cache := s.resultCache
	s.resultCache = nil

	newlyReported := s.view.TakeTouched()
	outdated, raftIndex, err := s.outdatedResults(cache, newlyReported)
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
	s.addForecast(result)

	// The next round looks for changes since this survey and this raft index.
	cache.lastSurvey = s
	cache.raftIndex = raftIndex
	s.resultCache = cache
	return result, nil
}

// newResultCache returns an empty cache.
func newResultCache(survey *survey) *resultCache {
	return &resultCache{
		clean:          map[uint64]cachedResult{},
		sum:            newTally(survey),
		dirty:          map[uint64]bool{},
		leastExposures: map[ompb.Scheme]int{},
	}
}

// assessAllInto assesses every container, and records the outcomes in both result and cache. collectMovable also
// collects the containers that the balancer may move.
func (s *survey) assessAllInto(result *assessment, cache *resultCache, collectMovable bool) error {
	onDatanodes := setOf(s.view.Held())
	if err := s.loadContainers(s.assessor(result, cache, collectMovable)); err != nil {
		return err
	}
	s.noteContainersWithoutRow(result, cache, onDatanodes)
	return nil
}

// assessOutdatedInto assesses the containers in outdated and those whose cached results have expired, and records the
// outcomes in both result and cache. For all other containers, result gets the counts from the cache.
func (s *survey) assessOutdatedInto(result *assessment, cache *resultCache, outdated map[uint64]bool) error {
	cache.addExpired(outdated, s.at)
	cache.invalidate(outdated)

	// What is left in the cache is still valid.
	result.needBucketLookup = s.dueBucketLookups(cache)
	result.merge(cache.sum)

	// The dirty containers, whose results could not be cached, are all in outdated. Assessing them refills the set.
	cache.dirty = map[uint64]bool{}
	const collectMovable = false
	assess := s.assessor(result, cache, collectMovable)
	var firstErr error
	for _, id := range slices.Sorted(maps.Keys(outdated)) {
		err := s.loadContainer(id, assess)
		firstErr = cmp.Or(firstErr, err)
	}
	if firstErr != nil {
		return firstErr
	}

	s.noteContainersWithoutRow(result, cache, outdated)
	return nil
}

// noteContainersWithoutRow records in result those candidates that a datanode holds, but that have no row in the
// metadata. It must run after the assessment, which enters every container with a row in the cache, as clean or dirty.
func (s *survey) noteContainersWithoutRow(result *assessment, cache *resultCache, candidates map[uint64]bool) {
	for id := range candidates {
		_, isClean := cache.clean[id]
		hasRow := isClean || cache.dirty[id]
		if !hasRow && s.view.IsHeld(id) {
			cache.dirty[id] = true // so that the next round looks at the container again
			result.noteWithoutRow(s, id)
		}
	}
}

// canReuse reports whether it is correct and worthwhile to assess only the outdated containers, and to take the rest
// from the cache. outdated is nil if it is unknown which containers have changed.
func (s *survey) canReuse(cache *resultCache, outdated map[uint64]bool) bool {
	if outdated == nil || !s.sameConditions(cache) {
		return false
	}
	// Outdated containers are looked up one by one. If they outnumber the cached ones, a scan of all containers is
	// faster. A small number of lookups is cheap in any case.
	const cheapLookups = 1000
	cachedCount := len(cache.clean)
	return len(outdated) <= cachedCount+cheapLookups
}

// outdatedResults returns the containers for which the cache has no valid result, and the raft index up to which it has
// looked for changes. The set is nil if there is no way to tell, and the caller must then assess all containers.
//
// newlyReported is the set of containers whose reports from datanodes have changed. The result reuses that map.
func (s *survey) outdatedResults(cache *resultCache,
	newlyReported map[uint64]bool) (outdated map[uint64]bool, raftIndex uint64, err error) {
	if cache == nil {
		// There is nothing to compare with, but the caller needs the current index to start a cache.
		_, raftIndex, err = s.catalog.changedContainers(0)
		return nil, raftIndex, err
	}
	changedRows, raftIndex, err := s.catalog.changedContainers(cache.raftIndex)
	if err != nil {
		return nil, raftIndex, err
	}
	if newlyReported == nil || changedRows == nil { // nil means that the source has lost track of the changes
		return nil, raftIndex, nil
	}

	outdated = newlyReported
	maps.Copy(outdated, changedRows)
	maps.Copy(outdated, cache.dirty)                // their last results could not be cached
	maps.Copy(outdated, cache.lastSurvey.load.Busy) // they had an order at the end of the previous round
	maps.Copy(outdated, s.load.Busy)                // they have an order now
	maps.Copy(outdated, s.damage.containers())      // they wait for a comparison with om's list of blocks
	maps.Copy(outdated, s.damage.failedWrites())
	return outdated, raftIndex, nil
}

func setOf(ids []uint64) map[uint64]bool {
	set := make(map[uint64]bool, len(ids))
	for _, id := range ids {
		set[id] = true
	}
	return set
}

// sameConditions reports whether the cluster as a whole is as it was when the cache was last updated. If it is not, any
// cached result may be wrong.
func (s *survey) sameConditions(cache *resultCache) bool {
	// Exposure measures how much a container's shards are crowded into the same machines and racks. The cached results
	// were judged against the least exposure that was possible at the time.
	for scheme, leastExposure := range cache.leastExposures {
		if s.cluster.LeastExposure(scheme) != leastExposure {
			return false
		}
	}

	last := cache.lastSurvey
	clockWentBack := s.at.UnixNano() < last.at.UnixNano()
	if clockWentBack || s.allReported != last.allReported {
		return false
	}

	// Free space matters only to containers that need work, and their results are never cached.
	sameButForSpace := func(a, b evaluation.Node) bool {
		a.Free = b.Free
		return a == b
	}
	return s.sameGoals(last) && maps.EqualFunc(s.datanodes, last.datanodes, sameButForSpace)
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

// addExpired adds the containers whose cached results have expired to the set outdated.
func (cache *resultCache) addExpired(outdated map[uint64]bool, now time.Time) {
	nowNanos := now.UnixNano()
	for id, cached := range cache.clean {
		if cached.until <= nowNanos {
			outdated[id] = true
		}
	}
}

// invalidate drops the cached results of the given containers, and subtracts them from the cached totals.
func (cache *resultCache) invalidate(containers map[uint64]bool) {
	for id := range containers {
		if cached, ok := cache.clean[id]; ok {
			cache.sum.count(cached.share, -1)
			delete(cache.clean, id)
		}
	}
}

// dueBucketLookups returns the cached containers for which it is time to look up again which buckets have blocks in
// them. Those buckets determine a container's redundancy scheme, and they change as objects are copied and deleted.
func (s *survey) dueBucketLookups(cache *resultCache) (containers []uint64) {
	if !s.schemesDiffer { // all buckets want the same scheme, so a lookup could change nothing
		return nil
	}
	for id, cached := range cache.clean {
		if cached.followsBuckets && s.bucketCache.expired(id, s.at) {
			containers = append(containers, id)
		}
	}
	return containers
}

// note records a container that was just assessed. If the container needs no work, its result is cached, so that later
// rounds can skip it. Otherwise it is marked dirty, and the next round assesses it again. share is what the container
// adds to the totals of the replication report.
func (cache *resultCache) note(survey *survey, container *evaluation.Container, verdict evaluation.Verdict,
	share *share) {
	id := container.Info.Id
	if survey.uncacheable || !needsNothing(container, verdict) {
		cache.dirty[id] = true
		return
	}

	copiesToRead, copiesWanted := neededAndWanted(container)
	cache.clean[id] = cachedResult{
		until:             survey.expiry(container.Info),
		share:             share,
		allCopiesComplete: membersAreComplete(container),
		copiesToRead:      copiesToRead,
		copiesWanted:      copiesWanted,
	}
	cache.sum.count(share, +1)

	if container.Info.Encoding != nil {
		// LeastExposure rates the best spread of shards over machines and racks that the cluster allows. The verdict
		// depends on that value, so remember it in order to notice a change.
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
	if !info.Fenced && !info.Preserved {
		until = min(until, info.ModifiedNs+int64(s.cfg.FenceAfter))
	}
	return until
}
