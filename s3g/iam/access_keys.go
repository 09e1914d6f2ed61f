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

// keepExpiredUpTo is the number of keys up to which a user keeps the expired ones, whose expiry can be extended.
const keepExpiredUpTo = 10

// addKey adds a new access key. A user with many keys loses the expired ones, so that a CI can go on making a key for
// each job.
func (i *Identity) addKey(key client.AccessKey) {
	if len(i.AccessKeys) >= keepExpiredUpTo {
		i.AccessKeys = slices.DeleteFunc(i.AccessKeys, func(old client.AccessKey) bool {
			return i.AccessKeyDetails[old.ID].expired(key.Created)
		})
	}
	i.AccessKeys = append(i.AccessKeys, key)
}

// createAccessKey gives a user a new access key, and returns it with its secret. The console can add details: a name, a
// policy and an expiry.
func createAccessKey(c *call) (fields, error) {
	details, err := c.requestedDetails()
	if err != nil {
		return nil, err
	}
	key := NewAccessKey()
	// The audit log shows the new key.
	c.AddAuditName("AccessKeyId", key.ID)
	var user string
	err = c.change(User, func(tx *Tx, u *Identity) error {
		// A key with details corresponds to a MinIO access key, of which a user may have any number. A plain key
		// corresponds to an AWS key, and counts towards AWS's limit.
		if details != (AccessKeyDetails{}) {
			u.AccessKeyDetails[key.ID] = details
		} else if u.countPlainKeys() >= maxKeys {
			return limitExceeded("AccessKeysPerUser", maxKeys)
		}
		key.Created = tx.Now
		user = u.Name
		u.addKey(key)
		return nil
	})
	if err != nil {
		return nil, err
	}
	shown := slices.Concat(shownKey(user, key), shownDetails(details), fields{{"SecretAccessKey", key.Secret}})
	return fields{{"AccessKey", shown}}, nil
}

// namesRootUser reports whether the user that the request is about is root.
func (c *call) namesRootUser() bool {
	name, err := c.nameOf(User)
	return err == nil && c.IsRoot(name)
}

// authorizeKeyForRoot checks that the caller may create an access key for root. Such a key has all rights, so the
// caller needs the same permission as for attaching the policy AdministratorAccess to a user.
func (c *call) authorizeKeyForRoot() error {
	if c.Open || c.Caller.isRoot() { // in open mode, no permissions are enforced
		return nil
	}
	// The caller may be allowed to attach only certain policies. Such a condition tests the parameter PolicyArn, so set
	// it as a real AttachUserPolicy request would.
	c.Form.Set("PolicyArn", AdministratorAccess)
	return c.authorize("iam:AttachUserPolicy", c.resource("iam:AttachUserPolicy"))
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

// AddAccessKey adds an access key to the named user, who may be root.
func (s *Service) AddAccessKey(ctx context.Context, userName string, key client.AccessKey,
	details AccessKeyDetails) error {
	return s.dir.Update(ctx, func(tx *Tx) error {
		user, err := s.dir.Find(ctx, tx.State, User, userName)
		if s.IsRoot(userName) && HasCode(err, "NoSuchEntity") {
			// So far, root exists only in the gateway's settings. Create an administrator with its name to hold the
			// key.
			user = s.rootUser()
		} else if err != nil {
			return err
		}
		user = user.editableCopy()

		// The names of the user and of root serve as access keys too, so the new key must differ from both.
		clashesWithName := key.ID == userName || s.IsRoot(key.ID)
		if user.key(key.ID) != nil || clashesWithName {
			return alreadyExists("Access key", key.ID)
		}

		key.Created = tx.Now
		user.addKey(key)
		user.AccessKeyDetails[key.ID] = details
		tx.PutIdentity(user)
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

// passwordAsAccessKey describes a user's name and password, which can sign requests too, as an access key for the
// responses of the IAM API. exists is false for a user without a password.
func (c *call) passwordAsAccessKey(user *Identity) (key client.AccessKey, exists bool, err error) {
	// Passwords are in om's table of users, except for root's, which is in the gateway's settings.
	omUser, err := c.dir.store.GetUser(c.ctx, client.UserQuery{Name: user.Name})
	if err != nil && !errors.Is(err, ozerr.UserNotFound) {
		return client.AccessKey{}, false, err
	}
	hasPassword := omUser.HasSecret || c.IsRoot(user.Name)

	// AWS's clients refuse key ids of fewer than 16 characters, so responses show a longer alias instead of the name.
	alias := derivedID("AKIA", user.Name, keyLength)
	key = client.AccessKey{ID: alias, Created: cmp.Or(omUser.Created, user.Created), Inactive: user.Disabled}
	return key, hasPassword, nil
}

// listAccessKeys handles ListAccessKeys. All keys of a disabled user are shown as inactive.
func listAccessKeys(c *call, user *Identity) (fields, error) {
	keys := list{}

	// Some users can also sign requests with their name and password. That pair is listed as the first key.
	passwordKey, hasPassword, err := c.passwordAsAccessKey(user) // already inactive if the user is disabled
	if err != nil {
		return nil, err
	}
	if hasPassword {
		keys = append(keys, shownKey(user.Name, passwordKey))
	}

	for _, key := range user.AccessKeys {
		key.Inactive = key.Inactive || user.Disabled
		details := shownDetails(user.AccessKeyDetails[key.ID])
		keys = append(keys, append(shownKey(user.Name, key), details...))
	}
	return c.page("AccessKeyMetadata", keys, "AccessKeyId")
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

// updateAccessKey activates or deactivates the access key that the request names.
func updateAccessKey(c *call) (fields, error) {
	status := c.Form.Get("Status")
	if status != active && status != inactive {
		return nil, invalid("Status must be Active or Inactive.")
	}
	return nil, c.changeKey(func(user *Identity, keyIndex int) error {
		user.AccessKeys[keyIndex].Inactive = status == inactive
		// If this leaves a disabled user with an active key, the error discards the change.
		return user.CheckActivation(&user.AccessKeys[keyIndex])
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

// deleteAccessKey deletes the user's access key that the parameter AccessKeyId names.
func deleteAccessKey(c *call, user *Identity) (fields, error) {
	// A user can also sign with its name and password. The API shows that pair as one more access key.
	passwordKey, hasPassword, err := c.passwordAsAccessKey(user)
	if err != nil {
		return nil, err
	}

	// Deleting that key means revoking the password, which is in om's table of users.
	if hasPassword && c.Form.Get("AccessKeyId") == passwordKey.ID {
		return nil, c.dir.changePassword(c.ctx, func() error { return c.dir.store.RevokeSecret(c.ctx, user.Name) })
	}

	// All other keys are in the user's IAM record, where changeKey looks AccessKeyId up.
	return nil, c.changeKey(func(edited *Identity, keyIndex int) error {
		edited.AccessKeys = slices.Delete(edited.AccessKeys, keyIndex, keyIndex+1)
		return nil
	})
}
