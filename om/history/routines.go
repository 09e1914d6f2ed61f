package history

import (
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	routineLasts   = 125 * 24 * time.Hour // covers a quarterly rotation, even if the record was due for renewal
	routineRenewed = 30 * 24 * time.Hour
	// A change that has raised no alarm excuses others only after this time. Otherwise a thief could work up to
	// deleting everything within minutes.
	routineDelay = 12 * time.Hour
)

// routines are the large changes that the users of a bucket have made before.
type routines []*ompb.Routine

// excuse reports whether the user of a change set has made an earlier change of more than half its size.
func (rs routines) excuse(a *ompb.ChangeSet) bool {
	return slices.ContainsFunc(rs, func(r *ompb.Routine) bool {
		age := time.Duration(a.FirstNs - r.FromNs)
		if a.Overwritten == 0 && r.FirstIndex < a.FirstIndex && a.FirstIndex <= r.LastIndex {
			return false // the record may count the start of this very burst, before it became a change set of its own
		}
		return r.User == a.User && r.UndoneNs == 0 && r.Objects > a.Objects()/2 && age > 0 && age < routineLasts
	})
}

// with adds a change set that excuses others after the delay, unless a recent record says about the same.
func (rs routines) with(a *ompb.ChangeSet, delay time.Duration) routines {
	next := &ompb.Routine{User: a.User, Objects: a.Objects(), FirstIndex: a.FirstIndex, LastIndex: a.LastIndex,
		FromNs: a.FirstNs + int64(delay)}
	known := slices.ContainsFunc(rs, func(r *ompb.Routine) bool {
		if r.UndoneNs != 0 {
			return r.User == a.User && a.FirstNs <= r.UndoneNs
		}
		age := time.Duration(next.FromNs - r.FromNs)
		return r.User == a.User && r.Objects+r.Objects/4 >= next.Objects && age >= 0 && age < routineRenewed
	})
	if known || next.Objects < leastMassChange/2 {
		return rs
	}
	return append(rs, next)
}
