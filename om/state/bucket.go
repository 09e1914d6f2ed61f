package state

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketname"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func bucketResponse(b *ompb.BucketInfo) *ompb.Response {
	return &ompb.Response{Result: &ompb.Response_Bucket{Bucket: b}}
}

// bucket returns the bucket that ref names. If expectedOwner, a user's name or canonical id, is
// set and does not match, the error is WrongBucketOwner.
func (c *call) bucket(ref *ompb.BucketRef, expectedOwner string) (*ompb.BucketInfo, error) {
	b, err := c.sharedBucket(ref, expectedOwner)
	return proto.CloneOf(b), err
}

// sharedBucket looks up the bucket that ref names. If expectedOwner is set, the bucket must belong to that user. The
// result is shared with other readers, so the caller must not modify it.
func (c *call) sharedBucket(ref *ompb.BucketRef, expectedOwner string) (*ompb.BucketInfo, error) {
	volume := ref.GetVolume()
	name := ref.GetBucket()
	if volume == "" {
		// S3 clients know no volumes. A table maps the name that they use to the bucket's volume and its name there.
		location, exists := table.S3Names.Get(c.tx, []byte(name))
		if !exists {
			return nil, ozerr.New(ozerr.BucketNotFound, "bucket %s does not exist", name)
		}
		volume, name = ompb.ParseS3Target(name, location)
	}

	bucket := c.sharedBucketRow(volume, name)
	if bucket == nil {
		if _, err := c.volume(volume); err != nil {
			return nil, err // the whole volume is missing, which is the more helpful error
		}
		return nil, ozerr.New(ozerr.BucketNotFound, "bucket %s does not exist in volume %s", name, volume)
	}
	return ownedBy(bucket, expectedOwner)
}

// ownedBy returns b, or WrongBucketOwner if it does not have the expected owner.
func ownedBy(b *ompb.BucketInfo, expected string) (*ompb.BucketInfo, error) {
	if expected == "" {
		return b, nil
	}
	if expected != b.Owner && expected != identity.CanonicalID(b.Owner) {
		return nil, ozerr.New(ozerr.WrongBucketOwner, "bucket %s does not belong to %s", b.Name, expected)
	}
	return b, nil
}

// bucketRow returns nil if there is no such bucket.
func (c *call) bucketRow(volume, name string) *ompb.BucketInfo {
	return proto.CloneOf(c.sharedBucketRow(volume, name))
}

// sharedBucketRow is like bucketRow, but does not copy the result. The caller must not modify it.
func (c *call) sharedBucketRow(volume, name string) *ompb.BucketInfo {
	if strings.IndexByte(volume, 0) >= 0 || strings.IndexByte(name, 0) >= 0 { // they could match another row
		return nil
	}
	return table.Buckets.Shared(c.tx, table.BucketKey(volume, name))
}

func (c *call) putBucket(b *ompb.BucketInfo) {
	table.Buckets.Put(c.tx, table.BucketKey(b.Volume, b.Name), b)
}

// createBucket creates a bucket. r.S3 says that the request has come through the S3 API. A bucket that is created in
// another way becomes visible to S3 clients too, provided that its name is available there.
func (c *call) createBucket(r *ompb.CreateBucket) (*ompb.Response, error) {
	if err := c.checkCreateBucket(r); err != nil {
		return nil, err
	}
	owner := cmp.Or(r.Owner, c.req.User)
	if existing := c.bucketWithName(r); existing != nil {
		// S3 has an error of its own for a bucket that the caller owns already.
		bothInS3 := r.S3 && existing.S3
		sameS3Name := bothInS3 && existing.S3Name() == r.Bucket
		if sameS3Name && existing.Owner == owner {
			return bucketResponse(existing), ozerr.New(ozerr.BucketAlreadyOwned, "bucket %s is already yours", r.Bucket)
		}
		return nil, ozerr.New(ozerr.BucketAlreadyExists, "bucket %s already exists", r.Bucket)
	}
	v, err := c.volumeFor(r, owner)
	if err != nil {
		return nil, err
	}
	b := &ompb.BucketInfo{
		Id: c.nextIDs("bucket", 1), Volume: r.Volume, Name: r.Bucket, Owner: owner, CreatedBy: c.actor(),
		CreatedNs: c.now(), ModifiedNs: c.now(), Replication: r.Replication, Location: r.Location,
		S3: r.S3 || c.s3NameAvailable(r.Bucket), Acl: r.Acl, ObjectOwnership: r.ObjectOwnership, Scheme: r.Scheme,
	}
	if r.ObjectLock {
		b.Versioning = enabled
		b.ObjectLock = &ompb.ObjectLock{}
	}
	if r.IgnorePublicAcls {
		b.PublicAccessBlock = &ompb.PublicAccessBlock{IgnorePublicAcls: true}
	}
	for _, d := range r.Documents {
		c.putDocument(b, d)
	}
	c.addBucket(v, b)
	c.recordCreatingAccessKey(b) // in case the key turns out to be stolen
	return bucketResponse(b), nil
}

