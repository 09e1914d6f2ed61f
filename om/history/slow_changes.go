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

// sums forgets the hours that ended before a time, and adds up the others for each user.
func (s slowChanges) sums(since int64) []*ompb.ChangeSet {
	maps.DeleteFunc(s, func(_ userHour, a *ompb.ChangeSet) bool { return a.LastNs < since })
	users := map[string]*ompb.ChangeSet{}
	for id, a := range s {
		sum := users[id.user]
		if sum == nil {
			sum = &ompb.ChangeSet{User: id.user, FirstNs: a.FirstNs}
			users[id.user] = sum
		}
		sum.FirstNs = min(sum.FirstNs, a.FirstNs)
		sum.LastNs = max(sum.LastNs, a.LastNs)
		sum.Deleted += a.Deleted
		sum.Overwritten += a.Overwritten
		sum.Bytes += a.Bytes
	}
	return slices.SortedFunc(maps.Values(users), func(a, b *ompb.ChangeSet) int { return cmp.Compare(a.User, b.User) })
}
