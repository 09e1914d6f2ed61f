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
	index      uint64 // the log index up to which changes of containers have been seen
	clean      map[uint64]cachedResult
	sum        *tally          // of the clean containers
	dirty      map[uint64]bool // the containers that the next round must assess
	// exposures holds evaluation.Container.LeastExposure for the schemes of the clean containers.
	exposures map[ompb.Scheme]int
}

type cachedResult struct {
	until int64 // in nanoseconds since 1970
	*share

	agreed       bool // agreed, need and wanted are cached for Copies
	need, wanted int
}

// assessChanged assesses the containers, using the cached results of the clean ones: those that needed nothing in the
// last round and have not changed since. withOffers also collects the containers that the balancer may move. Only a
// round may call it.
func (s *survey) assessChanged(withOffers bool) (*assessment, error) {
	s.assessing.Lock()
	defer s.assessing.Unlock()
	cache := s.resultCache
	s.resultCache = nil // after an error, the next round assesses everything
	touched := s.view.TakeTouched()
	changed, index, err := s.outdatedResults(cache, touched)
	if err != nil {
		return nil, err
	}
	a := s.newAssessment()
	if withOffers || !s.canReuse(cache, changed) { // the balancer moves clean containers, so it needs all of them
		cache = &resultCache{clean: map[uint64]cachedResult{}, sum: newTally(s), dirty: map[uint64]bool{},
			exposures: map[ompb.Scheme]int{}}
		changed = setOf(s.view.Held()) // all that datanodes report, for the search for unknown containers below
		err = s.loadContainers(s.assessor(a, cache, withOffers))
	} else {
		a.needBucketLookup = cache.invalidate(s, changed)
		cache.dirty = map[uint64]bool{}
		a.merge(cache.sum) // the counts of the containers that are still clean
		add := s.assessor(a, cache, false)
		for _, id := range slices.Sorted(maps.Keys(changed)) {
			loadErr := s.loadContainer(id, add)
			err = cmp.Or(err, loadErr)
		}
	}
	if err != nil {
		return nil, err
	}
	// Find the containers that datanodes report, but which have no row in the metadata and so were not assessed.
	for id := range changed {
		hasRow := cache.clean[id].share != nil || cache.dirty[id] // each assessed container is either clean or dirty
		if !hasRow && s.view.IsHeld(id) {
			cache.dirty[id] = true
			a.noteWithoutRow(s, id)
		}
	}
	s.addForecast(a)
	cache.lastSurvey = s
	cache.index = index
	s.resultCache = cache
	return a, nil
}

// canReuse reports whether the cached results are still valid and worth using. changed is nil if the changes since the
// last round are unknown.
func (s *survey) canReuse(cache *resultCache, changed map[uint64]bool) bool {
	if changed == nil || !s.sameConditions(cache) {
		return false
	}
	// Scanning all rows is faster than looking up most of them.
	const cheapLookups = 1000
	return len(changed) <= cheapLookups+len(cache.clean)
}

// outdatedResults returns the containers whose cached results are outdated, as of the returned log index. touched has
// the containers with new reports from datanodes, and is extended to form the result. For both maps, nil means
// "unknown": all containers must then be assessed.
func (s *survey) outdatedResults(cache *resultCache, touched map[uint64]bool) (ids map[uint64]bool, index uint64,
	err error) {
	ids = touched
	if cache == nil { // there is no earlier round to compare with, but the caller needs the index
		ids = nil
		cache = &resultCache{}
	}
	withChangedRow, index, err := s.catalog.changedContainers(cache.index)
	if ids == nil || withChangedRow == nil {
		return nil, index, err
	}
	for _, more := range []map[uint64]bool{
		withChangedRow,
		cache.dirty,                // had no result that could be cached
		cache.lastSurvey.load.Busy, // had an order in the previous round, or got one from it
		s.load.Busy,                // have an order now
		s.damage.containers(),      // have a pending check
		s.damage.failedWrites(),
	} {
		maps.Copy(ids, more)
	}
	return ids, index, err
}

