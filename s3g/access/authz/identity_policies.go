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

// denial returns the statement that denies the action, and the name of its policy; nil if there
// is none.
func (p *Principal) denial(q *Question) (string, *statement) {
	if p == nil {
		return "", nil
	}
	by, s := denies(p.Policies, q)
	for i := 0; s == nil && i < len(p.Limits); i++ {
		by, s = denies(p.Limits[i].Policies, q)
	}
	return by, s
}

func denies(policies []Attached, q *Question) (string, *statement) {
	for i := range policies {
		if s, _ := policies[i].find(q); s != nil && !s.allow {
			return policies[i].Name, s
		}
	}
	return "", nil
}

// allowed returns the decision of the identity policies.
func (p *Principal) allowed(q *Question) (d Decision, ok bool) {
	if p == nil {
		return d, false
	}
	for i := range p.Policies {
		if s, _ := p.Policies[i].find(q); s != nil && s.allow {
			return allow("%s of policy %s allows it", s.name(), p.Policies[i].Name), true
		}
	}
	return d, false
}

// applyLimits returns d, or a denial if a permissions boundary or the policy of a session or an access key does not
// allow the action. If a bucket policy or a trust policy has allowed the action, how says how that policy names the
// caller. Otherwise how is notNamed.
func (p *Principal) applyLimits(q *Question, how naming, d Decision) Decision {
	if p == nil || !d.Allowed {
		return d
	}
	allows := func(a Attached) bool {
		// Statements in MinIO's language are normally asked about s3:DeleteObject instead. In a limit, MinIO requires
		// both actions, so the alias makes a second question keep the original name.
		if q.Action == "s3:DeleteObjectVersion" {
			underVersionName := *q
			underVersionName.Alias = q.Action
			return a.allows(q) && a.allows(&underVersionName)
		}
		return a.allows(q)
	}
	for _, l := range p.Limits {
		// As on AWS, a policy of the resource that names the caller itself overrides ordinary limits.
		applies := how != named || l.Strict
		if applies && !slices.ContainsFunc(l.Policies, allows) {
			return deny("the %s does not allow it", l.Name)
		}
	}
	return d
}

// LogDelivery is the service that writes access logs. Only the policy and the ACL of the target
// bucket give it rights. A Question about it has the Caller identity.Account.
func LogDelivery() *Principal {
	return &Principal{Name: identity.LogDelivery, Entities: []Entity{{Service, "logging.s3.amazonaws.com"}}}
}

// Possible reports whether an identity policy of the caller allows the action on any resource. If not, there is no need
// to find out which resource a request is about.
func (q *Question) Possible() bool {
	if q.Principal == nil {
		return false
	}
	if q.Principal.Root {
		return true
	}
	return slices.ContainsFunc(q.Principal.Policies, func(a Attached) bool {
		return slices.ContainsFunc(a.statements, func(s statement) bool {
			// Match the actions only. s is a copy, so the policy does not change.
			s.resources = nil
			s.conditions = nil
			matches, _ := s.matches(q) // how it names the caller does not matter
			return s.allow && matches
		})
	})
}
