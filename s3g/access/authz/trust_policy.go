package authz

import "slices"

// DecideTrust decides whether the caller may assume the role with that trust policy, which must
// allow it. If the policy only names the account, an identity policy of the caller must allow it
// too.
func (q *Question) DecideTrust(trust *Policy) Decision {
	return q.withinBudget(func() Decision { return q.decideTrust(trust) })
}

// decideTrust decides whether the caller may assume a role with this trust policy.
func (q *Question) decideTrust(trust *Policy) Decision {
	if by, s := q.Principal.denial(q); s != nil {
		return deny("%s of policy %s denies it", s.name(), by)
	}
	s, how := trust.find(q)
	switch {
	case s == nil:
		return deny("the trust policy of the role does not allow it")
	case !s.allow:
		return deny("%s of the trust policy denies it", s.name())
	case how != accountNamed, q.isRoot():
		return q.Principal.applyLimits(q, how, allow("%s of the trust policy allows it", s.name()))
	}
	// The trust policy names only the account, so an identity policy of the caller must allow the action too.
	d, ok := q.Principal.allowed(q)
	if !ok {
		return deny("the trust policy leaves it to the identity policies, and none allows it")
	}
	return q.Principal.applyLimits(q, notNamed, d)
}

// MayAdmitProviders reports whether a trust policy can let the users of an identity provider assume its role.
func (p *Policy) MayAdmitProviders() bool {
	return p.mayAllow("sts:AssumeRoleWithWebIdentity", func(who *principals) bool { return who.has(Provider) })
}

// MayAdmitRoles reports whether a trust policy can let the sessions of roles assume its role.
func (p *Policy) MayAdmitRoles() bool {
	return p.mayAllow("sts:AssumeRole", func(who *principals) bool {
		namesRole := who.has(Role) || who.has(RoleSession)
		return who.account || namesRole
	})
}

// mayAllow reports whether a statement allows an action to everybody, or to the principals that match. It ignores
// conditions and denials.
func (p *Policy) mayAllow(action string, match func(*principals) bool) bool {
	return slices.ContainsFunc(p.statements, func(s statement) bool {
		if !s.allow || !s.coversAction(&Question{Action: action}) {
			return false
		}
		return s.principals.everybody || match(s.principals)
	})
}

func (p *principals) has(kind Kind) bool {
	return slices.ContainsFunc(p.entities, func(e Entity) bool { return e.Kind == kind })
}
