package admin

import (
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// arns returns the ARNs of the policies with these names.
func arns(s *iam.State, names []string) ([]string, error) {
	var all []string
	for _, name := range names {
		p := s.PolicyNamed(name)
		if p == nil {
			return nil, noSuchPolicy(name)
		}
		all = append(all, p.ARN())
	}
	return all, nil
}

// namedPolicy returns the name of the policy in the URL. If the policy exists, it sets its ARN as a
// parameter of IAM.
func (c *call) namedPolicy() (string, error) {
	name, err := c.readName("name", "PolicyName")
	if p := c.state.PolicyNamed(name); p != nil {
		c.Form.Set("PolicyArn", p.ARN())
	}
	return name, err
}

// addPolicy returns the task that creates or replaces the policy in the URL. The task runs only if the URL is valid and
// the caller is authorized.
func addPolicy(c *call) (task, error) {
	name, err := c.namedPolicy()
	return func() (any, error) {
		text, err := authz.FromMinIO(c.Body)
		if err != nil {
			return nil, err
		}
		return nil, c.iam.Directory().PutPolicy(c.ctx, name, text)
	}, err
}

// policy returns the policy that the request names.
func (c *call) policy(name string) (*iam.Policy, error) {
	if p := c.state.PolicyNamed(name); p != nil {
		return p, nil
	}
	return nil, noSuchPolicy(name)
}

// removePolicy returns the task that deletes the policy in the URL.
func removePolicy(c *call) (task, error) {
	name, err := c.namedPolicy()
	if err != nil {
		return nil, err
	}
	return func() (any, error) {
		if _, err := c.policy(name); err != nil {
			return nil, err
		}
		err := c.iam.Directory().DeletePolicy(c.ctx, name)
		// The policy was found above, so if it is not among the stored ones, it is built in.
		if iam.HasCode(err, "NoSuchEntity") {
			err = s3err.InvalidRequest.Withf("The policy %s is built in.", name)
		}
		return nil, err
	}, nil
}

// policyInfo returns the task that shows the policy in the URL.
func policyInfo(c *call) (task, error) {
	name, err := c.namedPolicy()
	if err != nil {
		return nil, err
	}
	return func() (any, error) {
		p, err := c.policy(name)
		if err != nil {
			return nil, err
		}
		document, _ := authz.ForMinIO(p.Document()) // a policy in AWS's language is shown unchanged
		if c.Query.Get("v") != "2" {                // older clients
			return document, nil
		}
		return map[string]any{
			"PolicyName": p.Name, "Policy": document, "CreateDate": p.Created, "UpdateDate": p.Updated,
		}, nil
	}, nil
}

func listPolicies(c *call) (any, error) {
	all := map[string]json.RawMessage{}
	for name, p := range c.state.Policies() {
		all[name], _ = authz.ForMinIO(p.Document())
	}
	return all, nil
}

// nouns are the words for users and groups in the actions and parameters of IAM.
var nouns = map[iam.Kind]string{iam.User: "User", iam.Group: "Group"}

// holder is a user or a group whose policies change.
type holder struct {
	kind iam.Kind
	name string
}

// holder returns the user or group whose policies change, and sets it as a parameter of IAM.
func (c *call) holder(name string, group bool) holder {
	if group {
		c.Form.Set("GroupName", name)
		return holder{iam.Group, name}
	}
	c.Form.Set("UserName", name)
	return holder{iam.User, name}
}

// The directions of a change of policies.
const (
	attaching = true
	detaching = false
)

// needPolicyChange adds the permissions that are needed to attach policies to h, or to detach them. It also
// adds one if arns is empty, so that the request is still authorized.
func (c *call) needPolicyChange(h holder, attach bool, arns []string) {
	if len(arns) == 0 {
		arns = []string{""}
	}
	action := "iam:Detach" + nouns[h.kind] + "Policy"
	if attach {
		action = "iam:Attach" + nouns[h.kind] + "Policy"
	}
	for _, arn := range arns {
		c.needs = append(c.needs, need{action: action, policy: arn})
	}
}

// needGroupSwitch adds the permissions that are needed to enable or disable a group. This has the same
// effect as attaching or detaching all of its policies.
func (c *call) needGroupSwitch(group string, on bool) {
	g := c.state.Identity(iam.Group, group)
	if g == nil {
		// A missing group counts as one without policies, so that the request still needs a permission.
		g = &iam.Identity{}
	}
	const isGroup = true
	c.needPolicyChange(c.holder(group, isGroup), on, g.Attached)
	if len(g.Inline) > 0 && on {
		c.needs = append(c.needs, need{action: "iam:PutGroupPolicy"})
	} else if len(g.Inline) > 0 {
		c.needs = append(c.needs, need{action: "iam:DeleteGroupPolicy"})
	}
}

// replacePolicies replaces the policies of a user or group. Clients from before 2023 use it to
// attach policies.
func replacePolicies(c *call) (task, error) {
	h := c.holder(c.Query.Get("userOrGroup"), c.Query.Get("isGroup") == "true")
	attached, errNoPolicy := arns(c.state, splitNames(c.Query.Get("policyName")))
	c.needPolicyChange(h, attaching, attached)
	if old := c.state.Identity(h.kind, h.name); old != nil {
		c.needPolicyChange(h, detaching, old.Attached)
	}
	return func() (any, error) {
		if errNoPolicy != nil { // only an authorized caller learns that a policy does not exist
			return nil, errNoPolicy
		}
		return nil, c.iam.Directory().AttachPolicies(c.ctx, h.kind, h.name, attached...)
	}, nil
}

// changePolicies returns the operation that attaches or detaches policies. Doing it again has no
// effect, so that scripts can be repeated; MinIO reports an error.
func changePolicies(attach bool) func(c *call) (task, error) {
	return func(c *call) (task, error) {
		var in struct {
			Policies    []string
			User, Group string
		}
		if err := c.readEncrypted(&in); err != nil {
			return nil, err
		}
		if (in.User == "") == (in.Group == "") {
			return nil, s3err.InvalidRequest.With("Expected either a user or a group.")
		}
		name := in.User
		isGroup := in.Group != ""
		if isGroup {
			name = in.Group
		}
		h := c.holder(name, isGroup)
		wanted, errNoPolicy := arns(c.state, in.Policies)
		// A name may also mean an attached built-in policy whose name an imported policy has taken over.
		if !attach {
			wanted = append(wanted, c.hiddenPolicies(h, in.Policies)...)
		}
		c.needPolicyChange(h, attach, wanted)
		return func() (any, error) {
			// The task runs after the authorization, so only an authorized caller learns that a policy does not exist.
			if errNoPolicy != nil {
				return nil, errNoPolicy
			}
			if attach {
				err := c.attachAll(h, wanted)
				return map[string]any{"updatedAt": time.Now().UTC(), "policiesAttached": in.Policies}, err
			}
			err := c.detachAll(h, wanted)
			return map[string]any{"updatedAt": time.Now().UTC(), "policiesDetached": in.Policies}, err
		}, nil
	}
}

// attachAll attaches policies to the user or group h, in one change.
func (c *call) attachAll(h holder, policyARNs []string) error {
	return c.iam.Directory().Change(c.ctx, h.kind, h.name, func(tx *iam.Tx, i *iam.Identity) error {
		for _, arn := range policyARNs {
			if err := tx.Attach(i, arn); err != nil {
				return err
			}
		}
		return nil
	})
}

// detachAll detaches policies from the user or group h, in one change.
func (c *call) detachAll(h holder, policyARNs []string) error {
	return c.iam.Directory().Change(c.ctx, h.kind, h.name, func(_ *iam.Tx, i *iam.Identity) error {
		i.Attached = slices.DeleteFunc(i.Attached, func(arn string) bool { return slices.Contains(policyARNs, arn) })
		return nil
	})
}

// hiddenPolicies returns the ARNs of the built-in policies with these names that are attached to h, but can no longer
// be found by name, because an import has created a policy with the same name.
func (c *call) hiddenPolicies(h holder, names []string) []string {
	i := c.state.Identity(h.kind, h.name)
	if i == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(i.Attached), func(arn string) bool {
		p := c.state.Policy(arn)
		isHidden := p != nil && c.state.PolicyNamed(p.Name) != p
		return !isHidden || !slices.Contains(names, p.Name)
	})
}

