package admin

import (
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// readBucket returns the bucket in the URL, which the authorization is about.
func (c *call) readBucket() (client.UsageScope, error) {
	name := c.Query.Get("bucket")
	if name == "" {
		return client.UsageScope{}, s3err.Argument("bucket", name, "The parameter bucket is missing.")
	}
	c.resource = "arn:aws:s3:::" + name
	return client.UsageScope{Bucket: client.S3Bucket(name)}, nil
}

// getQuota parses a request to show the quota of the bucket in the URL. The returned task runs only after the caller
// has been authorized.
func getQuota(c *call) (task, error) {
	scope, err := c.readBucket()
	if err != nil {
		return nil, err
	}
	return func() (any, error) {
		usage, err := c.Store.Usage(c.ctx, scope)
		if err != nil {
			return nil, err
		}
		if usage.QuotaBytes == 0 { // the bucket has no quota
			return api.Quota{}, nil
		}
		return api.NewQuota(usage.QuotaBytes), nil
	}, nil
}

// setQuota limits the size of a bucket. 0 removes the limit.
func setQuota(c *call) (task, error) {
	scope, err := c.readBucket()
	if err != nil {
		return nil, err
	}
	var in api.Quota
	if err := parseDocument(c.Body, &in); err != nil {
		return nil, err
	}
	limitsTraffic := in.Rate > 0 || in.Requests > 0
	isHard := in.Type == "" || in.Type == "hard"
	if limitsTraffic || !isHard {
		return nil, s3err.NotImplemented.With("A quota limits the size of a bucket only.")
	}
	return func() (any, error) {
		_, err := c.Store.SetQuota(c.ctx, scope, client.QuotaChange{Bytes: new(in.Bytes())})
		return nil, err
	}, nil
}
