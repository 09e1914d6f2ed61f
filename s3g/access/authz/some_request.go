package authz

import (
	"slices"
	"strings"
)

// MayBeAllowed reports whether some request for the action may be allowed, for a key that begins with prefix. The
// answer describes rights to people, and never authorizes a request. For s3:CreateBucket, the bucket can be AnyKey.
//
// Invariant: the answer is false only if every such request is denied, apart from the ACLs of single objects. So an
// Allow counts if it may apply to one request, and a Deny counts only if it certainly applies to all of them.
func (q Question) MayBeAllowed(prefix string) bool {
	q.someRequest = true
	q.prefix = prefix
	if slices.Contains(objectActions, q.Action) {
		q.Key = prefix + AnyKey
		q.Object = &Object{}
	}
	return q.Decide().Allowed || q.budget().usedUp()
}

// holdsForSomeRequest evaluates the condition optimistically for MayBeAllowed, which knows only the caller and a
// prefix. For an Allow it reports whether some request may meet the condition, and for a Deny whether all requests do.
func (c *condition) holdsForSomeRequest(q *Question, allow bool) bool {
	requiresPrefix := c.key == "s3:prefix" && c.requiresMatch()
	switch {
	case strings.HasPrefix(c.key, "aws:") && slices.Contains(narrowingKeys, c.key):
		// Keys such as aws:username are the same in all requests of the caller, so the exact answer is known.
		return c.holdsFor(q.ConditionKeys.Values(c.key), q, allow)
	case allow && requiresPrefix:
		return slices.ContainsFunc(c.values, func(p pattern) bool {
			// A value with variables may stand for any prefix. A fixed value (p.end) gets a wildcard, because a listing
			// with the prefix "a" also shows the keys below "a/b/".
			return len(p.vars) > 0 || mayMatchBelow(p.end+star, q.prefix)
		})
	}
	return allow // any other condition may hold for an Allow, and may fail for a Deny
}

// differsByRequest reports whether a pattern has a variable that the caller alone does not determine.
func (p pattern) differsByRequest() bool {
	return slices.ContainsFunc(p.vars, func(v variable) bool {
		name := strings.TrimPrefix(v.name, MinIOKey)
		isOfRequest := strings.HasPrefix(name, "aws:") || strings.HasPrefix(name, "s3:")
		isOfCaller := slices.Contains(narrowingKeys, name) || strings.HasPrefix(name, "aws:principal")
		return isOfRequest && !isOfCaller
	})
}
