package state

import (
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// extensionLevel is the feature level from which every om calls forgetExtension.
	extensionLevel = 2
	// extensionGap is the longest time between two recorded changes of a retention with forgotten ones in between.
	extensionGap = 2 * time.Hour
)

// forgetExtension removes at most one entry from the version's list of lock changes: an extension of the retention that
// the same access key has since extended further. The locks in effect stay the same.
//
// The list has a limited length, but an access key may extend a retention as often as it likes. So its extensions
// displace each other, and never the entries of other access keys.
func forgetExtension(version *ompb.KeyInfo, user, accessKey string) {
	var ownChanges []*ompb.LockChange
	for _, change := range version.LockChanges {
		isOwn := change.By.GetUser() == user && change.By.GetAccessKey() == accessKey
		changesRetention := change.LegalHold == nil
		if isOwn && changesRetention {
			ownChanges = append(ownChanges, change)
		}
	}

	forgotten := leastNeededExtension(ownChanges)
	isForgotten := func(change *ompb.LockChange) bool { return change == forgotten }
	version.SetLocks(slices.DeleteFunc(version.LockChanges, isForgotten))
}

// leastNeededExtension picks, from changes of a retention in chronological order, the intermediate extension whose
// removal leaves the shortest gap in time. Of extensions at 9:00, 9:01, 9:02 and 10:00, it picks the one at 9:01.
//
// It returns nil if every gap would exceed extensionGap. Gaps matter when an attacker's changes are reverted: the
// retention then falls back to the last change on record before the attack, which must not be much too old.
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
