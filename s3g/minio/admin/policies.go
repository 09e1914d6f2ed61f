package admin

import (
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/policylist"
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

// namedPolicy returns the name of the policy in the URL. If the policy exists, it puts its ARN into c.Form, from which
// the authorization learns which policy the request acts on.
func (c *call) namedPolicy() (string, error) {
	name, err := c.readName("name", "PolicyName")
	if p := c.state.PolicyNamed(name); p != nil {
		c.Form.Set("PolicyArn", p.ARN())
	}
	return name, err
}

// addPolicy parses a request to create or replace the policy in the URL. The returned task runs only after the caller
// has been authorized.
func addPolicy(c *call) (task, error) {
	name, err := c.namedPolicy()
	if err != nil {
		return nil, err
	}
	return func() (any, error) {
		text, err := authz.FromMinIO(c.Body)
		if err != nil {
			return nil, err
		}
		return nil, c.iam.Directory().PutPolicy(c.ctx, name, text)
	}, nil
}

// removePolicy returns the task that deletes the policy in the URL.
func removePolicy(c *call) (task, error) {
	name, err := c.namedPolicy()
	if err != nil {
		return nil, err
	}
	return func() (any, error) {
		err := c.iam.Directory().DeletePolicy(c.ctx, name)
		if !iam.HasCode(err, "NoSuchEntity") {
			return nil, err
		}
		if iam.BuiltInPolicy(name) != nil {
			return nil, s3err.InvalidRequest.Withf("The policy %s is built in.", name)
		}
		return nil, noSuchPolicy(name)
	}, nil
}

// policyInfo returns the task that shows the policy in the URL.
func policyInfo(c *call) (task, error) {
	name, err := c.namedPolicy()
	if err != nil {
		return nil, err
	}
	return func() (any, error) {
		p := c.state.PolicyNamed(name)
		if p == nil {
			return nil, noSuchPolicy(name)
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

// selectHolder makes a user or a group the target of the request, and returns it as a holder of policies. It puts the
// name into c.Form, from which the authorization learns whose policies the caller wants to change.
func (c *call) selectHolder(name string, isGroup bool) holder {
	if isGroup {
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

// policyChangeNeeds returns the permissions that a caller needs to attach the given policies to a user or a group, or
// to detach them: one permission for each policy.
func policyChangeNeeds(kind iam.Kind, attach bool, policyARNs []string) []need {
	action := "iam:Detach" + nouns[kind] + "Policy" // such as iam:DetachUserPolicy
	if attach {
		action = "iam:Attach" + nouns[kind] + "Policy"
	}
	if len(policyARNs) == 0 {
		return []need{{action: action}} // even a request without policies must be authorized
	}

	var needs []need
	for _, arn := range policyARNs {
		needs = append(needs, need{action: action, policy: arn})
	}
	return needs
}

// groupPolicyNeeds returns the permissions that a caller would need to attach all of a group's current policies, or to
// detach them. They guard the operations with the same effect: enabling, disabling and deleting the group.
func (c *call) groupPolicyNeeds(groupName string, attach bool) []need {
	group := c.state.Identity(iam.Group, groupName)
	if group == nil {
		// Treat a missing group as one without policies. The request is still checked, because policyChangeNeeds
		// demands the attach or detach permission even for an empty list.
		group = &iam.Identity{}
	}
	needs := policyChangeNeeds(iam.Group, attach, group.Attached)
	if len(group.Inline) == 0 {
		return needs
	}

	// IAM has separate actions for inline policies.
	if attach {
		return append(needs, need{action: "iam:PutGroupPolicy"})
	}
	return append(needs, need{action: "iam:DeleteGroupPolicy"})
}

// replacePolicies parses a request to replace all policies of a user or group. Clients from before 2023 attach policies
// this way. The returned task runs only after execute has checked the rights that are required here.
func replacePolicies(c *call) (task, error) {
	isGroup := c.Query.Get("isGroup") == "true"
	target := c.selectHolder(c.Query.Get("userOrGroup"), isGroup)
	policyNames := splitNames(c.Query.Get("policyName"))

	// Replacing amounts to attaching the new policies and detaching the current ones.
	c.addNeeds(policyChangeNeeds(target.kind, attaching, c.arnsToCheck(policyNames))...)
	if current := c.state.Identity(target.kind, target.name); current != nil {
		c.addNeeds(policyChangeNeeds(target.kind, detaching, current.Attached)...)
	}

	replace := func(tx *iam.Tx, i *iam.Identity, policyARNs []string) error {
		i.Attached = nil
		return tx.Attach(i, policyARNs...)
	}
	return func() (any, error) { return nil, c.changePolicies(target, policyNames, replace) }, nil
}

// attachPolicies parses a request to attach policies to a user or group, and notes the permissions that the caller
// needs. Unlike on MinIO, a policy that is attached already is no error, so that scripts can be run again.
func attachPolicies(c *call) (task, error) {
	target, policyNames, err := c.readPolicyChange()
	if err != nil {
		return nil, err
	}
	c.addNeeds(policyChangeNeeds(target.kind, attaching, c.arnsToCheck(policyNames))...)

	attach := func(tx *iam.Tx, i *iam.Identity, policyARNs []string) error { return tx.Attach(i, policyARNs...) }
	return func() (any, error) {
		err := c.changePolicies(target, policyNames, attach)
		return map[string]any{"updatedAt": time.Now().UTC(), "policiesAttached": policyNames}, err
	}, nil
}

// detachPolicies parses a request to detach policies from a user or group, and notes the permissions that the caller
// needs. Unlike on MinIO, a policy that is not attached is no error, so that scripts can be run again.
func detachPolicies(c *call) (task, error) {
	target, policyNames, err := c.readPolicyChange()
	if err != nil {
		return nil, err
	}
	// An imported policy hides a built-in policy with the same name. The target may still have the built-in one, so
	// detach both.
	checked := append(c.arnsToCheck(policyNames), hiddenPolicies(c.state, target, policyNames)...)
	c.addNeeds(policyChangeNeeds(target.kind, detaching, checked)...)

	detach := func(tx *iam.Tx, i *iam.Identity, policyARNs []string) error {
		policyARNs = append(policyARNs, hiddenPolicies(tx.State, target, policyNames)...)
		i.Attached = slices.DeleteFunc(i.Attached, func(arn string) bool { return slices.Contains(policyARNs, arn) })
		return nil
	}
	return func() (any, error) {
		err := c.changePolicies(target, policyNames, detach)
		return map[string]any{"updatedAt": time.Now().UTC(), "policiesDetached": policyNames}, err
	}, nil
}

// arnsToCheck is arns for the authorization. It leaves the error for a missing policy to changePolicies, so that only
// an authorized caller learns of it.
func (c *call) arnsToCheck(policyNames []string) []string {
	policyARNs, _ := arns(c.state, policyNames)
	return policyARNs
}

// changePolicies calls edit with a copy of the user or group h and the ARNs of the named policies, and stores the copy.
func (c *call) changePolicies(h holder, policyNames []string, edit func(*iam.Tx, *iam.Identity, []string) error) error {
	return c.iam.Directory().Change(c.ctx, h.kind, h.name, func(tx *iam.Tx, i *iam.Identity) error {
		policyARNs, err := arns(tx.State, policyNames)
		if err != nil {
			return err
		}
		return edit(tx, i, policyARNs)
	})
}

// readPolicyChange decrypts the body of a request to attach or detach policies. It returns the user or group that the
// request is about, and the names of the policies.
func (c *call) readPolicyChange() (target holder, policyNames []string, _ error) {
	var body struct {
		Policies    []string
		User, Group string
	}
	if err := c.readEncrypted(&body); err != nil {
		return holder{}, nil, err
	}

	isUser := body.User != ""
	isGroup := body.Group != ""
	if isUser == isGroup { // both or neither
		return holder{}, nil, s3err.InvalidRequest.With("Expected either a user or a group.")
	}
	name := body.User
	if isGroup {
		name = body.Group
	}
	return c.selectHolder(name, isGroup), body.Policies, nil
}

// hiddenPolicies returns the ARNs of the policies attached to h that have one of the given names, but that a lookup by
// name no longer finds. This happens to a built-in policy when an import creates another policy with the same name.
func hiddenPolicies(s *iam.State, h holder, names []string) []string {
	i := s.Identity(h.kind, h.name)
	if i == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(i.Attached), func(arn string) bool {
		p := s.Policy(arn)
		isHidden := p != nil && s.PolicyNamed(p.Name) != p
		keep := isHidden && slices.Contains(names, p.Name)
		return !keep
	})
}

// policyEntities reports which policies are attached to which users and groups, in both directions.
//
// The query parameters "user", "group" and "policy" name the entities to report on. Without any of them, the report
// covers every entity that has at least one attachment.
func policyEntities(c *call) (any, error) {
	unfiltered := len(c.Query["user"])+len(c.Query["group"])+len(c.Query["policy"]) == 0
	selected := func(parameter, name string, attachments int) bool {
		if unfiltered {
			return attachments > 0
		}
		return slices.Contains(c.Query[parameter], name)
	}
	result := api.PolicyEntities{Timestamp: time.Now().UTC()}
	usersWith := map[string][]string{} // by policy
	groupsWith := map[string][]string{}
	for _, u := range c.state.All(iam.User) {
		held := policiesOf(c.state, u)
		for _, policy := range held {
			usersWith[policy] = append(usersWith[policy], u.Name)
		}
		if selected("user", u.Name, len(held)) {
			result.UserMappings = append(result.UserMappings,
				api.UserPolicies{User: u.Name, Policies: held, MemberOf: policiesOfGroups(c.state, u.Groups)})
		}
	}
	for _, g := range policiesOfGroups(c.state, names(c.state.All(iam.Group))) {
		for _, policy := range g.Policies {
			groupsWith[policy] = append(groupsWith[policy], g.Group)
		}
		if selected("group", g.Group, len(g.Policies)) {
			result.GroupMappings = append(result.GroupMappings, g)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(c.state.Policies())) {
		h := api.PolicyHolders{Policy: name, Users: usersWith[name], Groups: groupsWith[name]}
		if selected("policy", name, len(h.Users)+len(h.Groups)) {
			result.PolicyMappings = append(result.PolicyMappings, h)
		}
	}
	return result, nil
}

// policiesOfGroups returns the policies of groups.
func policiesOfGroups(s *iam.State, names []string) []api.GroupPolicies {
	var all []api.GroupPolicies
	for _, name := range names {
		if g := s.Identity(iam.Group, name); g != nil {
			all = append(all, api.GroupPolicies{Group: name, Policies: policiesOf(s, g)})
		}
	}
	return all
}

// policyOf returns a policy with the statements of all policies of a user, also of those of its groups.
func policyOf(s *iam.State, u *iam.Identity) string {
	all := struct {
		Version   string
		Statement []json.RawMessage
	}{"2012-10-17", []json.RawMessage{}}
	for _, document := range documentsOf(s, u) {
		var policy struct {
			Statement policylist.OneOrMany[json.RawMessage]
		}
		_ = json.Unmarshal([]byte(document), &policy) // stored policies are valid
		all.Statement = append(all.Statement, policy.Statement...)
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
