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

// forgetExtension shortens the limited list of v's lock changes, so that an access key can extend a retention as often
// as it likes. It drops one intermediate extension by that access key. A flood of extensions therefore displaces only
// its own entries.
//
// Invariant: the locks of v stay the same. A later release of locks may miss the forgotten extension. It then returns
// to a retention that was set at most extensionGap earlier.
func forgetExtension(v *ompb.KeyInfo, user, accessKey string) {
	// own has the changes of the retention that this access key has made, the oldest first.
	own := slices.DeleteFunc(slices.Clone(v.LockChanges), func(change *ompb.LockChange) bool {
		isOfKey := change.By.GetUser() == user && change.By.GetAccessKey() == accessKey
		return change.LegalHold != nil || !isOfKey
	})
	// With extensions at 9:00, 9:01, 9:02 and 10:00, the one at 9:01 goes, because it leaves the smallest gap. If every
	// gap would exceed extensionGap, nothing is forgotten.
	var forgotten *ompb.LockChange
	shortest := extensionGap
	for i := 1; i+1 < len(own); i++ {
		gap := time.Duration(own[i+1].By.GetTimeNs() - own[i-1].By.GetTimeNs()).Abs()
		isIntermediate := extends(own[i], own[i-1]) && extends(own[i+1], own[i])
		if isIntermediate && gap <= shortest {
			forgotten = own[i]
			shortest = gap
		}
	}
	v.SetLocks(slices.DeleteFunc(v.LockChanges, func(change *ompb.LockChange) bool { return change == forgotten }))
}

// extends reports whether a client's change keeps the mode of an earlier retention, and does not shorten the retention.
func extends(change, earlier *ompb.LockChange) bool {
	from := earlier.Retention
	to := change.Retention
	comesFromDefault := len(change.DefaultAt) > 0
	if from == nil || comesFromDefault {
		return false
	}
	return to.GetMode() == from.Mode && to.GetUntilNs() >= from.UntilNs
}
