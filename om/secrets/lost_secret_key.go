package secrets

import (
	"encoding/hex"
	"slices"

	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
)

// keyNameOf returns the name of the secret key that encrypted a secret, in hex.
func keyNameOf(sealed []byte) string {
	if len(sealed) < 1+keyNameBytes {
		return ""
	}
	return hex.EncodeToString(sealed[1 : 1+keyNameBytes])
}

// MissingSecretKey returns the name of the secret key that encrypted the secrets in the state if this om's can
// decrypt none of them. It is "" if some can be decrypted, if there are none, and if all their secret keys are lost.
func (s Sealer) MissingSecretKey(tx *table.Txn, lost []string) (missing string) {
	for _, sealed := range state.Secrets(tx) {
		switch name := keyNameOf(sealed); {
		case s.keyFor(sealed) != nil:
			return ""
		case !slices.Contains(lost, name):
			missing = name
		}
	}
	return missing
}

// Unreadable returns the ids of the access keys whose secrets were encrypted with another secret key.
func (s Sealer) Unreadable(tx *table.Txn) (ids []string) {
	for id, sealed := range state.Secrets(tx) {
		if s.keyFor(sealed) == nil {
			ids = append(ids, id)
		}
	}
	return ids
}
