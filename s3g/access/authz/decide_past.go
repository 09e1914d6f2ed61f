package authz

import (
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
)

// The actions on the past of a bucket. Their resource is the bucket. They are not actions of S3, so "s3:*" does not
// match them. A bucket policy cannot allow them, because "s3:*" includes writing one. Root and the bucket's owner
// have them, and so has "admin:*" in MinIO's language.
const (
	ReadHistory = "ozone:ReadHistory" // list and read the bucket as it was
	Undo        = "ozone:Undo"        // bring back objects, and the bucket itself
)

// Past describes the earlier state of a bucket that a question is about.
type Past struct {
	// Folder is the folder in which the request looks, such as ".snapshot/monday/"; "" if it names no path.
	Folder string
	// OnlyByPath means that nothing but Folder asks for the past.
	OnlyByPath bool
	// BeforeCaller reports whether the state may be older than the caller. It is rarely called.
	BeforeCaller func() bool
}

// decidePast decides whether the caller may read a bucket as it was at an earlier time. The caller needs the right
// ReadHistory, and must be allowed the same action on the bucket as it is today.
func (q *Question) decidePast() Decision {
	if q.Caller == "" {
		return deny("anonymous callers cannot read the history of a bucket")
	}

	today := q.aboutPresent()
	decision := today.decideWithReadHistory()
	if !decision.Allowed {
		return decision
	}

	// An application may put a visitor's text into a key, and usually has far more rights than it needs.
	if q.Past.OnlyByPath && !today.aboutHistory().isNamedByPolicy() {
		const advice = "A path below .snapshot/ needs a policy that names " + ReadHistory + ". " +
			"Use the console, or --rewind of ozone mc, or the key of a user who may read the bucket and also has " +
			"the policy OzoneHistoryAccess."
		return Decision{Reason: "a path opens the history only if a policy names " + ReadHistory, Advice: advice}
	}

	// The history must not be a way around a Deny on older versions, or on a folder such as ".snapshot/".
	if versions := today.aboutVersions(); versions.Denied() {
		return deny("in the history: a policy denies %s", versions.Action)
	}
	if q.Past.Folder != "" && today.deniedIn(q.Past.Folder) {
		return deny("a policy denies it for %s", q.Past.Folder)
	}

	// Email addresses and user names can pass from one person to another. For example, a new user "ann" must not read
	// what an earlier "ann" kept in home/${aws:username}/.
	if today.dependsOnReusableClaim() {
		return deny("the right depends on a claim that another person may have had at that time")
	}
	if today.dependsOnUserName() && q.Past.BeforeCaller() {
		return deny("the right depends on the name of the user, who did not exist at that time")
	}
	return decision
}

// aboutPresent turns a question about the history of a bucket into the same question about the bucket today. It leaves
// out the permissions that do not extend to the history.
func (q *Question) aboutPresent() Question {
	present := *q
	present.Past = nil

	// A bucket keeps its history without the owner asking for it. Making the bucket public must not publish that
	// history too.
	present.ignorePublicPolicy = true
	present.Bucket.IgnorePublicACLs = true

	// The ACL of an object in the history cannot be edited, so its grants to other users could never be revoked.
	if q.Object != nil {
		owners := []string{identity.CanonicalID(q.Object.Owner), identity.CanonicalID(q.Bucket.Owner)}
		isForOthers := func(grant Grant) bool { return !slices.Contains(owners, grant.ID) }
		ownerGrants := slices.DeleteFunc(slices.Clone(q.Object.Grants), isForOthers)
		present.Object = &Object{Owner: q.Object.Owner, Grants: ownerGrants}
	}
	return present
}

// dependsOnReusableClaim reports whether an allowed read of the history would be denied without the claims that an
// identity provider can give to another person, such as the email address.
func (q Question) dependsOnReusableClaim() bool {
	usesSingleSignOn := len(q.ConditionKeys.Values("jwt:sub")) > 0
	if !usesSingleSignOn {
		return false
	}
	q.ConditionKeys = withoutReusableClaims(q.ConditionKeys)
	return !q.decideWithReadHistory().Allowed
}

// dependsOnUserName reports whether an allowed read of the history would be denied if aws:username had no value.
func (q Question) dependsOnUserName() bool {
	q.ConditionKeys = withoutKey(q.ConditionKeys, "aws:username")
	return !q.decideWithReadHistory().Allowed
}

