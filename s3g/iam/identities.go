package iam

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"net/http"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// This file contains what users, groups and roles have in common.

// nameOf returns the request's parameter UserName, GroupName or RoleName, depending on kind. For some operations
// (aboutCaller), UserName is optional, and defaults to the caller.
func (c *call) nameOf(kind Kind) (string, error) {
	name := c.Form.Get(kind.parameter())
	omitsUser := name == "" && kind == User
	defaultsToCaller := c.Caller != nil && aboutCaller("iam:"+c.Form.Get("Action"))
	if omitsUser && defaultsToCaller {
		name = c.Caller.User
		if c.Caller.isRoot() {
			name = c.cfg.RootAccessKey
		}
	}
	if name == "" {
		return "", invalid("Must specify %s.", lowerFirst(kind.parameter()))
	}
	return name, nil
}

// identity returns the user, group or role that the request names.
func (c *call) identity(s *State, kind Kind) (*Identity, error) {
	name, err := c.nameOf(kind)
	if err != nil {
		return nil, err
	}
	return c.find(s, kind, name)
}

// find returns the user, group or role with the given name. Unlike Directory.Find, it also returns an identity for
// users who can sign requests without being stored anywhere.
func (c *call) find(state *State, kind Kind, name string) (*Identity, error) {
	found, err := c.dir.Find(c.ctx, state, kind, name)
	if kind == User && HasCode(err, "NoSuchEntity") {
		// Root comes from the gateway's settings.
		if c.IsRoot(name) {
			return c.rootUser(), nil
		}
		// With security turned off (open mode), callers can use any name that they like.
		isCaller := c.Caller != nil && name == c.Caller.User
		if c.Open && isCaller {
			return PlainUser(client.User{Name: name}), nil
		}
	}
	return found, err
}

// Find returns the user, group or role with the given name, or NoSuchEntity if there is none.
func (d *Directory) Find(ctx context.Context, state *State, kind Kind, name string) (*Identity, error) {
	if stored := state.Identity(kind, name); stored != nil {
		return stored, nil
	}
	if kind == User {
		// The command "ozone s3" creates users directly in om. They are missing from state until IAM changes them.
		return d.findUserInOM(ctx, name)
	}
	return nil, noSuchEntity(string(kind), name)
}

// findUserInOM looks a name up in om's table of users. It returns an identity without policies, or NoSuchEntity.
func (d *Directory) findUserInOM(ctx context.Context, name string) (*Identity, error) {
	user, err := d.store.GetUser(ctx, client.UserQuery{Name: name})
	if errors.Is(err, ozerr.UserNotFound) {
		return nil, noSuchEntity("user", name)
	}
	if err != nil {
		return nil, err
	}
	return PlainUser(user), nil
}

// withIdentity returns an operation on the user, group or role that the request names.
func withIdentity(kind Kind, f func(c *call, i *Identity) (fields, error)) operation {
	return func(c *call) (fields, error) {
		i, err := c.identity(c.state, kind)
		if err != nil {
			return nil, err
		}
		return f(c, i)
	}
}

// changes returns the operation that calls f with a copy of the user, group or role that the request
// names, and stores it.
func changes(kind Kind, f func(c *call, tx *Tx, i *Identity) error) operation {
	return func(c *call) (fields, error) {
		return nil, c.change(kind, func(tx *Tx, i *Identity) error { return f(c, tx, i) })
	}
}

// change looks up the user, group or role that the request names, lets f edit it, and stores the result, all in one
// transaction.
func (c *call) change(kind Kind, f func(tx *Tx, i *Identity) error) error {
	name, err := c.nameOf(kind)
	if err != nil {
		return err
	}
	return c.dir.Update(c.ctx, func(tx *Tx) error {
		i, err := c.find(tx.State, kind, name)
		if err != nil {
			return err
		}
		return tx.change(i, f)
	})
}

// Change calls f with a copy of a user, group or role, and stores it.
func (d *Directory) Change(ctx context.Context, kind Kind, name string, f func(tx *Tx, i *Identity) error) error {
	return d.Update(ctx, func(tx *Tx) error {
		i, err := d.Find(ctx, tx.State, kind, name)
		if err != nil {
			return err
		}
		return tx.change(i, f)
	})
}

