package iam

import (
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
)

// Limits of sessions, in seconds.
const (
	minSession     = 900
	defaultSession = 3600
	maxRoleSession = 43200
)

// maxSession returns the parameter MaxSessionDuration of a role, in seconds. Its default of one hour is also the lowest
// value allowed.
func (c *call) maxSession() (int, error) {
	v := c.Form.Get("MaxSessionDuration")
	if v == "" {
		return defaultSession, nil
	}
	n, ok := numberBetween(v, defaultSession, maxRoleSession)
	if !ok {
		return 0, invalid("MaxSessionDuration must be between %d and %d seconds.", defaultSession, maxRoleSession)
	}
	return n, nil
}

func createRole(c *call) (fields, error) {
	i, err := c.newIdentity(Role, maxUserName)
	if err != nil {
		return nil, err
	}
	if i.Trust, i.Trusted, err = c.readTrustPolicy("AssumeRolePolicyDocument"); err != nil {
		return nil, err
	}
	if i.MaxSession, err = c.maxSession(); err != nil {
		return nil, err
	}
	i.Description = c.Form.Get("Description")
	if err := c.dir.Update(c.ctx, func(tx *Tx) error { return tx.create(i) }); err != nil {
		return nil, err
	}
	return fields{{"Role", i.responseFields(inFull)}}, nil
}

// readTrustPolicy validates and returns the trust policy in a parameter of the request. principalIDs maps the users and
// roles that the policy names to their permanent ids, so that a later user with the same name is not trusted.
func (c *call) readTrustPolicy(parameter string) (text string, principalIDs map[string]string, err error) {
	text, err = c.readPolicy(parameter, maxTrust, authz.ParseTrust)
	if err != nil {
		return text, nil, err
	}

	// With security turned off (open mode), callers may use names that belong to no user, and thus have no id.
	if !c.Open {
		policy := parseOrDenyAll(text, authz.ParseTrust) // c.readPolicy validates, but returns only the text
		if principalIDs, err = c.dir.Principals(c.ctx, policy); err != nil {
			return text, nil, err
		}
	}

	// When a client reads the policy, deleted principals appear as ids, which can be longer than their names. Allow
	// for that growth now, so that the client can always write back what it has read.
	if policySize(text)+GrowthByUniqueIDs([]byte(text), principalIDs) > maxTrust {
		return text, principalIDs, limitExceeded("PolicySize", maxTrust)
	}
	return text, principalIDs, nil
}

func getRole(c *call, i *Identity) (fields, error) {
	role, err := c.responseFields(i, inFull)
	return fields{{"Role", role}}, err
}

func updateRole(c *call) (fields, error) {
	session, err := c.maxSession()
	if err != nil {
		return nil, err
	}
	return fields{}, c.change(Role, func(_ *Tx, i *Identity) error {
		if c.Form.Has("Description") {
			i.Description = c.Form.Get("Description")
		}
		if c.Form.Has("MaxSessionDuration") {
			i.MaxSession = session
		}
		return nil
	})
}

func updateRoleDescription(c *call) (fields, error) {
	var changed *Identity
	err := c.change(Role, func(_ *Tx, i *Identity) error {
		i.Description = c.Form.Get("Description")
		changed = i
		return nil
	})
	if err != nil {
		return nil, err
	}
	return getRole(c, changed)
}

// updateAssumeRolePolicy replaces a role's trust policy, which says who may assume the role.
func updateAssumeRolePolicy(c *call) (fields, error) {
	policyText, principalIDs, err := c.readTrustPolicy("PolicyDocument")
	if err != nil {
		return nil, err
	}
	return nil, c.change(Role, func(_ *Tx, role *Identity) error {
		role.Trust = policyText
		role.Trusted = principalIDs // the permanent ids of the users and roles that the text names
		return nil
	})
}
