package authz

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
)

// The permissions of access control lists.
const (
	FullControl = "FULL_CONTROL"
	Read        = "READ"
	Write       = "WRITE"
	ReadACP     = "READ_ACP"
	WriteACP    = "WRITE_ACP"
)

// IsPermission reports whether ACLs can grant p.
func IsPermission(p string) bool {
	switch p {
	case FullControl, Read, Write, ReadACP, WriteACP:
		return true
	}
	return false
}

// IsGroup reports whether ACLs can grant permissions to the group uri.
func IsGroup(uri string) bool {
	return uri == identity.AllUsers || uri == identity.AuthenticatedUsers || uri == identity.LogDelivery
}

// Grant grants a permission to a user (ID, a canonical id) or to a group (URI).
type Grant struct {
	ID, URI    string
	Permission string
}

// public reports whether any caller belongs to the group of g.
func (g Grant) public() bool {
	return g.URI == identity.AllUsers || g.URI == identity.AuthenticatedUsers
}

// gives reports whether g grants the permission to caller, "" for anonymous.
func (g *Grant) gives(caller, permission string) bool {
	if g.Permission != permission && g.Permission != FullControl {
		return false
	}
	switch g.URI {
	case "":
		return caller != "" && g.ID == identity.CanonicalID(caller)
	case identity.AllUsers:
		return true
	case identity.AuthenticatedUsers:
		return caller != ""
	}
	// The only other group is identity.LogDelivery. The writer of access logs uses that URI as its caller name.
	return g.URI == caller
}

// PublicGrants reports whether one of the grants is public.
func PublicGrants(grants []Grant) bool {
	return slices.ContainsFunc(grants, Grant.public)
}

// awsExec is the canonical id of the AWS service in aws-exec-read.
const awsExec = "6aa5a366c34c1cbe25dc49211496e913e0351eb0e8c37aa3477e40942ec6b97c"

// byOwnershipOrACL decides an action that the bucket policy does not allow. required says what the action then demands
// of the caller: a signature, ownership, or a permission in an ACL.
//
// IAM users and roles act on behalf of the account, which owns all that they create. So unlike standalone users, they
// get no rights from ownership, or merely from having signed the request.
func (q *Question) byOwnershipOrACL(required need) Decision {
	switch required {
	case needSigned:
		if q.actsForAccount() {
			return deny("no policy allows it")
		}
		return allow("signed")
	case needBucketOwner:
		return q.byDefaultOwnerRule()
	case needInitiator:
		// These actions are about a multipart upload, which q.Object stands for.
		isStandaloneUser := q.Caller != "" && !q.actsForAccount()
		matchesOwner := q.Object != nil && q.Object.Owner == q.Caller
		beganUpload := isStandaloneUser && matchesOwner
		if q.ownsBucket() || beganUpload {
			return allow("the caller began the upload or owns the bucket")
		}
		return deny("neither the initiator of the upload nor the owner of the bucket")
	case needObjectOwner:
		if q.ownsObject() {
			return allow("the caller owns the object")
		}
		return deny("not the owner of the object, and no policy allows it")
	}
	return q.byACLPermission(required)
}

// byDefaultOwnerRule decides an action that no ACL can grant and that has no special rule, such as s3:PutBucketCORS or
// any action of IAM. Unless a policy allows such an action, only the owner of the resource may perform it.
func (q *Question) byDefaultOwnerRule() Decision {
	// There are two kinds of callers. IAM users and roles act on behalf of the account, and are never owners.
	if q.actsForAccount() {
		return deny("no policy allows it")
	}

	// Standalone users, who were created outside IAM, own their access keys and their buckets.
	isOutsideS3 := q.ARN != "" // a resource of S3 is given by q.Bucket and q.Key instead
	switch {
	case q.OwnAccessKeys:
		return allow("users may manage their own access keys")
	case isOutsideS3: // a resource such as a role or a group has no owner
		return deny("no policy allows it")
	case q.ownsBucket():
		return allow("the caller owns the bucket")
	}
	return deny("not the owner of the bucket, and no policy allows it")
}

// byACLPermission decides an action that an ACL can grant. required says which permission the action takes, such as
// READ, and whether the bucket's ACL or the object's ACL must grant that permission.
func (q *Question) byACLPermission(required need) Decision {
	resourceKind := "bucket"
	owner := q.Bucket.Owner
	callerIsOwner := q.ownsBucket()
	grants := q.Bucket.Grants
	if required.ofObject() {
		resourceKind = "object"
		owner = q.objectOwner()
		callerIsOwner = q.ownsObject()
		grants = q.Object.Grants
	}

	// An owner keeps a few rights whatever the ACL says, such as the right to change the ACL. The owner's other rights
	// come from the ACL, like everyone else's.
	if callerIsOwner && q.isInherentRightOfOwner(required) {
		return allow("the caller owns the %s", resourceKind)
	}

	// Without an ACL in effect, the resource is private to its owner.
	aclsDisabled := q.Bucket.Ownership == BucketOwnerEnforced
	if grants == nil || aclsDisabled {
		grants = []Grant{{ID: identity.CanonicalID(owner), Permission: FullControl}}
	}
	return q.byACL(grants, required.permission(), resourceKind)
}

// isInherentRightOfOwner reports whether owners have a right regardless of the ACL. These are the rights to read
// and write the ACL, and to delete objects in their bucket.
func (q *Question) isInherentRightOfOwner(n need) bool {
	switch n {
	case needBucketReadACP, needBucketWriteACP, needObjectReadACP, needObjectWriteACP:
		return true
	}
	return q.Action == "s3:DeleteObject"
}

// byACL decides whether one of the grants gives the caller the permission. what is "bucket" or "object".
func (q *Question) byACL(grants []Grant, permission, what string) Decision {
	ignored := false
	for i := range grants {
		g := &grants[i]
		if !g.gives(q.grantee(), permission) {
			continue
		}
		if g.public() && q.Bucket.IgnorePublicACLs {
			ignored = true
			continue
		}
		return allow("the ACL of the %s grants %s%s", what, g.Permission, toWhom(g))
	}
	if ignored {
		return Decision{Reason: "the ACL of the " + what + " is public, but " + ignoredACLs, IsUnexpected: true}
	}
	if q.Caller == "" && q.Bucket.IgnorePublicACLs { // an upload may have asked for a public ACL, and not got it
		return deny("no policy grants %s to everyone, and %s", permission, ignoredACLs)
	}
	return deny("neither policy nor the ACL of the %s grants %s", what, permission)
}

const ignoredACLs = `the bucket ignores public ACLs (IgnorePublicAcls); "ozone mc anonymous set" makes a folder public`

func toWhom(g *Grant) string {
	switch g.URI {
	case identity.AllUsers:
		return " to everyone"
	case identity.AuthenticatedUsers:
		return " to every user"
	}
	return ""
}

// grantee returns the name under which ACLs grant permissions to the caller. All IAM users and roles have the account
// as q.Caller, so they go by the name of their principal instead.
func (q *Question) grantee() string {
	if q.actsForAccount() && q.Principal != nil {
		return q.Principal.Name
	}
	return q.Caller
}

// everyoneMayWrite reports whether the ACL of the bucket is in effect, and lets anonymous callers write.
func (b *Bucket) everyoneMayWrite() bool {
	return b.HonorsPublicACLs() &&
		slices.ContainsFunc(b.Grants, func(g Grant) bool { return g.URI == identity.AllUsers && g.gives("", Write) })
}
