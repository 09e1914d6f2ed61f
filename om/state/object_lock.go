package state

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Retention modes. Callers with the permission can bypass GOVERNANCE. COMPLIANCE cannot be
// bypassed.
const (
	governance = "GOVERNANCE"
	compliance = "COMPLIANCE"
)

// retains reports whether the retention is in effect at that time.
func retains(r *ompb.Retention, now int64) bool { return r.GetMode() != "" && r.UntilNs > now }

// checkRemovable returns an error if v must not be removed now. v may be nil.
func checkRemovable(v *ompb.KeyInfo, now int64, bypass bool) error {
	r := v.GetRetention()
	isBypassed := bypass && r.GetMode() == governance
	switch {
	case v.GetLegalHold():
		return ozerr.New(ozerr.KeyLocked, "the version is under legal hold")
	case retains(r, now) && !isBypassed:
		return ozerr.New(ozerr.KeyLocked, "the version is locked in %s mode until %s", r.Mode, formatNS(r.UntilNs))
	}
	return nil
}

// checkRetention checks a requested retention. nil, or an empty mode, means no retention.
func checkRetention(r *ompb.Retention, now int64) error {
	if r.GetMode() == "" {
		return nil
	}
	if r.Mode != governance && r.Mode != compliance {
		return ozerr.New(ozerr.InvalidArgument, "invalid retention mode %.40q", r.Mode)
	}
	if r.UntilNs <= now {
		return ozerr.New(ozerr.InvalidArgument, "the retain until date must be in the future")
	}
	return nil
}

// checkProtection checks the retention, legal hold and ACL of a new version.
func (c *call) checkProtection(b *ompb.BucketInfo, acl *ompb.ACL, retention *ompb.Retention, legalHold bool) error {
	wantsLock := retention.GetMode() != "" || legalHold
	if wantsLock && b.ObjectLock == nil {
		return ozerr.New(ozerr.NoObjectLock, "bucket %s has no object lock", b.Name)
	}
	return cmp.Or(checkRetention(retention, c.earliestNow()), checkACL(acl))
}

// applyLockChange sets the retention or the legal hold of a version as change says, and records the change in the
// version. For one day, that record allows an administrator to revert a lock that an attacker has set.
//
// It fills in change.By, normally with the sender of the request. But the locks of a multipart object were chosen by
// whoever created the upload, and the caller passes that author as onBehalfOf.
func (c *call) applyLockChange(version *ompb.KeyInfo, onBehalfOf *ompb.Author, change *ompb.LockChange) {
	change.By = c.newAuthor() // the sender and the current time
	if onBehalfOf != nil {
		// Keep the current time. The upload may be over a day old, and with its time the lock could never be reverted.
		change.By.User = onBehalfOf.User
		change.By.AccessKey = onBehalfOf.AccessKey
	}

	revertibleSinceNs := c.oneDayAgoNs()
	version.AddLockChange(change, revertibleSinceNs) // also updates version.Retention and version.LegalHold
}

// recordInitialLocks records in version.LockChanges who has set the retention and the legal hold of a new version, so
// that an attacker's locks can be reverted later. A nil author stands for the sender of the request.
func (c *call) recordInitialLocks(bucket *ompb.BucketInfo, version *ompb.KeyInfo, author *ompb.Author) {
	// The caller has set the locks directly. Take off those that lack a record, and set them again with a record.
	wantedRetention := version.Retention
	wantedHold := version.LegalHold
	hadRecords := len(version.LockChanges) > 0 // only if an undo has copied them from an older version
	dropUnrecordedLocks(version)

	if version.LegalHold != wantedHold {
		c.applyLockChange(version, author, &ompb.LockChange{LegalHold: new(wantedHold)})
	}
	if !isSameRetention(wantedRetention, version.Retention) {
		c.applyInitialRetention(bucket, version, author, wantedRetention)
		return
	}

	// A version that had no records gets here only if it has no retention. Record that too, because an attacker may
	// have removed the bucket's default retention.
	canBeLocked := bucket.ObjectLock != nil && !version.DeleteMarker
	if canBeLocked && !hadRecords {
		c.applyInitialRetention(bucket, version, author, nil /* retention */)
	}
}

// dropUnrecordedLocks recomputes a version's retention and legal hold from its list of lock changes, which discards any
// lock that was set without an entry in that list.
func dropUnrecordedLocks(version *ompb.KeyInfo) { version.SetLocks(version.LockChanges) }

// isSameRetention reports whether two retentions are equal. Comparing the pointers is a shortcut for the usual case, in
// which both are nil.
func isSameRetention(a, b *ompb.Retention) bool { return a == b || proto.Equal(a, b) }

// applyInitialRetention gives a new version its retention, which may be nil, as a recorded lock change.
//
// The record also says whether the retention came from the bucket's default. Suppose that an attacker changes or
// removes the default. The versions written afterwards can then be recognized, and given the earlier default.
func (c *call) applyInitialRetention(bucket *ompb.BucketInfo, version *ompb.KeyInfo, author *ompb.Author,
	retention *ompb.Retention) {
	record := &ompb.LockChange{Retention: retention}
	c.applyLockChange(version, author, record) // fills in record.By, and stores the pointer in version.LockChanges

	// A missing retention is not the client's choice: it results from the bucket having no default.
	isChosenByClient := retention != nil && !c.isDefaultRetention(bucket, version, retention)
	if isChosenByClient {
		return
	}
	// Mark the stored record as coming from the default that was in effect at this position in the raft log.
	record.DefaultAt = record.By.Position
}

