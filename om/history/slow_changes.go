package history

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// minSettledAge is the minimum age at which an object counts towards a slow mass change. A cache or backup rotation
// that keeps its objects this long replaces only a seventh of them per day, whereas a mass change needs a third.
const minSettledAge = 7 * 24 * time.Hour

// slowChanges counts the settled objects of a bucket that each user has deleted or overwritten in each hour.
type slowChanges map[userHour]*ompb.ChangeSet

type userHour struct {
	user string
	hour int64
}

// add counts the deletion or overwrite of a version under its user and hour. Versions younger than minSettledAge are
// ignored: caches and backup rotations remove young objects all day, and would look like a slow attack.
func (s slowChanges) add(removal *ompb.Removal, version *ompb.KeyInfo) {
	if version == nil {
		return
	}
	if age := time.Duration(removal.TimeNs - version.WrittenNs); age < minSettledAge {
		return
	}

	key := userHour{user: ompb.UserName(removal.User), hour: removal.TimeNs / int64(time.Hour)}
	if s[key] == nil {
		s[key] = &ompb.ChangeSet{FirstNs: removal.TimeNs}
	}
	countRemoval(s[key], removal)
}

func countRemoval(a *ompb.ChangeSet, r *ompb.Removal) {
	a.LastNs = r.TimeNs
	a.Bytes += r.Size
	if r.Overwritten {
		a.Overwritten++
	} else {
		a.Deleted++
	}
}

// forgetBefore drops each hourly count whose last removal happened before cutoffNs.
func (s slowChanges) forgetBefore(cutoffNs int64) {
	maps.DeleteFunc(s, func(_ userHour, hourly *ompb.ChangeSet) bool { return hourly.LastNs < cutoffNs })
}

// totalsByUser adds up the hourly counts of deleted and overwritten objects. It returns one total for each user, sorted
// by name.
func (s slowChanges) totalsByUser() []*ompb.ChangeSet {
	totals := map[string]*ompb.ChangeSet{}
	for key, hourly := range s {
		total := totals[key.user]
		if total == nil {
			total = &ompb.ChangeSet{User: key.user, FirstNs: hourly.FirstNs}
			totals[key.user] = total
		}
		total.FirstNs = min(total.FirstNs, hourly.FirstNs)
		total.LastNs = max(total.LastNs, hourly.LastNs)
		total.Deleted += hourly.Deleted
		total.Overwritten += hourly.Overwritten
		total.Bytes += hourly.Bytes
	}
	byUser := func(a, b *ompb.ChangeSet) int { return cmp.Compare(a.User, b.User) }
	return slices.SortedFunc(maps.Values(totals), byUser)
}
