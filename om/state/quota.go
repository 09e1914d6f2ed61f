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
		if most := u.GetQuotaBytes(); most > 0 && s.bytes > 0 && u.Bytes+uint64(s.bytes) > most {
			return ozerr.New(ozerr.QuotaExceeded, "%s %s uses %d of at most %d bytes",
				scope.kind, scope.name, u.Bytes, most)
		}
		if most := u.GetQuotaObjects(); most > 0 && s.objects > 0 && u.Objects+uint64(s.objects) > most {
			return ozerr.New(ozerr.QuotaExceeded, "%s %s has %d of at most %d objects",
				scope.kind, scope.name, u.Objects, most)
		}
		metadata := int64(u.GetMetadataBytes()) + s.metadata - metadataAllowance
		if most := u.GetQuotaBytes(); most > 0 && s.metadata > 0 && metadata > 0 && uint64(metadata) > most {
			return ozerr.New(ozerr.QuotaExceeded, "%s %s has %d bytes of metadata, and its quota of %d bytes allows "+
				"no more: delete versions or uploads, or raise the quota",
				scope.kind, scope.name, u.MetadataBytes, most)
		}
	}
	return nil
}

// setQuota sets the limits in the request. If a limit is below the usage, only deletes are possible.
func (c *call) setQuota(r *ompb.SetQuota) (*ompb.Response, error) {
	row, u, err := c.usageIn(r.Of)
	if err != nil {
		return nil, err
	}
	if b, err := c.sharedBucket(r.Of.GetBucket(), ""); err == nil {
		defer c.watchSettings(b, bucketsetting.Quota)()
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
