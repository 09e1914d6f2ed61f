package state

import (
	"cmp"
	"math"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A fork is a bucket into which the leader copies a pinned state of a source bucket, in key order. Keys that are not
// copied yet are read from the source. A change to such a key copies the key first (see copyToForkIfPending).

// maxForks is the number of forks that can be copied from a bucket at a time.
const maxForks = 1000

// forkBucket creates a bucket that begins with the objects that the source had at r.At. It copies no keys: the leader
// does that in the background, and until then reads go to the source.
func (c *call) forkBucket(r *ompb.ForkBucket) (*ompb.Response, error) {
	source, err := c.bucket(r.Source, r.SourceExpectedOwner)
	if err != nil {
		return nil, err
	}
	sourceIndex, err := c.resolve(source, r.At) // the point in time as a raft index
	if err != nil {
		return nil, err
	}
	if err := c.checkFork(source, r.Bucket); err != nil {
		return nil, err
	}

	// Create an ordinary bucket, and turn it into a fork that stores its data as the source does.
	response, err := c.createBucket(r.Bucket)
	if err != nil {
		return nil, err
	}
	fork := response.GetBucket()
	fork.Replication = source.Replication
	fork.Scheme = source.Scheme
	fork.Encryption = source.Encryption
	fork.BlocksCustomerKeys = source.BlocksCustomerKeys
	fork.Fork = &ompb.Fork{SourceId: source.Id, SourceIndex: sourceIndex, CreatedIndex: c.index, Filter: r.Filter}
	c.putBucket(fork)
	c.putHistory(fork.Id, c.newForkHistory(fork, source, r.LifetimeNs))

	// The source must keep the objects that it had at that index until they are all copied.
	sourceHistory := c.history(source)
	pin(sourceHistory, sourceIndex)
	c.putHistory(source.Id, sourceHistory)
	return response, nil
}

// newForkHistory returns the history row for a bucket that has just been forked from source. The row tells the leader
// to copy the source's objects and, if lifetimeNs is positive, when to delete the fork.
func (c *call) newForkHistory(fork, source *ompb.BucketInfo, lifetimeNs int64) *ompb.BucketHistory {
	history := &ompb.BucketHistory{
		Volume: fork.Volume, Bucket: fork.Name, Copying: true,
		ForkedFrom: source.Volume + "/" + source.Name,
	}
	if lifetimeNs > 0 {
		nowNs := c.latestNow() // the upper bound of the uncertain clock, so that the fork never expires early
		longestWithoutOverflow := math.MaxInt64 - nowNs
		history.ExpiresNs = nowNs + min(lifetimeNs, longestWithoutOverflow)
	}
	return history
}

// checkFork checks that a fork can be created. Its size is not known yet, so the quotas of its volume and
// its owner must allow for what the source has now.
func (c *call) checkFork(source *ompb.BucketInfo, r *ompb.CreateBucket) error {
	switch {
	case r == nil || r.ObjectLock:
		return ozerr.New(ozerr.InvalidArgument, "a fork needs a name, and cannot begin with object lock")
	case copyingForks(c.history(source)) >= maxForks:
		return ozerr.New(ozerr.Unavailable, "too many forks of bucket %s are being copied, try again", source.Name)
	}
	fork := &ompb.BucketInfo{Volume: r.Volume, Owner: cmp.Or(r.Owner, c.req.User)}
	return cmp.Or(checkForkComplete(source), c.checkCreateBucket(r), c.checkQuota(fork, c.used(source)))
}

// checkForkComplete returns Unavailable for a fork that is being copied.
func checkForkComplete(b *ompb.BucketInfo) error {
	if b.Fork != nil {
		return ozerr.New(ozerr.Unavailable, "bucket %s is a fork that is still being copied, try again", b.Name)
	}
	return nil
}

// isOnlyInSource reports whether b is a fork to which this key has not been copied yet.
func (c *call) isOnlyInSource(b *ompb.BucketInfo, key string) bool {
	if b.Fork == nil {
		return false
	}
	// The background copy proceeds in key order. table.Inherited has the keys that were copied ahead of their turn.
	return key > b.Fork.CopiedTo && !table.Inherited.Has(c.tx, table.ObjectKey(b.Id, key))
}

// forked modifies a version that was read from a fork's source bucket, so that it looks as it should in the fork, and
// returns it. The result is nil if version is nil or the fork's filter excludes it.
//
// The fields that conditional requests compare, Serial and Generation, stay as they are. A condition thus has the same
// outcome whether the fork still reads the key from its source or already has its own copy.
func forked(bucket *ompb.BucketInfo, version *ompb.KeyInfo) *ompb.KeyInfo {
	if version == nil {
		return nil
	}
	owners := bucket.Fork.Filter.GetOwners()
	isFilteredOut := len(owners) > 0 && !slices.Contains(owners, version.GetOwner())
	if isFilteredOut {
		return nil
	}
	// Make it look as if the fork's owner had written the object when the fork was created: private, without a version
	// id, and without locks.
	version.Owner = bucket.Owner
	version.Writer = ""
	version.AddedBy = ""
	version.ByUndo = false
	version.Acl = nil
	version.VersionId = ""
	version.AddedIndex = bucket.Fork.CreatedIndex
	version.CurrentSince = bucket.Fork.CreatedIndex
	version.FormerId = ""
	version.SetLocks(nil)
	if version.Meta != nil && bucket.Fork.Filter.GetNoTags() {
		version.Meta.Tags = nil
		version.LabelChanges = nil
	}
	for _, change := range version.LabelChanges { // a fork gets no ACLs, not even former ones
		change.Before = &ompb.Labels{Tags: change.Before.GetTags()}
	}
	return version
}

// copyToForkIfPending makes sure that a forked bucket has its own copy of a key that is about to be changed. A fork
// gets its keys from a background copy, which may not have reached this key yet.
//
// The caller need not roll the copy back if its change fails: clients see the same object with or without the copy.
func (c *call) copyToForkIfPending(bucket *ompb.BucketInfo, key string) error {
	if !c.isOnlyInSource(bucket, key) {
		return nil
	}
	sourceVersion := c.storedAt(bucket.Fork.SourceId, key, bucket.Fork.SourceIndex)
	if err := c.copyToFork(bucket, sourceVersion); err != nil {
		return err
	}
	// Mark the key as copied, so that reads no longer go to the source, and the background copy skips the key.
	table.Inherited.Put(c.tx, table.ObjectKey(bucket.Id, key), nil)
	return nil
}

// copyToFork stores a version of the source bucket in the fork b, unless the fork's filter excludes the version.
func (c *call) copyToFork(b *ompb.BucketInfo, v *ompb.KeyInfo) error {
	v = forked(b, v)
	if v == nil {
		return nil
	}
	return c.change(b, byFork, edit{new: v})
}

// copyFork copies the next page of keys from a source bucket to its fork. After the last page, the fork becomes an
// ordinary bucket.
func (c *call) copyFork(r *ompb.CopyFork) (*ompb.Response, error) {
	bucket, err := c.bucket(r.Ref, "" /* expectedOwner */)
	if err != nil || bucket.Fork == nil { // without Fork, there is nothing left to copy
		return bucketResponse(bucket), err
	}

	// Copy a page, and work out the range of row keys that it has covered.
	pageStart := table.ObjectKey(bucket.Id, bucket.Fork.CopiedTo)
	wasLastPage := c.copyPage(bucket, pageSize(r.Limit)) // advances CopiedTo
	var pageEnd []byte
	if wasLastPage {
		c.endFork(bucket)
		pageEnd = table.U64(bucket.Id + 1) // after all rows of the bucket
	} else {
		pageEnd = table.ObjectKey(bucket.Id, afterName(bucket.Fork.CopiedTo))
	}

	// table.Inherited marks the keys that were copied ahead of their turn because a client changed them. Now that every
	// key in the range is copied, these marks are no longer needed.
	marks := table.Inherited.Scan(c.tx, table.U64(bucket.Id), pageStart)
	for _, row := range rowsBefore(marks, pageEnd, math.MaxInt) {
		table.Inherited.Delete(c.tx, row)
	}

	c.putBucket(bucket)
	return bucketResponse(bucket), nil
}

// copyPage copies up to limit keys into a forked bucket, as they were in the source at the time of the fork. It
// advances bucket.Fork.CopiedTo, and reports whether it has reached the end of the source.
func (c *call) copyPage(bucket *ompb.BucketInfo, limit int) (wasLastPage bool) {
	fork := bucket.Fork
	source := c.walkKeysAt(&ompb.BucketInfo{Id: fork.SourceId}, fork.SourceIndex, "" /* prefix */, withBlocks)
	defer source.close()
	source.seek(fork.CopiedTo + "\x00") // the smallest key after CopiedTo

	for range limit {
		key := source.key()
		if key == "" {
			return true
		}

		// A raft entry may change only MaxBlockUpdates block references, unless they all belong to one item. Make each
		// key an item of its own, so that the limit applies to the page.
		c.beginNextItem()

		// Skip a key that did not exist at the time of the fork, or that was copied early because a client changed it.
		version := source.takeVersionOf(key)
		if version != nil && c.isOnlyInSource(bucket, key) {
			if err := c.copyToFork(bucket, version); err != nil {
				// The only possible error is that MaxBlockUpdates is reached. End the page early. CopiedTo has not
				// advanced, so the next page starts with this key.
				return false
			}
		}
		fork.CopiedTo = key
	}
	return false
}

// endFork turns the forked bucket b into an ordinary bucket, once all keys have been copied from its source.
func (c *call) endFork(b *ompb.BucketInfo) {
	f := b.Fork
	// The fork has pinned the state of its source for the time of the copy. That state may expire now.
	if h := table.Histories.Get(c.tx, table.U64(f.SourceId)); h != nil { // nil: the source was empty and is deleted
		unpin(f.SourceId, h, f.SourceIndex)
		c.putHistory(f.SourceId, h)
	}
	h := c.history(b)
	h.Copying = false
	b.Fork = nil
	c.putHistory(b.Id, h)
}

// listForkVersions lists the versions in a fork whose objects are still being copied. Each key of such a bucket has
// exactly one version, with the id "null", so the result is made from a listing of keys.
func (c *call) listForkVersions(b *ompb.BucketInfo, r *ompb.ListVersions) (*ompb.Response, error) {
	response, err := c.listKeysAt(b, &ompb.ListKeys{
		Prefix: r.Prefix, Delimiter: r.Delimiter, After: r.AfterKey, Limit: r.Limit, Metadata: r.Metadata,
	})
	if err != nil {
		return nil, err
	}
	keys := response.GetKeys()
	list := &ompb.VersionList{
		Versions: keys.Keys, CommonPrefixes: keys.CommonPrefixes, Truncated: keys.Truncated, NextKey: keys.Next,
	}
	for _, version := range list.Versions {
		version.Latest = true
		// NextKey is where this page has ended. That may also be a common prefix, which has no version id.
		if endsPage := version.Key == list.NextKey; endsPage {
			list.NextVersion = nullVersion
		}
	}
	return &ompb.Response{Result: &ompb.Response_Versions{Versions: list}}, nil
}

// RowsOfForks estimates how many metadata rows would still have to be written if the source bucket were forked once
// more. The new fork, and each fork that is still being copied, counts with one row per object of the source.
func RowsOfForks(tx *table.Txn, source *ompb.BucketRef) uint64 {
	c := &call{tx: tx}
	bucket, err := c.sharedBucket(source, "" /* expectedOwner */)
	if err != nil {
		return 0 // the request to fork the bucket will fail with the same error, and write nothing
	}
	objects := uint64(c.used(bucket).objects)
	forks := uint64(copyingForks(c.history(bucket)) + 1)
	return objects * forks
}
