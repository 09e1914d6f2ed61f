package admin

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/client"
	"github.com/mini-ozone/mini-ozone/internal/minio/api"
	"github.com/mini-ozone/mini-ozone/internal/minio/policy"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

const otherSecret = "it has another secret key here, which stays as it is"

// addUser adds a user, whose access key is its name. If a policy that denies something could not be copied, the
// user is disabled.
func (i *importer) addUser(name string, u api.User) error {
	failures := &i.result.Failed.Users
	wanted := iam.Identity{Kind: iam.User, Name: name, Disabled: u.Status == api.Disabled}
	arns, lost := i.usable(i.UserPolicies[name])
	groups, more := i.groupsOf(name)
	wanted.Attached, wanted.Groups = arns, groups
	if lost = append(lost, more...); len(lost) > 0 && !wanted.Disabled {
		wanted.Disabled = true
		failed(failures, name, "it is disabled here, because the %s could not be copied",
			strings.Join(lost, " and the "))
	}
	if !i.iam.IsRoot(name) {
		same, err := i.putUser(&wanted)
		if err != nil {
			return refused(failures, name, err)
		}
		if i.users[name] = same; !same {
			failed(failures, name, differs)
			return nil
		}
	}
	now, err := secretOf(i.call, name)
	if err == nil && now != u.SecretKey {
		if (now != "" && !i.overwrite) || i.iam.IsRoot(name) {
			failed(failures, name, otherSecret)
			return nil
		}
		err = i.iam.Directory().SetSecret(i.ctx, name, u.SecretKey)
	}
	if err != nil {
		return refused(failures, name, err)
	}
	i.result.Added.Users = append(i.result.Added.Users, name)
	return nil
}

// putUser creates a user. It reports whether the user has the wanted rights: one that exists keeps its own.
func (i *importer) putUser(wanted *iam.Identity) (bool, error) {
	s, err := i.state()
	if err != nil {
		return false, err
	}
	old, err := i.iam.Directory().Find(i.ctx, s, iam.User, wanted.Name)
	switch {
	case iam.HasCode(err, "NoSuchEntity"):
		_, err = i.iam.Directory().CreateUser(i.ctx, *wanted)
		return err == nil, err
	case err != nil, sameRights(old, wanted):
		return err == nil, err
	case i.overwrite:
		err = i.replace(wanted)
		return err == nil, err
	}
	return false, nil
}

// addKey adds an access key to its user.
func (i *importer) addKey(name string, k api.Key) error {
	failures := &i.result.Failed.Keys
	if reason := i.parentless(k.Parent); reason != "" {
		failed(failures, name, "%s", reason)
		return nil
	}
	policy, err := limitOf(&k)
	if err != nil {
		failed(failures, name, "%v", err)
		return nil
	}
	wanted := client.AccessKey{ID: name, Secret: k.SecretKey, Inactive: k.Status == api.Off}
	details := iam.AccessKeyDetails{
		Name: k.Name, Description: k.Description, Policy: policy, Expires: expiry(k.Expiration),
	}
	s, err := i.state()
	if err != nil {
		return err
	}
	switch owner := s.AccessKeyOwner(name); {
	case owner == nil:
		err = i.iam.AddAccessKey(i.ctx, k.Parent, wanted, details)
	case owner.Name != k.Parent:
		err = &iam.Error{Message: "it belongs to the user " + owner.Name + " here"}
	default:
		err = i.updateKey(owner, &wanted, details)
	}
	if err != nil {
		return refused(failures, name, err)
	}
	i.result.Added.Keys = append(i.result.Added.Keys, name)
	return nil
}

// parentless returns why the access keys of a user cannot be copied, "" if they can.
func (i *importer) parentless(user string) string {
	_, listed := i.Users[user]
	switch administers := slices.Contains(list(i.UserPolicies[user].Policies), "consoleAdmin"); {
	case i.users[user], i.iam.IsRoot(user) && (administers || !listed):
		return ""
	case listed:
		return "its user " + user + " has other rights here"
	}
	return "its user " + user +
		" does not exist here. If this is the administrator of MinIO, import from the running server"
}

// limitOf returns the policy that limits the rights of a key, "" for none.
func limitOf(k *api.Key) (string, error) {
	var p struct {
		Version   string
		Statement []json.RawMessage
	}
	none := len(k.SessionPolicy) == 0 || string(k.SessionPolicy) == "null"
	if err := json.Unmarshal(k.SessionPolicy, &p); err != nil && !none {
		return "", err
	}
	switch {
	case p.Version != "" || len(p.Statement) > 0:
		text, _, err := policy.Translate(k.SessionPolicy)
		return text, err
	case none && k.Claims["sa-policy"] == "embedded-policy":
		return "", errors.New("the export has no policy for it")
	}
	return "", nil
}

// updateKey replaces an access key that is different here, or fails.
func (i *importer) updateKey(owner *iam.Identity, wanted *client.AccessKey, details iam.AccessKeyDetails) error {
	n := owner.AccessKeyIndex(wanted.ID)
	here := owner.AccessKeyDetails[wanted.ID]
	same := owner.AccessKeys[n].Inactive == wanted.Inactive && here.Name == details.Name &&
		here.Description == details.Description &&
		here.Policy == details.Policy && here.Expires.Equal(details.Expires)
	if same && !wanted.Inactive { // an inactive key has no secret that could be compared
		secret, err := secretOf(i.call, wanted.ID)
		if err != nil {
			return err
		}
		same = secret == wanted.Secret
	}
	if same {
		return nil
	}
	if !i.overwrite {
		return &iam.Error{Message: differs}
	}
	return i.iam.Directory().Change(i.ctx, iam.User, owner.Name, func(_ *iam.Tx, u *iam.Identity) error {
		if n := u.AccessKeyIndex(wanted.ID); n >= 0 {
			u.AccessKeys[n].Secret, u.AccessKeys[n].Inactive = wanted.Secret, wanted.Inactive
			u.AccessKeyDetails[wanted.ID] = details
		}
		return nil
	})
}
