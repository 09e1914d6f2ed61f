package access

import (
	"context"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// PolicyStatus reports whether the policy or the ACL is public by the formal definition that AWS has for its block of
// public access. What callers without a signature can really do is the answer of authz.Bucket.PublicAccess.
func (a *Control) PolicyStatus(ctx context.Context, b client.Bucket) (bool, error) {
	policy, _, err := a.Policies.Of(ctx, b)
	if err != nil {
		return false, err
	}
	block := client.PublicAccessBlock{}
	if b.PublicAccessBlock != nil {
		block = *b.PublicAccessBlock
	}
	aclInEffect := !block.IgnorePublicACLs && b.ObjectOwnership != authz.BucketOwnerEnforced
	byACL := aclInEffect && authz.PublicGrants(grantsOf(b.ACL))
	byPolicy := policy.Public() && !block.RestrictPublicBuckets
	return byACL || byPolicy, nil
}

// CheckPublicACL returns AccessDenied for a public ACL if the bucket blocks them.
func CheckPublicACL(b client.Bucket, acl *client.ACL) error {
	blocked := b.PublicAccessBlock != nil && b.PublicAccessBlock.BlockPublicACLs
	if blocked && authz.PublicGrants(grantsOf(acl)) {
		return s3err.AccessDenied
	}
	return nil
}