func (tx *Tx) change(i *Identity, f func(tx *Tx, i *Identity) error) error {
	i = i.editableCopy()
	if err := f(tx, i); err != nil {
		return err
	}
	tx.PutIdentity(i)
	return nil
}

// checkSlash refuses a new name with a slash, as AWS does. It would look like a path in an ARN. In a policy for
// home/${aws:username}/*, the user ann/private would have a part of what belongs to ann.
func checkSlash(name string) error {
	if strings.Contains(name, "/") {
		return invalid("The name %s has a slash.", name)
	}
	return nil
}

// create stores a new user, group or role. Its name must be unused; "Ann" and "ann" count as the same name.
func (tx *Tx) create(i *Identity) error {
	if err := checkSlash(i.Name); err != nil {
		return err
	}
	n := 0
	for _, other := range tx.identities {
		if other.Kind != i.Kind {
			continue
		}
		n++
		if n >= maxEntities {
			return limitExceeded(string(i.Kind)+"sPerAccount", maxEntities)
		}
		if strings.EqualFold(other.Name, i.Name) {
			return alreadyExists(string(i.Kind), i.Name)
		}
	}
	// The name of a user can serve as an access key, so it must differ from all keys.
	if i.Kind == User && tx.keys[i.Name] != nil {
		return alreadyExists("Access key", i.Name)
	}
	if i.Boundary != "" && tx.Policy(i.Boundary) == nil {
		return noSuchPolicy(i.Boundary)
	}
	i.ID = newID(idPrefixes[i.Kind], idLength)
	i.Created = tx.Now
	tx.PutIdentity(i)
	return nil
}

// newIdentity returns a new identity with the properties that all Create operations set.
func (c *call) newIdentity(kind Kind, maxNameLength int) (*Identity, error) {
	name, err := c.name(kind.parameter(), maxNameLength)
	if err != nil {
		return nil, err
	}
	path, err := c.path("Path")
	if err != nil {
		return nil, err
	}
	i := &Identity{Kind: kind, Name: name, Path: path, Tags: c.tags(), Boundary: c.Form.Get("PermissionsBoundary")}
	return i, checkTags(i.Tags)
}

// The values of the parameter complete of the methods that return the fields of a response.
const (
	inFull   = true
	asListed = false
)

// responseFields returns the fields of a user, group or role for a response. complete adds the fields that
// lists do not have.
func (i *Identity) responseFields(complete bool) fields {
	title := i.Kind.title()
	f := fields{
		{"Path", i.Path}, {title + "Name", i.Name}, {title + "Id", i.ID}, {"Arn", i.ARN()}, {"CreateDate", i.Created},
	}
	if i.Kind == Role {
		f = append(f, fields{
			{"AssumeRolePolicyDocument", encoded(i.Trust)}, {"Description", i.Description},
			{"MaxSessionDuration", i.MaxSession},
		}...)
	}
	if !complete {
		return f
	}
	if i.Boundary != "" {
		boundary := fields{{"PermissionsBoundaryType", "Policy"}, {"PermissionsBoundaryArn", i.Boundary}}
		f = append(f, field{"PermissionsBoundary", boundary})
	}
	if len(i.Tags) > 0 {
		f = append(f, field{"Tags", tagList(i.Tags)})
	}
	return f
}

// listIdentities returns the operation that lists the users, groups or roles.
func listIdentities(kind Kind) operation {
	return func(c *call) (fields, error) {
		var failure error
		show := func(identity *Identity) fields {
			if !strings.HasPrefix(identity.Path, c.Form.Get("PathPrefix")) {
				return nil
			}
			item, err := c.responseFields(identity, asListed)
			failure = cmp.Or(failure, err)
			return item
		}
		if kind != User {
			page, err := pageOfSorted(c, kind.title()+"s", c.state.All(kind), sortKey, show)
			return page, cmp.Or(err, failure)
		}

		page, err := c.pageOf("Users", func(after string) iter.Seq2[string, fields] {
			return func(yield func(string, fields) bool) {
				err := c.dir.visitUsers(c.ctx, c.state, after, func(user *Identity) bool {
					item := show(user)
					return item == nil || yield(user.Name, item)
				})
				failure = cmp.Or(failure, err)
			}
		})
		return page, cmp.Or(err, failure)
	}
}

