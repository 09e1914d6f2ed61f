package restore

import (
	"context"
	"encoding/xml"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
)

// bucketOwner describes the owner of the destination's bucket.
//
// In S3 an object belongs to its writer, so the owner of a bucket cannot read what another user has restored, unless an
// ACL says so. That ACL is sent only if it may be needed, because a bucket's policy can forbid all ACLs.
type bucketOwner struct {
	name        string // "": unknown
	ownsUploads bool   // the objects that the restore uploads are known to belong to this owner
}

// findOwner asks the destination who owns the bucket, and who owns the key. A key may lack the right to either
// question, so errors only leave the answer unknown.
func (r *objectRestore) findOwner(ctx context.Context) bucketOwner {
	var ofBucket, ofKey struct {
		Owner struct{ ID, DisplayName string }
	}
	if acl, err := r.to.Setting(ctx, r.Into, "acl"); err == nil {
		_ = xml.Unmarshal(acl, &ofBucket)
	}
	// S3 tells the id under which a key writes only in the list of buckets.
	if list, err := r.to.RawBucketList(ctx, "?max-buckets=1"); err == nil {
		_ = xml.Unmarshal(list, &ofKey)
	}
	writer := ofKey.Owner.ID
	// What root or a user of IAM writes belongs to the owner of the bucket.
	ownsUploads := writer == ofBucket.Owner.ID || writer == identity.CanonicalID(identity.Account)
	owner := bucketOwner{name: ofBucket.Owner.DisplayName, ownsUploads: writer != "" && ownsUploads}
	if owner.name == identity.Account {
		owner.name = "the administrator"
	}
	return owner
}
