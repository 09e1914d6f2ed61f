package client

import (
	"context"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Usage is the space and the number of objects, and their limits.
type Usage struct {
	Bytes   uint64 // sizes of all versions and of the parts of open uploads, without replicas
	Objects uint64 // all versions, without delete markers

	QuotaBytes, QuotaObjects uint64 // 0: no limit
}

// UsageScope selects the objects of a Usage: those of a bucket, else those of a volume, else
// those in all buckets of a user.
type UsageScope struct {
	Bucket       BucketRef
	Volume, User string
}

// QuotaChange holds the limits to set. nil leaves a limit as it is, 0 removes it.
type QuotaChange struct{ Bytes, Objects *uint64 }

// Usage returns the usage of a bucket, a volume or a user.
func (c *Client) Usage(ctx context.Context, of UsageScope) (Usage, error) {
	resp, err := c.submit(ctx, ompb.New(&ompb.GetUsage{Of: scopeTo(of)}))
	return usageFrom(resp.GetUsage()), err
}

// SetQuota limits a bucket, a volume or a user. Writes that would exceed a limit fail with
// ozerr.QuotaExceeded.
func (c *Client) SetQuota(ctx context.Context, of UsageScope, change QuotaChange) (Usage, error) {
	op := &ompb.SetQuota{Of: scopeTo(of), Bytes: change.Bytes, Objects: change.Objects}
	resp, err := c.submitOnce(ctx, ompb.New(op))
	return usageFrom(resp.GetUsage()), err
}

func scopeTo(s UsageScope) *ompb.UsageScope {
	switch {
	case s.Bucket.Bucket != "":
		return &ompb.UsageScope{Scope: &ompb.UsageScope_Bucket{Bucket: bucketRefTo(s.Bucket)}}
	case s.Volume != "":
		return &ompb.UsageScope{Scope: &ompb.UsageScope_Volume{Volume: s.Volume}}
	}
	return &ompb.UsageScope{Scope: &ompb.UsageScope_User{User: s.User}}
}

func usageFrom(u *ompb.Usage) Usage {
	return Usage{
		Bytes: u.GetBytes(), Objects: u.GetObjects(), QuotaBytes: u.GetQuotaBytes(), QuotaObjects: u.GetQuotaObjects(),
	}
}
