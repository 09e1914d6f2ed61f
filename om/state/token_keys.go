package state

import (
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// tokenKeysRow is the name of the row with the token keys.
const tokenKeysRow = "token-keys"

// setTokenKeys replaces the list of keys that sign block tokens. The new list must end with a newer key than the stored
// list.
func (c *call) setTokenKeys(r *ompb.SetTokenKeys) (*ompb.Response, error) {
	if len(r.Keys) > 64 {
		return nil, ozerr.New(ozerr.InvalidArgument, "too many token keys: %d", len(r.Keys))
	}
	newest := func(keys []*ompb.SealedTokenKey) uint64 {
		if len(keys) == 0 {
			return 0
		}
		return keys[len(keys)-1].Id
	}
	if newest(r.Keys) <= newest(TokenKeys(c.tx)) { // the leader has not seen the last change
		return nil, ozerr.New(ozerr.InvalidRequest, "the token keys have changed in the meantime")
	}
	table.TokenKeys.Put(c.tx, []byte(tokenKeysRow), r)
	return nil, nil
}

// HasRunSecurely reports whether the store has ever had a leader in secure mode, which makes token keys. A store that
// was restored below feature level 6 lacks their row, but has the secrets of its users.
func HasRunSecurely(tx *table.Txn) bool {
	return table.TokenKeys.Has(tx, []byte(tokenKeysRow)) || len(SealedSecrets(tx)) > 0
}

// ForgetTokenKeys removes the token keys, but keeps their row for HasRunSecurely.
func ForgetTokenKeys(tx *table.Txn) {
	if HasRunSecurely(tx) {
		table.TokenKeys.Put(tx, []byte(tokenKeysRow), &ompb.SetTokenKeys{})
	}
}

// TokenKeys returns the sealed token keys, newest last.
func TokenKeys(tx *table.Txn) []*ompb.SealedTokenKey {
	return table.TokenKeys.Get(tx, []byte(tokenKeysRow)).GetKeys()
}
