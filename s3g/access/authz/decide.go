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
	// MinIOAction is the action that MinIO asks for in this request, if that does not follow from Action. Statements in
	// MinIO's language are about it. Those in AWS's language can name it too if it belongs to the admin API.
	MinIOAction string
	// SecondMinIOAction is a second action that is sufficient on MinIO; "": none.
	SecondMinIOAction string
	// AlwaysDeniedOnMinIO reports whether MinIO refuses the request whatever its policies say.
	AlwaysDeniedOnMinIO bool
	ARN                 string // of the resource, if it is not one of S3
	Bucket              Bucket // empty for actions of the service
	Key                 string // "" for actions of the bucket
	// Object must be set for actions with NeedsObject, if the object exists, and for those with
	// NeedsUpload, with the owner of the upload.
	Object *Object
	// ACLSharesObject reports whether the ACL that PutObjectAcl sets grants anything to others
	// than the owners of the object and of the bucket.
	ACLSharesObject bool
	// EveryKey reports whether the action is about all objects of the bucket; see every_key.go.
	EveryKey bool
	// BypassesPolicy reports whether root has asked that the bucket policy deny nothing.
	BypassesPolicy bool
	// OwnAccessKeys reports whether the action concerns only the caller and its access keys.
	OwnAccessKeys bool
	// Past is set if the action reads the bucket as it was at an earlier point in time.
	Past          *Past
	ConditionKeys ConditionKeys
	Budget        *Budget // of the request; nil: the question has its own

	someRequest        bool   // the question is that of MayBeAllowed
	prefix             string // the argument of MayBeAllowed
	knowsPrefix        bool   // even so, s3:prefix has its real value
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
		q.cachedARN = s3ARNPrefix + q.Resource()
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
	Advice  string // for a caller who is denied, and who does not see the reason; usually ""
	// IsUnexpected marks a denial that the owner has probably not intended, and that should be logged in any case.
	IsUnexpected bool
}

func allow(format string, args ...any) Decision {
	return Decision{Allowed: true, Reason: fmt.Sprintf(format, args...)}
}

func deny(format string, args ...any) Decision { return Decision{Reason: fmt.Sprintf(format, args...)} }

// Decide returns whether the caller may perform the action, and why. If evaluating the policies takes more work than
// the request's Budget permits, the action is denied.
//
// For the actions ReadHistory and Undo, Decide clears q.Bucket.Policy.
func (q *Question) Decide() Decision {
	if q.isAboutMissingObject() {
		return q.decideMissing()
	}
	if q.Past != nil {
		return q.decidePast()
	}

	// Ignore the bucket policy for these two actions. Otherwise anyone who may edit that policy could grant themselves
	// access to the history. The reads and writes that follow are authorized separately, with the policy.
	if q.Action == ReadHistory || q.Action == Undo {
		q.Bucket.Policy = nil
	}
	decision := q.withinBudget(q.applyRules)
	if decision.Allowed || q.SecondMinIOAction == "" {
		return decision
	}

	// For some operations MinIO accepts either of two actions, such as s3:ListBucket or s3:HeadBucket, so try the
	// second one. Only MinIO's name for the action changes: a Deny in a policy written for AWS also stops the retry.
	retry := *q
	retry.MinIOAction = q.SecondMinIOAction
	if second := retry.withinBudget(retry.applyRules); second.Allowed {
		return second
	}
	return decision
}

