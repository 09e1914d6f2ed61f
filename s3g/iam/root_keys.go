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
)

// The proof is stored, so it is slow to compute, and too short to confirm the guess of a good password.
const (
	rootProofRounds = 100_000
	rootProofBytes  = 4
)

// rootCredentials are safe for concurrent use. The methods of nil change nothing.
type rootCredentials struct {
	name, password string

	proofs sync.Map // by salt
}

func (r *rootCredentials) proofFor(u *Identity) string { return r.proof(u.ID) }
func (r *rootCredentials) proofIn(m Mark) string {
	return r.proof(m.Time.UTC().Format(time.RFC3339Nano))
}

// proof returns a hash that shows whether the password has changed. It is slow to compute, and therefore cached.
func (r *rootCredentials) proof(salt string) string {
	cached, _ := r.proofs.Load(salt)
	proof, ok := cached.(string)
	if !ok {
		key, _ := pbkdf2.Key(sha256.New, r.password, []byte(salt), rootProofRounds, sha256.Size) // the length is valid
		proof = hex.EncodeToString(key[:rootProofBytes])
		r.proofs.Store(salt, proof)
	}
	return proof
}

// passwordChangedSince reports whether an identity was stored under another root password.
func (r *rootCredentials) passwordChangedSince(i *Identity) bool {
	if r == nil || i.RootProof == "" {
		return false
	}
	return i.RootProof != r.proofFor(i)
}

// endFormerKeys is called for each identity that is loaded. If i holds the additional access keys of root, it disables
// i if root has another name now, and deactivates the keys if root has another password.
func (r *rootCredentials) endFormerKeys(i *Identity) {
	if r == nil || !i.OfRoot {
		return
	}
	switch {
	case i.Name != r.name:
		i.Disabled = true
	case r.passwordChangedSince(i):
		i.AccessKeys = slices.Clone(i.AccessKeys)
		for n, k := range i.AccessKeys {
			if !k.Inactive {
				// EndedKeys tells these keys from those that somebody has deactivated on purpose.
				i.EndedKeys = append(i.EndedKeys, k.ID)
			}
			i.AccessKeys[n].Inactive = true
		}
	}
}

// stamp marks the user that holds root's additional access keys, just before the user is stored. The mark includes a
// hash of the root password, so that a later change of the password ends the keys.
func (r *rootCredentials) stamp(i *Identity) {
	if r == nil {
		return
	}
	switch {
	case i.Kind == User && i.Name == r.name:
		i.OfRoot = true
		i.RootProof = r.proofFor(i)
	case i.OfRoot && !i.Disabled:
		// This user belonged to a former name of root, and was disabled for that reason. Somebody has enabled it again,
		// so it becomes an ordinary user.
		i.OfRoot = false
		i.RootProof = ""
		i.Attached = slices.DeleteFunc(i.Attached, func(arn string) bool { return arn == AdministratorAccess })
	}
}

// pruneEndedKeys forgets the ended keys that were enabled or deleted. A full document forgets all of them, because it
// must stay possible to store it.
func (i *Identity) pruneEndedKeys() {
	i.EndedKeys = slices.DeleteFunc(slices.Clone(i.EndedKeys), func(id string) bool {
		k := i.key(id)
		return k == nil || !k.Inactive
	})
	if len(i.EndedKeys) > 0 && i.chargedSize() > maxCharged {
		i.EndedKeys = nil
	}
}

// RootKey is an additional access key of a present or former root.
type RootKey struct {
	ID, User string
	Ended    bool // by another name or password of root
}

// RootKeys returns the additional access keys of root by id, except those that somebody has deactivated.
func (s *State) RootKeys() (keys []RootKey) {
	for _, u := range s.identities {
		if !u.OfRoot {
			continue
		}
		for _, k := range u.AccessKeys {
			// EndedKeys are inactive only because root got another password, so they are listed too.
			if !k.Inactive || slices.Contains(u.EndedKeys, k.ID) {
				keys = append(keys, RootKey{ID: k.ID, User: u.Name, Ended: k.Inactive || u.Disabled})
			}
		}
	}
	slices.SortFunc(keys, func(a, b RootKey) int { return cmp.Compare(a.ID, b.ID) })
	return keys
}
