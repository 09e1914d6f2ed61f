package authz

import (
	"slices"
	"strings"
)

// MayBeAllowed reports whether some request for the action may be allowed, for a key that begins with prefix. The
// answer describes rights to people, and never authorizes a request. To ask whether the caller may create any bucket at
// all, use the placeholder AnyKey as the bucket's name.
//
// Invariant: the answer is false only if every such request is denied, apart from the ACLs of single objects.
func (q Question) MayBeAllowed(prefix string) bool {
	// Make Decide optimistic: an Allow counts if it might apply, and a Deny only if it applies to every request.
	q.askAboutSomeRequest(prefix)
	if slices.Contains(objectActions, q.Action) {
		q.Key = prefix + AnyKey
		q.Object = &Object{} // stands for an existing object without an ACL
	}
	if q.Decide().Allowed {
		return true
	}

	// Decide also denies when it gives up, because the policies take more work than the budget permits. Such a denial
	// does not prove that every request would be denied.
	gaveUp := q.budget().usedUp()
	return gaveUp
}

// askAboutSomeRequest makes q ask whether any request for the keys below prefix could be allowed. An Allow then counts
// if it may apply to one such request, and a Deny counts only if it certainly applies to all of them.
func (q *Question) askAboutSomeRequest(prefix string) {
	q.someRequest = true
	q.prefix = prefix
}

// holdsForSomeRequest evaluates the condition without an actual request, for a question such as "might alice be able to
// list anything in photos/?". Only the caller and the folder, q.prefix, are known. inAllow is true if the condition
// belongs to an Allow, and false for a Deny.
func (c *condition) holdsForSomeRequest(q *Question, inAllow bool) bool {
	// Keys such as aws:username are the same in all requests of the caller, so the exact answer is known.
	describesCaller := strings.HasPrefix(c.key, "aws:") && isFixedForCaller(c.key)
	isKnownPrefix := q.knowsPrefix && plainKeyName(c.key) == "s3:prefix"
	if describesCaller || isKnownPrefix {
		return c.holdsFor(q.ConditionKeys.Values(c.key), q, inAllow)
	}

	// For other keys, assume the best for the caller: some request escapes a Deny, and some request meets an Allow.
	if !inAllow {
		return false
	}
	// There is one exception: an Allow that is limited to listing docs/* is of no use in the folder photos/.
	allowsOnlyListedPrefixes := c.key == "s3:prefix" && c.requiresMatch()
	if allowsOnlyListedPrefixes {
		return slices.ContainsFunc(c.values, func(prefix pattern) bool { return prefix.mayListKeysIn(q.prefix) })
	}
	return true
}

// mayListKeysIn reports whether a listing whose prefix matches p may show keys in the folder.
func (p pattern) mayListKeysIn(folder string) bool {
	if len(p.vars) > 0 { // a variable may stand for any prefix
		return true
	}
	listedKeys := p.fixedText() + star // a listing with the prefix "a" shows the keys "a*"
	return mayMatchBelow(listedKeys, folder)
}

// isFixedForCaller reports whether a condition key is taken to have the same value in all requests of a caller. These
// are the keys with which a policy can narrow a public statement down to certain callers, such as aws:username.
func isFixedForCaller(key string) bool { return slices.Contains(narrowingKeys, key) }

// differsByRequest reports whether the pattern has a variable whose value can differ between two requests of the same
// caller. For example, ${s3:prefix} can differ, while ${aws:username} cannot.
func (p pattern) differsByRequest() bool {
	for _, variable := range p.vars {
		key := strings.TrimPrefix(variable.name, MinIOValuePrefix) // "MinIO:s3:prefix" counts as "s3:prefix"
		describesCaller := isFixedForCaller(key) || strings.HasPrefix(key, "aws:principal")
		if describesCaller {
			continue
		}
		// Only these two services have keys that describe a request. Others, such as "jwt:", describe the caller.
		if strings.HasPrefix(key, "aws:") || strings.HasPrefix(key, "s3:") {
			return true
		}
	}
	return false
}