func setOf(ids []uint64) map[uint64]bool {
	set := make(map[uint64]bool, len(ids))
	for _, id := range ids {
		set[id] = true
	}
	return set
}

// sameConditions reports whether the inputs common to all containers are unchanged since the last round. Free space is
// ignored, because it affects only actions, and clean containers have none.
func (s *survey) sameConditions(cache *resultCache) bool {
	for scheme, exposure := range cache.exposures {
		if s.cluster.LeastExposure(scheme) != exposure {
			return false
		}
	}
	last := cache.lastSurvey
	clockWentBack := s.at.UnixNano() < last.at.UnixNano()
	if clockWentBack || s.ready != last.ready {
		return false
	}
	sameButForSpace := func(a, b evaluation.Node) bool {
		a.Free = b.Free
		return a == b
	}
	return s.sameGoals(last) && maps.EqualFunc(s.datanodes, last.datanodes, sameButForSpace)
}

// sameGoals reports whether two surveys want the same redundancy on the same datanodes.
func (s *survey) sameGoals(o *survey) bool {
	sameState := func(a, b evaluation.Node) bool { return a.State == b.State }
	if s.auto != o.auto || s.replicated != o.replicated {
		return false
	}
	return s.sameWishes(o) && maps.EqualFunc(s.datanodes, o.datanodes, sameState)
}

// sameWishes reports whether the buckets want the same schemes in two surveys.
func (s *survey) sameWishes(o *survey) bool {
	if s.schemesDiffer != o.schemesDiffer {
		return false
	}
	if s.schemesDiffer { // the buckets want different schemes, so each one matters
		return maps.Equal(s.choices, o.choices)
	}
	// While all buckets want the same, it matters only whether there are any.
	hasBuckets := len(s.choices) > 0
	hadBuckets := len(o.choices) > 0
	return hasBuckets == hadBuckets && s.common.hasSameEffect(o.common)
}

// invalidate adds the containers whose cached results have expired to changed, and drops the cached results of all
// containers in changed. It returns the containers that are still clean but whose buckets have to be looked up.
func (cache *resultCache) invalidate(s *survey, changed map[uint64]bool) (unread []uint64) {
	now := s.at.UnixNano()
	for id, r := range cache.clean {
		if r.until <= now {
			changed[id] = true
		}
		// The buckets of a container matter only if buckets want different schemes, and its own scheme follows theirs.
		dependsOnBuckets := s.schemesDiffer && r.follows
		if !dependsOnBuckets || changed[id] {
			continue
		}
		if s.wishes.expired(id, s.at) {
			unread = append(unread, id)
		}
	}
	for id := range changed {
		if r, ok := cache.clean[id]; ok {
			cache.sum.count(r.share, -1) // subtracts the container from the totals
			delete(cache.clean, id)
		}
	}
	return unread
}

// note records a container that was just assessed. If it needs nothing, it is clean: its result and its contribution
// to the counts are cached. Otherwise it is dirty, and the next round assesses it again.
func (cache *resultCache) note(s *survey, c *evaluation.Container, v evaluation.Verdict, contribution *share) {
	id := c.Info.Id
	if s.uncacheable || !needsNothing(c, v) {
		cache.dirty[id] = true
		return
	}
	need, wanted := neededAndWanted(c)
	cache.clean[id] = cachedResult{until: s.expiry(c.Info), share: contribution, agreed: membersAreComplete(c),
		need: need, wanted: wanted}
	cache.sum.count(contribution, 1)
	if c.Info.Encoding != nil {
		// The result holds only while the best possible placement of this scheme stays the same.
		cache.exposures[c.Scheme()] = c.LeastExposure
	}
}

// needsNothing reports whether a container is healthy, and no work for it is due or running.
func needsNothing(c *evaluation.Container, v evaluation.Verdict) bool {
	looksHealthy := v.Health == evaluation.Healthy && !v.Suspect
	if !looksHealthy || c.HasLostBlocks {
		return false
	}
	hasDueWork := len(v.Actions) > 0 || v.Waits != ""
	hasRunningWork := c.Checking || c.Goal.Converting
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
