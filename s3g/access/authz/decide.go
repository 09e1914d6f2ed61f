package authz

import (
	"fmt"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
)

// The settings of object ownership. The default is ObjectWriter.
const (
	BucketOwnerEnforced  = "BucketOwnerEnforced"  // the bucket owner owns all objects; ACLs are disabled
	BucketOwnerPreferred = "BucketOwnerPreferred" // it owns objects written with bucket-owner-full-control
	ObjectWriter         = "ObjectWriter"
)

// Bucket holds the properties of a bucket that decisions depend on.
type Bucket struct {
	Name, Owner           string
	Grants                []Grant // nil: there is no ACL, so it is private
	Ownership             string
	IgnorePublicACLs      bool
	RestrictPublicBuckets bool
	Policy                *Policy // nil: none
}

// Object holds the properties of an object that decisions depend on.
type Object struct {
	Owner  string
	Grants []Grant // nil: there is no ACL
	// New reports whether the caller is writing the object with this request.
	New bool
}

// Question is one action that a caller requests.
type Question struct {
	// Caller is the user name under which the caller owns buckets and objects, "" for anonymous.
	// For principals whose rights come from policies alone it is identity.Account.
	Caller    string
	Principal *Principal // nil for anonymous callers, and for users without IAM policies
	Action    string     // s3:GetObject
	// Alias is the action that MinIO asks for in this request, if that does not follow from Action. Statements in
	// MinIO's language are about it. Those in AWS's language can name it too if it belongs to the admin API.
	Alias string
	// OrAlias is a second action that is sufficient on MinIO; "": none.
	OrAlias string
	// NotOnMinIO reports whether MinIO refuses the request whatever its policies say.
	NotOnMinIO bool
	ARN        string // of the resource, if it is not one of S3
	Bucket     Bucket // empty for actions of the service
	Key        string // "" for actions of the bucket
	// Object must be set for actions with NeedsObject, if the object exists, and for those with
	// NeedsUpload, with the owner of the upload.
	Object *Object
	// Shares reports whether the ACL that PutObjectAcl sets grants anything to others
	// than the owners of the object and of the bucket.
	Shares bool
	// EveryKey reports whether the action is about all objects of the bucket; see every_key.go.
	EveryKey bool
	// OwnAccessKeys reports whether the action concerns only the caller and its access keys.
	OwnAccessKeys bool
	// Past is set if the action reads the bucket as it was at an earlier point in time.
	Past          *Past
	ConditionKeys ConditionKeys
	Budget        *Budget // of the request; nil: the question has its own

	someRequest        bool   // the question is that of MayBeAllowed
	prefix             string // the argument of MayBeAllowed
	ignorePublicPolicy bool   // public statements of the bucket policy do not count
	own                Budget
	cachedAction       string // in lower case, once it is needed
	cachedARN          string // likewise
}

func (q *Question) resourceARN() string {
	if q.ARN != "" {
		return q.ARN
	}
	if q.cachedARN == "" {
		q.cachedARN = bucketARN + q.Resource()
	}
	return q.cachedARN
}

// Resource returns the resource as in an ARN: bucket or bucket/key.
func (q *Question) Resource() string {
	if q.Key == "" {
		return q.Bucket.Name
	}
	return q.Bucket.Name + "/" + q.Key
}

// Decision is the result, with the reason.
type Decision struct {
	Allowed bool
	Reason  string
}

func allow(format string, args ...any) Decision { return Decision{true, fmt.Sprintf(format, args...)} }
func deny(format string, args ...any) Decision  { return Decision{false, fmt.Sprintf(format, args...)} }

// Decide decides in AWS's order. An explicit Deny in any policy wins. Otherwise, the bucket policy,
// the ACL, ownership or an identity policy must allow the action. The permissions boundary and the
// session policy limit this, unless the bucket policy names the caller itself (see Limit). Everything else
// is denied.
func (q *Question) Decide() Decision {
	if q.isAboutMissingObject() {
		return q.decideMissing()
	}
	if q.Past != nil {
		return q.decidePast()
	}
	if q.Action == ReadHistory || q.Action == Undo {
		q.Bucket.Policy = nil // otherwise everyone who may write a bucket policy could take these rights
	}
	d := q.withinBudget(q.decide)
	if !d.Allowed && q.OrAlias != "" { // MinIO accepts either of two actions
		other := *q
		other.Alias = q.OrAlias
		if second := other.withinBudget(other.decide); second.Allowed {
			return second
		}
	}
	return d
}

// decide applies the rules of Decide to one action on the present state of a bucket. Denials come first. Then the
// bucket policy, an ACL, ownership or an identity policy must allow the action, within limits such as a permissions
// boundary.
func (q *Question) decide() Decision {
	if by, s := q.Principal.denial(q); s != nil {
		return deny("%s of policy %s denies it", s.name(), by)
	}
	// This comes before the bucket policy is read, so that the policy cannot lock out the owner.
	rootOrOwner := q.isRoot() || q.ownsBucket()
	if rootOrOwner && managesBucketPolicy(q.Action) {
		return q.Principal.applyLimits(q, notNamed, allow("the bucket's owner may always manage its policy"))
	}
	setsFirstACL := q.Action == "s3:PutObjectAcl" && q.writesObject()
	s, how := q.Bucket.Policy.find(q)
	switch {
	case s != nil && !s.allow:
		return deny("policy %s denies it", s.name())
	case setsFirstACL && !q.Shares:
		// Many clients send a private ACL with every upload, so that needs no Allow.
		return allow("the ACL of the new object shares nothing")
	case q.isRoot():
		return q.Principal.applyLimits(q, notNamed, allow("the root credentials"))
	case how == accountNamed: // an Allow for the whole account leaves the decision to the identity policies
		s = nil
	}
	d, byPolicy := q.byResource(s)
	// Only here does the naming matter: a bucket policy that names the caller itself overrides ordinary limits.
	if byPolicy {
		return q.Principal.applyLimits(q, how, d)
	}
	if !d.Allowed {
		if byIdentity, ok := q.Principal.allowed(q); ok {
			d = byIdentity
		}
	}
	return q.Principal.applyLimits(q, notNamed, d)
}

