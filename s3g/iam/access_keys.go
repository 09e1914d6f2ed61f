package iam

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
)

// The status of access keys.
const (
	active   = "Active"
	inactive = "Inactive"
)

func shownKey(user string, k client.AccessKey) fields {
	status := active
	if k.Inactive {
		status = inactive
	}
	return fields{{"UserName", user}, {"AccessKeyId", k.ID}, {"Status", status}, {"CreateDate", k.Created}}
}

// shownDetails returns the details that a key has, for the console. AWS's clients skip these elements.
func shownDetails(d AccessKeyDetails) fields {
	return fields{{"Name", d.Name}, {"Description", d.Description}, {"Policy", d.Policy}, {"Expiration", d.Expires}}
}

// createAccessKey gives a user a new access key, and returns it with its secret. The console can add details: a name, a
// policy and an expiry.
func createAccessKey(c *call) (fields, error) {
	// A key of root has all rights, so another caller needs the right to make a user an administrator.
	if c.addsKeyToRootAsOther() {
		c.Form.Set("PolicyArn", AdministratorAccess)
		if err := c.authorize("iam:AttachUserPolicy", c.resource("iam:AttachUserPolicy")); err != nil {
			return nil, err
		}
	}
	details, err := c.requestedDetails()
	if err != nil {
		return nil, err
	}
	key := NewAccessKey()
	// The audit log shows the new key.
	c.AddAuditName("AccessKeyId", key.ID)
	var user string
	err = c.change(User, func(tx *Tx, u *Identity) error {
		if details != (AccessKeyDetails{}) {
			u.AccessKeyDetails[key.ID] = details
		} else if u.countPlainKeys() >= maxKeys { // AWS's limit; MinIO has none for keys with details
			return limitExceeded("AccessKeysPerUser", maxKeys)
		}
		key.Created = tx.Now
		user = u.Name
		u.AccessKeys = append(u.AccessKeys, key)
		return nil
	})
	if err != nil {
		return nil, err
	}
	shown := slices.Concat(shownKey(user, key), shownDetails(details), fields{{"SecretAccessKey", key.Secret}})
	return fields{{"AccessKey", shown}}, nil
}

// addsKeyToRootAsOther reports whether, in secure mode, the request names root but its caller is not root.
func (c *call) addsKeyToRootAsOther() bool {
	name, err := c.nameOf(User)
	if err != nil || !c.IsRoot(name) {
		return false
	}
	return !c.Open && !c.Caller.isRoot()
}

// requestedDetails reads the parameters that the console adds to CreateAccessKey.
func (c *call) requestedDetails() (AccessKeyDetails, error) {
	const maxName = 256    // bytes
	const maxPolicy = 4096 // bytes
	d := AccessKeyDetails{Name: c.Form.Get("Name"), Policy: c.Form.Get("Policy")}
	if len(d.Name) > maxName || len(d.Policy) > maxPolicy {
		return d, invalid("The name of an access key can have %d bytes, and its policy %d.", maxName, maxPolicy)
	}
	if d.Policy != "" {
		if err := authz.CheckIdentity(d.Policy); err != nil {
			return d, invalid("The policy of the access key is not valid: %v", err)
		}
	}
	if text := c.Form.Get("Expiration"); text != "" {
		expires, err := time.Parse(time.RFC3339, text)
		if err != nil || !expires.After(c.now()) {
			return d, invalid("The expiry of an access key must be a time in the future.")
		}
		d.Expires = StorableExpiry(expires)
	}
	return d, nil
}

// StorableExpiry returns the expiry of a key in UTC. West of Greenwich, the end of the year 9999 is in a year that JSON
// cannot express, so it comes some hours earlier.
func StorableExpiry(t time.Time) time.Time {
	latest := time.Date(9999, time.December, 31, 23, 59, 59, 0, time.UTC)
	if t.After(latest) {
		return latest
	}
	return t.UTC()
}

// countPlainKeys counts the user's access keys that use none of MinIO's extensions: a name, a description, a policy or
// an expiry. Only these plain keys count towards AWS's limit on keys per user, because MinIO has no such limit.
func (i *Identity) countPlainKeys() (count int) {
	for _, key := range i.AccessKeys {
		extensions := i.AccessKeyDetails[key.ID]
		if extensions == (AccessKeyDetails{}) {
			count++
		}
	}
	return count
}

// AdministratorAccess is the ARN of the policy that allows everything.
const AdministratorAccess = "arn:aws:iam::aws:policy/AdministratorAccess"

// AddAccessKey adds an access key to a user. The root credentials do not belong to a user. If user
// is the root access key, the new key belongs to a user with the same name and the policy
// AdministratorAccess.
func (s *Service) AddAccessKey(ctx context.Context, user string, k client.AccessKey, details AccessKeyDetails) error {
	return s.dir.Update(ctx, func(tx *Tx) error {
		u, err := s.dir.Find(ctx, tx.State, User, user)
		if s.IsRoot(user) && HasCode(err, "NoSuchEntity") {
			u = s.rootUser()
			err = nil
		}
		if err != nil {
			return err
		}
		u = u.editableCopy()
		userHasKey := u.key(k.ID) != nil || k.ID == user // the name of a user is an access key too
		if userHasKey || s.IsRoot(k.ID) {
			return alreadyExists("Access key", k.ID)
		}
		k.Created = tx.Now
		u.AccessKeys = append(u.AccessKeys, k)
		u.AccessKeyDetails[k.ID] = details
		tx.PutIdentity(u)
		return nil
	})
}

