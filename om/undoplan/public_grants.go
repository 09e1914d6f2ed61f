package undoplan

import (
	"cmp"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// IsPublicGrant reports whether a grant is for everybody, or for all signed callers.
func IsPublicGrant(grant *ompb.Grant) bool {
	return grant.GetUri() == identity.AllUsers || grant.GetUri() == identity.AuthenticatedUsers
}

// IsPublicACL reports whether an ACL, which may be nil, has a public grant.
func IsPublicACL(acl *ompb.ACL) bool { return slices.ContainsFunc(acl.GetGrants(), IsPublicGrant) }

// IsPublishedAfter reports whether a version, which may be nil, has a public grant that has not been in effect ever
// since a raft index, or since the version's upload if that was later. It is false for the index 0. aclsSince is the
// index from which the bucket has honored public ACLs.
func IsPublishedAfter(version *ompb.KeyInfo, index, aclsSince uint64) bool {
	publicSince := max(aclsSince, cmp.Or(version.GetPublishedIndex(), version.GetRelabelledIndex()))
	return index != 0 && publicSince > max(index, version.GetWrittenIndex()) && IsPublicACL(version.GetAcl())
}

// WithoutPublicGrants returns a copy of an ACL, which may be nil, without its public grants.
func WithoutPublicGrants(acl *ompb.ACL) *ompb.ACL {
	if acl == nil {
		return nil
	}
	return &ompb.ACL{Owner: acl.Owner, Grants: slices.DeleteFunc(slices.Clone(acl.Grants), IsPublicGrant)}
}