// volumeFor returns the volume of a new bucket. For a bucket of S3, it creates the volume if necessary.
func (c *call) volumeFor(r *ompb.CreateBucket, owner string) (*ompb.VolumeInfo, error) {
	v, err := c.volume(r.Volume)
	if err != nil && r.S3 {
		return c.newVolume(r.Volume, owner), nil
	}
	return v, err
}

// addBucket stores a new or undeleted bucket in its volume.
func (c *call) addBucket(v *ompb.VolumeInfo, b *ompb.BucketInfo) {
	if b.S3 {
		table.S3Names.Put(c.tx, []byte(b.S3Name()), b.S3Target())
	}
	c.putBucket(b)
	c.countBuckets(v, 1)
}

func (c *call) checkCreateBucket(r *ompb.CreateBucket) error {
	if !bucketname.Valid(r.Volume) {
		return ozerr.New(ozerr.InvalidVolumeName, "invalid volume name %q", r.Volume)
	}
	invalidInS3 := r.S3 && !bucketname.ValidS3(r.Bucket)
	if invalidInS3 || !bucketname.Valid(r.Bucket) {
		return ozerr.New(ozerr.InvalidBucketName, "invalid bucket name %q", r.Bucket)
	}
	if err := errors.Join(checkReplication(r.Replication), checkScheme(r.Scheme), checkOwnership(r.ObjectOwnership),
		checkACL(r.Acl)); err != nil {
		return err
	}
	for _, d := range r.Documents {
		if err := checkDocument(d); err != nil {
			return err
		}
	}
	return checkShort(r.Owner, c.req.User, r.Location)
}

func checkReplication(replication string) error {
	switch replication {
	case "", ompb.ReplicationOne, ompb.ReplicationThree:
		return nil
	}
	return ozerr.New(ozerr.InvalidArgument, "invalid replication %q: use ONE or THREE", replication)
}

// checkScheme refuses all but the standard names of schemes.
func checkScheme(scheme string) error {
	if name, err := ompb.SchemeName(scheme); err != nil || name != scheme {
		return ozerr.New(ozerr.InvalidArgument, "invalid scheme %.40q", scheme)
	}
	return nil
}

// bucketWithName returns the existing bucket with the name of the new one, or nil.
func (c *call) bucketWithName(r *ompb.CreateBucket) *ompb.BucketInfo {
	if r.S3 {
		if v, ok := table.S3Names.Get(c.tx, []byte(r.Bucket)); ok {
			return c.bucketRow(ompb.ParseS3Target(r.Bucket, v))
		}
	}
	return c.bucketRow(r.Volume, r.Bucket)
}

// s3NameAvailable reports whether a bucket that was not created through S3 can be used there
// under the same name.
func (c *call) s3NameAvailable(name string) bool {
	return bucketname.ValidS3(name) && !table.S3Names.Has(c.tx, []byte(name))
}

