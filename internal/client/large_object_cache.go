package client

import (
	"context"
	"time"
)

// A download asks for an object once for each range, and the list of 10,000 parts and blocks takes 20 ms to fetch. So
// the client keeps the lists of large objects for a short time. It still asks om for the current version each time, and
// uses the lists only if that is the same. The datanodes and tokens in them may be old, as during any long read.

const (
	manyBlocks      = 100
	maxLargeObjects = 16 // each takes up to 5 MB
	largeObjectTTL  = 20 * time.Second
)

// largeObjectKey names the current version of a key for one caller, to whom the block tokens belong.
type largeObjectKey struct {
	bucket      BucketRef
	key, caller string
}

type largeObject struct {
	Object
	until time.Time
}

// cachedObject returns the current version of an object if its lists are in the cache. After an error it returns false,
// and the usual lookup reports it.
func (c *Client) cachedObject(ctx context.Context, ref KeyRef, expectedOwner string) (Object, bool) {
	name := largeObjectKey{ref.BucketRef, ref.Key, Caller(ctx)}
	known, ok := c.largeObjects.Get(name)
	if !ok || ref.VersionID != "" {
		return Object{}, false
	}
	o, err := c.StatObject(ctx, ref, expectedOwner)
	// After om was restored from a backup, a generation can be used again.
	if err != nil || time.Now().After(known.until) || o.Bucket.ID != known.Bucket.ID ||
		o.Generation != known.Generation || !o.Modified.Equal(known.Modified) || o.ETag != known.ETag {
		c.largeObjects.Remove(name)
		return Object{}, false
	}
	o.Parts, o.blocks = known.Parts, known.blocks
	return o, true
}

// cacheObject keeps the lists of the current version of an object, if they are long.
func (c *Client) cacheObject(ctx context.Context, ref KeyRef, o *Object) {
	if len(o.blocks.blocks) >= manyBlocks && ref.VersionID == "" {
		name := largeObjectKey{ref.BucketRef, ref.Key, Caller(ctx)}
		c.largeObjects.Add(name, &largeObject{*o, time.Now().Add(largeObjectTTL)})
	}
}
