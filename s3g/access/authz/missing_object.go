package authz

import (
	"slices"
	"strings"
)

// A request for an object that does not exist has no effect. The only question is whether the caller may learn that
// the object is missing (404), or not (403).
//
// Invariant: the caller learns it only if a listing, or reading the object, would tell the same.

// isAboutMissingObject reports whether the action needs an object that does not exist.
func (q *Question) isAboutMissingObject() bool { return needs[q.Action].ofObject() && q.Object == nil }

// decideMissing decides on an action on an object that does not exist. As on AWS, the right to list with the key as
// the prefix decides, and what the policies say about the action itself does not matter.
func (q *Question) decideMissing() Decision {
	listing := q.listingOfKey().Decide()
	switch {
	case listing.Allowed:
		return allow("the object does not exist and the caller may list the bucket")
	case q.allowedOnMinIO():
		return allow("the object does not exist and a policy in MinIO's language allows the action")
	}
	return deny("the object does not exist, which only callers who may list the bucket can learn: %s", listing.Reason)
}

// listingOfKey returns the question that the caller would ask with a listing whose only parameter is the key of q as
// the prefix.
func (q *Question) listingOfKey() *Question {
	return &Question{
		Caller:        q.Caller,
		Principal:     q.Principal,
		Action:        "s3:ListBucket",
		Bucket:        q.Bucket,
		Past:          q.Past,
		ConditionKeys: WithPrefix(listingKeys{q.ConditionKeys}, q.Key),
		Budget:        q.budget(),
	}
}

// allowedOnMinIO reports whether MinIO would tell the caller that the object is missing. Unlike AWS, MinIO does not
// require the right to list for that. It is enough that the action would be allowed if the object existed, without tags
// and ACL. The Allow must be in MinIO's language, like that of the policy "readonly".
func (q *Question) allowedOnMinIO() bool {
	existing := *q
	existing.Object = &Object{}
	existing.Budget = q.budget()
	grants := func(s statement) bool {
		if !s.minio || !s.allow {
			return false
		}
		matches, _ := s.matches(&existing)
		return matches
	}
	hasGrant := func(p *Policy) bool { return p != nil && slices.ContainsFunc(p.statements, grants) }
	return slices.ContainsFunc(q.policies(), hasGrant) && existing.Decide().Allowed
}

// policies returns all policies that take part in the decision. That of the bucket may be nil.
func (q *Question) policies() []*Policy {
	all := []*Policy{q.Bucket.Policy}
	if q.Principal == nil {
		return all
	}
	for _, attached := range q.Principal.Policies {
		all = append(all, attached.Policy)
	}
	for _, limit := range q.Principal.Limits {
		for _, attached := range limit.Policies {
			all = append(all, attached.Policy)
		}
	}
	return all
}

// connectionKeys are the condition keys of S3 that describe how a request is sent, and not what it asks for.
var connectionKeys = []string{
	"s3:authtype", "s3:resourceaccount", "s3:signatureage", "s3:signatureversion", "s3:tlsversion",
	"s3:x-amz-content-sha256",
}

// listingKeys are the condition keys of a listing without parameters that is sent like another request. The version
// id, the tags and the headers of that request are hidden: they must not meet a condition that no listing can meet.
type listingKeys struct{ ofRequest ConditionKeys }

// Values implements ConditionKeys for an imagined listing. The listing shares the caller and the connection with the
// real request, but has none of its other S3 keys, such as tags or a version id.
func (k listingKeys) Values(name string) []string {
	// These prefixes only select a variant of the key's value, and all variants are hidden alike.
	key := strings.TrimPrefix(strings.TrimPrefix(name, MinIOKey), RealTags)
	switch {
	case key == "s3:objectcreationoperation": // false only for the parts of uploads
		return []string{"true"}
	case strings.HasPrefix(key, "s3:") && !slices.Contains(connectionKeys, key):
		return nil
	}
	return k.ofRequest.Values(name)
}