// rootUser returns the user to which additional access keys of root will belong.
func (s *Service) rootUser() *Identity {
	return &Identity{
		Kind: User, Name: s.cfg.RootAccessKey, Path: "/", Attached: []string{AdministratorAccess},
		ID: newID(idPrefixes[User], idLength), Created: s.now().UTC().Truncate(time.Second),
	}
}

// AccessKeyOwner returns the user that has the access key, nil if there is none. The key that is a
// user's own name is not among them.
func (s *State) AccessKeyOwner(accessKey string) *Identity { return s.keys[accessKey] }

const (
	expiresSoon = 7 * 24 * time.Hour
	lasting     = 30 * 24 * time.Hour
)

// ExpiringAccessKey is an access key with an expiry date.
type ExpiringAccessKey struct {
	ID, User string
	Expires  time.Time
}

// ExpiringAccessKeys returns the active access keys that expire within a week, or have expired in the
// last week, sorted by expiry. It omits keys that were created for less than 30 days, because these
// are meant to expire.
func (s *State) ExpiringAccessKeys(now time.Time) []ExpiringAccessKey {
	var all []ExpiringAccessKey
	for _, u := range s.identities {
		for _, k := range u.AccessKeys {
			end := u.AccessKeyDetails[k.ID].Expires
			active := !k.Inactive && !u.Disabled
			if !active || end.IsZero() {
				continue
			}
			nearExpiry := end.Sub(now).Abs() < expiresSoon
			longLived := end.Sub(k.Created) >= lasting
			if nearExpiry && longLived {
				all = append(all, ExpiringAccessKey{k.ID, u.Name, end})
			}
		}
	}
	slices.SortFunc(all, func(a, b ExpiringAccessKey) int {
		return cmp.Or(a.Expires.Compare(b.Expires), cmp.Compare(a.ID, b.ID))
	})
	return all
}

// NewAccessKey returns a key with a random id and secret, in the form of AWS.
func NewAccessKey() client.AccessKey {
	return client.AccessKey{ID: newID("AKIA", keyLength), Secret: newSecret()}
}

// nameKey returns the access key that is the user's own name, if the user has one. Its id here is
// derived from the name, because AWS's clients refuse ids of fewer than 16 characters.
func (c *call) nameKey(user *Identity) (client.AccessKey, bool, error) {
	u, err := c.dir.store.GetUser(c.ctx, client.UserQuery{Name: user.Name})
	if err != nil && !errors.Is(err, ozerr.UserNotFound) {
		return client.AccessKey{}, false, err
	}
	return client.AccessKey{
		ID: derivedID("AKIA", user.Name, keyLength), Created: cmp.Or(u.Created, user.Created), Inactive: user.Disabled,
	}, u.HasSecret || c.IsRoot(user.Name), nil
}

// listAccessKeys lists the access keys of u. The user's name can be an access key too, which u.AccessKeys does not
// contain.
func listAccessKeys(c *call, u *Identity) (fields, error) {
	keys := list{}
	nameKey, hasNameKey, err := c.nameKey(u)
	if err != nil {
		return nil, err
	}
	if hasNameKey {
		keys = append(keys, shownKey(u.Name, nameKey))
	}
	for _, k := range u.AccessKeys {
		k.Inactive = k.Inactive || u.Disabled
		keys = append(keys, append(shownKey(u.Name, k), shownDetails(u.AccessKeyDetails[k.ID])...))
	}
	return c.page("AccessKeyMetadata", keys)
}

// changeKey calls f with the keys of the user and the index of the one in the request.
func (c *call) changeKey(f func(u *Identity, n int) error) error {
	id := c.Form.Get("AccessKeyId")
	return c.change(User, func(_ *Tx, u *Identity) error {
		n := u.AccessKeyIndex(id)
		if n < 0 {
			return noSuchEntity("Access Key", id)
		}
		return f(u, n)
	})
}

func updateAccessKey(c *call) (fields, error) {
	status := c.Form.Get("Status")
	if status != active && status != inactive {
		return nil, invalid("Status must be Active or Inactive.")
	}
	return nil, c.changeKey(func(u *Identity, n int) error {
		u.AccessKeys[n].Inactive = status == inactive
		return u.CheckActivation(&u.AccessKeys[n])
	})
}

// CheckActivation refuses to activate an access key of a disabled user, because the key would not work anyway. key
// already has the status that the request asks for.
func (i *Identity) CheckActivation(key *client.AccessKey) error {
	if key.Inactive || !i.Disabled {
		return nil
	}
	if i.OfRoot {
		// This user holds the additional access keys of root. It is disabled automatically when root is renamed.
		return invalid("The access key belongs to %s, which is no longer the name of root. Create a new key.", i.Name)
	}
	return invalid("The access key belongs to the disabled user %s. Enable that user first.", i.Name)
}

func deleteAccessKey(c *call, u *Identity) (fields, error) {
	nameKey, hasNameKey, err := c.nameKey(u)
	if err != nil {
		return nil, err
	}
	// The key that is the user's own name is not in the document: om keeps its secret in the row of the user.
	if hasNameKey && c.Form.Get("AccessKeyId") == nameKey.ID {
		return nil, c.dir.changeUserRow(c.ctx, func() error { return c.dir.store.RevokeSecret(c.ctx, u.Name) })
	}
	return nil, c.changeKey(func(u *Identity, n int) error {
		u.AccessKeys = slices.Delete(u.AccessKeys, n, n+1)
		return nil
	})
}
