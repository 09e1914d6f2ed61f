package admin

import (
	"context"
	"errors"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// Lengths of secrets that om accepts.
const (
	minSecret = 8
	maxSecret = 256
)

func status(i *iam.Identity) string {
	if i.Disabled {
		return api.Disabled
	}
	return api.Enabled
}

// policyNames returns the names of the managed policies of i, separated by commas.
func policyNames(s *iam.State, i *iam.Identity) string { return strings.Join(policiesOf(s, i), ",") }

func policiesOf(s *iam.State, i *iam.Identity) []string {
	names := []string{}
	for _, arn := range i.Attached {
		if p := s.Policy(arn); p != nil {
			names = append(names, p.Name)
		}
	}
	return names
}

// addUser creates a user whose access key is its name, or changes the secret of an existing one. Unlike on MinIO, a
// disabled user stays disabled, because a setup script that runs again would make a stolen password work again.
func addUser(c *call) (task, error) {
	name, err := c.readName("accessKey", "UserName")
	if err != nil {
		return nil, err
	}
	if c.iam.IsRoot(name) {
		return nil, s3err.InvalidRequest.With("The root credentials come from the configuration of the server.")
	}
	return func() (any, error) {
		var in struct{ SecretKey, Policy, Status string }
		if err := c.readEncrypted(&in); err != nil {
			return nil, err
		}
		validLength := len(in.SecretKey) >= minSecret && len(in.SecretKey) <= maxSecret
		if in.SecretKey != "" && !validLength {
			return nil, s3err.InvalidRequest.Withf("A secret key has %d to %d characters.", minSecret, maxSecret)
		}
		if in.Policy != "" { // no client sends this field
			return nil, s3err.NotImplemented.With("Attach policies with a request of their own.")
		}
		wanted := iam.Identity{Name: name, Disabled: in.Status == api.Disabled}
		disabled, err := c.putUser(wanted, in.SecretKey)
		if err != nil || disabled == wanted.Disabled {
			return nil, err
		}
		return user{Status: api.Disabled}, nil // for our mc; MinIO's clients ignore it
	}, nil
}

// putUser creates a user without rights, or changes an existing one. An empty secret leaves the secret as it is.
// It reports whether the user is disabled.
func (c *call) putUser(u iam.Identity, secret string) (disabled bool, err error) {
	dir := c.iam.Directory()
	_, err = dir.CreateUser(c.ctx, u)
	existed := false
	if iam.HasCode(err, "EntityAlreadyExists") {
		// If the existing user's name differs in case, the first error says best what is wrong.
		_, findErr := dir.Find(c.ctx, c.state, iam.User, u.Name)
		existed = !iam.HasCode(findErr, "NoSuchEntity")
	}
	if err != nil && !existed {
		return false, err
	}

	err = c.setSecretAndRights(u.Name, secret, func(stored *iam.Identity) {
		stored.Disabled = stored.Disabled || u.Disabled
		disabled = stored.Disabled
	})
	isRemoved := iam.HasCode(err, "NoSuchEntity") || errors.Is(err, ozerr.UserNotFound)
	switch {
	case isRemoved && existed:
		return false, ozerr.New(ozerr.PremiseFailed, "the user has just been removed")
	case isRemoved: // the removal has found the new user, and so counts as the later request
		return u.Disabled, nil
	}
	return disabled, err
}

// setSecretAndRights changes an existing user in two steps. The secret comes first, so that the old secret never has
// the new rights. Nor does a secret that another request sets in between. An empty secret leaves the secret as it is.
func (c *call) setSecretAndRights(name, secret string, setRights func(*iam.Identity)) error {
	dir := c.iam.Directory()
	return client.Decide(c.ctx, func(context.Context) error {
		if secret != "" {
			if err := dir.SetSecret(c.ctx, name, secret); err != nil {
				return err
			}
		}
		return dir.Change(c.ctx, iam.User, name, func(_ *iam.Tx, user *iam.Identity) error {
			before := *user
			setRights(user)
			if secret == "" || reflect.DeepEqual(before, *user) {
				return nil
			}
			current, err := secretOf(c, name)
			if err == nil && current != secret {
				return ozerr.New(ozerr.PremiseFailed, "the user has just got another secret")
			}
			return err
		})
	})
}

func removeUser(c *call) (task, error) {
	name, err := c.readName("accessKey", "UserName")
	return func() (any, error) { return nil, c.iam.Directory().DeleteUser(c.ctx, name) }, err
}

// setUserStatus parses a request to enable or disable a user. The name may also be that of a person who signs in
// through an identity provider. The returned task runs only after execute has authorized the caller.
func setUserStatus(c *call) (task, error) {
	name, err := c.readName("accessKey", "UserName")
	if err != nil {
		return nil, err
	}
	disabled, err := c.readStatus()
	if err != nil {
		return nil, err
	}
	return func() (any, error) { return nil, c.setUserOrPersonDisabled(name, disabled) }, nil
}

// setGroupStatus parses a request to enable or disable a group. The returned task runs only after execute has checked
// the rights that are required here.
func setGroupStatus(c *call) (task, error) {
	name, err := c.readName("group", "GroupName")
	if err != nil {
		return nil, err
	}
	disabled, err := c.readStatus()
	if err != nil {
		return nil, err
	}

	// The status turns all of the group's policies on or off, so the caller needs the rights to attach and detach them.
	for _, required := range slices.Concat(c.groupPolicyNeeds(name, attaching), c.groupPolicyNeeds(name, detaching)) {
		// In a MinIO policy, this one action grants all those rights. MinIO itself checks it for disabling too.
		required.alias = "admin:EnableGroup"
		c.addNeeds(required)
	}
	return func() (any, error) { return nil, c.setDisabled(iam.Group, name, disabled) }, nil
}

// readStatus parses the URL parameter "status", which must be "enabled" or "disabled".
func (c *call) readStatus() (disabled bool, _ error) {
	value := c.Query.Get("status")
	if value != api.Enabled && value != api.Disabled {
		return false, s3err.Argument("status", value, "The status must be enabled or disabled.")
	}
	return value == api.Disabled, nil
}

// setDisabled disables or enables a user or a group.
func (c *call) setDisabled(kind iam.Kind, name string, disabled bool) error {
	return c.iam.Directory().Change(c.ctx, kind, name, func(_ *iam.Tx, i *iam.Identity) error {
		i.Disabled = disabled
		return nil
	})
}

// setUserOrPersonDisabled disables or enables the user with this name. If there is no such user, the name may be that
// of a person who signs in through an identity provider.
func (c *call) setUserOrPersonDisabled(name string, disabled bool) error {
	err := c.setDisabled(iam.User, name, disabled)
	noSuchUser := iam.HasCode(err, "NoSuchEntity")
	switch {
	case noSuchUser && c.iam.IsRoot(name): // root's name never means a person
		return c.state.NoSuchUser(name)
	case noSuchUser:
		return c.iam.Directory().SetPersonDisabled(c.ctx, name, disabled)
	case err == nil && disabled:
		// The administrator may have meant a person with the same name, and must learn if that person can still sign
		// in.
		return c.iam.Directory().CheckNamesakes(name)
	}
	return err
}

// user is a user in responses.
type user struct {
	PolicyName string    `json:"policyName,omitempty"`
	Status     string    `json:"status"`
	MemberOf   []string  `json:"memberOf,omitempty"`
	UpdatedAt  time.Time `json:"updatedAt,omitzero"`
}

func shownUser(s *iam.State, u *iam.Identity) user {
	return user{PolicyName: policyNames(s, u), Status: status(u), MemberOf: u.Groups, UpdatedAt: u.Created}
}

// userInfo parses a request to describe the user in the URL. The returned task runs only after the caller has been
// authorized.
func userInfo(c *call) (task, error) {
	name, err := c.readName("accessKey", "UserName") // a MinIO user's name is also its access key
	if err != nil {
		return nil, err
	}
	return func() (any, error) {
		found, err := c.iam.Directory().Find(c.ctx, c.state, iam.User, name)
		if err != nil {
			return nil, err
		}
		return shownUser(c.state, found), nil
	}, nil
}

func listUsers(c *call) (any, error) {
	users, err := c.iam.Directory().Users(c.ctx)
	all := map[string]user{}
	for _, u := range users {
		all[u.Name] = shownUser(c.state, u)
	}
	return all, err
}

// updateGroup parses a request that adds users to a group, removes users from it, or deletes the group. Each case needs
// different permissions, which execute finds in c.requestNeeds and checks before it runs the returned task.
func updateGroup(c *call) (task, error) {
	var in struct {
		Group    string
		Members  []string
		IsRemove bool
	}
	if err := parseDocument(c.Body, &in); err != nil {
		return nil, err
	}
	c.Form.Set("GroupName", in.Group) // tells the authorization which group the permissions must cover
	c.AddAuditName("UserName", in.Members...)

	changeMembers := func() (any, error) { return nil, c.setMembership(in.Group, in.Members, !in.IsRemove) }
	switch {
	case !in.IsRemove: // also creates the group if it is missing
		c.requestNeeds = []need{{action: "iam:CreateGroup"}, {action: "iam:AddUserToGroup"}}
		return changeMembers, nil
	case len(in.Members) > 0:
		c.requestNeeds = []need{{action: "iam:RemoveUserFromGroup"}}
		return changeMembers, nil
	default: // a removal that names no users deletes the group, which also detaches its policies
		c.requestNeeds = []need{{action: "iam:DeleteGroup"}}
		c.addNeeds(c.groupPolicyNeeds(in.Group, detaching)...)
		return func() (any, error) { return nil, c.iam.Directory().DeleteGroup(c.ctx, in.Group) }, nil
	}
}

// setMembership adds users to a group, which is created if it is missing, or removes them from the group.
func (c *call) setMembership(group string, users []string, isMember bool) error {
	if !isMember && c.state.Identity(iam.Group, group) == nil {
		return errNoGroup
	}
	err := c.iam.Directory().SetMembership(c.ctx, group, users, isMember)
	if iam.HasCode(err, "NoSuchEntity") {
		c.Form.Del("GroupName") // so that minioError reports a missing user, not a missing group
	}
	return err
}

var errNoGroup = &s3err.Error{Code: "XMinioAdminNoSuchGroup", Message: "The specified group does not exist.",
	Status: http.StatusNotFound}

// groupInfo returns the task that describes the group in the URL. The task runs only if the URL is valid and the caller
// is authorized.
func groupInfo(c *call) (task, error) {
	name, err := c.readName("group", "GroupName")
	if err != nil {
		return nil, err
	}
	return func() (any, error) {
		g := c.state.Identity(iam.Group, name)
		if g == nil {
			return nil, errNoGroup
		}
		return map[string]any{
			"name": g.Name, "status": status(g), "members": names(c.state.Members(g.Name)),
			"policy": policyNames(c.state, g), "updatedAt": g.Created,
		}, nil
	}, nil
}

func listGroups(c *call) (any, error) { return names(c.state.All(iam.Group)), nil }

func names(list []*iam.Identity) []string {
	all := []string{}
	for _, i := range list {
		all = append(all, i.Name)
	}
	return all
}
