package client

import (
	"context"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// PublicAccessBlock holds AWS's four switches.
type PublicAccessBlock struct {
	BlockPublicACLs, IgnorePublicACLs, BlockPublicPolicy, RestrictPublicBuckets bool
}

// ACL is an access control list. Owner is a user's name; "" means the owner of the bucket or object.
type ACL struct {
	Owner  string
	Grants []Grant
}

// HandedTo returns the ACL with which a new object is private, and belongs to owner instead of its writer.
func HandedTo(owner string) *ACL {
	return &ACL{Owner: owner, Grants: []Grant{{ID: identity.CanonicalID(owner), Permission: "FULL_CONTROL"}}}
}

// Grant gives a user (ID, a canonical id) or a group (URI) a permission.
type Grant struct {
	ID, URI    string
	Permission string // FULL_CONTROL, READ, WRITE, READ_ACP, WRITE_ACP
}

// Protection controls who may read an object, and when it may be deleted.
type Protection struct {
	ACL       *ACL       // nil: private
	Retention *Retention // nil: the bucket's default
	LegalHold bool
}

// SetObjectACL replaces the ACL of a version.
func (c *Client) SetObjectACL(ctx context.Context, ref KeyRef, acl ACL, expectedOwner string) (Object, error) {
	op := &ompb.SetKeyACL{
		Ref: bucketRefTo(ref.BucketRef), Key: ref.Key, VersionId: ref.VersionID,
		Acl: aclTo(&acl), ExpectedOwner: expectedOwner,
	}
	resp, err := c.submitOnce(ctx, ompb.New(op))
	return objectFrom(resp.GetKey()), err
}

func publicAccessFrom(p *ompb.PublicAccessBlock) *PublicAccessBlock {
	if p == nil {
		return nil
	}
	return &PublicAccessBlock{
		BlockPublicACLs: p.GetBlockPublicAcls(), IgnorePublicACLs: p.GetIgnorePublicAcls(),
		BlockPublicPolicy: p.GetBlockPublicPolicy(), RestrictPublicBuckets: p.GetRestrictPublicBuckets(),
	}
}

func publicAccessTo(p *PublicAccessBlock) *ompb.PublicAccessBlock {
	return &ompb.PublicAccessBlock{
		BlockPublicAcls: p.BlockPublicACLs, IgnorePublicAcls: p.IgnorePublicACLs,
		BlockPublicPolicy: p.BlockPublicPolicy, RestrictPublicBuckets: p.RestrictPublicBuckets,
	}
}

func aclFrom(a *ompb.ACL) *ACL {
	if a == nil {
		return nil
	}
	return &ACL{Owner: a.GetOwner(), Grants: mapSlice(a.GetGrants(), func(g *ompb.Grant) Grant {
		return Grant{ID: g.GetId(), URI: g.GetUri(), Permission: g.GetPermission()}
	})}
}

// aclTo returns nil for nil, which means private.
func aclTo(a *ACL) *ompb.ACL {
	if a == nil {
		return nil
	}
	return &ompb.ACL{Owner: a.Owner, Grants: mapSlice(a.Grants, func(g Grant) *ompb.Grant {
		return &ompb.Grant{Id: g.ID, Uri: g.URI, Permission: g.Permission}
	})}
}
