package authz

import (
	"slices"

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
	// BeforeCaller reports whether the state may be older than the caller. It is rarely called.
	BeforeCaller func() bool
}

// decidePast decides on reading a bucket as it was earlier. The caller needs ReadHistory, and the right to the same
// action on the present bucket. Public rights do not count, because a bucket keeps its history without the owner asking
// for it. Neither do the grants of an old object to other users, because they can no longer be revoked.
func (q *Question) decidePast() Decision {
	if q.Caller == "" {
		return deny("anonymous callers cannot read the history of a bucket")
	}
	// Ask the same question about the present, without public rights and without the object's grants to others.
	present := *q
	present.Past = nil
	present.ignorePublicPolicy = true
	present.Bucket.IgnorePublicACLs = true
	if q.Object != nil {
		owners := []string{identity.CanonicalID(q.Object.Owner), identity.CanonicalID(q.Bucket.Owner)}
		present.Object = &Object{Owner: q.Object.Owner, Grants: slices.DeleteFunc(slices.Clone(q.Object.Grants),
			func(g Grant) bool { return !slices.Contains(owners, g.ID) })}
	}
	d := present.decideWithHistory()
	if !d.Allowed {
		return d
	}
	// The history must not be a way around a Deny on older versions, or on a folder such as ".snapshot/".
	if older := present.ofVersions(); older.Denied() {
		return deny("in the history: a policy denies %s", older.Action)
	}
	if q.Past.Folder != "" && present.deniedIn(q.Past.Folder) {
		return deny("a policy denies it for %s", q.Past.Folder)
	}
	if len(q.ConditionKeys.Values("jwt:sub")) > 0 { // a session of single sign-on
		// The right must also hold without claims such as the email address, which can pass to another person.
		present.ConditionKeys = withoutReusableClaims(q.ConditionKeys)
		if !present.decideWithHistory().Allowed {
			return deny("the right depends on a claim that another person may have had at that time")
		}
	}
	// A new user "ann" must not read what an earlier "ann" kept in home/${aws:username}/. So if the right disappears
	// without the user name, it holds only for the time since the caller was created.
	present.ConditionKeys = changedKeys{q.ConditionKeys, "aws:username", nil}
	if !present.decideWithHistory().Allowed && q.Past.BeforeCaller() {
		return deny("the right depends on the name of the user, who did not exist at that time")
	}
	return d
}

// withoutReusableClaims hides the claims that an identity provider can pass on to another person, such as jwt:email.
// The store cannot know since when the caller has had them.
func withoutReusableClaims(keys ConditionKeys) ConditionKeys {
	kept := []string{"jwt:sub", "jwt:groups", "jwt:iss", "jwt:aud", "jwt:client_id", "jwt:scope"}
	for _, name := range claimKeys {
		if !slices.Contains(kept, name) {
			keys = changedKeys{keys, name, nil}
		}
	}
	return keys
}

// decideWithHistory decides on q and on ReadHistory.
func (q Question) decideWithHistory() Decision {
	history := Question{
		Caller: q.Caller, Principal: q.Principal, Action: ReadHistory, Bucket: q.Bucket,
		ConditionKeys: q.ConditionKeys, Budget: q.Budget,
	}
	if d := history.Decide(); !d.Allowed {
		return deny("reading the history needs %s: %s", ReadHistory, d.Reason)
	}
	d := q.Decide()
	d.Reason = "in the history: " + d.Reason
	return d
}

// ofVersions returns the same question about older versions: s3:GetObjectVersion for s3:GetObject, or
// s3:ListBucketVersions if the question is not about an object.
func (q Question) ofVersions() *Question {
	action := WithVersion(q.Action)
	if q.Object == nil {
		action = "s3:ListBucketVersions"
		q.Key = ""
	} else if action == q.Action { // the action has no counterpart for versions
		action = "s3:GetObjectVersion"
	}
	q.Action = action
	// Without the alias, statements in MinIO's language would be asked about the action on the current version.
	q.Alias = action
	q.cachedAction = ""
	q.cachedARN = ""
	return &q
}

// deniedIn reports whether a policy denies q with the prefix or the key as the request spells them:
// below the folder, such as ".snapshot/monday/a.txt" for the key "a.txt".
func (q Question) deniedIn(folder string) bool {
	if prefix := q.ConditionKeys.Values("s3:prefix"); len(prefix) > 0 {
		q.ConditionKeys = WithPrefix(q.ConditionKeys, folder+prefix[0])
	}
	spelled := q
	spelled.Key = folder + q.Key
	spelled.cachedARN = "" // was cached for the old key
	return q.Denied() || spelled.Denied()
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
	if name == k.name || name == MinIOKey+k.name {
		return k.values
	}
	return k.ConditionKeys.Values(name)
}
