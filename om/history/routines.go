package history

import (
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	routineLasts   = 125 * 24 * time.Hour // covers a quarterly rotation, even if the record was due for renewal
	routineRenewed = 30 * 24 * time.Hour
	// A change that has raised no alarm excuses others only after this time. Otherwise an attacker could work up to
	// deleting everything within minutes.
	routineDelay = 12 * time.Hour
)

// routines are the large changes that the users of a bucket have made before.
type routines []*ompb.Routine

// excuse reports whether the user of a change set has made an earlier change of more than half its size.
func (rs routines) excuse(a *ompb.ChangeSet) bool {
	return slices.ContainsFunc(rs, func(r *ompb.Routine) bool {
		if r.User != a.User || r.UndoneNs != 0 {
			return false
		}
		beginsWithin := r.FirstIndex < a.FirstIndex && a.FirstIndex <= r.LastIndex
		if beginsWithin && a.Overwritten == 0 {
			return false // the record may count the start of this very burst, before it became a change set of its own
		}
		age := time.Duration(a.FirstNs - r.FromNs)
		inEffect := age > 0 && age < routineLasts
		return inEffect && r.Objects > a.Objects()/2
	})
}

// with adds a change set that excuses others after the delay, unless a recent record says about the same.
func (rs routines) with(a *ompb.ChangeSet, delay time.Duration) routines {
	next := &ompb.Routine{User: a.User, Objects: a.Objects(), FirstIndex: a.FirstIndex, LastIndex: a.LastIndex,
		FromNs: a.FirstNs + int64(delay)}
	known := slices.ContainsFunc(rs, func(r *ompb.Routine) bool {
		if r.User != a.User {
			return false
		}
		if r.UndoneNs != 0 { // what the user did before an undo must not become a routine again
			return a.FirstNs <= r.UndoneNs
		}
		age := time.Duration(next.FromNs - r.FromNs)
		isRecent := age >= 0 && age < routineRenewed
		aboutAsLarge := r.Objects+r.Objects/4 >= next.Objects
		return isRecent && aboutAsLarge
	})
	if known || next.Objects < leastMassChange/2 { // a routine excuses only up to twice its size
		return rs
	}
	return append(rs, next)
}