// setS3Name sets or replaces the name under which S3 clients see a bucket.
func (c *call) setS3Name(bucket *ompb.BucketInfo, name string) error {
	hasS3Name := bucket.S3
	if hasS3Name && bucket.S3Name() == name {
		return nil
	}
	if err := c.checkNewS3Name(bucket, name); err != nil {
		return err
	}

	if hasS3Name {
		table.S3Names.Delete(c.tx, []byte(bucket.S3Name()))
	}
	// S3 clients see a bucket under its own name, unless Link gives it an alias.
	bucket.S3 = true
	if name == bucket.Name {
		bucket.Link = ""
	} else {
		bucket.Link = name
	}
	table.S3Names.Put(c.tx, []byte(name), bucket.S3Target())
	return nil
}

// checkNewS3Name returns an error unless a bucket may be given this name in S3.
func (c *call) checkNewS3Name(bucket *ompb.BucketInfo, name string) error {
	if !bucketname.ValidS3(name) {
		return ozerr.New(ozerr.InvalidBucketName, "%.80q is not a valid name for an S3 bucket", name)
	}
	if !c.s3NameAvailable(name) {
		return ozerr.New(ozerr.BucketAlreadyExists, "another bucket has the name %s in S3", name)
	}

	// A bucket policy refers to the bucket by name. Under a new name, its Deny statements would silently stop matching.
	if hasPolicy := bucket.Documents["policy"] != 0; hasPolicy {
		return ozerr.New(ozerr.InvalidBucketState,
			"the policy of the bucket refers to the name %s: delete the policy first", bucket.S3Name())
	}
	return nil
}

// deleteBucket deletes an empty bucket, along with its S3 name and its replication targets.
func (c *call) deleteBucket(b *ompb.BucketInfo, _ *ompb.DeleteBucket) (*ompb.Response, error) {
	if c.history(b).Snapshots > 0 {
		return nil, ozerr.New(ozerr.BucketNotEmpty,
			"bucket %s has snapshots: delete them first, after turning off any schedule", b.Name)
	}
	if holdsAny(table.Keys.Iter(c.tx, table.U64(b.Id))) {
		return nil, ozerr.New(ozerr.BucketNotEmpty, "bucket %s has keys", b.Name)
	}
	if holdsAny(table.Versions.Iter(c.tx, table.U64(b.Id))) {
		return nil, ozerr.New(ozerr.BucketNotEmpty, "bucket %s has versions or delete markers", b.Name)
	}
	if holdsAny(table.Uploads.Iter(c.tx, table.U64(b.Id))) {
		return nil, ozerr.New(ozerr.BucketNotEmpty, "bucket %s has open multipart uploads", b.Name)
	}
	if err := checkForkComplete(b); err != nil {
		return nil, err
	}
	v, err := c.volume(b.Volume)
	if err != nil {
		return nil, err
	}
	if b.S3 {
		table.S3Names.Delete(c.tx, []byte(b.S3Name()))
	}
	c.removeTargets(b)
	c.keepDeleted(b) // the history keeps the bucket's settings as long as it has past versions
	table.Buckets.Delete(c.tx, table.BucketKey(b.Volume, b.Name))
	c.countBuckets(v, -1)
	return bucketResponse(b), nil
}

// HasBuckets reports whether there is a bucket.
func HasBuckets(tx *table.Txn) bool { return holdsAny(table.Buckets.Iter(tx, nil)) }

// holdsAny reports whether an iterator has a row, and closes it.
func holdsAny(it *table.Iter) bool { return it.Count(1) > 0 }

func (c *call) getBucket(b *ompb.BucketInfo, r *ompb.GetBucket) (*ompb.Response, error) {
	if !r.Brief {
		b = proto.CloneOf(b)
		b.Usage = c.usage(bucketUsageRow(b))
		b.History = c.historyInfo(b)
	}
	return bucketResponse(b), nil
}

