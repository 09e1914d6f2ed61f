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

// changeLock changes a lock of v on behalf of by, or of the caller if by is nil. The change always gets the current
// time, so that completing an old upload cannot create a lock that is immediately final.
func (c *call) changeLock(v *ompb.KeyInfo, by *ompb.Author, change *ompb.LockChange) {
	change.By = c.newAuthor()
	if by != nil {
		change.By.User = by.User
		change.By.AccessKey = by.AccessKey
	}
	v.AddLockChange(change, c.earliestNow()-int64(Guarded))
}

// noteFirstLocks records who set the initial locks of a new version. Locks restored by an undo keep their authors.
// The absence of a default retention is recorded too, because an attacker may have removed the default.
func (c *call) noteFirstLocks(b *ompb.BucketInfo, v *ompb.KeyInfo, by *ompb.Author) {
	retention := v.Retention
	held := v.LegalHold
	canBeLocked := b.ObjectLock != nil && !v.DeleteMarker
	needsFirstRecord := canBeLocked && len(v.LockChanges) == 0
	// v.LockChanges is empty unless an undo has copied v. SetLocks resets the locks to what that list says. Each wanted
	// lock that differs is then applied again, as a change with an author.
	v.SetLocks(v.LockChanges)
	if held != v.LegalHold {
		c.changeLock(v, by, &ompb.LockChange{LegalHold: new(held)})
	}
	retentionDiffers := retention != v.Retention && !proto.Equal(retention, v.Retention)
	if needsFirstRecord || retentionDiffers {
		change := &ompb.LockChange{Retention: retention}
		c.changeLock(v, by, change)
		// DefaultAt marks a retention that follows from the bucket's default. If an attacker has set that default, a
		// release of locks applies the earlier default instead.
		if retention == nil || c.isDefaultRetention(b, v, retention) {
			change.DefaultAt = change.By.Position
		}
	}
}

// isDefaultRetention reports whether r is the bucket's default, counted from now or, as for a copy from another store,
// from the date of v.
func (c *call) isDefaultRetention(b *ompb.BucketInfo, v *ompb.KeyInfo, r *ompb.Retention) bool {
	return proto.Equal(r, b.ObjectLock.RetentionFrom(c.latestNow())) ||
		proto.Equal(r, b.ObjectLock.RetentionFrom(v.ModifiedNs))
}

// replaceLocks releases object locks as planned by package revert. Without r.Ref, the versions are past versions.
func (c *call) replaceLocks(r *ompb.ReplaceLocks) (*ompb.Response, error) {
	if r.Ref == nil {
		return nil, c.replacePastLocks(r.Versions)
	}
	b, err := c.sharedBucket(r.Ref, "")
	if err != nil {
		return nil, err
	}
	var edits []edit
	for _, version := range r.Versions {
		old := c.find(b, version.Key, version.VersionId)
		if !version.Matches(old) {
			return nil, ozerr.New(ozerr.PreconditionFailed, "key %q has changed meanwhile: try again", version.Key)
		}
		v := proto.CloneOf(old)
		// Left has the lock changes that remain after the release.
		v.SetLocks(version.Left)
		edits = append(edits, edit{old: old, new: v})
	}
	return nil, c.change(b, byRelease, edits...)
}

// setKeyLock sets the legal hold or the retention of a version, and records the caller as the author. Whether the old
// retention allows the change is checked at the end, by changeKey.
func (c *call) setKeyLock(b *ompb.BucketInfo, r *ompb.SetKeyLock) (*ompb.Response, error) {
	if b.ObjectLock == nil {
		return nil, ozerr.New(ozerr.NoObjectLock, "bucket %s has no object lock", b.Name)
	}
	old, err := c.existingObject(b, r.Key, r.VersionId)
	if err != nil {
		return nil, err
	}
	v := proto.CloneOf(old)
	switch change := r.Change.(type) {
	case *ompb.SetKeyLock_LegalHold:
		c.changeLock(v, nil, &ompb.LockChange{LegalHold: new(change.LegalHold)})
	case *ompb.SetKeyLock_Retention:
		if err := checkRetention(change.Retention, c.earliestNow()); err != nil {
			return nil, err
		}
		v.Retention = change.Retention
		if v.Retention.GetMode() == "" {
			v.Retention = nil
		}
		c.changeLock(v, nil, &ompb.LockChange{Retention: v.Retention})
	default:
		return nil, ozerr.New(ozerr.InvalidRequest, "the request has neither a retention nor a legal hold")
	}
	// The list of lock changes is limited. Before refusing, try to drop an extension that a later one has superseded.
	if v.HasTooManyLockChanges(c.actor(), c.req.AccessKey) && FeatureLevel(c.tx) >= extensionLevel {
		forgetExtension(v, c.actor(), c.req.AccessKey)
	}
	if v.HasTooManyLockChanges(c.actor(), c.req.AccessKey) {
		return nil, ozerr.New(ozerr.InvalidRequest, "the locks of the version have changed too often within a day")
	}
	return c.changeKey(b, c.cause(), edit{old: old, new: v, bypass: r.BypassGovernance})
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
