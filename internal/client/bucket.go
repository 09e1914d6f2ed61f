package client

import (
	"cmp"
	"context"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// BucketRef names a bucket. With Volume "" the Bucket is an S3 bucket name, which
// om resolves through its global table.
type BucketRef struct {
	Volume, Bucket string
}

// S3Bucket returns the reference to a bucket by its global S3 name.
func S3Bucket(name string) BucketRef { return BucketRef{Bucket: name} }

// Bucket is a bucket with its settings.
type Bucket struct {
	Volume, Name, Owner string
	Created, Modified   time.Time
	Replication         string // One or Three
	Scheme              string // of erasure coding; "": the default of the cluster
	Location            string // LocationConstraint as given at creation
	S3                  bool   // reachable through S3 under Name
	LinkSource          string // the name in the volume, if a link gave the bucket another Name in S3

	ID                uint64
	Versioning        string // "" (never), "Enabled", "Suspended"
	ObjectLock        *ObjectLock
	ObjectOwnership   string // BucketOwnerEnforced, BucketOwnerPreferred, ObjectWriter; "": not set
	PublicAccessBlock *PublicAccessBlock
	ACL               *ACL // nil: private
	Encryption        *DefaultEncryption
	// BlocksCustomerKeys refuses new objects with SSE-C, which ransomware uses.
	BlocksCustomerKeys bool
	// Documents maps each document of the bucket to the raft index of its last change. It must not be changed.
	Documents map[string]uint64
	Usage     Usage    // only from GetBucket and ListBuckets
	History   *History // likewise; nil if om keeps none
	Copying   bool     // the bucket is a fork whose Usage is not complete yet

	revision uint64 // for DependOnBucket
}

// Ref returns the reference to the bucket in its volume.
func (b *Bucket) Ref() BucketRef {
	return BucketRef{Volume: b.Volume, Bucket: cmp.Or(b.LinkSource, b.Name)}
}

// NameIn returns the name of the bucket in a listing of its volume, or in a listing of S3 if volume is "".
func (b *Bucket) NameIn(volume string) string {
	if volume == "" {
		return b.Name
	}
	return b.Ref().Bucket
}

// CreateBucketOptions describe a new bucket.
type CreateBucketOptions struct {
	Volume, Bucket string
	Owner          string // "": the caller
	// S3 creates an S3 bucket, and its volume if it does not exist. The name must follow S3's
	// rules and be unique among all S3 buckets.
	S3          bool
	Replication string // One, Three; "" is the server's default
	Scheme      string // of erasure coding; "" is the default of the cluster
	Location    string // LocationConstraint as given
	ObjectLock  bool   // enables object lock and versioning
	ACL         *ACL   // nil: private
	Ownership   string // see Bucket.ObjectOwnership
	Documents   []Document
	Seed        string // as in PutOptions
}

// CreateBucket creates a bucket.
func (c *Client) CreateBucket(ctx context.Context, o CreateBucketOptions) (Bucket, error) {
	req := ompb.New(createBucketRequest(o))
	req.Seed = []byte(o.Seed)
	resp, err := c.submitOnce(ctx, req)
	return bucketFrom(resp.GetBucket()), err
}

// createBucketRequest returns the request that asks om to create a bucket with the given options.
func createBucketRequest(opts CreateBucketOptions) *ompb.CreateBucket {
	req := &ompb.CreateBucket{
		Volume:          opts.Volume,
		Bucket:          opts.Bucket,
		Owner:           opts.Owner,
		S3:              opts.S3,
		Replication:     opts.Replication,
		Scheme:          opts.Scheme,
		Location:        opts.Location,
		ObjectLock:      opts.ObjectLock,
		Acl:             aclTo(opts.ACL),
		ObjectOwnership: opts.Ownership,
	}
	for _, document := range opts.Documents {
		req.Documents = append(req.Documents, &ompb.BucketDocument{Kind: document.Kind, Content: document.Content})
	}
	return req
}

// DeleteBucket removes an empty bucket. expectedOwner "" accepts any owner.
func (c *Client) DeleteBucket(ctx context.Context, ref BucketRef, expectedOwner string) error {
	op := &ompb.DeleteBucket{Ref: bucketRefTo(ref), ExpectedOwner: expectedOwner}
	_, err := c.submitOnce(ctx, ompb.New(op))
	c.buckets.Purge()
	return err
}

// StatBucket is a cheaper GetBucket whose result has no Usage and no History.
func (c *Client) StatBucket(ctx context.Context, ref BucketRef, expectedOwner string) (Bucket, error) {
	op := &ompb.GetBucket{Ref: bucketRefTo(ref), ExpectedOwner: expectedOwner, Brief: true}
	resp, err := c.submit(ctx, ompb.New(op))
	return bucketFrom(resp.GetBucket()), err
}

// GetBucket returns a bucket. expectedOwner "" accepts any owner.
func (c *Client) GetBucket(ctx context.Context, ref BucketRef, expectedOwner string) (Bucket, error) {
	op := &ompb.GetBucket{Ref: bucketRefTo(ref), ExpectedOwner: expectedOwner}
	resp, err := c.submit(ctx, ompb.New(op))
	return bucketFrom(resp.GetBucket()), err
}

// ListBucketsOptions select a page of buckets: those of one volume, or with
// Volume "" all S3 buckets (of Owner, if set). Limit 0 means om's default.
type ListBucketsOptions struct {
	Volume, Owner, Prefix string
	After                 string // exclusive
	Limit                 int
}

// ListBuckets returns a page of buckets by name and whether there are more.
func (c *Client) ListBuckets(ctx context.Context, o ListBucketsOptions) ([]Bucket, bool, error) {
	op := &ompb.ListBuckets{Volume: o.Volume, Owner: o.Owner, Prefix: o.Prefix, After: o.After, Limit: limit32(o.Limit)}
	resp, err := c.submit(ctx, ompb.New(op))
	return mapSlice(resp.GetBuckets().GetBuckets(), bucketFrom), resp.GetBuckets().GetTruncated(), err
}

func bucketRefTo(r BucketRef) *ompb.BucketRef {
	return &ompb.BucketRef{Volume: r.Volume, Bucket: r.Bucket}
}

// bucketFrom converts om's description of a bucket to a Bucket.
func bucketFrom(info *ompb.BucketInfo) Bucket {
	// A link makes a bucket appear in S3 under another name. Name is then the name of the link, and LinkSource is the
	// bucket's own name in its volume.
	linkSource := ""
	if info.GetLink() != "" {
		linkSource = info.GetName()
	}
	// A fork is a copy of another bucket. om sets the Fork field only while it is still copying the keys.
	isCopying := info.GetFork() != nil

	return Bucket{
		ID:         info.GetId(),
		Volume:     info.GetVolume(),
		Name:       info.S3Name(),
		LinkSource: linkSource,
		S3:         info.GetS3(),
		Owner:      info.GetOwner(),
		Created:    fromNS(info.GetCreatedNs()),
		Modified:   fromNS(info.GetModifiedNs()),

		Replication:        info.GetReplication(),
		Scheme:             info.GetScheme(),
		Location:           info.GetLocation(),
		Versioning:         info.GetVersioning(),
		ObjectLock:         objectLockFrom(info.GetObjectLock()),
		ObjectOwnership:    info.GetObjectOwnership(),
		PublicAccessBlock:  publicAccessFrom(info.GetPublicAccessBlock()),
		ACL:                aclFrom(info.GetAcl()),
		Encryption:         defaultEncryptionFrom(info.GetEncryption()),
		BlocksCustomerKeys: info.GetBlocksCustomerKeys(),
		Documents:          info.GetDocuments(),

		Usage:   usageFrom(info.GetUsage()),
		History: historyFrom(info.GetHistory()),
		Copying: isCopying,

		revision: info.GetRevision(),
	}
}

// toleratedFailures returns how many datanodes may fail without the loss of an object of the bucket.
func (b *Bucket) toleratedFailures() int {
	if s, chosen := ompb.ParseScheme(b.Scheme); chosen {
		return s.Parity
	}
	if b.Replication == One {
		return 0
	}
	return 2 // three replicas, or the automatic scheme
}