// byResource decides by the bucket policy, the ACLs, and the owners of the bucket and the object. s
// is the statement of the bucket policy that allows the action, or nil. byPolicy reports whether s
// decided.
func (q *Question) byResource(s *statement) (d Decision, byPolicy bool) {
	n := needs[q.Action]
	// The Allow of a public policy does not count if the bucket has RestrictPublicBuckets.
	policyConsents := s != nil && !q.restricted()
	switch {
	case n == needSigned && q.Caller == "":
		return deny("anonymous"), false
	case !policyConsents && q.needsConsent():
		// In another user's bucket, only the bucket policy can let a caller tag or share an object.
		return deny("the bucket belongs to another user, and no policy allows it"), false
	case s == nil:
		return q.byGrant(n), false
	}
	reason := q.whyAllowIgnored(n)
	if reason == "" {
		return allow("policy %s allows it", s.name()), true
	}
	// The Allow has no effect, but an ACL or ownership may still be enough.
	if d := q.byGrant(n); d.Allowed {
		return d, false
	}
	return deny("%s", reason), false
}

// whyAllowIgnored returns why an Allow of the bucket policy has no effect, "" if it has one. It has no effect
// if the policy is public and the bucket restricts public policies, or if the object does not
// belong to the owner of the bucket.
func (q *Question) whyAllowIgnored(n need) string {
	switch {
	case q.restricted():
		return "the policy is public, which the bucket restricts to its owner"
	case n.ofObject() && q.objectOwner() != q.Bucket.Owner:
		return "the policy does not speak for the owner of the object"
	}
	return ""
}

// restricted reports whether the policy grants the caller nothing because it is public and
// the bucket restricts public policies to its owner.
func (q *Question) restricted() bool {
	if !q.Bucket.RestrictPublicBuckets || q.inOwnOrAccountBucket() {
		return false
	}
	return q.Bucket.Policy.Public()
}

// tagsOrSharesObject reports whether the action changes an object's tags, or sets an ACL that shares the object.
func (q *Question) tagsOrSharesObject() bool {
	switch q.Action {
	case "s3:PutObjectAcl", "s3:PutObjectVersionAcl":
		return q.Shares
	case "s3:PutObjectTagging", "s3:PutObjectVersionTagging", "s3:DeleteObjectTagging", "s3:DeleteObjectVersionTagging":
		return true
	}
	return false
}

// needsConsent reports whether the action needs an Allow in the bucket policy, even if the caller owns the object. That
// is so for tagging or sharing an object in another user's bucket. Tags steer that user's policies and lifecycle rules,
// and the right to write objects does not include the right to publish them.
func (q *Question) needsConsent() bool {
	if !q.tagsOrSharesObject() {
		return false
	}
	// A bucket ACL that lets everyone write counts as consent for anonymous uploads, as from forms of web pages.
	anonymousUpload := q.Object.New && q.Caller == ""
	if anonymousUpload && q.Bucket.everyoneMayWrite() {
		return false
	}
	if q.inOwnOrAccountBucket() {
		return false
	}
	// On an existing object of the bucket's owner, any right of the caller comes from that owner anyway.
	return q.Object.New || q.objectOwner() != q.Bucket.Owner
}

// managesBucketPolicy reports whether the action manages the policy. Owners cannot lock themselves out of
// these actions.
func managesBucketPolicy(action string) bool {
	switch action {
	case "s3:GetBucketPolicy", "s3:PutBucketPolicy", "s3:DeleteBucketPolicy":
		return true
	}
	return false
}

func (q *Question) isRoot() bool { return q.Principal != nil && q.Principal.Root }

// actsForAccount reports whether the caller acts in the name of the account. Such callers only have the rights
// that policies and ACLs grant, and the account owns what they create.
func (q *Question) actsForAccount() bool { return q.Caller == identity.Account }

// inOwnOrAccountBucket reports whether the bucket belongs to the caller or to the caller's account.
func (q *Question) inOwnOrAccountBucket() bool { return q.Caller != "" && q.Caller == q.Bucket.Owner }

func (q *Question) ownsBucket() bool { return q.inOwnOrAccountBucket() && !q.actsForAccount() }

func (q *Question) ownsObject() bool {
	if q.actsForAccount() {
		return false
	}
	if q.Object.New {
		return true
	}
	return q.Caller != "" && q.Caller == q.objectOwner()
}

// writesObject reports whether the question is about the object that the request is creating.
func (q *Question) writesObject() bool { return q.Object != nil && q.Object.New }

// objectOwner returns the owner of the object. Objects that were written by anonymous callers or by
// the account belong to the owner of the bucket, who could not read them otherwise.
func (q *Question) objectOwner() string {
	if q.Bucket.Ownership == BucketOwnerEnforced {
		return q.Bucket.Owner
	}
	switch q.Object.Owner {
	case "", identity.Anonymous, identity.Account:
		return q.Bucket.Owner
	}
	return q.Object.Owner
}

// Denied reports whether a policy explicitly denies the action, or may do so beyond the budget.
func (q *Question) Denied() bool {
	if _, s := q.Principal.denial(q); s != nil {
		return true
	}
	s, _ := q.Bucket.Policy.find(q)
	bucketDenies := s != nil && !s.allow
	return bucketDenies || q.budget().usedUp()
}
