package authz

import (
	"fmt"
	"slices"
	"strings"
)

// Policy is a parsed, immutable policy.
type Policy struct {
	statements []statement
}

// statement is an Allow or a Deny. A request must match all its elements.
type statement struct {
	sid           string
	number        int // from 1, for statements without a Sid
	allow         bool
	minio         bool        // in MinIO's language
	principals    *principals // nil in identity policies, which apply to the identities that have them
	notPrincipal  bool
	actions       []string // expanded patterns in lower case
	notAction     bool
	resources     []pattern // of bucket policies: without the start of the ARN
	inIAMPolicy   bool      // in an identity policy or a trust policy, whose resources are complete ARNs
	notResource   bool
	conditions    []condition
	ambiguousKeys []ambiguousKey
}

// name returns the name of the statement for the reason of a decision.
func (s *statement) name() string {
	if s.sid != "" {
		return fmt.Sprintf("statement %q", s.sid)
	}
	return fmt.Sprintf("statement %d", s.number)
}

// matches reports whether the statement applies to the question: its principal, action, resource and conditions must
// all match. The second result says whether the principal is the caller itself, or only its role or account.
func (s *statement) matches(q *Question) (bool, principalMatch) {
	effective := s
	if q.EveryKey {
		// A question about all objects at once cannot evaluate elements that differ by object, such as conditions on
		// tags. To be safe, a Deny is evaluated without those elements, and an Allow that has any is dropped.
		effective = s.forEveryKey()
		if effective == nil {
			return false, noMatch
		}
	}

	match := effective.matchPrincipal(q)
	if match == noMatch {
		return false, noMatch
	}
	// An ambiguous condition key, such as an unverified email address, is tried with each value that it may have.
	return effective.matchesRequest(q, effective.ambiguousKeys), match
}

// appliesTo reports whether the statement applies to q, whether it names the caller itself or only its role or account.
func (s *statement) appliesTo(q *Question) bool {
	applies, _ := s.matches(q)
	return applies
}

// coversActionAndResource reports whether the statement is about the action and the resource of q. A statement that was
// written for MinIO follows MinIO's rules. All others follow AWS's, with two additions for MinIO's admin API.
func (s *statement) coversActionAndResource(q *Question) bool {
	if s.minio {
		return s.appliesOnMinIO(q)
	}

	// Some admin operations have a counterpart on AWS. Then q.Action is AWS's name, such as iam:CreateUser, but the
	// statement may also use MinIO's alias, admin:CreateUser.
	if s.listsAdminAlias(q) {
		if s.notAction { // the action is listed in order to exclude it
			return false
		}
		return s.coversAdminResource(q)
	}

	// The other admin operations have only MinIO's name. An author who allows "*" on a few buckets is thinking of S3,
	// and must not grant these operations by mistake.
	wouldGrantAdministration := s.allow && strings.HasPrefix(q.Action, "admin:")
	if wouldGrantAdministration && !s.intendsAdminActions(q) {
		return false
	}

	return s.coversAction(q) && s.coversResource(q)
}

// listsAdminAlias reports whether the statement lists the action of q under the name that MinIO's admin API has for it.
// A pattern such as "admin:*" counts, but a bare "*" does not.
func (s *statement) listsAdminAlias(q *Question) bool {
	return q.MinIOAction != "" && s.listsWithPrefix(q, "admin:", q.MinIOAction)
}

// coversAction reports whether the action is among those in Action, or is not among those in NotAction.
func (s *statement) coversAction(q *Question) bool { return s.hasAction(q) != s.notAction }

// intendsAdminActions reports whether an Allow in AWS's language names the admin: action of q, or is about all
// resources. AWS has no such actions, so whoever allows "*" on buckets means the actions of S3.
func (s *statement) intendsAdminActions(q *Question) bool {
	if s.listsWithPrefix(q, "admin:", q.Action) {
		return true
	}
	return !s.notResource && s.covers(q, func(p string) bool { return p == star })
}

// matchPrincipal returns how closely the statement's Principal or NotPrincipal element matches the caller. noMatch
// means that the statement does not apply to the caller.
func (s *statement) matchPrincipal(q *Question) principalMatch {
	// An identity policy has neither element, and applies to whoever has the policy.
	if s.principals == nil {
		return directMatch
	}

	// NotPrincipal makes the statement apply to everyone except the listed callers.
	if s.notPrincipal {
		if s.principals.exempts(q) {
			return noMatch
		}
		return directMatch
	}

	if match := s.principals.match(q); match != noMatch {
		return match
	}
	// A Deny is matched more loosely than an Allow: a Deny for user/alice also applies to user/team/alice.
	if !s.allow && s.principals.namesWithoutPath(q) {
		return directMatch
	}
	return noMatch
}

