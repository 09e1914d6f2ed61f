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
func (s *statement) matches(q *Question) (bool, naming) {
	// A question about all objects at once cannot evaluate elements that differ by object, such as tags. A Deny is
	// evaluated without those elements, and an Allow that has any does not apply.
	if q.EveryKey {
		if s = s.forEveryKey(); s == nil {
			return false, notNamed
		}
	}

	callerNaming := s.naming(q)
	if callerNaming == notNamed {
		return false, notNamed
	}

	// Some condition keys can be read in more than one way. For example, an unverified email address may not be the
	// caller's, so the statement is evaluated both with and without the address.
	for i, key := range s.ambiguousKeys {
		if readings := key.readings(q); readings != nil {
			// For each reading, this calls matches on a copy of s that has only the ambiguous keys after i. The
			// recursion ends at the last line below, when no ambiguous key is left.
			return s.matchesReadings(q, i, readings), callerNaming
		}
	}
	return s.coversActionAndResource(q) && s.holds(q), callerNaming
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

	// A request to the admin API can have two names, such as iam:CreateUser in q.Action and admin:CreateUser in
	// q.MinIOAction. The statement may use the second name.
	listsAdminName := q.MinIOAction != "" && s.listsWithPrefix(q, "admin:", q.MinIOAction)
	if listsAdminName {
		if s.notAction { // the action is listed in order to exclude it
			return false
		}
		return s.coversAdminResource(q)
	}

	// AWS has no "admin:" actions, so an author who allows "*" on a few buckets does not mean to include them.
	wouldGrantAdministration := s.allow && strings.HasPrefix(q.Action, "admin:")
	if wouldGrantAdministration && !s.intendsAdminActions(q) {
		return false
	}

	return s.coversAction(q) && s.coversResource(q)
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

func (s *statement) listsAction(q *Question, action string) bool {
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
	if s.inIAMPolicy {
		resource = q.resourceARN()
	}
	return s.covers(q, func(p string) bool { return s.matchesResource(q, p, resource) })
}

// covers reports whether the statement covers the resource of q. With Resource, one of the patterns must match. With
// NotResource, none may match. matches tests one pattern, after its variables have been replaced.
func (s *statement) covers(q *Question, matches func(pattern string) bool) bool {
	// Trust policies, and statements for MinIO's admin API, have no resources and apply to all.
	if s.resources == nil {
		return true
	}

	isListed := false
	hasUnsetVariable := false
	for i := range s.resources {
		// If q only asks whether some request could be allowed, a variable such as ${s3:prefix} may have any value.
		// Assume the best for the caller: an Allow applies, and a Deny does not.
		if q.someRequest && s.resources[i].differsByRequest() {
			return s.allow
		}
		expanded, ok := q.expand(&s.resources[i])
		if !ok {
			hasUnsetVariable = true
		} else if matches(expanded) {
			isListed = true
			break
		}
	}
	if !s.notResource {
		return isListed
	}

	// A pattern whose variable has no value might have excluded the resource, so an Allow must not apply.
	if s.allow && hasUnsetVariable {
		return false
	}
	return !isListed
}

func (s *statement) holds(q *Question) bool {
	return !slices.ContainsFunc(s.conditions, func(c condition) bool { return !c.holds(q, s.allow) })
}

// find returns the statement of the policy that decides q, or nil if none matches. p may be nil.
//
// The first matching Deny wins. Otherwise the result is the Allow that names the caller most specifically. The second
// result is that rank: notNamed < accountNamed < parentNamed (such as a session's role) < named (the caller itself).
func (p *Policy) find(q *Question) (*statement, naming) {
	if p == nil {
		return nil, notNamed
	}

	var bestAllow *statement
	bestRank := notNamed
	for i := range p.statements {
		stmt := &p.statements[i]
		if stmt.allow && bestRank == named { // only a Deny can still change the result
			continue
		}
		// Questions about the history of a bucket ignore what is allowed to the public.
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
