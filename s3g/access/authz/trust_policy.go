package authz

import "slices"

// DecideTrust decides whether the caller may assume the role with that trust policy, which must
// allow it. If the policy only names the account, an identity policy of the caller must allow it
// too.
func (q *Question) DecideTrust(trust *Policy) Decision {
	return q.withinBudget(func() Decision { return q.decideTrust(trust) })
}

// decideTrust decides whether the caller may assume a role with this trust policy. The trust policy must allow it, no
// policy may deny it, and the result is subject to the caller's limits, such as a permissions boundary.
func (q *Question) decideTrust(trust *Policy) Decision {
	if policyName, denial := q.Principal.denial(q); denial != nil {
		return deny("%s of policy %s denies it", denial.name(), policyName)
	}

	// matchLevel says whether the statement names the caller directly, or only the caller's role or account.
	matched, matchLevel := trust.find(q)
	if matched == nil {
		return deny("the trust policy of the role does not allow it")
	}
	if !matched.allow {
		return deny("%s of the trust policy denies it", matched.name())
	}

	// An Allow that names only the caller's account is enough for root. Everyone else in the account also needs an
	// Allow in an identity policy.
	if matchLevel == accountMatch && !q.isRoot() {
		byIdentity, found := q.Principal.allowByIdentityPolicy(q)
		if !found {
			return deny("the trust policy leaves it to the identity policies, and none allows it")
		}
		return q.Principal.applyAllLimits(q, byIdentity) // an identity policy never overrides a limit
	}

	// As on AWS, an Allow that names the caller directly can override a limit, so applyLimits needs matchLevel.
	return q.Principal.applyLimits(q, matchLevel, allow("%s of the trust policy allows it", matched.name()))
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
