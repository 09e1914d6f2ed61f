package s3import

import (
	"context"
	"encoding/xml"
	"io"
	"net/http"

	"github.com/minio/minio-go/v7/pkg/signer"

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

// ownerDocument is the part that the responses to GetBucketAcl and ListBuckets have in common.
type ownerDocument struct {
	Owner struct{ ID, DisplayName string }
}

// findOwner asks the destination who owns the bucket, and who owns the key. A key may lack the right to either
// question, so errors only leave the answer unknown.
func (r *objectRestore) findOwner(ctx context.Context) bucketOwner {
	var ofBucket ownerDocument
	if acl, err := r.to.setting(ctx, r.Into, "acl"); err == nil {
		_ = xml.Unmarshal(acl, &ofBucket)
	}
	writer, err := r.writerID(ctx)
	// What root or a user of IAM writes belongs to the owner of the bucket.
	ownsUploads := writer == ofBucket.Owner.ID || writer == identity.CanonicalID(identity.Account)
	owner := bucketOwner{name: ofBucket.Owner.DisplayName, ownsUploads: err == nil && ownsUploads}
	if owner.name == identity.Account {
		owner.name = "the administrator"
	}
	return owner
}

// writerID returns the canonical id under which the key writes to the destination. S3 tells this id only in the list of
// buckets, from which minio-go drops it.
func (r *objectRestore) writerID(ctx context.Context) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, r.to.URL+"/?max-buckets=1", nil)
	if err != nil {
		return "", err
	}
	req.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	resp, err := r.to.HTTP.Do(signer.SignV4(*req, r.To.AccessKey, r.To.SecretKey, r.To.SessionToken, r.To.Region))
	if err != nil {
		return "", err
	}
	defer func() { _ = resp.Body.Close() }()
	var list struct {
		XMLName xml.Name `xml:"ListAllMyBucketsResult"` // the document of an error has another name
		ownerDocument
	}
	err = xml.NewDecoder(io.LimitReader(resp.Body, 1<<20)).Decode(&list)
	return list.Owner.ID, err
}