// listsWithPrefix reports whether an action of the statement begins with prefix, and matches action.
func (s *statement) listsWithPrefix(q *Question, prefix, action string) bool {
	action = strings.ToLower(action)
	return slices.ContainsFunc(s.actions, func(p string) bool {
		return strings.HasPrefix(p, prefix) && q.match(p, action)
	})
}

func (s *statement) listsAction(q *Question, action string) bool {
	if action == q.Action { // a shortcut: hasAction caches the lower-case form of q.Action
		return s.hasAction(q)
	}
	return s.listsWithPrefix(q, "", action)
}

func (s *statement) hasAction(q *Question) bool {
	if q.cachedAction == "" {
		q.cachedAction = strings.ToLower(q.Action)
	}
	return slices.ContainsFunc(s.actions, func(p string) bool { return q.match(p, q.cachedAction) })
}

// coversResource reports whether the resource is among those in Resource, or is not among those
// in NotResource.
func (s *statement) coversResource(q *Question) bool {
	resource := q.Resource()
	if s.inIAMPolicy { // its patterns are whole ARNs, whereas those of a bucket policy are kept as "bucket/key"
		resource = q.resourceARN()
	}
	return s.covers(q, func(p string) bool { return s.matchesResource(q, p, resource) })
}

// covers reports whether the statement's Resource or NotResource element covers the resource of q. matches tests one
// pattern of the element, after its variables have been replaced.
func (s *statement) covers(q *Question, matches func(pattern string) bool) bool {
	// Trust policies, and statements for MinIO's admin API, have no resources and apply to all.
	if s.resources == nil {
		return true
	}

	result := s.searchResources(q, matches)
	if result == listedForSomeRequests {
		// q asks whether any request could be allowed, so assume the best case: an Allow applies, and a Deny does not.
		return s.allow
	}
	if !s.notResource {
		return result == resourceListed
	}

	if result == variableUnset {
		// A pattern that could not be evaluated might have excluded the resource. To be safe, only a Deny applies.
		return !s.allow
	}
	return result == resourceNotListed
}

// resourceSearch is the result of looking for a resource among the patterns of a statement.
type resourceSearch int

const (
	resourceNotListed     resourceSearch = iota
	resourceListed                       // a pattern matches
	variableUnset                        // no pattern matches, but one was skipped because its variable has no value
	listedForSomeRequests                // the answer depends on details of the request that the question leaves open
)

// searchResources looks for the resource of q among the statement's resource patterns. It stops at the first pattern
// that matches, or that could match. matches tests one pattern, after its variables have been replaced.
func (s *statement) searchResources(q *Question, matches func(pattern string) bool) resourceSearch {
	result := resourceNotListed
	for i := range s.resources {
		resource := &s.resources[i]

		// A question can be about some hypothetical request, in which a variable such as ${s3:prefix} has any value.
		if q.someRequest && resource.differsByRequest() {
			return listedForSomeRequests
		}

		expanded, ok := q.expand(resource)
		if !ok {
			result = variableUnset // unless a later pattern matches
			continue
		}
		if matches(expanded) {
			return resourceListed
		}
	}
	return result
}

func (s *statement) conditionsHold(q *Question) bool {
	return !slices.ContainsFunc(s.conditions, func(c condition) bool { return !c.holds(q, s.allow) })
}

// find returns the statement of the policy that decides q, or nil if none matches. p may be nil.
//
// The first matching Deny wins. Otherwise the result is the Allow that names the caller most specifically. The second
// result is that rank: noMatch < accountMatch < parentMatch (such as a session's role) < directMatch.
func (p *Policy) find(q *Question) (*statement, principalMatch) {
	if p == nil {
		return nil, noMatch
	}

	var bestAllow *statement
	bestRank := noMatch
	for i := range p.statements {
		stmt := &p.statements[i]
		if stmt.allow && bestRank == directMatch { // only a Deny can still change the result
			continue
		}
		// Making a bucket public must not publish its history, so questions about the history skip the Allows for
		// everybody. A Deny never counts as public.
		if q.ignorePublicPolicy && stmt.public() {
			continue
		}

		applies, rank := stmt.matches(q)
		if !applies {
			continue
		}
		if !stmt.allow {
			return stmt, rank
		}
		if rank > bestRank {
			bestAllow = stmt
			bestRank = rank
		}
	}
	return bestAllow, bestRank
}

// HasDeny reports whether the policy can take a right away.
func (p *Policy) HasDeny() bool {
	return slices.ContainsFunc(p.statements, func(s statement) bool { return !s.allow })
}

// Unreadable returns the policy that replaces one that cannot be parsed: it denies everything.
func Unreadable() *Policy {
	all := wildcardPattern("*")
	return &Policy{statements: []statement{{
		sid: "(the policy cannot be read)", principals: &principals{everybody: true}, actions: []string{all.end},
		resources: []pattern{all},
	}}}
}
