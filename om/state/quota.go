package state

import (
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// checkQuota returns QuotaExceeded if a change that adds s would exceed a limit of the bucket, the
// volume or the user. Changes that free space are always allowed.
func (c *call) checkQuota(b *ompb.BucketInfo, s amount) error {
	for _, scope := range scopes(b) {
		u := table.Usage.Get(c.tx, scope.row)
		if most := u.GetQuotaBytes(); exceedsQuota(u.GetBytes(), s.bytes, most) {
			return ozerr.New(ozerr.QuotaExceeded, "%s %s uses %d of at most %d bytes",
				scope.kind, scope.name, u.Bytes, most)
		}
		if most := u.GetQuotaObjects(); exceedsQuota(u.GetObjects(), s.objects, most) {
			return ozerr.New(ozerr.QuotaExceeded, "%s %s has %d of at most %d objects",
				scope.kind, scope.name, u.Objects, most)
		}
		// The quota of bytes also limits the metadata beyond a fixed allowance, separately from the content.
		beyondAllowance := int64(u.GetMetadataBytes()) + s.metadata - metadataAllowance
		if most := u.GetQuotaBytes(); s.metadata > 0 && exceedsQuota(0, beyondAllowance, most) {
			return ozerr.New(ozerr.QuotaExceeded, "%s %s has %d bytes of metadata, and its quota of %d bytes allows "+
				"no more: delete versions or uploads, or raise the quota",
				scope.kind, scope.name, u.MetadataBytes, most)
		}
	}
	return nil
}

// exceedsQuota reports whether a usage grows, and ends up above a quota. The quota 0 means no limit.
func exceedsQuota(used uint64, growth int64, quota uint64) bool {
	if quota == 0 || growth <= 0 {
		return false
	}
	return used+uint64(growth) > quota
}

// setQuota sets the limits in the request. If a limit is below the usage, only deletes are possible.
func (c *call) setQuota(r *ompb.SetQuota) (*ompb.Response, error) {
	row, u, err := c.usageIn(r.Of)
	if err != nil {
		return nil, err
	}
	// This lookup fails if the quota is that of a volume or a user.
	if b, err := c.sharedBucket(r.Of.GetBucket(), ""); err == nil {
		recordChange := c.watchSettings(b, bucketsetting.Quota) // only the quotas of buckets have a history
		defer recordChange()
	}
	if r.Bytes != nil {
		u.QuotaBytes = *r.Bytes
	}
	if r.Objects != nil {
		u.QuotaObjects = *r.Objects
	}
	table.Usage.Put(c.tx, row, u)
	return usageResponse(u), nil
}