// applyRules decides one action by AWS's rules of policy evaluation. In general, an explicit Deny wins, and otherwise
// something must allow the action.
func (q *Question) applyRules() Decision {
	if policyName, denial := q.Principal.denial(q); denial != nil {
		return deny("%s of policy %s denies it", denial.name(), policyName)
	}

	// This check comes before the bucket policy is read, so that the policy cannot lock out the owner. Limits on the
	// caller's credentials, such as a session policy, bind even the owner and root.
	rootOrOwner := q.isRoot() || q.ownsBucket()
	if rootOrOwner && managesBucketPolicy(q.Action) {
		return q.Principal.applyAllLimits(q, allow("the bucket's owner may always manage its policy"))
	}

	bucketStatement, howCallerMatches := q.Bucket.Policy.find(q)
	if bucketStatement != nil && !bucketStatement.allow {
		if q.BypassesPolicy {
			return allow("the root credentials bypass policy %s", bucketStatement.name())
		}
		return deny("policy %s denies it", bucketStatement.name())
	}

	// Many clients send a private ACL with every upload. Such an ACL gives nothing away, so neither a policy nor the
	// caller's limits have to allow it.
	setsACLOfNewObject := q.Action == "s3:PutObjectAcl" && q.writesObject()
	if setsACLOfNewObject && !q.ACLSharesObject {
		return allow("the ACL of the new object shares nothing")
	}

	if q.isRoot() {
		return q.Principal.applyAllLimits(q, allow("the root credentials"))
	}
	return q.findPermission(bucketStatement, howCallerMatches)
}

// findPermission decides on an action that no policy denies. It looks for a permission first on the resource (bucket
// policy, ACLs and ownership), and then in the caller's identity policies. The result is subject to the caller's
// limits, such as a permissions boundary.
//
// bucketAllow is the matching Allow of the bucket policy, or nil. match says whether its Principal element names
// the caller itself, the caller's role, or only the account.
func (q *Question) findPermission(bucketAllow *statement, match principalMatch) Decision {
	// As on AWS, an Allow for the whole account grants nothing by itself. It delegates to the identity policies.
	if match == accountMatch {
		bucketAllow = nil
	}

	decision, allowedByBucketPolicy := q.byResource(bucketAllow)
	if allowedByBucketPolicy {
		// Which limits apply depends on match: a grant to the caller itself bypasses limits that a grant to its role
		// does not. Permissions from any other source, below, are subject to all limits.
		return q.Principal.applyLimits(q, match, decision)
	}

	if !decision.Allowed {
		if byIdentity, found := q.Principal.allowByIdentityPolicy(q); found {
			decision = byIdentity
		}
	}
	return q.Principal.applyAllLimits(q, decision)
}

// byResource decides by the permissions on the resource: the bucket policy, the ACLs and ownership. bucketAllow is the
// Allow of the bucket policy that matches q, or nil. byPolicy is true if that statement is what allows the action.
func (q *Question) byResource(bucketAllow *statement) (decision Decision, byPolicy bool) {
	requiredRight := needs[q.Action] // such as READ in the object's ACL, or merely a signed request
	if requiredRight == needSigned && q.Caller == "" {
		return deny("anonymous"), false
	}
	// Someone who has written an object into another user's bucket owns that object. But to tag the object, or to share
	// it through an ACL, the writer also needs the consent of the bucket's owner: an Allow in the bucket policy.
	if q.lacksConsentToTagOrShare(bucketAllow) {
		return deny("the bucket belongs to another user, and no policy allows it"), false
	}
	if bucketAllow == nil {
		return q.byOwnershipOrACL(requiredRight), false
	}

	// A matching Allow can still be ignored, for example for an object that the bucket's owner does not own.
	whyIgnored := q.whyAllowIgnored(requiredRight)
	if whyIgnored == "" {
		return allow("policy %s allows it", bucketAllow.name()), true
	}

	// An ACL or ownership may be enough without the Allow.
	if withoutPolicy := q.byOwnershipOrACL(requiredRight); withoutPolicy.Allowed {
		return withoutPolicy, false
	}
	return deny("%s", whyIgnored), false
}

// lacksConsentToTagOrShare reports whether the caller wants to tag or share an object in another user's bucket without
// that user's consent. The consent is bucketAllow, the matching Allow of the bucket policy, which may be nil.
func (q *Question) lacksConsentToTagOrShare(bucketAllow *statement) bool {
	// The Allow of a public policy does not count if the bucket has RestrictPublicBuckets.
	hasConsent := bucketAllow != nil && !q.publicPolicyIsRestricted()
	return !hasConsent && q.needsConsent()
}