// policyEntities returns the policies of the users and groups in the URL, and the users and groups
// that have the policies in the URL. Without parameters it returns all.
func policyEntities(c *call) (any, error) {
	all := len(c.Query["user"])+len(c.Query["group"])+len(c.Query["policy"]) == 0
	selected := func(parameter, name string, relations int) bool {
		if all {
			return relations > 0
		}
		return slices.Contains(c.Query[parameter], name)
	}
	result := api.PolicyEntities{Timestamp: time.Now().UTC()}
	for _, u := range c.state.All(iam.User) {
		held := policiesOf(c.state, u)
		if selected("user", u.Name, len(held)) {
			result.UserMappings = append(result.UserMappings,
				api.UserPolicies{User: u.Name, Policies: held, MemberOf: ofGroups(c.state, u.Groups)})
		}
	}
	for _, g := range ofGroups(c.state, names(c.state.All(iam.Group))) {
		if selected("group", g.Group, len(g.Policies)) {
			result.GroupMappings = append(result.GroupMappings, g)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(c.state.Policies())) {
		h := api.PolicyHolders{Policy: name, Users: c.holders(iam.User, name), Groups: c.holders(iam.Group, name)}
		if selected("policy", name, len(h.Users)+len(h.Groups)) {
			result.PolicyMappings = append(result.PolicyMappings, h)
		}
	}
	return result, nil
}

// ofGroups returns the policies of groups.
func ofGroups(s *iam.State, names []string) []api.GroupPolicies {
	var all []api.GroupPolicies
	for _, name := range names {
		if g := s.Identity(iam.Group, name); g != nil {
			all = append(all, api.GroupPolicies{Group: name, Policies: policiesOf(s, g)})
		}
	}
	return all
}

// holders returns the names of the users or groups that have a policy.
func (c *call) holders(kind iam.Kind, policy string) []string {
	return names(slices.DeleteFunc(c.state.All(kind),
		func(i *iam.Identity) bool { return !slices.Contains(policiesOf(c.state, i), policy) }))
}

// policyOf returns a policy with the statements of all policies of a user, also of those of its groups.
func policyOf(s *iam.State, u *iam.Identity) string {
	all := struct {
		Version   string
		Statement []json.RawMessage
	}{"2012-10-17", []json.RawMessage{}}
	for _, document := range documentsOf(s, u) {
		var list struct{ Statement []json.RawMessage }
		var one struct{ Statement json.RawMessage }
		// Statement is either a list or a single statement. One of the two fits, because stored policies are valid.
		switch {
		case json.Unmarshal([]byte(document), &list) == nil:
			all.Statement = append(all.Statement, list.Statement...)
		case json.Unmarshal([]byte(document), &one) == nil:
			all.Statement = append(all.Statement, one.Statement)
		}
	}
	text, err := json.Marshal(all)
	if err != nil { // valid JSON can always be encoded
		panic(err)
	}
	return string(text)
}

// documentsOf returns the documents of the policies of i, and of its groups.
func documentsOf(s *iam.State, i *iam.Identity) []string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(i.Inline)) {
		all = append(all, i.Inline[name])
	}
	for _, arn := range i.Attached {
		if p := s.Policy(arn); p != nil {
			all = append(all, p.Document())
		}
	}
	for _, name := range i.Groups {
		if g := s.Identity(iam.Group, name); g != nil && !g.Disabled {
			all = append(all, documentsOf(s, g)...)
		}
	}
	return all
}
