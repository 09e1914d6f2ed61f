package iam

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// AWS's limits.
const (
	maxUserName   = 64
	maxGroupName  = 128
	maxKeys       = 2
	maxGroups     = 10
	maxTags       = 50
	maxUsersShown = 10_000 // users without a document are added to a list up to this length
)

// CreateUser creates a user without permissions. The error is an *Error with EntityAlreadyExists
// if there is a user with that name.
func (d *Directory) CreateUser(ctx context.Context, u Identity) (*Identity, error) {
	u.Kind = User
	u.Path = cmp.Or(u.Path, "/")
	if err := d.checkNameUnused(ctx, u.Name); err != nil {
		return nil, err
	}
	return &u, d.Update(ctx, func(tx *Tx) error { return tx.create(&u) })
}

// checkNameUnused returns an error if there is a user with that name, including users without a document.
func (d *Directory) checkNameUnused(ctx context.Context, name string) error {
	_, err := d.store.GetUser(ctx, client.UserQuery{Name: name})
	if err == nil {
		return alreadyExists("User", name)
	}
	if !errors.Is(err, ozerr.UserNotFound) {
		return err
	}
	return nil
}

// SetSecret sets the secret of the access key that is the user's name. The user must exist: a new one would be one of
// "ozone s3", with rights to buckets.
func (d *Directory) SetSecret(ctx context.Context, name, secret string) error {
	// That key has no limits, so the holder of a limited key of the same user must not learn its secret.
	caller := callerIn(ctx)
	hasLimitedKey := !caller.accessKey.limitsKeptBy(AccessKeyDetails{})
	if caller.User == name && hasLimitedKey {
		return beyondAccessKey()
	}
	return d.changeUserRow(ctx, func() error { return d.store.ChangeSecret(ctx, name, secret) })
}

// DeleteUser deletes a user with everything that belongs to it, such as keys and inline policies.
func (d *Directory) DeleteUser(ctx context.Context, name string) error {
	if err := d.changeUserRow(ctx, func() error { return d.store.DeleteUser(ctx, name) }); err != nil {
		return err
	}
	_, err := d.newest(ctx)
	return err
}

func createUser(c *call) (fields, error) {
	i, err := c.newIdentity(User, maxUserName)
	if err != nil {
		return nil, err
	}
	if c.IsRoot(i.Name) {
		return nil, alreadyExists("User", i.Name)
	}
	u, err := c.dir.CreateUser(c.ctx, *i)
	if err != nil {
		return nil, err
	}
	return fields{{"User", u.shown(inFull)}}, nil
}

// getUser returns the user that the request names, or else the caller.
func getUser(c *call) (fields, error) {
	byRoot := c.Caller != nil && c.Caller.isRoot()
	// Root is not a stored user and has no date of creation, so the time when the state was read stands in for it.
	if byRoot && c.Form.Get("UserName") == "" {
		shown := fields{{"Path", "/"}, {"UserId", c.Caller.ID}, {"Arn", c.Caller.ARN}, {"CreateDate", c.state.readAt}}
		return fields{{"User", shown}}, nil
	}
	u, err := c.identity(c.state, User)
	if err != nil {
		return nil, err
	}
	return fields{{"User", u.shown(inFull)}}, nil
}

// Users returns all users by name, including those without a document.
func (d *Directory) Users(ctx context.Context) ([]*Identity, error) {
	s, err := d.State(ctx, anyVersion)
	if err != nil {
		return nil, err
	}
	users := s.All(User)
	after := ""
	more := true
	for more && len(users) < maxUsersShown {
		var page []client.User
		if page, more, err = d.store.ListUsers(ctx, "", after, 1000); err != nil {
			return nil, err
		}
		for _, u := range page {
			after = u.Name
			if s.Identity(User, u.Name) == nil {
				users = append(users, PlainUser(u))
			}
		}
	}
	slices.SortFunc(users, byName)
	return users, nil
}

// PlainUser returns the identity of a user without a document.
func PlainUser(u client.User) *Identity {
	return &Identity{
		Kind: User, Name: u.Name, Path: "/", ID: derivedID("AIDA", u.Name, idLength), Owner: u.Name,
		Created: u.Created.UTC().Truncate(time.Second),
	}
}
