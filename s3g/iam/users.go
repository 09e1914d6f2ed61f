package iam

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// AWS's limits.
const (
	maxUserName  = 64
	maxGroupName = 128
	maxKeys      = 2
	maxGroups    = 10
	maxTags      = 50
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

// checkNameUnused returns an error if a user with this name exists. It asks om rather than IAM's state, because a user
// that was created with the command "ozone s3" may exist only in om's table of users.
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

// SetSecret sets the secret with which an existing user signs requests when it uses its own name as the access key.
func (d *Directory) SetSecret(ctx context.Context, name, secret string) error {
	sender := senderIn(ctx)
	return d.changePassword(ctx, func() error {
		// These credentials have no expiry and no policy. A caller whose access key has such limits could escape them
		// by setting the secret of its own user.
		if sender.Caller.User == name && sender.Caller.accessKey.hasLimits() {
			return beyondAccessKey()
		}
		sender.noteSecret(name, secret)
		// ChangeSecret never creates a missing user. That matters, because a user that is created outside IAM may
		// create buckets without any policy.
		return d.store.ChangeSecret(ctx, name, secret)
	})
}

// SetFirstSecret gives a user that the request has just created its secret. If another request has set a secret or
// removed the user meanwhile, that request counts as the later one, and its result stays.
func (d *Directory) SetFirstSecret(ctx context.Context, name, secret string) error {
	err := d.changePassword(ctx, func() error { return d.store.SetFirstSecret(ctx, name, secret) })
	if errors.Is(err, ozerr.SecretAlreadyShown) || errors.Is(err, ozerr.UserNotFound) {
		return nil
	}
	return err
}

// changePassword is Update for a change of om's table of users. om does not check the version of IAM for such a change,
// so the change can overtake a revocation at another gateway by one commit, see docs/limits.md.
func (d *Directory) changePassword(ctx context.Context, change func() error) error {
	return d.Update(ctx, func(*Tx) error {
		defer d.dropCachedCredentials() // even if change fails, om may have stored it
		return change()
	})
}

// DeleteUser deletes a user with everything that belongs to it, such as keys and inline policies.
func (d *Directory) DeleteUser(ctx context.Context, name string) error {
	return d.Update(ctx, func(tx *Tx) error {
		_, err := d.Find(ctx, tx.State, User, name)
		tx.delete(string(User) + "/" + name)
		return err
	})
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
	return fields{{"User", u.responseFields(inFull)}}, nil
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
	return fields{{"User", u.responseFields(inFull)}}, nil
}

// Users returns all users.
func (d *Directory) Users(ctx context.Context) (users []*Identity, _ error) {
	state, err := d.State(ctx, anyVersion)
	if err != nil {
		return nil, err
	}
	err = d.visitUsers(ctx, state, "", func(user *Identity) bool {
		users = append(users, user)
		return true
	})
	return users, err
}

// visitUsers calls visit for the users whose names follow after, until visit returns false. It goes through om's table,
// because users that were created with the command "ozone s3" may exist only there.
func (d *Directory) visitUsers(ctx context.Context, state *State, after string, visit func(*Identity) bool) error {
	const anyPrefix = ""
	const pageSize = 128
	for {
		page, hasMore, err := d.store.ListUsers(ctx, anyPrefix, after, pageSize)
		if err != nil {
			return err
		}
		for _, stored := range page {
			user := state.Identity(User, stored.Name)
			if user == nil {
				user = PlainUser(stored)
			}
			if !visit(user) {
				return nil
			}
			after = stored.Name
		}
		if !hasMore {
			return nil
		}
	}
}

// PlainUser makes up an IAM identity for a user that exists only in om's table of users, such as one that was created
// with the command "ozone s3". "AIDA" is the prefix of user ids on AWS.
func PlainUser(u client.User) *Identity {
	return &Identity{
		Kind: User, Name: u.Name, Path: "/", ID: derivedID("AIDA", u.Name, idLength), Owner: u.Name,
		Created: u.Created.UTC().Truncate(time.Second),
	}
}
