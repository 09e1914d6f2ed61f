// The root credentials come from the settings. Their additional access keys belong to a user with the same name, and
// end when root gets another name or password.

package iam

import (
	"cmp"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/usertext"
)

// The proof is stored, so it is slow to compute, and too short to confirm the guess of a good password.
const (
	rootProofRounds = 100_000
	rootProofBytes  = 4
)

// rootCredentials are safe for concurrent use. The methods of nil change nothing.
type rootCredentials struct {
	name, password string

	proofs sync.Map // by password and salt
}

func (r *rootCredentials) proofFor(u *Identity) string { return r.proof(r.password, u.ID) }

// isNameOf ignores the byte order mark and the quotes, which some stored names have from their file.
func (r *rootCredentials) isNameOf(u *Identity) bool {
	return u.Name == r.name || usertext.Unquote(usertext.Trim(u.Name)) == r.name
}

// passwordHashFor computes the hash by which the store's history of root passwords knows r's password. The salt is the
// time at which the history was created.
func (r *rootCredentials) passwordHashFor(history Mark) string {
	salt := history.Time.UTC().Format(time.RFC3339Nano)
	return r.proof(r.password, salt)
}

// proof returns a hash that shows whether the password has changed. It is slow to compute, and therefore cached.
func (r *rootCredentials) proof(password, salt string) string {
	inputs := [2]string{password, salt}
	cached, _ := r.proofs.Load(inputs)
	proof, ok := cached.(string)
	if !ok {
		key, _ := pbkdf2.Key(sha256.New, password, []byte(salt), rootProofRounds, sha256.Size) // the length is valid
		proof = hex.EncodeToString(key[:rootProofBytes])
		r.proofs.Store(inputs, proof)
	}
	return proof
}

// passwordChangedSince reports whether an identity was stored under another root password.
func (r *rootCredentials) passwordChangedSince(i *Identity) bool {
	if r == nil || i.RootProof == "" {
		return false
	}
	// Some proofs were made with the byte order mark or the quotes that the password had in its file.
	spellings := []string{r.password, usertext.Mark + r.password, `"` + r.password + `"`, "'" + r.password + "'"}
	isProven := func(password string) bool { return i.RootProof == r.proof(password, i.ID) }
	return !slices.ContainsFunc(spellings, isProven)
}

// revokeKeysOfFormerRoot makes the access keys that root has created stop working once root has a new name or password.
// Those keys belong to a user with the flag OfRoot. The function is applied to each identity as it is loaded.
func (r *rootCredentials) revokeKeysOfFormerRoot(user *Identity) {
	if r == nil { // this process does not know the root credentials
		return
	}
	if !user.OfRoot {
		return
	}
	if rootWasRenamed := !r.isNameOf(user); rootWasRenamed {
		user.Disabled = true
		return
	}
	if !r.passwordChangedSince(user) {
		return
	}

	user.AccessKeys = slices.Clone(user.AccessKeys) // the slice is still shared with om's response
	for i, key := range user.AccessKeys {
		if !key.Inactive {
			user.AccessKeys[i].Inactive = true
			// EndedKeys distinguishes these keys from those that somebody has deactivated on purpose.
			user.EndedKeys = append(user.EndedKeys, key.ID)
		}
	}
}

// updateTieToRoot sets or clears the fields that tie an identity to root, just before the identity is stored.
//
// Root comes from the gateway's settings, and is not stored in IAM. When root creates additional access keys, they are
// kept in a user that has root's name, the flag OfRoot, and the rights of an administrator.
func (r *rootCredentials) updateTieToRoot(user *Identity) {
	if r == nil { // this process does not know the root credentials
		return
	}
	switch {
	case user.Kind == User && r.isNameOf(user):
		user.OfRoot = true
		user.RootProof = r.proofFor(user) // a hash of the root password, so that changing the password ends the keys
	case user.OfRoot && !user.Disabled:
		// Root has been renamed, which disabled the user with its former name. Somebody has now enabled that user
		// again, so it becomes an ordinary user.
		user.OfRoot = false
		user.RootProof = ""
		user.Attached = slices.DeleteFunc(user.Attached, func(arn string) bool { return arn == AdministratorAccess })
	}
}

// addMissingRootProof ties root's additional access keys to the root password, if their user is stored without
// RootProof. It never replaces a proof: a single start with a mistyped password would deactivate the keys permanently.
func (s *Service) addMissingRootProof(tx *Tx) {
	if user := tx.Identity(User, s.cfg.RootAccessKey); user != nil && user.OfRoot && user.RootProof == "" {
		tx.PutIdentity(user.editableCopy()) // fills in RootProof from this gateway's password
	}
}

// pruneRevokedRootKeys tidies i.EndedKeys, the list of root's access keys that were deactivated automatically when the
// root password changed. It removes the keys that have since been deleted or activated again.
func (i *Identity) pruneRevokedRootKeys() {
	i.EndedKeys = slices.DeleteFunc(slices.Clone(i.EndedKeys), func(id string) bool {
		key := i.key(id)
		return key == nil || !key.Inactive
	})
	if len(i.EndedKeys) == 0 {
		return
	}

	// A stored user has a size limit. The list only explains why keys are inactive, so it is better to lose the list
	// than to be unable to store the user.
	if exceedsSizeLimit := i.chargedSize() > maxCharged; exceedsSizeLimit {
		i.EndedKeys = nil
	}
}

// RootKey is an additional access key of a present or former root.
type RootKey struct {
	ID, User string
	Ended    bool // by another name or password of root
}

// RootKeys returns the additional access keys of root, sorted by id. Keys that have stopped working because root got a
// new password or name are included, with Ended set. Keys that somebody has deactivated on purpose are left out.
func (s *State) RootKeys() (keys []RootKey) {
	for _, user := range s.identities {
		if !user.OfRoot {
			continue
		}
		endedByNewName := user.Disabled // renaming root disables the user that holds its keys
		for _, key := range user.AccessKeys {
			endedByNewPassword := key.Inactive && slices.Contains(user.EndedKeys, key.ID)
			if key.Inactive && !endedByNewPassword {
				continue // deactivated on purpose
			}
			keys = append(keys, RootKey{ID: key.ID, User: user.Name, Ended: endedByNewPassword || endedByNewName})
		}
	}
	slices.SortFunc(keys, func(a, b RootKey) int { return cmp.Compare(a.ID, b.ID) })
	return keys
}
