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
	byACL := authz.PublicGrants(grantsOf(b.ACL)) && !block.IgnorePublicACLs &&
		b.ObjectOwnership != authz.BucketOwnerEnforced
	return byACL || (policy.Public() && !block.RestrictPublicBuckets), nil
}

// CheckPublicACL returns AccessDenied for a public ACL if the bucket blocks them.
func CheckPublicACL(b client.Bucket, acl *client.ACL) error {
	if p := b.PublicAccessBlock; p != nil && p.BlockPublicACLs && authz.PublicGrants(grantsOf(acl)) {
		return s3err.AccessDenied
	}
	return nil
}