// whyAllowIgnored returns why an Allow of the bucket policy has no effect, "" if it has one. It has no effect
// if the policy is public and the bucket restricts public policies, or if the object does not
// belong to the owner of the bucket, and is in no folder that is shared with the caller.
func (q *Question) whyAllowIgnored(n need) string {
	switch {
	case q.publicPolicyIsRestricted():
		return "the policy is public, which the bucket restricts to its owner"
	case n.ofObject() && q.objectOwner() != q.Bucket.Owner && !q.IsInSharedFolder():
		return "the policy does not speak for the owner of the object"
	}
	return ""
}

// publicPolicyIsRestricted reports whether the policy grants the caller nothing because it is public and
// the bucket restricts public policies to its owner.
func (q *Question) publicPolicyIsRestricted() bool {
	if !q.Bucket.RestrictPublicBuckets || q.inOwnOrAccountBucket() {
		return false
	}
	return q.Bucket.Policy.Public()
}

// tagsOrSharesObject reports whether the action changes an object's tags, or sets an ACL that shares the object.
func (q *Question) tagsOrSharesObject() bool {
	switch q.Action {
	case "s3:PutObjectAcl", "s3:PutObjectVersionAcl":
		return q.ACLSharesObject
	case "s3:PutObjectTagging", "s3:PutObjectVersionTagging", "s3:DeleteObjectTagging", "s3:DeleteObjectVersionTagging":
		return true
	}
	return false
}

// needsConsent reports whether the bucket's owner must agree to the action, with an Allow in the bucket policy.
//
// Someone who writes an object into another user's bucket owns the object, and so could normally tag it or share it.
// But tags steer the bucket's policy and lifecycle rules, and the right to write is not a right to publish.
func (q *Question) needsConsent() bool {
	if !q.tagsOrSharesObject() {
		return false
	}
	if q.inOwnOrAccountBucket() { // the caller acts as the bucket's owner, so there is nobody else to ask
		return false
	}

	if q.Object.New {
		// An owner whose bucket ACL lets everyone write has invited anonymous uploads, as from the forms of web pages.
		// That counts as consent for those uploads only. A named user still needs consent.
		isInvitedAnonymous := q.Caller == "" && q.Bucket.everyoneMayWrite()
		return !isInvitedAnonymous
	}
	if q.objectOwner() == q.Bucket.Owner {
		return false // any right that the caller has to this object comes from the bucket's owner already
	}
	return true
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

// ownsObject reports whether the caller has an owner's rights to q.Object.
func (q *Question) ownsObject() bool {
	// Users and roles of IAM act on behalf of the account. They own nothing personally, not even what they have
	// written, and get their rights only from policies and ACLs.
	if q.actsForAccount() {
		return false
	}
	if q.Object.New { // the caller is writing the object with this request
		return true
	}
	isAnonymous := q.Caller == ""
	return !isAnonymous && q.Caller == q.objectOwner()
}

// writesObject reports whether the question is about the object that the request is creating.
func (q *Question) writesObject() bool { return q.Object != nil && q.Object.New }

// objectOwner returns the user who counts as the owner of q.Object. That is normally its writer. But the bucket's owner
// owns all objects if the bucket enforces this. The bucket's owner also gets the objects without an individual writer,
// which would otherwise be unreadable: those of anonymous callers, and those written on behalf of the account.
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

// Denied reports whether a policy of the caller or of the bucket explicitly denies the action. Unlike Decide, it does
// not ask whether anything allows the action.
func (q *Question) Denied() bool {
	if _, denial := q.Principal.denial(q); denial != nil {
		return true
	}
	if matched, _ := q.Bucket.Policy.find(q); matched != nil && !matched.allow {
		return true
	}

	// A request may spend only a limited amount of work on policies. Once that budget is used up, patterns stop
	// matching, so the searches above may have missed a Deny. To be safe, assume that they have.
	return q.budget().usedUp()
}
