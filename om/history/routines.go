package history

import (
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	routineLifetime = 125 * 24 * time.Hour // covers a quarterly rotation, even if the record was due for renewal
	routineRenewed  = 30 * 24 * time.Hour
	// A change that has raised no alarm excuses others only after this time. Otherwise an attacker could work up to
	// deleting everything within minutes.
	routineDelay = 12 * time.Hour

	// leastNotableChange is the number of objects from which a change is worth remembering as a routine. A routine
	// excuses changes of up to twice its size, so a smaller one could never excuse a mass change.
	leastNotableChange = leastMassChange / 2
)

// routines are the large changes that the users of a bucket have made before.
type routines []*ompb.Routine

// excuse reports whether a mass deletion or overwrite is normal for its user, and so needs no warning. Each routine
// records an earlier large change. It excuses changes by the same user of less than twice its size, for
// routineLifetime after it takes effect.
func (rs routines) excuse(change *ompb.ChangeSet) bool {
	for _, routine := range rs {
		if routine.User != change.User {
			continue
		}
		if routine.UndoneNs != 0 {
			continue // a change that had to be undone was not normal
		}

		// A mass deletion must not excuse itself. If it began in the middle of the activity that the routine records,
		// its own first deletions may have been counted into the routine.
		beganDuringRoutine := routine.FirstIndex < change.FirstIndex && change.FirstIndex <= routine.LastIndex
		isMassDeletion := change.Overwritten == 0
		if isMassDeletion && beganDuringRoutine {
			continue
		}

		age := time.Duration(change.FirstNs - routine.FromNs)
		isInEffect := age > 0 && age < routineLifetime
		if isInEffect && routine.Objects > change.Objects()/2 {
			return true
		}
	}
	return false
}

// with returns rs with a new routine for the change, or rs itself if the change is not worth remembering. A routine is
// a precedent: once the delay has passed, similar changes by the same user cause no warning.
func (rs routines) with(change *ompb.ChangeSet, delay time.Duration) routines {
	if change.Objects() < leastNotableChange {
		return rs
	}
	added := &ompb.Routine{
		User:       change.User,
		Objects:    change.Objects(),
		FirstIndex: change.FirstIndex,
		LastIndex:  change.LastIndex,
		FromNs:     change.FirstNs + int64(delay),
	}

	for _, existing := range rs {
		if existing.User != change.User {
			continue
		}
		wasUndone := existing.UndoneNs != 0
		if wasUndone && change.FirstNs <= existing.UndoneNs {
			return rs // this user's work had to be undone, so nothing from before the undo may become a precedent
		}
		if !wasUndone && isNearDuplicate(added, existing) {
			return rs
		}
	}
	return append(rs, added)
}

// isNearDuplicate reports whether a new routine adds too little to an existing one to be worth storing: it begins soon
// after the existing one, and is at most a quarter larger.
func isNearDuplicate(added, existing *ompb.Routine) bool {
	gap := time.Duration(added.FromNs - existing.FromNs)
	beginsSoonAfter := gap >= 0 && gap < routineRenewed
	return beginsSoonAfter && added.Objects <= existing.Objects+existing.Objects/4
}
