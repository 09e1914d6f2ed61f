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

// MissingSecretKey detects that this om has the wrong secret key: there are stored secrets, but om has the key for none
// of them. It then returns the name of a key that they need, other than those known to be lost. Otherwise it returns
// "".
func (s Sealer) MissingSecretKey(tx *table.Txn, lost []string) (missing string) {
	for _, sealed := range state.Secrets(tx) {
		switch name := keyNameOf(sealed); {
		case s.keyFor(sealed) != nil: // om has the key of at least one secret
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
