package admin

import (
	"errors"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

// addKey imports an access key for the user exported.Parent.
//
// If the key cannot be imported, this store may still have an older key with the same id and the wrong rights. addKey
// marks such a key as extra, which tells the client that the key should be deleted.
func (i *importer) addKey(id string, exported api.Key) error {
	currentOwner := i.state.AccessKeyOwner(id) // nil if this store has no such key
	if reason := i.whyKeysUnsupported(exported.Parent); reason != "" {
		i.unsupported(api.KeyEntity, id, "%s", reason)
		if currentOwner == nil {
			return nil
		}
		hasWrongRights := currentOwner.Name != exported.Parent || i.iam.IsRoot(currentOwner.Name)
		if hasWrongRights {
			i.markKeyExtra(id)
		}
		return nil
	}

	policy, err := sessionPolicyOf(&exported)
	if err != nil {
		i.unsupported(api.KeyEntity, id, "%v", err)
		i.markKeyExtra(id) // an earlier import may have copied the key without this policy, and so with more rights
		return nil
	}

	newKey := client.AccessKey{ID: id, Secret: exported.SecretKey, Inactive: exported.Status == api.Off}
	details := iam.AccessKeyDetails{
		Name: exported.Name, Description: exported.Description, Policy: policy, Expires: expiry(exported.Expiration),
	}
	diff, err := i.compareKey(currentOwner, exported.Parent, &newKey, details)
	if err != nil {
		return err
	}
	imported, err := i.reconcile(api.KeyEntity, id, diff, func() error {
		return i.storeKey(currentOwner, exported.Parent, &newKey, details)
	})
	if imported {
		i.result.Added.Keys = append(i.result.Added.Keys, id)
	}
	return err
}

// storeKey stores newKey as an access key of the user newOwner. If a key with the same id already exists, currentOwner
// is the user who has it. Otherwise currentOwner is nil.
func (i *importer) storeKey(currentOwner *iam.Identity, newOwner string, newKey *client.AccessKey,
	details iam.AccessKeyDetails) error {
	if currentOwner == nil {
		return i.iam.AddAccessKey(i.ctx, newOwner, *newKey, details)
	}

	// Update the existing key if the right user has it, and otherwise take it away from the wrong user.
	err := i.iam.Directory().Change(i.ctx, iam.User, currentOwner.Name, func(_ *iam.Tx, user *iam.Identity) error {
		return updateOrRemoveKey(user, newOwner, newKey, details)
	})
	if err != nil {
		return err
	}
	if currentOwner.Name == newOwner { // the key was updated
		return nil
	}
	return i.iam.AddAccessKey(i.ctx, newOwner, *newKey, details)
}

// markKeyExtra makes findExtras report the store's access key with this name, by dropping the key from the export.
func (i *importer) markKeyExtra(name string) { delete(i.Keys, name) }

// whyKeysUnsupported returns why the access keys of a MinIO user cannot be imported, or "" if they can. A key has the
// rights of its user, so the user of that name in this store must not have more rights than on MinIO.
func (i *importer) whyKeysUnsupported(user string) string {
	if i.importedUsers[user] {
		return ""
	}

	_, inExport := i.Users[user]
	if !i.iam.IsRoot(user) {
		if inExport {
			return "its user " + user + " is missing or different here"
		}
		return "its user " + user +
			" does not exist here. If this is the administrator of MinIO, import from the running server"
	}

	// The user has the same name as this store's root, so the keys would get all rights.
	isMinIOAdministrator := !inExport // MinIO exports its administrator's keys, but not the administrator
	if isMinIOAdministrator || i.hasAllRightsOnMinIO(user) {
		return ""
	}
	// The advice works because hasAllRightsOnMinIO recognizes the administrator by having root's password.
	return "its user " + user + " has the name of the administrator here, but may have fewer rights. " +
		"If this is the administrator of MinIO, give both the same password during the import"
}

// hasAllRightsOnMinIO reports whether a user in the export is an unrestricted administrator. Such a user is enabled,
// has MinIO's all-powerful policy consoleAdmin, and is limited by neither a disabled group nor a Deny.
func (i *importer) hasAllRightsOnMinIO(user string) bool {
	const adminPolicy = "consoleAdmin"
	policies := splitNames(i.UserPolicies[user].Policies)
	if !slices.Contains(policies, adminPolicy) || i.Users[user].Status == api.Disabled {
		return false
	}

	for name, group := range i.Groups {
		if !slices.Contains(group.Members, user) {
			continue
		}
		if group.Status == api.Disabled {
			return false
		}
		policies = append(policies, splitNames(i.GroupPolicies[name].Policies)...)
	}
	for _, policy := range policies {
		if policy != adminPolicy && i.policyOutcomes[policy].denies {
			return false
		}
	}

	// A user with the same name and secret as this store's root is taken to be MinIO's root, whom no policy limits.
	if i.hasRootCredentials[user] {
		return true
	}
	// Anyone else has all rights only if nobody has edited consoleAdmin on MinIO.
	text, err := exportedPolicy(i.Policies[adminPolicy])
	return err == nil && text == iam.BuiltInPolicy(adminPolicy).Document()
}

// sessionPolicyOf returns the policy that limits the rights of an exported access key, or "" if the key has all the
// rights of its user.
func sessionPolicyOf(exported *api.Key) (string, error) {
	if !noPolicy(exported.SessionPolicy) {
		return exportedPolicy(exported.SessionPolicy)
	}

	// If the key claims to have a policy but the export omits it, importing the key could widen its rights. A blank
	// policy that is written out, such as {"Version":"","Statement":null}, is different: on MinIO it means "no limit".
	claimsPolicy := exported.Claims["sa-policy"] == "embedded-policy"
	policyOmitted := len(exported.SessionPolicy) <= len("null") // nothing, {} or null
	if claimsPolicy && policyOmitted {
		return "", errors.New("the export has no policy for it")
	}
	return "", nil
}

// compareKey compares an access key from the export with the stored key that has the same id. newOwner, newKey and
// newDetails describe the exported key. currentOwner is the user who has the stored key, or nil if there is none.
func (i *importer) compareKey(currentOwner *iam.Identity, newOwner string, newKey *client.AccessKey,
	newDetails iam.AccessKeyDetails) (comparison, error) {
	if currentOwner == nil {
		return comparison{missing: true}, nil
	}

	storedKey := currentOwner.AccessKeys[currentOwner.AccessKeyIndex(newKey.ID)]
	storedDetails := currentOwner.AccessKeyDetails[newKey.ID]
	storedSecret, err := secretOf(i.call, newKey.ID)
	if err != nil {
		return comparison{}, err
	}
	return comparison{differs: map[string]bool{
		"user":        currentOwner.Name != newOwner,
		"status":      storedKey.Inactive != newKey.Inactive,
		"name":        storedDetails.Name != newDetails.Name,
		"description": storedDetails.Description != newDetails.Description,
		"policy":      storedDetails.Policy != newDetails.Policy,
		"expiry":      !storedDetails.Expires.Equal(newDetails.Expires),
		"secret key":  storedSecret != newKey.Secret,
	}}, nil
}

// updateOrRemoveKey updates an access key of u if u is parent, the user who should have the key. Otherwise it removes
// the key from u.
func updateOrRemoveKey(u *iam.Identity, parent string, wanted *client.AccessKey, details iam.AccessKeyDetails) error {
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