// withoutReusableClaims returns keys without the claims that an identity provider can reassign to another person.
//
// Such claims must not give access to the history of a bucket. For example, what was in home/${jwt:email}/ last week
// may belong to a previous holder of the caller's email address.
func withoutReusableClaims(keys ConditionKeys) ConditionKeys {
	// jwt:sub is a person's permanent id, and the other claims in this list do not identify a person.
	safeClaims := []string{"jwt:sub", "jwt:groups", "jwt:iss", "jwt:aud", "jwt:client_id", "jwt:scope"}
	for _, claim := range claimKeys {
		if !slices.Contains(safeClaims, claim) {
			keys = withoutKey(keys, claim)
		}
	}
	return keys
}

// withoutKey returns a view of keys in which the named condition key is absent.
func withoutKey(keys ConditionKeys, name string) ConditionKeys {
	return changedKeys{ConditionKeys: keys, name: name, values: nil}
}

// aboutHistory returns the question whether the caller has the right ReadHistory on the bucket.
func (q *Question) aboutHistory() *Question {
	return &Question{
		Caller: q.Caller, Principal: q.Principal, Action: ReadHistory, Bucket: q.Bucket,
		ConditionKeys: q.ConditionKeys, Budget: q.Budget,
	}
}

// isNamedByPolicy reports whether an Allow that spells out the action applies to q. It may be in a policy of the
// caller, or in that of its session or access key.
func (q *Question) isNamedByPolicy() bool {
	if q.Principal == nil {
		return false
	}
	policies := slices.Clone(q.Principal.Policies)
	for _, limit := range q.Principal.Limits {
		policies = append(policies, limit.Policies...)
	}
	for _, policy := range policies {
		for _, s := range policy.statements {
			namesAction := !s.notAction && slices.Contains(s.actions, strings.ToLower(q.Action))
			if s.allow && namesAction && s.appliesTo(q) {
				return true
			}
		}
	}
	return false
}

// decideWithReadHistory is like Decide, but also requires the caller to have the right ReadHistory on the bucket.
func (q Question) decideWithReadHistory() Decision {
	if d := q.aboutHistory().Decide(); !d.Allowed {
		return deny("reading the history needs %s: %s", ReadHistory, d.Reason)
	}
	d := q.Decide()
	d.Reason = "in the history: " + d.Reason
	return d
}

// aboutVersions takes a question about reading an object or listing a bucket, and returns the same question about older
// versions. For example, s3:GetObject becomes s3:GetObjectVersion. The result serves to find a Deny of that access.
func (q Question) aboutVersions() *Question {
	isListing := q.Object == nil
	versionAction := WithVersion(q.Action)
	switch {
	case isListing:
		q.Action = "s3:ListBucketVersions"
		q.Key = ""
	case versionAction != q.Action:
		q.Action = versionAction
	default:
		// The action has no separate name for versions, so the general right to read a version stands in for it.
		q.Action = "s3:GetObjectVersion"
	}

	// For policies written for MinIO, s3:GetObjectVersion is normally translated back to s3:GetObject, which would undo
	// the change above. An explicit MinIOAction turns that translation off.
	q.MinIOAction = q.Action

	// These were computed from the old action and key.
	q.cachedAction = ""
	q.cachedARN = ""
	return &q
}

// deniedIn reports whether a policy explicitly denies q when it is asked through a virtual folder of the history.
//
// A request for ".snapshot/monday/a.txt" is authorized under the real key, "a.txt". But a Deny may name the path that
// the client has sent, so deniedIn puts the folder ".snapshot/monday/" back.
func (q Question) deniedIn(folder string) bool {
	// A Deny can name the folder in a condition on the prefix of a listing. The resource is then unchanged.
	folderInPrefix := q
	if prefix := q.ConditionKeys.Values("s3:prefix"); len(prefix) > 0 {
		folderInPrefix.ConditionKeys = WithPrefix(q.ConditionKeys, folder+prefix[0])
	}

	// A Deny can also name the folder in its resource, as in "bucket/.snapshot/*".
	folderInResource := folderInPrefix
	folderInResource.Key = folder + q.Key
	folderInResource.cachedARN = "" // was computed from the old key

	return folderInPrefix.Denied() || folderInResource.Denied()
}

// WithPrefix returns the condition keys of a listing that has the given prefix.
func WithPrefix(keys ConditionKeys, prefix string) ConditionKeys {
	return changedKeys{keys, "s3:prefix", []string{prefix}}
}

// changedKeys are condition keys in which one has other values, in both languages.
type changedKeys struct {
	ConditionKeys
	name   string
	values []string
}

func (k changedKeys) Values(name string) []string {
	if name == k.name || name == MinIOValuePrefix+k.name {
		return k.values
	}
	return k.ConditionKeys.Values(name)
}
