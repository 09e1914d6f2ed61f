package history

import (
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// seriesPause is the longest pause between two removals of a series.
const seriesPause = time.Minute

// series counts the removals of each user until that user pauses, however slow the removals are. Only objects that
// existed at the start of a series count, so that temporary objects do not add up.
type series struct {
	latest map[string]*ompb.ChangeSet // by ChangeSet.User
	large  []*ompb.ChangeSet          // that may be a mass change or a routine, the oldest first
}

// add counts a removal in the series of its user, or begins a new series if the user has paused. index is the raft
// index of the removal, and added is the one at which the bucket got the object.
func (s *series) add(r *ompb.Removal, added, index uint64) {
	user := ompb.UserName(r.User)
	changes := s.latest[user]
	if changes == nil || r.TimeNs-changes.LastNs > int64(seriesPause) {
		changes = &ompb.ChangeSet{User: user, FirstIndex: index, FirstNs: r.TimeNs}
		s.latest[user] = changes
	} else if added >= changes.FirstIndex { // the object was written during the series, and may be a temporary one
		return
	}
	changes.LastIndex = max(changes.LastIndex, index)
	countRemoval(changes, r)
	if changes.Objects() == leastMassChange/2 { // from this size on, the series can become a routine
		s.large = append(s.large, changes)
	}
}

// forget drops the series that ended before a time. The latest one of each user can still go on.
func (s *series) forget(before int64) {
	s.large = slices.DeleteFunc(s.large, func(a *ompb.ChangeSet) bool {
		return a.LastNs < before && a != s.latest[a.User]
	})
}

// besides returns the large series of which none of the change sets makes up more than half.
func (s *series) besides(changeSets []*ompb.ChangeSet) []*ompb.ChangeSet {
	return slices.DeleteFunc(slices.Clone(s.large), func(whole *ompb.ChangeSet) bool {
		return slices.ContainsFunc(changeSets, func(a *ompb.ChangeSet) bool {
			overlaps := a.FirstIndex <= whole.LastIndex && whole.FirstIndex <= a.LastIndex
			isPart := a.User == whole.User && overlaps
			return isPart && a.Objects() > whole.Objects()/2
		})
	})
}
