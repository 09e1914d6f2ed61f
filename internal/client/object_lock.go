package client

import (
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// ObjectLock means that versions can be locked. It holds the default retention for new ones.
type ObjectLock struct {
	Mode        string // GOVERNANCE, COMPLIANCE; "": no default
	Days, Years int    // one of them, with a mode
}

// Retention protects a version from deletion until Until. Mode "" means no retention.
type Retention struct {
	Mode  string // GOVERNANCE, COMPLIANCE
	Until time.Time
}

// LockChange is a change of one of the two locks of a version.
type LockChange struct {
	Retention        *Retention // nil: the legal hold changes
	LegalHold        bool
	BypassGovernance bool
}

// SetObjectLock changes the retention or the legal hold of a version. The error is
// ozerr.NoObjectLock if the bucket has no object lock, and ozerr.KeyLocked if the existing lock
// must not be weakened.
func (c *Client) SetObjectLock(ctx context.Context, ref KeyRef, change LockChange,
	expectedOwner string) (Object, error) {
	op := &ompb.SetKeyLock{
		Ref: bucketRefTo(ref.BucketRef), Key: ref.Key, VersionId: ref.VersionID,
		ExpectedOwner: expectedOwner, BypassGovernance: change.BypassGovernance,
		Change: &ompb.SetKeyLock_LegalHold{LegalHold: change.LegalHold},
	}
	if change.Retention != nil { // a request changes only one of the two, so change.LegalHold is ignored
		op.Change = &ompb.SetKeyLock_Retention{Retention: retentionTo(change.Retention)}
	}
	resp, err := c.submitOnce(ctx, ompb.New(op))
	return objectFrom(resp.GetKey()), err
}

func objectLockFrom(l *ompb.ObjectLock) *ObjectLock {
	if l == nil {
		return nil
	}
	return &ObjectLock{Mode: l.GetMode(), Days: int(l.GetDays()), Years: int(l.GetYears())}
}

func objectLockTo(l *ObjectLock) *ompb.ObjectLock {
	return &ompb.ObjectLock{Mode: l.Mode, Days: limit32(l.Days), Years: limit32(l.Years)}
}

func retentionFrom(r *ompb.Retention) *Retention {
	if r.GetMode() == "" {
		return nil
	}
	return &Retention{Mode: r.GetMode(), Until: fromNS(r.GetUntilNs())}
}

func retentionTo(r *Retention) *ompb.Retention {
	if r == nil {
		return nil
	}
	return &ompb.Retention{Mode: r.Mode, UntilNs: toNS(r.Until)}
}
