package admin

import (
	"errors"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

// addKey adds an access key to its user.
func (i *importer) addKey(name string, k api.Key) error {
	owner := i.state.AccessKeyOwner(name)
	if reason := i.parentless(k.Parent); reason != "" {
		i.unsupported(api.KeyEntity, name, "%s", reason)
		if owner == nil {
			return nil
		}
		if owner.Name != k.Parent || i.iam.IsRoot(owner.Name) {
			delete(i.Keys, name) // an earlier key with this name is now extra
		}
		return nil
	}
	policy, err := limitOf(&k)
	if err != nil {
		i.unsupported(api.KeyEntity, name, "%v", err)
		delete(i.Keys, name) // a copy from before it got this policy has more rights, and is now extra
		return nil
	}
	wanted := client.AccessKey{ID: name, Secret: k.SecretKey, Inactive: k.Status == api.Off}
	details := iam.AccessKeyDetails{
		Name: k.Name, Description: k.Description, Policy: policy, Expires: expiry(k.Expiration),
	}
	differs, err := i.compareKey(owner, k.Parent, &wanted, details)
	if err != nil {
		return err
	}
	ok, err := i.reconcile(api.KeyEntity, name, differs, func() error {
		if owner != nil { // it may go to another user
			err := i.iam.Directory().Change(i.ctx, iam.User, owner.Name, func(_ *iam.Tx, u *iam.Identity) error {
				return replaceKey(u, k.Parent, &wanted, details)
			})
			if err != nil || owner.Name == k.Parent {
				return err
			}
		}
		return i.iam.AddAccessKey(i.ctx, k.Parent, wanted, details)
	})
	if ok {
		i.result.Added.Keys = append(i.result.Added.Keys, name)
	}
	return err
}

// parentless returns why the access keys of a user cannot be copied, "" if they can.
func (i *importer) parentless(user string) string {
	_, listed := i.Users[user]
	switch {
	case i.users[user]:
		return ""
	case i.iam.IsRoot(user):
		if !listed || i.administers(user) { // MinIO's export does not list its administrator
			return ""
		}
		return "its user " + user + " has the name of the administrator here, but may have fewer rights. " +
			"If this is the administrator of MinIO, give both the same password during the import"
	case listed:
		return "its user " + user + " is missing or different here"
	}
	return "its user " + user +
		" does not exist here. If this is the administrator of MinIO, import from the running server"
}

// administers reports whether the keys of the user who has the name of the administrator here may get all rights.
func (i *importer) administers(user string) bool {
	policies := list(i.UserPolicies[user].Policies)
	if !slices.Contains(policies, "consoleAdmin") || i.Users[user].Status == api.Disabled {
		return false
	}
	for name, g := range i.Groups {
		if !slices.Contains(g.Members, user) {
			continue
		}
		if g.Status == api.Disabled {
			return false
		}
		policies = append(policies, list(i.GroupPolicies[name].Policies)...)
	}
	if slices.ContainsFunc(policies, func(p string) bool { return p != "consoleAdmin" && i.policies[p].denies }) {
		return false
	}
	// MinIO's own administrator is listed with consoleAdmin, but a change of that policy does not limit it.
	hasRootSecret := slices.Contains(i.result.Added.Users, user)
	text, err := exportedPolicy(i.Policies["consoleAdmin"])
	policyUnchanged := err == nil && text == iam.BuiltInPolicy("consoleAdmin").Document()
	return hasRootSecret || policyUnchanged
}

// limitOf returns the policy that limits the rights of a key, "" for none.
func limitOf(k *api.Key) (string, error) {
	switch {
	case !noPolicy(k.SessionPolicy):
		return exportedPolicy(k.SessionPolicy)
	case len(k.SessionPolicy) <= len("null") && k.Claims["sa-policy"] == "embedded-policy":
		// The claim says that the key is limited, but the policy is missing, null or {}.
		return "", errors.New("the export has no policy for it")
	}
	return "", nil
}

// compareKey tells in what an access key is different here. The result is nil if it has no owner.
func (i *importer) compareKey(owner *iam.Identity, parent string, wanted *client.AccessKey,
	details iam.AccessKeyDetails) (map[string]bool, error) {
	if owner == nil {
		return nil, nil
	}
	here := owner.AccessKeyDetails[wanted.ID]
	inactive := owner.AccessKeys[owner.AccessKeyIndex(wanted.ID)].Inactive
	secret, err := secretOf(i.call, wanted.ID)
	return map[string]bool{
		"user": owner.Name != parent, "status": inactive != wanted.Inactive, "name": here.Name != details.Name,
		"description": here.Description != details.Description, "policy": here.Policy != details.Policy,
		"expiry": !here.Expires.Equal(details.Expires), "secret key": secret != wanted.Secret,
	}, err
}

// replaceKey replaces an access key of u, or removes it if it belongs to another user, parent.
func replaceKey(u *iam.Identity, parent string, wanted *client.AccessKey, details iam.AccessKeyDetails) error {
	switch n := u.AccessKeyIndex(wanted.ID); {
	case n < 0:
		return &iam.Error{Message: "it was deleted meanwhile"}
	case u.Name != parent:
		u.AccessKeys = slices.Delete(u.AccessKeys, n, n+1)
	default:
		u.AccessKeys[n].Secret = wanted.Secret
		u.AccessKeys[n].Inactive = wanted.Inactive
		u.AccessKeyDetails[wanted.ID] = details
	}
	return nil
}
