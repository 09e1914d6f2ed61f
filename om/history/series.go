package history

import (
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// seriesPause is the longest pause between two removals of a series.
const seriesPause = time.Minute

// seriesTracker counts the removals of each user until that user pauses, however slow the removals are. Only objects
// that existed at the start of a series count, so that temporary objects do not add up.
type seriesTracker struct {
	latest map[string]*ompb.ChangeSet // by ChangeSet.User
	large  []*ompb.ChangeSet          // that may be a mass change or a routine, the oldest first
}

// add counts a deletion or overwrite in its user's current series, which is a run of removals without a long pause.
// addedIndex and removedIndex are the raft indexes at which the object entered and left the bucket.
func (s *seriesTracker) add(removal *ompb.Removal, addedIndex, removedIndex uint64) {
	user := ompb.UserName(removal.User)
	series := s.latest[user]
	startsNewSeries := series == nil || removal.TimeNs-series.LastNs > int64(seriesPause)
	if startsNewSeries {
		series = &ompb.ChangeSet{User: user, FirstIndex: removedIndex, FirstNs: removal.TimeNs}
		s.latest[user] = series
	}
	wasAddedDuringSeries := !startsNewSeries && addedIndex >= series.FirstIndex
	if wasAddedDuringSeries {
		return // a program's temporary files must not add up to an alarm
	}

	series.LastIndex = max(series.LastIndex, removedIndex)
	countRemoval(series, removal) // also advances series.LastNs

	// Only large series are examined for mass changes. The count grows by one, so each series is listed exactly once.
	if series.Objects() == leastNotableChange {
		s.large = append(s.large, series)
	}
}

// forget drops the series that ended before a time. The latest one of each user can still go on.
func (s *seriesTracker) forget(before int64) {
	s.large = slices.DeleteFunc(s.large, func(a *ompb.ChangeSet) bool {
		return a.LastNs < before && a != s.latest[a.User]
	})
}

// largeSeriesExcept returns the large series, except for those that consist mostly of one of the given bursts.
//
// A series is a run of one user's removals without a long pause. A burst is a very rapid stretch within a series. If
// the caller has warned about a burst of 900 deletions, a warning about its series of 1000 would add nothing.
func (s *seriesTracker) largeSeriesExcept(bursts []*ompb.ChangeSet) (others []*ompb.ChangeSet) {
	for _, series := range s.large {
		dominatesSeries := func(burst *ompb.ChangeSet) bool {
			overlaps := burst.FirstIndex <= series.LastIndex && series.FirstIndex <= burst.LastIndex
			isPartOfSeries := burst.User == series.User && overlaps
			return isPartOfSeries && burst.Objects() > series.Objects()/2
		}
		if !slices.ContainsFunc(bursts, dominatesSeries) {
			others = append(others, series)
		}
	}
	return others
}
