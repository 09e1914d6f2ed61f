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

// allNeeds returns the actions that the caller needs: those that depend on the request's parameters, and then those
// that the operation always needs. Each gets its alias, which is MinIO's name for the action.
func (c *call) allNeeds(op *operation) []need {
	var needs []need
	for _, n := range c.needs {
		n.alias = cmp.Or(n.alias, aliases[n.action])
		needs = append(needs, n)
	}
	alias := op.alias
	if alias == "admin:EnableUser" && c.Query.Get("status") == api.Disabled {
		// One operation both enables and disables. MinIO asks for admin:EnableUser in both cases, but here a Deny of
		// admin:DisableUser has its effect.
		alias = "admin:DisableUser"
	}
	for _, action := range op.needs {
		needs = append(needs, need{action: action, policy: c.Form.Get("PolicyArn"), alias: alias})
	}
	return needs
}

// allow asks IAM whether the caller may perform one action. IAM reads the policy and the user from the form.
func (c *call) allow(n need) error {
	c.Form.Set("PolicyArn", n.policy)
	c.Name("PolicyArn", n.policy)
	if n.user != "" {
		c.Form.Set("UserName", n.user)
	}
	return c.iam.Authorize(c.ctx, c.Request, n.action, n.alias, c.resource)
}
