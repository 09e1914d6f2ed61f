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

// IsPublishedAfter reports whether a version, which may be nil, is older than a raft index, and has a public grant that
// may have taken effect only later. It is false for the index 0. aclsWereOff says that the bucket ignored public ACLs
// then, and no longer does.
func IsPublishedAfter(version *ompb.KeyInfo, index uint64, aclsWereOff bool) bool {
	lastPublished := cmp.Or(version.GetPublishedIndex(), version.GetRelabelledIndex())
	existedThen := index != 0 && version.GetWrittenIndex() <= index
	return existedThen && (aclsWereOff || lastPublished > index) && IsPublicACL(version.GetAcl())
}

// WithoutPublicGrants returns a copy of an ACL, which may be nil, without its public grants.
func WithoutPublicGrants(acl *ompb.ACL) *ompb.ACL {
	if acl == nil {
		return nil
	}
	return &ompb.ACL{Owner: acl.Owner, Grants: slices.DeleteFunc(slices.Clone(acl.Grants), IsPublicGrant)}
}
