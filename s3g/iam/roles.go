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
	if i.Trust, i.Trusted, err = c.trust("AssumeRolePolicyDocument"); err != nil {
		return nil, err
	}
	if i.MaxSession, err = c.maxSession(); err != nil {
		return nil, err
	}
	i.Description = c.Form.Get("Description")
	if err := c.dir.Update(c.ctx, func(tx *Tx) error { return tx.create(i) }); err != nil {
		return nil, err
	}
	return fields{{"Role", i.shown(inFull)}}, nil
}

// trust returns the trust policy of the request and the users and roles that it names. trusted maps their names to
// their permanent ids.
func (c *call) trust(parameter string) (document string, trusted map[string]string, err error) {
	document, err = c.document(parameter, maxTrust, authz.ParseTrust)
	if err == nil && !c.Open {
		trusted, err = c.dir.Principals(c.ctx, parseOrDenyAll(document, authz.ParseTrust))
	}
	// Once a principal is deleted, the policy shows its unique id, which can be longer than its name. That text must
	// also fit, so that clients can store it again.
	if err == nil && policySize(document)+GrowthByUniqueIDs([]byte(document), trusted) > maxTrust {
		err = limitExceeded("PolicySize", maxTrust)
	}
	return document, trusted, err
}

func getRole(c *call, i *Identity) (fields, error) {
	role, err := c.shown(i, inFull)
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

func updateAssumeRolePolicy(c *call) (fields, error) {
	document, trusted, err := c.trust("PolicyDocument")
	if err != nil {
		return nil, err
	}
	return nil, c.change(Role, func(_ *Tx, i *Identity) error {
		i.Trust = document
		i.Trusted = trusted
		return nil
	})
}
