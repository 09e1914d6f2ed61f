package state

import (
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// checkQuota returns QuotaExceeded if adding growth to the usage would exceed a limit of the bucket, its volume or its
// owner. Changes that free space are always allowed.
func (c *call) checkQuota(bucket *ompb.BucketInfo, growth amount) error {
	for _, scope := range scopes(bucket) {
		usage := table.Usage.Get(c.tx, scope.row)
		maxBytes := usage.GetQuotaBytes()
		maxObjects := usage.GetQuotaObjects()

		switch {
		case exceedsQuota(usage.GetBytes(), growth.bytes, maxBytes):
			return ozerr.New(ozerr.QuotaExceeded, "%s %s uses %d of at most %d bytes",
				scope.kind, scope.name, usage.Bytes, maxBytes)
		case exceedsQuota(usage.GetObjects(), growth.objects, maxObjects):
			return ozerr.New(ozerr.QuotaExceeded, "%s %s has %d of at most %d objects",
				scope.kind, scope.name, usage.Objects, maxObjects)
		case exceedsMetadataLimit(usage.GetMetadataBytes(), growth.metadata, maxBytes): // derived from the byte quota
			return ozerr.New(ozerr.QuotaExceeded, "%s %s has %d bytes of metadata, and its quota of %d bytes allows "+
				"no more: delete versions or uploads, or raise the quota",
				scope.kind, scope.name, usage.MetadataBytes, maxBytes)
		}
	}
	return nil
}

// exceedsMetadataLimit reports whether the metadata grows, and ends up above its limit.
//
// Metadata has no quota of its own. A quota of N bytes allows N bytes of content and, in addition, N+metadataAllowance
// bytes of metadata. The quota 0 means no limit.
func exceedsMetadataLimit(used uint64, growth int64, quotaBytes uint64) bool {
	if quotaBytes == 0 || growth <= 0 {
		return false
	}
	beyondAllowance := int64(used) + growth - metadataAllowance
	return beyondAllowance > 0 && uint64(beyondAllowance) > quotaBytes
}

// exceedsQuota reports whether a usage grows, and ends up above a quota. The quota 0 means no limit.
func exceedsQuota(used uint64, growth int64, quota uint64) bool {
	if quota == 0 || growth <= 0 {
		return false
	}
	return used+uint64(growth) > quota
}

// setQuota changes the limits of a bucket, a volume or a user. A limit that is nil in the request stays as it is. A
// limit may be set below the present usage, which then can only shrink.
func (c *call) setQuota(r *ompb.SetQuota) (*ompb.Response, error) {
	row, usage, err := c.usageIn(r.Of)
	if err != nil {
		return nil, err
	}
	recordChangeForUndo := c.watchQuota(r)
	defer recordChangeForUndo()

	if r.Bytes != nil {
		usage.QuotaBytes = *r.Bytes
	}
	if r.Objects != nil {
		usage.QuotaObjects = *r.Objects
	}
	table.Usage.Put(c.tx, row, usage)
	return usageResponse(usage), nil
}

// watchQuota reads the quota that r is about to change, and returns a function that records the change in the bucket's
// history. Volumes and users have no history, so for their quotas the returned function does nothing.
func (c *call) watchQuota(r *ompb.SetQuota) (record func()) {
	bucket, err := c.sharedBucket(r.Of.GetBucket(), "" /* expectedOwner */)
	if err != nil { // the caller has checked that r.Of exists, so it must be a volume or a user
		return func() {}
	}
	return c.watchSettings(bucket, bucketsetting.Quota)
}