// listBuckets returns a page of the buckets of a volume, or of all S3 buckets if the request names no volume.
func (c *call) listBuckets(r *ompb.ListBuckets) (*ompb.Response, error) {
	list := &ompb.BucketList{}
	limit := pageSize(r.Limit)
	add := func(bucket *ompb.BucketInfo) (goOn bool) {
		if bucket == nil { // s3Buckets has found a name, but no bucket behind it
			return true
		}
		if r.Owner != "" && bucket.Owner != r.Owner {
			return true
		}
		if len(list.Buckets) == limit {
			list.Truncated = true
			return false
		}
		bucket.Usage = c.usage(bucketUsageRow(bucket))
		bucket.History = c.historyInfo(bucket)
		// To keep the page small, include only the grants that can make the bucket public.
		bucket.Acl = groupGrants(bucket.Acl)
		list.Buckets = append(list.Buckets, bucket)
		return true
	}

	if r.Volume == "" {
		c.s3Buckets(r, add)
	} else {
		if _, err := c.volume(r.Volume); err != nil {
			return nil, err
		}
		from := table.BucketKey(r.Volume, afterName(r.After))
		for _, bucket := range table.Buckets.Scan(c.tx, table.BucketKey(r.Volume, r.Prefix), from) {
			if !add(bucket) {
				break
			}
		}
	}
	return &ompb.Response{Result: &ompb.Response_Buckets{Buckets: list}}, nil
}

// groupGrants returns an ACL's grants to groups, without duplicates, or nil if there are none. Only these grants can
// make a bucket public. Leaving out the grants to users keeps a listing of a thousand buckets small.
func groupGrants(acl *ompb.ACL) *ompb.ACL {
	var grants []*ompb.Grant
	for _, g := range acl.GetGrants() {
		isToGroup := g.Uri != ""
		if isToGroup && !slices.ContainsFunc(grants, func(have *ompb.Grant) bool { return proto.Equal(have, g) }) {
			grants = append(grants, g)
		}
	}
	if grants == nil {
		return nil
	}
	return &ompb.ACL{Grants: grants}
}

// maxLookedUp is how many buckets s3Buckets looks up one by one. It is a little more than a full page.
const maxLookedUp = 1100

// s3Buckets calls add for the S3 buckets in the requested range of names, in order, until add returns false because the
// page is full. It is up to add to skip the buckets of other owners.
func (c *call) s3Buckets(r *ompb.ListBuckets, add func(*ompb.BucketInfo) bool) {
	// Walk the index of S3 names, and look up each bucket. The page usually fills before maxLookedUp is reached.
	lookedUp := 0
	resumeAt := ""
	for name, target := range table.S3Names.Scan(c.tx, []byte(r.Prefix), []byte(afterName(r.After))) {
		if lookedUp == maxLookedUp {
			resumeAt = string(name)
			break
		}
		lookedUp++
		if !add(c.bucketRow(ompb.ParseS3Target(string(name), target))) {
			return
		}
	}

	if resumeAt != "" {
		// The page is still not full, so many buckets belong to other owners. Now it pays to scan the whole table once
		// for the owner, which is much faster per bucket.
		c.s3BucketsOfOwner(r, resumeAt, add)
	}
}

// s3BucketsOfOwner calls add for the S3 buckets that may belong to r.Owner, until add returns false. It goes in name
// order, and begins at the name from. For speed, it searches the rows for the owner without decoding them.
func (c *call) s3BucketsOfOwner(r *ompb.ListBuckets, from string, add func(*ompb.BucketInfo) bool) {
	// The row of each of the owner's buckets contains the encoded field Owner. Other rows may contain the same bytes by
	// chance, which does no harm, because add checks the owner again.
	encodedOwner, _ := proto.Marshal(&ompb.BucketInfo{Owner: r.Owner}) // after an error, all rows match
	mayBeOwned := map[string]bool{}
	for key, row := range table.Buckets.Raw.Scan(c.tx, nil, nil) {
		if bytes.Contains(row, encodedOwner) {
			mayBeOwned[string(key)] = true
		}
	}
	for s3Name, target := range table.S3Names.Scan(c.tx, []byte(r.Prefix), []byte(from)) {
		volume, name := ompb.ParseS3Target(string(s3Name), target)
		if !mayBeOwned[string(table.BucketKey(volume, name))] {
			continue
		}
		if !add(c.bucketRow(volume, name)) {
			return
		}
	}
}
