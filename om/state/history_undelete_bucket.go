package state

import (
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"google.golang.org/protobuf/proto"
)

// keepDeleted keeps the settings, documents and quota of a bucket that is deleted, for as long as it has
// past versions.
func (c *call) keepDeleted(b *ompb.BucketInfo) {
	h := c.history(b)
	h.Deleted = proto.CloneOf(b)
	h.DeletedNs = c.now()
	h.DeletedBy = c.actor()
	c.putOrDeleteHistory(b.Id, h)
}

// putOrDeleteHistory stores a bucket's history. A deleted bucket is kept only for the sake of its past versions, so
// once it has none, its history, documents and usage are deleted instead.
func (c *call) putOrDeleteHistory(bucket uint64, h *ompb.BucketHistory) {
	if h.Deleted == nil || h.Objects > 0 {
		c.putHistory(bucket, h)
		return
	}
	for kind := range h.Deleted.Documents {
		table.Documents.Delete(c.tx, table.DocumentKey(bucket, kind))
	}
	table.Usage.Delete(c.tx, bucketUsageRow(h.Deleted))
	table.Histories.Delete(c.tx, table.U64(bucket))
}

// bucketOrDeleted returns the deleted bucket with an id, or the bucket that ref names if the id is 0.
func (c *call) bucketOrDeleted(ref *ompb.BucketRef, id uint64, expectedOwner string) (*ompb.BucketInfo, error) {
	if id == 0 {
		return c.bucket(ref, expectedOwner)
	}
	b, err := c.deletedBucket(id)
	if err != nil {
		return nil, err
	}
	return ownedBy(b, expectedOwner)
}

func (c *call) deletedBucket(id uint64) (*ompb.BucketInfo, error) {
	if b := table.Histories.Get(c.tx, table.U64(id)).GetDeleted(); b != nil {
		return proto.CloneOf(b), nil
	}
	return nil, ozerr.New(ozerr.BucketNotFound, "there is no deleted bucket with the id %d", id)
}

// isExpiringFork reports whether a bucket is a fork that will expire, because no lasting snapshot keeps it.
func isExpiringFork(h *ompb.BucketHistory) bool {
	return h.ExpiresNs != 0 && h.Snapshots == h.ExpiringSnapshots
}

// restorableDeletedBucket returns the deleted bucket with the given id, after checking that its objects may be restored
// into the bucket destination.
func (c *call) restorableDeletedBucket(destination *ompb.BucketInfo, deletedID uint64) (*ompb.BucketInfo, error) {
	deleted, err := c.deletedBucket(deletedID)
	if err != nil {
		return nil, err
	}
	if deleted.Owner != destination.Owner {
		return nil, ozerr.New(ozerr.WrongBucketOwner, "the deleted bucket %s had another owner", deleted.Name)
	}

	// In a temporary fork, the restored objects would be lost again when the fork expires. The message suggests a
	// snapshot because a fork does not expire while it has one.
	if isExpiringFork(c.history(destination)) {
		return nil, ozerr.New(ozerr.InvalidBucketState, "bucket %s is a fork that expires with all its objects: "+
			"delete it first, or take a snapshot of it", destination.Name)
	}
	return deleted, checkForkComplete(destination)
}

// maxDeletedPage is the maximum and default page size of ListDeletedBuckets, whose buckets have ACLs.
const maxDeletedPage = 100

// listDeletedBuckets returns a page of the deleted buckets that still have a history, in the order of their ids.
func (c *call) listDeletedBuckets(r *ompb.ListDeletedBuckets) (*ompb.Response, error) {
	list := &ompb.BucketList{}
	limit := min(pageSize(r.Limit), maxDeletedPage)
	// A new user with the name of a deleted one must not get that user's data.
	ownerCreatedNs := table.Users.Get(c.tx, []byte(r.Owner)).GetCreatedNs()
	for _, h := range table.Histories.Scan(c.tx, nil, rowKeyAfter(table.U64(r.AfterId))) {
		b := h.Deleted
		stillExists := b == nil
		if stillExists || h.DeletedNs < ownerCreatedNs {
			continue
		}
		if !selectsDeleted(r, b) {
			continue
		}
		if len(list.Buckets) == limit {
			list.Truncated = true
			break
		}
		b.History = c.historyInfo(b)
		list.Buckets = append(list.Buckets, b)
	}
	return &ompb.Response{Result: &ompb.Response_Buckets{Buckets: list}}, nil
}

