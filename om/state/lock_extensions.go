package state

import (
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// extensionGap is the longest time between two recorded changes of a retention with forgotten ones in between.
const extensionGap = 2 * time.Hour

// forgetExtension tries to free one entry in a version's bounded list of lock changes.
//
// A client may extend a retention again and again, say to May, to June and to July. The entry for June can then go
// without affecting the lock. Only the entries of the given user and access key are considered, so that nobody can push
// out the entries of others.
func forgetExtension(version *ompb.KeyInfo, user, accessKey string) {
	var ownChanges []*ompb.LockChange
	for _, change := range version.LockChanges {
		isOwn := change.By.GetUser() == user && change.By.GetAccessKey() == accessKey
		changesRetention := change.LegalHold == nil
		if isOwn && changesRetention {
			ownChanges = append(ownChanges, change)
		}
	}

	dispensable := leastNeededExtension(ownChanges) // nil if all are needed, in which case nothing is deleted
	isDispensable := func(change *ompb.LockChange) bool { return change == dispensable }
	version.SetLocks(slices.DeleteFunc(version.LockChanges, isDispensable))
}

// leastNeededExtension chooses which entry to drop when a version's list of retention changes is full. changes must be
// in chronological order. The result is nil if no entry can be spared.
//
// Reverting an attack falls back to the last entry before the attack, so the list should have no long gaps in time. The
// choice is therefore the extension that leaves the shortest gap, which may be at most extensionGap. Of extensions made
// at 9:00, 9:01, 9:02 and 10:00, that is the one at 9:01.
func leastNeededExtension(changes []*ompb.LockChange) *ompb.LockChange {
	var best *ompb.LockChange
	shortestGap := extensionGap
	for i := 1; i+1 < len(changes); i++ {
		previous := changes[i-1]
		next := changes[i+1]
		gap := time.Duration(next.By.GetTimeNs() - previous.By.GetTimeNs()).Abs()
		isIntermediate := extends(changes[i], previous) && extends(next, changes[i])
		if isIntermediate && gap <= shortestGap {
			best = changes[i]
			shortestGap = gap
		}
	}
	return best
}

// extends reports whether change is a client's extension of the retention that was set by earlier: the mode is the
// same, and the retention ends no sooner.
func extends(change, earlier *ompb.LockChange) bool {
	// DefaultAt is set if the retention is the bucket's default for a new version, rather than a client's choice.
	isBucketDefault := len(change.DefaultAt) > 0
	if isBucketDefault || earlier.Retention == nil {
		return false
	}
	keepsMode := change.Retention.GetMode() == earlier.Retention.Mode
	return keepsMode && change.Retention.GetUntilNs() >= earlier.Retention.UntilNs
}
