package admin

import (
	"errors"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

// addKey imports an access key for its user, k.Parent. If the key cannot be imported, the store may still have an older
// key with its name and the wrong rights. Such a key is reported as extra.
func (i *importer) addKey(name string, k api.Key) error {
	ownerHere := i.state.AccessKeyOwner(name)
	if reason := i.whyKeysUnsupported(k.Parent); reason != "" {
		i.unsupported(api.KeyEntity, name, "%s", reason)
		if ownerHere == nil {
			return nil
		}
		// The existing key has the rights of another user, or those of root.
		if ownerHere.Name != k.Parent || i.iam.IsRoot(ownerHere.Name) {
			i.markKeyExtra(name)
		}
		return nil
	}
	policy, err := limitOf(&k)
	if err != nil {
		i.unsupported(api.KeyEntity, name, "%v", err)
		i.markKeyExtra(name) // an earlier import may have copied the key without this policy, and so with more rights
		return nil
	}
	wanted := client.AccessKey{ID: name, Secret: k.SecretKey, Inactive: k.Status == api.Off}
	details := iam.AccessKeyDetails{
		Name: k.Name, Description: k.Description, Policy: policy, Expires: expiry(k.Expiration),
	}
	differs, err := i.compareKey(ownerHere, k.Parent, &wanted, details)
	if err != nil {
		return err
	}
	ok, err := i.reconcile(api.KeyEntity, name, differs, func() error {
		return i.storeKey(ownerHere, k.Parent, &wanted, details)
	})
	if ok {
		i.result.Added.Keys = append(i.result.Added.Keys, name)
	}
	return err
}

// storeKey gives the access key wanted to a user. ownerHere has a key with that id now, or is nil.
func (i *importer) storeKey(ownerHere *iam.Identity, user string, wanted *client.AccessKey,
	details iam.AccessKeyDetails) error {
	if ownerHere != nil {
		// replaceKey updates the key if it belongs to the right user. Otherwise it removes the key, to be added below.
		err := i.iam.Directory().Change(i.ctx, iam.User, ownerHere.Name, func(_ *iam.Tx, u *iam.Identity) error {
			return replaceKey(u, user, wanted, details)
		})
		if err != nil || ownerHere.Name == user {
			return err
		}
	}
	return i.iam.AddAccessKey(i.ctx, user, *wanted, details)
}

// markKeyExtra makes findExtras report the store's access key with this name, by dropping the key from the export.
func (i *importer) markKeyExtra(name string) { delete(i.Keys, name) }

// whyKeysUnsupported returns why the access keys of a user cannot be copied, "" if they can.
func (i *importer) whyKeysUnsupported(user string) string {
	_, inExport := i.Users[user]
	switch {
	case i.importedUsers[user]:
		// The user has been imported with the same rights.
		return ""
	case i.iam.IsRoot(user):
		// Root's keys have all rights here, so the user must have had all rights on MinIO. That holds for MinIO's own
		// administrator, whom its export does not list.
		if !inExport || i.administers(user) {
			return ""
		}
		return "its user " + user + " has the name of the administrator here, but may have fewer rights. " +
			"If this is the administrator of MinIO, give both the same password during the import"
	case inExport:
		return "its user " + user + " is missing or different here"
	}
	return "its user " + user +
		" does not exist here. If this is the administrator of MinIO, import from the running server"
}

// administers reports whether a user of the export has all rights on MinIO: it is enabled, has the policy consoleAdmin,
// and no group or Deny limits it. The user has the name of root here, so its access keys would get all rights.
func (i *importer) administers(user string) bool {
	policies := splitNames(i.UserPolicies[user].Policies)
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
		policies = append(policies, splitNames(i.GroupPolicies[name].Policies)...)
	}
	if slices.ContainsFunc(policies, func(p string) bool { return p != "consoleAdmin" && i.policyOutcomes[p].denies }) {
		return false
	}
	// Somebody may have narrowed consoleAdmin on MinIO. That does not limit MinIO's own administrator, who is
	// recognized by having root's secret: only then has addUser listed this user as added.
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

// compareKey compares an exported access key of the user parent with the store's key, which belongs to owner. The
// result says for each property whether it differs. If the store lacks the key, owner and the result are nil.
func (i *importer) compareKey(owner *iam.Identity, parent string, wanted *client.AccessKey,
	details iam.AccessKeyDetails) (map[string]bool, error) {
	if owner == nil {
		return nil, nil
	}
	here := owner.AccessKeyDetails[wanted.ID]
	inactive := owner.AccessKeys[owner.AccessKeyIndex(wanted.ID)].Inactive
	secret, err := secretOf(i.call, wanted.ID)
	if err != nil {
		return nil, err
	}
	return map[string]bool{
		"user": owner.Name != parent, "status": inactive != wanted.Inactive, "name": here.Name != details.Name,
		"description": here.Description != details.Description, "policy": here.Policy != details.Policy,
		"expiry": !here.Expires.Equal(details.Expires), "secret key": secret != wanted.Secret,
	}, nil
}

// replaceKey updates an access key of u. parent is the user who should have the key. If that is not u, the key is
// removed from u.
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
