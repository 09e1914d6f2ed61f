package authz

import (
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
)

// Principal is an authenticated caller with policies of its own: a user or a role of IAM, or the
// root credentials.
type Principal struct {
	Name string // what ACLs compare; no user has the id or the ARN of another principal as its name
	Root bool   // needs no Allow, but a Deny applies
	// Entities are the caller itself, and Parents the role of a session or the user of a federated session, as
	// bucket policies and trust policies name them.
	Entities, Parents []Entity
	Policies          []Attached
	Limits            []Limit
}

// Limit is a permissions boundary, or the policies of a session or an access key. One of its policies must
// allow each action of the principal.
type Limit struct {
	Name     string
	Policies []Attached
	// Strict limits also apply to what a bucket policy or a trust policy allows the caller by name, or everybody.
	// AWS's limits do not.
	Strict bool
}

// Attached is a policy of a principal. Its name appears in the reasons of decisions.
type Attached struct {
	Name string
	*Policy
}

func (a Attached) allows(q *Question) bool {
	s, _ := a.find(q)
	return s != nil && s.allow
}

// denial searches the principal's identity policies, and then its limits, for a statement that denies the action. It
// returns the statement and the name of its policy, or nil if there is no such statement. p may be nil.
func (p *Principal) denial(q *Question) (string, *statement) {
	if p == nil {
		return "", nil
	}
	if policyName, denial := findDenyIn(p.Policies, q); denial != nil {
		return policyName, denial
	}
	for _, limit := range p.Limits {
		if policyName, denial := findDenyIn(limit.Policies, q); denial != nil {
			return policyName, denial
		}
	}
	return "", nil
}

// findDenyIn returns the first Deny in the policies that applies to q, and the name of its policy. The statement is nil
// if there is no such Deny.
func findDenyIn(policies []Attached, q *Question) (policyName string, denial *statement) {
	for i := range policies {
		// find prefers a Deny to any Allow. Its second result only serves to rank Allows.
		if s, _ := policies[i].find(q); s != nil && !s.allow {
			return policies[i].Name, s
		}
	}
	return "", nil
}

// allowByIdentityPolicy looks for an identity policy of the principal that allows the action. If it finds one, it
// returns a decision that names the policy. It does not report a Deny: call Principal.denial first. p may be nil.
func (p *Principal) allowByIdentityPolicy(q *Question) (decision Decision, found bool) {
	if p == nil {
		return Decision{}, false
	}
	for _, policy := range p.Policies {
		matched, _ := policy.find(q) // the second result is about the element Principal, which identity policies lack
		if matched != nil && matched.allow {
			return allow("%s of policy %s allows it", matched.name(), policy.Name), true
		}
	}
	return Decision{}, false
}

// applyLimits turns a positive decision into a denial if one of the principal's limits does not allow the action. A
// limit is a permissions boundary, or the policy of a session or of an access key. p may be nil.
//
// match describes the Allow behind the decision. It is directMatch if a bucket policy or a trust policy grants the
// action to the caller itself, rather than to the caller's role or account.
func (p *Principal) applyLimits(q *Question, match principalMatch, decision Decision) Decision {
	if p == nil || !decision.Allowed {
		return decision
	}

	allowsAction := func(policy Attached) bool { return policy.allowsAsLimit(q) }
	for _, limit := range p.Limits {
		if limit.isBypassedBy(match) { // as on AWS, a direct grant overrides most kinds of limits
			continue
		}
		if !slices.ContainsFunc(limit.Policies, allowsAction) {
			return deny("the %s does not allow it", limit.Name)
		}
	}
	return decision
}

// isBypassedBy reports whether an Allow in a bucket policy or a trust policy overrides the limit. match says how the
// Allow's Principal element matches the caller.
func (l Limit) isBypassedBy(match principalMatch) bool {
	if l.Strict { // such a limit always applies; an example is the policy of an access key
		return false
	}
	// AWS's rule is that the Allow must be for the caller itself, and not merely for its role or account.
	return match == directMatch
}

// applyAllLimits is applyLimits for a decision that comes from neither a bucket policy nor a trust policy, and
// therefore bypasses no limit.
func (p *Principal) applyAllLimits(q *Question, decision Decision) Decision {
	return p.applyLimits(q, noMatch, decision)
}

// allowsAsLimit reports whether the policy allows the action when it serves as a limit, such as a session policy.
//
// This differs from allows in one case. To delete a version, an ordinary MinIO policy needs only s3:DeleteObject, but
// MinIO requires a limit to allow s3:DeleteObjectVersion as well.
func (a Attached) allowsAsLimit(q *Question) bool {
	if q.Action != "s3:DeleteObjectVersion" {
		return a.allows(q)
	}

	// MinIOAction is the action to look for in a policy that was written for MinIO. For q it defaults to
	// s3:DeleteObject, so the additional action takes a second question.
	additional := *q
	additional.MinIOAction = "s3:DeleteObjectVersion"
	return a.allows(q) && a.allows(&additional)
}

// LogDelivery is the service that writes access logs. Only the policy and the ACL of the target
// bucket give it rights. A Question about it has the Caller identity.Account.
func LogDelivery() *Principal {
	return &Principal{Name: identity.LogDelivery, Entities: []Entity{{Service, "logging.s3.amazonaws.com"}}}
}

// Possible reports whether the caller is root, or has an identity policy that allows the action on at least some
// resource. If not, the request can be refused without finding out which resource it is about.
func (q *Question) Possible() bool {
	if q.Principal == nil {
		return false
	}
	if q.Principal.Root {
		return true
	}

	for _, policy := range q.Principal.Policies {
		for _, relaxed := range policy.statements {
			// A statement without resources and conditions applies to every request for its actions. The loop
			// variable is a copy, so the policy does not change.
			relaxed.resources = nil
			relaxed.conditions = nil
			if relaxed.appliesTo(q) && relaxed.allow {
				return true
			}
		}
	}
	return false
}
