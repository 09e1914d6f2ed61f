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

// excuse reports whether a change set is routine for its user, and so needs no alarm. For that, the user must have made
// an earlier change of more than half the size. A change that was undone does not count.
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

// with returns the routines with a new one for the change set a. Once the delay has passed, the new routine keeps
// similar changes by that user from raising the alarm. Nothing is added if a recent routine covers the change set.
func (rs routines) with(a *ompb.ChangeSet, delay time.Duration) routines {
	next := &ompb.Routine{User: a.User, Objects: a.Objects(), FirstIndex: a.FirstIndex, LastIndex: a.LastIndex,
		FromNs: a.FirstNs + int64(delay)}
	isRuledOut := slices.ContainsFunc(rs, func(r *ompb.Routine) bool {
		if r.User != a.User {
			return false
		}
		if r.UndoneNs != 0 { // what the user did before an undo must not become a routine again
			return a.FirstNs <= r.UndoneNs
		}
		age := time.Duration(next.FromNs - r.FromNs)
		isRecent := age >= 0 && age < routineRenewed
		// The new change may be up to a quarter larger.
		aboutAsLarge := r.Objects+r.Objects/4 >= next.Objects
		return isRecent && aboutAsLarge
	})
	// A routine excuses changes of up to twice its size, so one below half of a mass change would be useless.
	if isRuledOut || next.Objects < leastMassChange/2 {
		return rs
	}
	return append(rs, next)
}
