package client

import (
	"context"
	"strings"
	"time"
)

const (
	bucketTTL  = 10 * time.Second
	maxBuckets = 1000
)

// bucketEntry is the replication of a bucket. Client.buckets caches it, so that a write need not
// ask om. It may be out of date for bucketTTL. Then the first writes to a bucket that was
// changed, or deleted and created again, may use the old replication. Whether a bucket exists
// is checked at commit.
type bucketEntry struct {
	config ReplicationConfig
	until  time.Time
}

// bucketReplication returns the replication of a bucket, from the cache or from om.
func (c *Client) bucketReplication(ctx context.Context, ref BucketRef) (ReplicationConfig, error) {
	if e, ok := c.buckets.Get(ref); ok && time.Now().Before(e.until) {
		return e.config, nil
	}
	bucket, err := c.GetBucket(ctx, ref, "")
	config := ReplicationConfig{bucket.Replication, bucket.Scheme}
	if err == nil {
		ref.Bucket = strings.Clone(ref.Bucket) // the name may be a part of a long URL
		c.buckets.Add(ref, bucketEntry{config, time.Now().Add(bucketTTL)})
	}
	return config, err
}
