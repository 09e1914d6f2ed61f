// A round skips clean containers and uses their cached results. A container is clean if it was healthy and needed no
// work at its last assessment, and nothing that affects it has changed since.
//
// Invariant: assessing a clean container again would yield its cached share of the counts and no work. Every input of
// describe must therefore be covered in one of four ways. sameConditions compares the inputs that all containers have
// in common. survey.changes lists the containers whose own inputs have changed. expiry accounts for the passing of
// time. Any other input sets survey.unsteady, which keeps the container dirty. No order or deletion is ever
// based on a cached result.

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
	last  *survey
	index uint64 // the log index up to which changes of containers have been seen
	clean map[uint64]cachedResult
	sum   *tally          // of the clean containers
	dirty map[uint64]bool // the containers that the next round must assess
	// exposures holds evaluation.Container.LeastExposure for the schemes of the clean containers.
	exposures map[ompb.Scheme]int
}

type cachedResult struct {
	until int64 // in nanoseconds since 1970
	*share

	agreed       bool // agreed, need and wanted are cached for Copies
	need, wanted int
}

// assessChanged returns the same result as assess, but skips clean containers. Only a round may call it.
func (s *survey) assessChanged(withOffers bool) (*assessment, error) {
	s.assessing.Lock()
	defer s.assessing.Unlock()
	l := s.resultCache
	s.resultCache = nil // after an error, the next round assesses everything
	changed, index, err := s.changes(l, s.view.TakeTouched())
	if err != nil {
		return nil, err
	}
	a := s.newAssessment()
	// Scanning all rows is faster than looking up most of them.
	if changed == nil || withOffers || !s.sameConditions(l) || len(changed) > 1000+len(l.clean) {
		l = &resultCache{clean: map[uint64]cachedResult{}, sum: newTally(s), dirty: map[uint64]bool{},
			exposures: map[ompb.Scheme]int{}}
		changed, err = setOf(s.view.Held()), s.loadContainers(s.assessor(a, l, withOffers))
	} else {
		a.unread = l.invalidate(s, changed)
		l.dirty = map[uint64]bool{}
		a.merge(l.sum)
		add := s.assessor(a, l, false)
		for _, id := range slices.Sorted(maps.Keys(changed)) {
			err = cmp.Or(err, s.loadContainer(id, add))
		}
	}
	if err != nil {
		return nil, err
	}
	for id := range changed {
		if l.clean[id].share == nil && !l.dirty[id] && s.view.IsHeld(id) {
			l.dirty[id] = true
			a.noteWithoutRow(s, id)
		}
	}
	s.addForecast(a)
	l.last, l.index, s.resultCache = s, index, l
	return a, nil
}

// changes returns the containers that were dirty or whose inputs have changed, or nil if they are unknown. The result
// covers the log up to the returned index. l.last.load includes the orders that the previous round gave.
func (s *survey) changes(l *resultCache, touched map[uint64]bool) (ids map[uint64]bool, index uint64, err error) {
	ids = touched
	if l == nil {
		ids = nil
		l = &resultCache{}
	}
	rows, index, err := s.catalog.changedContainers(l.index)
	if ids == nil || rows == nil {
		return nil, index, err
	}
	for _, more := range []map[uint64]bool{rows, l.dirty, l.last.load.Busy, s.load.Busy, s.damage.containers(),
		s.damage.failedWrites()} {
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
func (s *survey) sameConditions(l *resultCache) bool {
	for scheme, exposure := range l.exposures {
		if s.cluster.LeastExposure(scheme) != exposure {
			return false
		}
	}
	o := l.last
	return s.at.UnixNano() >= o.at.UnixNano() && s.ready == o.ready && s.sameGoals(o) &&
		maps.EqualFunc(s.datanodes, o.datanodes, func(a, b evaluation.Node) bool { a.Free = b.Free; return a == b })
}

// sameGoals reports whether two surveys want the same redundancy on the same datanodes.
func (s *survey) sameGoals(o *survey) bool {
	sameState := func(a, b evaluation.Node) bool { return a.State == b.State }
	return s.auto == o.auto && s.replicated == o.replicated && s.mixed == o.mixed && s.sameWishes(o) &&
		maps.EqualFunc(s.datanodes, o.datanodes, sameState)
}

func (s *survey) sameWishes(o *survey) bool {
	if s.mixed {
		return maps.Equal(s.choices, o.choices)
	}
	return (len(s.choices) == 0) == (len(o.choices) == 0) && s.common.scheme == o.common.scheme &&
		s.common.raises() == o.common.raises()
}

// invalidate adds the containers whose cached results have expired to changed, and drops the cached results of all
// containers in changed. It returns the containers that are still clean but whose buckets have to be looked up.
func (l *resultCache) invalidate(s *survey, changed map[uint64]bool) (unread []uint64) {
	now := s.at.UnixNano()
	for id, r := range l.clean {
		if r.until <= now {
			changed[id] = true
		} else if s.mixed && r.follows && !changed[id] && s.wishes.expired(id, s.at) {
			unread = append(unread, id)
		}
	}
	for id := range changed {
		if r, ok := l.clean[id]; ok {
			l.sum.count(r.share, -1)
			delete(l.clean, id)
		}
	}
	return unread
}

// note records a container that was just assessed as either clean or dirty.
func (l *resultCache) note(s *survey, c *evaluation.Container, v evaluation.Verdict, sh *share) {
	id := c.Info.Id
	if v.Health != evaluation.Healthy || v.Suspect || len(v.Actions) > 0 || v.Waits != "" || c.Checking || c.Lacks ||
		c.Goal.Converting || s.unsteady {
		l.dirty[id] = true
		return
	}
	need, wanted := neededAndWanted(c)
	l.clean[id] = cachedResult{s.expiry(c.Info), sh, agreed(c), need, wanted}
	l.sum.count(sh, 1)
	if c.Info.Encoding != nil {
		l.exposures[c.Scheme()] = c.LeastExposure
	}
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