// updateIdentity returns the operation that renames a user or a group, or changes its path.
func updateIdentity(kind Kind) operation {
	return func(c *call) (fields, error) {
		return nil, c.dir.Update(c.ctx, func(tx *Tx) error {
			old, err := c.identity(tx.State, kind)
			if err != nil {
				return err
			}
			updated := old.editableCopy()
			if err := c.readNewName(updated); err != nil {
				return err
			}

			// The request was authorized for the old ARN before it got here. It needs the new ARN too.
			if err := c.authorize(c.Action, updated.ARN()); err != nil {
				return err
			}
			if updated.Name == old.Name {
				tx.PutIdentity(updated)
				return nil
			}

			// rename detects clashes within IAM. But users, unlike groups, can also exist in om alone.
			if kind == User {
				if err := c.dir.checkNameUnused(c.ctx, updated.Name); err != nil {
					return err
				}
			}
			return tx.rename(old, updated)
		})
	}
}

// readNewName applies the parameters NewPath and NewUserName or NewGroupName to a user or a group. Each is optional.
func (c *call) readNewName(target *Identity) (err error) {
	if c.Form.Get("NewPath") != "" {
		if target.Path, err = c.path("NewPath"); err != nil {
			return err
		}
	}

	parameter := "New" + target.Kind.parameter()
	newName := c.Form.Get(parameter)
	if newName == "" || newName == target.Name {
		return nil
	}
	// The user with root's name holds root's additional access keys, which have the rights of an administrator.
	involvesRoot := c.IsRoot(target.Name) || c.IsRoot(newName)
	if target.Kind == User && involvesRoot {
		return fail(http.StatusBadRequest, "InvalidInput",
			"The user of the root credentials cannot be renamed, and no other user can get its name.")
	}

	maxLength := maxUserName
	if target.Kind == Group {
		maxLength = maxGroupName
	}
	target.Name, err = c.name(parameter, maxLength)
	return err
}

// rename replaces the identity old with renamed, unless the new name is taken. For a group, it also updates the
// users in the group.
func (tx *Tx) rename(old, renamed *Identity) error {
	// Owner is set only for users from the command "ozone s3", whose buckets record the user's name as their owner.
	if old.Owner != "" {
		return fail(http.StatusBadRequest, "InvalidInput",
			"The user %s owns its buckets by name and cannot be renamed.", old.Name)
	}
	// The name of a user can serve as an access key, so it must differ from all keys.
	if renamed.Kind == User && tx.keys[renamed.Name] != nil {
		return alreadyExists("Access key", renamed.Name)
	}
	for _, other := range tx.identities {
		hasNewName := other.Kind == renamed.Kind && strings.EqualFold(other.Name, renamed.Name)
		if hasNewName && other != old {
			return alreadyExists(string(renamed.Kind), renamed.Name)
		}

		// If other is a user in the renamed group, its list of groups still has the old name.
		if n := slices.Index(other.Groups, old.Name); renamed.Kind == Group && n >= 0 {
			user := other.editableCopy()
			user.Groups[n] = renamed.Name
			tx.PutIdentity(user)
		}
	}
	tx.delete(string(old.Kind) + "/" + old.Name)
	tx.PutIdentity(renamed)
	return nil
}

// deleteIdentity returns the operation that deletes a user, group or role.
func deleteIdentity(kind Kind) operation {
	return func(c *call) (fields, error) {
		name, err := c.nameOf(kind)
		if err != nil {
			return nil, err
		}
		return nil, c.dir.Update(c.ctx, func(tx *Tx) error {
			target, err := c.dir.Find(c.ctx, tx.State, kind, name)
			if err != nil {
				return err
			}
			tx.delete(string(kind) + "/" + name)
			return tx.checkDeletable(target)
		})
	}
}

// checkDeletable refuses the deletion of an identity that still has access keys, policies or group memberships.
func (s *State) checkDeletable(target *Identity) error {
	switch {
	case len(target.AccessKeys) > 0:
		return deleteConflict("must delete access keys first.")
	case len(target.Attached) > 0:
		return deleteConflict("must detach all policies first.")
	case len(target.Inline) > 0:
		return deleteConflict("must delete policies first.")
	case len(target.Groups) > 0, target.Kind == Group && len(s.Members(target.Name)) > 0:
		return deleteConflict("must remove users from group first.")
	}
	return nil
}