// selectsDeleted reports whether b passes the filters of r. Without a volume, r.Bucket is a name in S3.
func selectsDeleted(r *ompb.ListDeletedBuckets, b *ompb.BucketInfo) bool {
	passes := func(filter, value string) bool { return filter == "" || filter == value }
	if !passes(r.Owner, b.Owner) {
		return false
	}
	if r.Volume == "" {
		return passes(r.Bucket, b.S3Name())
	}
	return r.Volume == b.Volume && passes(r.Bucket, b.Name)
}

// undeleteBucket brings back a deleted bucket with its settings, under r.Name if that is set. The bucket is empty until
// an undo restores its objects.
func (c *call) undeleteBucket(r *ompb.UndeleteBucket) (*ompb.Response, error) {
	bucket, err := c.deletedBucket(r.Id)
	if err != nil {
		return nil, err
	}
	if r.Name != "" {
		bucket.Name = r.Name
		bucket.Link = "" // the new name also replaces any alias that the bucket had in S3
	}
	if err := checkDocumentSize(r.Policy); err != nil {
		return nil, err
	}
	bucket.ModifiedNs = c.now()
	if err := c.addBucketAgain(bucket); err != nil {
		return nil, err
	}
	if r.Policy != nil {
		c.putDocument(bucket, &ompb.BucketDocument{Kind: "policy", Content: r.Policy.Content,
			Principals: r.Policy.Principals})
		c.putBucketSettings(bucket)
	}

	// The undo that follows needs the details of the deletion, so put them into the response before clearing them.
	bucket.History = c.historyInfo(bucket)

	history := c.history(bucket)
	history.Bucket = bucket.Name
	history.Deleted = nil
	history.DeletedNs = 0
	history.DeletedBy = ""
	history.LastDeletionNs = 0
	history.ExpiresNs = 0
	c.putHistory(bucket.Id, history)
	return bucketResponse(bucket), nil
}

// addBucketAgain puts a deleted bucket back into its volume, provided that its names are still free.
//
// Every bucket has a name in its volume. If bucket.S3 is set, it also has a name in the global namespace of S3: either
// the same name, or an alias.
func (c *call) addBucketAgain(bucket *ompb.BucketInfo) error {
	// Reuse the checks for a new bucket. They know nothing of aliases, which isS3AliasTaken covers.
	create := &ompb.CreateBucket{Volume: bucket.Volume, Bucket: bucket.Name, S3: usesOwnNameInS3(bucket)}
	if err := c.checkCreateBucket(create); err != nil {
		return err
	}
	if c.bucketWithName(create) != nil || c.isS3AliasTaken(bucket) {
		return ozerr.New(ozerr.BucketAlreadyExists, "bucket %s exists again: choose another name", bucket.Name)
	}

	volume, err := c.volumeFor(create, bucket.Owner)
	if err != nil {
		return err
	}
	if !bucket.S3 {
		// S3 clients could not see the bucket. Like a new bucket, it becomes visible if its name is free in S3 now.
		bucket.S3 = c.s3NameAvailable(bucket.Name)
	}
	c.addBucket(volume, bucket)
	return nil
}

// usesOwnNameInS3 reports whether S3 clients see a bucket under the name that it has in its volume. Other buckets are
// either invisible in S3, or have an alias there (Link).
func usesOwnNameInS3(bucket *ompb.BucketInfo) bool { return bucket.S3 && bucket.Link == "" }

// isS3AliasTaken reports whether a deleted bucket had an alias in S3 that is no longer available.
func (c *call) isS3AliasTaken(deleted *ompb.BucketInfo) bool {
	alias := deleted.Link
	return alias != "" && !c.s3NameAvailable(alias)
}
