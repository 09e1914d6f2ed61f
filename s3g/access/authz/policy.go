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
	wholeARN      bool      // resources are complete ARNs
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

// matches reports whether the statement applies to the question, and how it names the caller.
func (s *statement) matches(q *Question) (bool, naming) {
	// A question about all objects at once cannot evaluate elements that differ by object, such as tags.
	if q.EveryKey {
		if s = s.forEveryKey(); s == nil {
			return false, notNamed
		}
	}
	how := s.naming(q)
	if how == notNamed {
		return false, notNamed
	}
	// A key such as an unverified claim has several possible values ("readings"), which are tried one by one.
	for n, key := range s.ambiguousKeys {
		if readings := key.readings(q); readings != nil {
			// matchesReadings calls this function again for each reading, which handles the remaining keys.
			return s.matchesReadings(q, n, readings), how
		}
	}
	return s.coversActionAndResource(q) && s.holds(q), how
}

// coversActionAndResource reports whether the statement is about the action and the resource of q.
func (s *statement) coversActionAndResource(q *Question) bool {
	if s.minio {
		return s.appliesOnMinIO(q)
	}
	// A request to MinIO's admin API has two names, such as iam:CreateUser and, in q.Alias, admin:CreateUser. A
	// statement in AWS's language may list the second name too.
	if q.Alias != "" && s.listsWithPrefix(q, "admin:", q.Alias) {
		return !s.notAction && s.coversAdministration(q)
	}
	// AWS has no admin: actions, so an Allow of "*" on some buckets must not include them.
	wouldGrantAdministration := s.allow && strings.HasPrefix(q.Action, "admin:")
	if wouldGrantAdministration && !s.mayGrantAdministration(q) {
		return false
	}
	return s.coversAction(q) && s.coversResource(q)
}

// coversAction reports whether the action is among those in Action, or is not among those in NotAction.
func (s *statement) coversAction(q *Question) bool { return s.hasAction(q) != s.notAction }

// mayGrantAdministration reports whether an Allow in AWS's language names the admin: action of q, or is about all
// resources. AWS has no such actions, so whoever allows "*" on buckets means the actions of S3.
func (s *statement) mayGrantAdministration(q *Question) bool {
	if s.listsWithPrefix(q, "admin:", q.Action) {
		return true
	}
	return !s.notResource && s.covers(q, func(p string) bool { return p == star })
}

// naming returns how the statement's Principal or NotPrincipal names the caller. notNamed means that the statement does
// not apply to the caller.
func (s *statement) naming(q *Question) naming {
	// An identity policy has no Principal, and applies to whoever has the policy.
	if s.principals == nil {
		return named
	}
	how := s.principals.naming(q)
	if !s.notPrincipal {
		// A Deny for user/alice also applies to user/team/alice, although an Allow needs the exact path.
		escapesDeny := !s.allow && how == notNamed
		if escapesDeny && s.principals.namesWithoutPath(q) {
			return named
		}
		return how
	}
	// NotPrincipal applies to everyone whom it does not list. As on AWS, listing the account exempts only root.
	onlyByAccount := how == accountNamed && !q.isRoot()
	if how == notNamed || onlyByAccount {
		return named
	}
	return notNamed
}

// listsWithPrefix reports whether an action of the statement begins with prefix, and matches action.
func (s *statement) listsWithPrefix(q *Question, prefix, action string) bool {
	action = strings.ToLower(action)
	return slices.ContainsFunc(s.actions, func(p string) bool {
		return strings.HasPrefix(p, prefix) && q.match(p, action)
	})
}

func (s *statement) has(q *Question, action string) bool {
	if action == q.Action {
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
	if s.wholeARN {
		resource = q.resourceARN()
	}
	return s.covers(q, func(p string) bool { return s.matchesResource(q, p, resource) })
}

// covers reports whether the statement's Resource or NotResource covers the resource of q. matches tests one pattern,
// after its variables have been replaced.
func (s *statement) covers(q *Question, matches func(pattern string) bool) bool {
	// Trust policies, and statements for MinIO's admin API, have no resources and apply to all.
	if s.resources == nil {
		return true
	}
	hasUnsetVariable := false
	for i := range s.resources {
		// MayBeAllowed does not know the variables of the request, and is optimistic: an Allow applies, a Deny does
		// not.
		if q.someRequest && s.resources[i].differsByRequest() {
			return s.allow
		}
		p, isExpanded := q.expand(&s.resources[i])
		if isExpanded && matches(p) {
			return !s.notResource
		}
		hasUnsetVariable = hasUnsetVariable || !isExpanded
	}
	// Nothing has matched, which satisfies NotResource. But a variable without a value in this request might have
	// matched, so an Allow must not rely on the mismatch.
	if s.allow && hasUnsetVariable {
		return false
	}
	return s.notResource
}

func (s *statement) holds(q *Question) bool {
	return !slices.ContainsFunc(s.conditions, func(c condition) bool { return !c.holds(q, s.allow) })
}

// find returns the first matching Deny. If there is none, it returns the matching Allow that names
// the caller most specifically, or nil.
func (p *Policy) find(q *Question) (best *statement, how naming) {
	if p == nil {
		return nil, notNamed
	}
	for i := range p.statements {
		s := &p.statements[i]
		if s.allow && how == named { // no further Allow can be more specific
			continue
		}
		// Questions about the history of a bucket ignore what is allowed to the public.
		if q.ignorePublicPolicy && s.public() {
			continue
		}
		ok, by := s.matches(q)
		if !ok {
			continue
		}
		if !s.allow {
			return s, by
		}
		if by > how {
			best = s
			how = by
		}
	}
	return best, how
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