// isDefaultRetention reports whether r is the bucket's default, counted from now or, as for a copy from another store,
// from the date of v.
func (c *call) isDefaultRetention(b *ompb.BucketInfo, v *ompb.KeyInfo, r *ompb.Retention) bool {
	return proto.Equal(r, b.ObjectLock.RetentionFrom(c.latestNow())) ||
		proto.Equal(r, b.ObjectLock.RetentionFrom(v.ModifiedNs))
}

// replaceLocks releases the object locks that an attacker has set. The locks of a version are computed from its list of
// lock changes, so the request brings a new list for each version, without the attacker's changes. If any version's
// list has changed since the sender read it, nothing is replaced.
func (c *call) replaceLocks(r *ompb.ReplaceLocks) (*ompb.Response, error) {
	if r.Ref == nil { // a request without a bucket is about soft-deleted versions
		return nil, c.replacePastLocks(r.Versions)
	}
	bucket, err := c.sharedBucket(r.Ref, "" /* expectedOwner */) // cached, and so read-only
	if err != nil {
		return nil, err
	}

	var edits []edit
	for _, plan := range r.Versions {
		old := c.find(bucket, plan.Key, plan.VersionId)
		if !plan.Matches(old) {
			return nil, ozerr.New(ozerr.PreconditionFailed, "key %q has changed meanwhile: try again", plan.Key)
		}
		released := proto.CloneOf(old)
		trustedChanges := plan.Left
		released.SetLocks(trustedChanges)
		edits = append(edits, edit{old: old, new: released})
	}
	return nil, c.change(bucket, byRelease, edits...)
}

// setKeyLock sets the legal hold or the retention of a version, and records the sender as the author of the change.
func (c *call) setKeyLock(bucket *ompb.BucketInfo, r *ompb.SetKeyLock) (*ompb.Response, error) {
	if bucket.ObjectLock == nil {
		return nil, ozerr.New(ozerr.NoObjectLock, "bucket %s has no object lock", bucket.Name)
	}
	old, err := c.existingObject(withMetadata, bucket, r.Key, r.VersionId)
	if err != nil {
		return nil, err
	}
	// The clock is uncertain. With its lower bound, a retention is refused only if it has certainly ended already.
	change, err := requestedLockChange(r, c.earliestNow())
	if err != nil {
		return nil, err
	}

	updated := proto.CloneOf(old)
	c.applyLockChange(updated, nil /* onBehalfOf */, change)
	if err := c.enforceLockChangeLimit(updated); err != nil {
		return nil, err
	}

	// changeKey refuses the edit if the old retention forbids it.
	return c.changeKey(bucket, c.cause(), edit{old: old, new: updated, bypass: r.BypassGovernance})
}

// enforceLockChangeLimit returns an error if the sender has made a version's list of lock changes too long. It first
// tries to shorten the list, by dropping one of the sender's superseded extensions of the retention.
func (c *call) enforceLockChangeLimit(version *ompb.KeyInfo) error {
	user := c.actor()
	accessKey := c.req.AccessKey
	if !version.HasTooManyLockChanges(user, accessKey) {
		return nil
	}

	// Entries of a lower level dropped nothing, and must replay with the same result.
	if FeatureLevel(c.tx) >= ompb.LockExtensionLevel {
		forgetExtension(version, user, accessKey)
	}
	if version.HasTooManyLockChanges(user, accessKey) {
		return ozerr.New(ozerr.InvalidRequest, "the locks of the version have changed too often within a day")
	}
	return nil
}

// requestedLockChange validates r, and returns the change of the legal hold or the retention that it asks for. A new
// retention must end after nowNs.
func requestedLockChange(r *ompb.SetKeyLock, nowNs int64) (*ompb.LockChange, error) {
	switch requested := r.Change.(type) {
	case *ompb.SetKeyLock_LegalHold:
		return &ompb.LockChange{LegalHold: new(requested.LegalHold)}, nil
	case *ompb.SetKeyLock_Retention:
		if err := checkRetention(requested.Retention, nowNs); err != nil {
			return nil, err
		}
		if requested.Retention.GetMode() == "" { // an empty mode removes the retention
			return &ompb.LockChange{Retention: nil}, nil
		}
		return &ompb.LockChange{Retention: requested.Retention}, nil
	}
	return nil, ozerr.New(ozerr.InvalidRequest, "the request has neither a retention nor a legal hold")
}

// checkRetentionChange checks a change of the retention. A retention in effect can always be
// extended. Shortening, removing or changing a GOVERNANCE retention needs bypass; with
// COMPLIANCE it is impossible.
func checkRetentionChange(old, to *ompb.Retention, now int64, bypass bool) error {
	if !retains(old, now) {
		return nil
	}
	isExtension := to.GetMode() == old.Mode && to.UntilNs >= old.UntilNs
	isBypassed := bypass && old.Mode == governance
	if isExtension || isBypassed {
		return nil
	}
	return ozerr.New(ozerr.KeyLocked, "a retention in %s mode can only be extended", old.Mode)
}
