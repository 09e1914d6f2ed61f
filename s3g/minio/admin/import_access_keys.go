package admin

import (
	"errors"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

// addKey imports an access key for the user exported.Parent, or reports why that is not possible.
func (i *importer) addKey(id string, exported api.Key) error {
	currentOwner := i.state.AccessKeyOwner(id) // nil if this store has no such key
	if reason := i.whyKeysUnsupported(exported.Parent); reason != "" {
		i.unsupported(api.KeyEntity, id, "%s", reason)
		// This store may have the key already. The key can stay, unless it belongs to root or to another user than on
		// MinIO: it would then grant rights that it should not have.
		if currentOwner != nil && i.isUnsafeOwner(currentOwner.Name, exported.Parent) {
			i.suggestDeletingKey(id)
		}
		return nil
	}

	policy, err := sessionPolicyOf(&exported)
	if err != nil {
		i.unsupported(api.KeyEntity, id, "%v", err)
		// If this store has the key already, then it lacks the policy that should limit it, whoever its owner is.
		i.suggestDeletingKey(id)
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

// isUnsafeOwner is called for an access key that cannot be imported, but already exists in this store. A key has the
// rights of its owner. isUnsafeOwner reports whether those are the rights of another user than on MinIO, or the
// unlimited rights of this store's root.
func (i *importer) isUnsafeOwner(ownerHere, ownerOnMinIO string) bool {
	return ownerHere != ownerOnMinIO || i.iam.IsRoot(ownerHere)
}

// storeKey stores newKey as an access key of the user newOwner. If a key with the same id already exists, currentOwner
// is the user who has it. Otherwise currentOwner is nil.
func (i *importer) storeKey(currentOwner *iam.Identity, newOwner string, newKey *client.AccessKey,
	details iam.AccessKeyDetails) error {
	if currentOwner != nil && currentOwner.Name == newOwner {
		return i.editStoredKey(newOwner, newKey.ID, func(user *iam.Identity, index int) {
			user.AccessKeys[index].Secret = newKey.Secret
			user.AccessKeys[index].Inactive = newKey.Inactive
			user.AccessKeyDetails[newKey.ID] = details
		})
	}

	if currentOwner != nil { // two users cannot have the same key, so first take it away from the wrong one
		err := i.editStoredKey(currentOwner.Name, newKey.ID, func(user *iam.Identity, index int) {
			user.AccessKeys = slices.Delete(user.AccessKeys, index, index+1)
		})
		if err != nil {
			return err
		}
	}
	return i.iam.AddAccessKey(i.ctx, newOwner, *newKey, details)
}

// suggestDeletingKey advises the client to delete this store's access key with the given name, if there is one. It
// drops the key from the export, because the response lists all keys that the export lacks as candidates for deletion.
func (i *importer) suggestDeletingKey(name string) { delete(i.Keys, name) }

// whyKeysUnsupported returns why the access keys of a MinIO user cannot be imported, or "" if they can. A key has the
// rights of its user, so the user of that name in this store must not have more rights than on MinIO.
func (i *importer) whyKeysUnsupported(user string) string {
	switch {
	case i.importedUsers[user]: // has the same rights in both stores
		return ""
	case i.iam.IsRoot(user):
		return i.whyRootKeysUnsupported(user)
	case has(i.Users, user): // is in the export, but could not be imported
		return "its user " + user + " is missing or different here"
	default:
		return "its user " + user +
			" does not exist here. If this is the administrator of MinIO, import from the running server, " +
			"or give the administrator here the same name and repeat the import"
	}
}

// whyRootKeysUnsupported handles a MinIO user who has the same name as this store's root. The user's access keys would
// get all rights here. It returns "" if they have all rights on MinIO too, and otherwise the reason for refusing them.
func (i *importer) whyRootKeysUnsupported(user string) string {
	isMinIORoot := !has(i.Users, user) // MinIO exports the keys of its root, but does not list root among the users
	if isMinIORoot || i.hasAllRightsOnMinIO(user) {
		return ""
	}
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
	// A Deny in any other policy overrides consoleAdmin. The text of consoleAdmin itself is checked below.
	for _, policy := range policies {
		if policy != adminPolicy && i.policyOutcomes[policy].denies {
			return false
		}
	}

	// Finally, somebody may have edited consoleAdmin itself to allow less. That would not affect MinIO's root, who is
	// recognized by having the same name and secret as this store's root.
	return i.hasRootCredentials[user] || i.isUneditedInExport(adminPolicy)
}

// isUneditedInExport reports whether the export has the named built-in policy with its original text.
func (i *importer) isUneditedInExport(builtInPolicy string) bool {
	text, err := exportedPolicy(i.Policies[builtInPolicy])
	return err == nil && text == iam.BuiltInPolicy(builtInPolicy).Document()
}

// sessionPolicyOf returns the policy that limits the rights of an exported access key, or "" if the key has all the
// rights of its user.
func sessionPolicyOf(exported *api.Key) (string, error) {
	if !isBlankPolicy(exported.SessionPolicy) {
		return exportedPolicy(exported.SessionPolicy)
	}

	// A policy can be blank in two ways. If its fields are written out, as in {"Version":"","Statement":null}, MinIO
	// means "no limit". If it is omitted although the key claims to have one, the limit is unknown, and importing the
	// key could widen its rights.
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

// editStoredKey calls edit with the newest state of the user owner and the index of its access key with this id, and
// stores the edited user.
func (i *importer) editStoredKey(owner, id string, edit func(user *iam.Identity, index int)) error {
	return i.iam.Directory().Change(i.ctx, iam.User, owner, func(_ *iam.Tx, user *iam.Identity) error {
		index := user.AccessKeyIndex(id)
		if index < 0 {
			return &iam.Error{Message: "it was deleted meanwhile"}
		}
		edit(user, index)
		return nil
	})
}
