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

// hasPrecedentFor reports whether a mass deletion or overwrite is normal for its user, and so needs no warning. That is
// the case if rs records an earlier change by the same user, of more than half the size.
func (rs routines) hasPrecedentFor(change *ompb.ChangeSet) bool {
	for _, earlier := range rs {
		if earlier.User != change.User {
			continue
		}
		if earlier.UndoneNs != 0 {
			continue // a change that had to be undone was not normal
		}
		if isDeletionWithin(change, earlier) {
			continue // the record may count these very deletions, and a change must not be its own precedent
		}

		// A record is valid for routineLifetime, starting at FromNs. The new change must have begun in that period.
		age := time.Duration(change.FirstNs - earlier.FromNs)
		isInEffect := age > 0 && age < routineLifetime
		if isInEffect && earlier.Objects > change.Objects()/2 {
			return true
		}
	}
	return false
}

// isDeletionWithin reports whether a change consists only of deletions, and began within the range of raft indexes that
// the record of an earlier change covers.
func isDeletionWithin(change *ompb.ChangeSet, earlier *ompb.Routine) bool {
	beganWithin := earlier.FirstIndex < change.FirstIndex && change.FirstIndex <= earlier.LastIndex
	return change.Overwritten == 0 && beganWithin
}

// withPrecedent returns rs with a record of the change appended, or rs itself if the change should not be remembered.
//
// The record marks changes of this size as routine for the user, so that a monthly cleanup, say, does not cause a
// warning every month. It takes effect once delay has passed since the change began.
func (rs routines) withPrecedent(change *ompb.ChangeSet, delay time.Duration) routines {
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
			// Someone had to undo this user's work. The change began before that undo, so it may be part of the same
			// mistake or attack, and must not come to count as normal.
			return rs
		}
		if !wasUndone && isNearDuplicate(added, existing) {
			return rs // a valid record already says about the same
		}
	}
	return append(rs, added)
}

// saveRequests returns one request for each element of rs, which stores it with the history of a bucket.
func (rs routines) saveRequests(bucketID uint64) (requests []*ompb.NoteRoutine) {
	for _, routine := range rs {
		requests = append(requests, &ompb.NoteRoutine{BucketId: bucketID, Routine: routine})
	}
	return requests
}

// isNearDuplicate reports whether a new routine adds too little to an existing one to be worth storing: it begins soon
// after the existing one, and is at most a quarter larger.
func isNearDuplicate(added, existing *ompb.Routine) bool {
	gap := time.Duration(added.FromNs - existing.FromNs)
	beginsSoonAfter := gap >= 0 && gap < routineRenewed
	return beginsSoonAfter && added.Objects <= existing.Objects+existing.Objects/4
}
