package admin

import (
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

// authorize returns the task that carries out the request, if the caller may perform every action that the request
// needs in c.state. Parsing comes first, because the parameters and the state determine those actions.
func (c *call) authorize(op *operation) (task, error) {
	c.requestNeeds = nil
	clear(c.Form)
	run, err := op.parse(c)
	if err != nil {
		return nil, err
	}
	needs := c.allNeeds(op)
	if len(needs) == 0 { // an operation that names no action must not be open to everyone
		return nil, s3err.AccessDenied
	}
	for _, n := range needs {
		if err := c.allow(n); err != nil {
			return nil, err
		}
	}
	return run, nil
}

// allNeeds returns all the permissions that the caller needs for a parsed request. A policy can grant an action under
// its AWS name or under its MinIO name, the alias, so each result carries both.
func (c *call) allNeeds(op *operation) []need {
	var needs []need

	// Some permissions depend on the request's parameters, such as one for each policy that it attaches.
	for _, required := range c.requestNeeds {
		if required.alias == "" {
			required.alias = aliases[required.action]
		}
		needs = append(needs, required)
	}

	// The others are the same for every request of this operation.
	alias := c.operationAlias(op)
	targetPolicy := c.Form.Get("PolicyArn") // the policy that the request acts on, if any
	for _, action := range op.needs {
		needs = append(needs, need{action: action, policy: targetPolicy, alias: alias})
	}
	return needs
}

// operationAlias returns the action with which a MinIO policy allows or denies the requested operation.
func (c *call) operationAlias(op *operation) string {
	// One operation both enables and disables users. MinIO checks admin:EnableUser in both cases, but this store honors
	// a Deny of admin:DisableUser.
	if op.alias == "admin:EnableUser" && c.Query.Get("status") == api.Disabled {
		return "admin:DisableUser"
	}
	return op.alias
}

// addNeeds adds to the permissions that the caller must have. They are checked after the request has been parsed, and
// before its task runs.
func (c *call) addNeeds(needs ...need) { c.requestNeeds = append(c.requestNeeds, needs...) }

// setTargetUser names the user whom the request acts on. IAM reads the name from c.Form when it checks the caller's
// permissions.
func (c *call) setTargetUser(name string) { c.Form.Set("UserName", name) }

// allow returns an error unless IAM permits the caller one action, under either its AWS name or its MinIO alias.
func (c *call) allow(required need) error {
	// IAM reads from c.Form which policy and which user the action applies to.
	c.Form.Set("PolicyArn", required.policy)
	// Most requests act on one user, whom the parser has already put into the form. Only a request about several
	// users names a user in each of its needs.
	if required.user != "" {
		c.Form.Set("UserName", required.user)
	}
	// The next check overwrites the form, but the audit log must list every policy that the request involves.
	c.AddAuditName("PolicyArn", required.policy)

	return c.iam.Authorize(c.ctx, c.Request, c.state, required.action, required.alias, c.resource)
}
