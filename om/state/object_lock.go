package state

import (
	"time"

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

// locked returns an error if v must not be removed now. v may be nil.
func locked(v *ompb.KeyInfo, now int64, bypass bool) error {
	switch r := v.GetRetention(); {
	case v.GetLegalHold():
		return ozerr.New(ozerr.KeyLocked, "the version is under legal hold")
	case retains(r, now) && (r.Mode != governance || !bypass):
		return ozerr.New(ozerr.KeyLocked, "the version is locked in %s mode until %s", r.Mode,
			time.Unix(0, r.UntilNs).UTC().Format(time.RFC3339))
	}
	return nil
}

// checkRetention checks a requested retention. nil, or an empty mode, means no retention.
func checkRetention(r *ompb.Retention, now int64) error {
	switch r.GetMode() {
	case "":
		return nil
	case governance, compliance:
	default:
		return ozerr.New(ozerr.InvalidArgument, "invalid retention mode %.40q", r.Mode)
	}
	if r.UntilNs <= now {
		return ozerr.New(ozerr.InvalidArgument, "the retain until date must be in the future")
	}
	return nil
}

// checkProtection checks the retention, legal hold and ACL of a new version.
func checkProtection(b *ompb.BucketInfo, k *ompb.KeyInfo, now int64) error {
	if b.ObjectLock == nil && (k.Retention.GetMode() != "" || k.LegalHold) {
		return ozerr.New(ozerr.NoObjectLock, "bucket %s has no object lock", b.Name)
	}
	if err := checkRetention(k.Retention, now); err != nil {
		return err
	}
	return checkACL(k.Acl)
}

// retentionFor returns the retention of a new version: the requested one, or the default of the
// bucket, counted from now.
func retentionFor(b *ompb.BucketInfo, asked *ompb.Retention, now int64) *ompb.Retention {
	if asked.GetMode() != "" {
		return asked
	}
	l := b.ObjectLock
	if l.GetMode() == "" {
		return nil
	}
	until := time.Unix(0, now).UTC().AddDate(int(l.Years), 0, int(l.Days))
	return &ompb.Retention{Mode: l.Mode, UntilNs: until.UnixNano()}
}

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
		v.LegalHold, v.LegalHoldOff = change.LegalHold, !change.LegalHold
	case *ompb.SetKeyLock_Retention:
		if err := checkRetention(change.Retention, c.earliest()); err != nil {
			return nil, err
		}
		if v.Retention = change.Retention; v.Retention.GetMode() == "" {
			v.Retention = nil
		}
	default:
		return nil, ozerr.New(ozerr.InvalidRequest, "the request has neither a retention nor a legal hold")
	}
	return c.changeKey(b, c.cause(), edit{old: old, new: v, bypass: r.BypassGovernance})
}

// checkRetentionChange checks a change of the retention. A retention in effect can always be
// extended. Shortening, removing or changing a GOVERNANCE retention needs bypass; with
// COMPLIANCE it is impossible.
func checkRetentionChange(old, to *ompb.Retention, now int64, bypass bool) error {
	switch {
	case !retains(old, now), to.GetMode() == old.Mode && to.UntilNs >= old.UntilNs, old.Mode == governance && bypass:
		return nil
	}
	return ozerr.New(ozerr.KeyLocked, "a retention in %s mode can only be extended", old.Mode)
}
