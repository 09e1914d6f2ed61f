package admin

import (
	"cmp"

	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// need is an action that the caller must be allowed to perform.
type need struct {
	action string
	policy string // ARN of the policy that the action is about; "": none
	user   string // whom the action is about; "": the user in the form
	alias  string // MinIO's name of the action; parse may leave it empty for the name in aliases
}

// authorize returns an error unless the caller may perform every action that the request needs.
func (c *call) authorize(op *operation) error {
	needs := c.allNeeds(op)
	if len(needs) == 0 { // an operation that names no action must not be open to everyone
		return s3err.AccessDenied
	}
	for _, n := range needs {
		if err := c.allow(n); err != nil {
			return err
		}
	}
	return nil
}

// allNeeds returns all the permissions that the caller needs for the request. A policy can grant an action under its
// AWS name or under its MinIO name, the alias, so each result carries both.
func (c *call) allNeeds(op *operation) []need {
	// First come the permissions that op.parse has derived from the request's parameters. Unless op.parse has chosen an
	// alias, the usual one for the action applies.
	var needs []need
	for _, required := range c.requestNeeds {
		required.alias = cmp.Or(required.alias, aliases[required.action])
		needs = append(needs, required)
	}

	// Then come those that the operation always needs. MinIO has one name for the whole operation, which they share.
	alias := op.alias
	if alias == "admin:EnableUser" && c.Query.Get("status") == api.Disabled {
		// One operation both enables and disables users. MinIO checks admin:EnableUser in both cases, but this store
		// honors a Deny of admin:DisableUser.
		alias = "admin:DisableUser"
	}
	targetPolicy := c.Form.Get("PolicyArn") // set by op.parse if the request acts on a policy, for example deletes it
	for _, action := range op.needs {
		needs = append(needs, need{action: action, policy: targetPolicy, alias: alias})
	}
	return needs
}

// allow returns an error unless IAM permits the caller one action, under either its AWS name or its MinIO alias.
func (c *call) allow(required need) error {
	// IAM reads from c.Form which policy and which user the action applies to.
	c.Form.Set("PolicyArn", required.policy)
	if required.user != "" {
		c.Form.Set("UserName", required.user)
	}
	// The next check overwrites the form, but the audit log must list every policy that the request involves.
	c.AddAuditName("PolicyArn", required.policy)

	return c.iam.Authorize(c.ctx, c.Request, required.action, required.alias, c.resource)
}
