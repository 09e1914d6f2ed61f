// The search for locked versions, which decides whether an undo may turn object lock off.

package revert

import (
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// searchTime is how long an undo searches a bucket for locked versions. It must end before its request does.
const searchTime = 10 * time.Second

// mayBeLocked reports whether a version is locked now, or could get an earlier lock back. A lock can come back because
// an administrator may revert the lock changes of the last day with ReleaseLocks.
func mayBeLocked(version *ompb.KeyInfo, nowNs int64) bool {
	isLocked := func(v *ompb.KeyInfo) bool { return v.LegalHold || v.Retention.GetUntilNs() > nowNs }
	const oneDay = state.Guarded
	oneDayAgoNs := nowNs - oneDay.Nanoseconds()

	for i, change := range version.LockChanges {
		isRevertible := change.By.TimeNs >= oneDayAgoNs
		earlierChanges := version.LockChanges[:i] // what is left if this change and all later ones are reverted
		if isRevertible && isLocked(locksAfter(earlierChanges)) {
			return true
		}
	}
	return isLocked(version)
}

// checkNothingLocked searches a bucket for locks, to decide whether object lock may be turned off. It returns an error
// if a version or an unfinished upload still needs object lock, or if the search takes too long.
//
// Each page is read in its own transaction. It does no harm to miss a lock that is added meanwhile, because that lock
// is enforced even with object lock off.
func (s *Service) checkNothingLocked(ref *ompb.BucketRef) error {
	began := time.Now()
	nowNs := s.Now().Earliest.UnixNano() // the lower bound of the uncertain clock, so that no retention ends early

	var token []byte
	for time.Since(began) < searchTime {
		err := s.inBucket(ref, func(tx *table.Txn, bucket *ompb.BucketInfo) (err error) {
			token, err = checkPageUnlocked(tx, bucket.Id, token, nowNs)
			return err
		})
		if err != nil {
			return err
		}
		if token == nil { // that was the last page
			return nil
		}
	}
	return ozerr.New(ozerr.InvalidBucketState, objectLockStaysOn+"because the bucket is too large to search")
}

// objectLockStaysOn begins the messages that explain why an undo has removed a bucket's default retention, but has not
// turned object lock off. The user sees them next to the name of the setting.
const objectLockStaysOn = "it stays on without a default, "

// checkPageUnlocked searches one page of a bucket's versions for a reason why object lock must stay on, and returns
// that reason as an error. A recently lifted lock counts too, because an administrator can still bring it back.
//
// After the last page it also checks the unfinished uploads. next is the token of the next page, or nil at the end.
func checkPageUnlocked(tx *table.Txn, bucket uint64, token []byte, nowNs int64) (next []byte, err error) {
	// Deleted versions in the bucket's history count too, because an undo restores them with their locks.
	var locked *ompb.KeyInfo
	next = visitPage(tx, bucket, token, func(version *ompb.KeyInfo, _ []byte) bool {
		if mayBeLocked(version, nowNs) {
			locked = version
			return false
		}
		return true
	})
	if locked != nil {
		return next, ozerr.New(ozerr.KeyLocked,
			objectLockStaysOn+"because %q is locked, or was locked recently", locked.Key)
	}
	if next == nil {
		return nil, checkUploadsUnlocked(tx, bucket)
	}
	return next, nil
}

// checkUploadsUnlocked returns an error if an unfinished multipart upload will produce a locked object. The bucket's
// object lock must not be turned off in that case.
func checkUploadsUnlocked(tx *table.Txn, bucket uint64) error {
	for _, upload := range table.Uploads.Scan(tx, table.U64(bucket), nil) {
		if upload.LegalHold || upload.Retention.GetMode() != "" {
			return ozerr.New(ozerr.KeyLocked, objectLockStaysOn+"because an unfinished upload has a lock")
		}
	}
	return nil
}
