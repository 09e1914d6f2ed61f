package restore

import (
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/om/datakeys"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// findKeys notes which encryption keys the versions, past versions and uploads need.
func (e *edit) findKeys(tx *table.Txn, row *ompb.RestoreInfo) {
	for from := new(ompb.DataKeyPosition); from != nil; {
		page := datakeys.Page(tx, from)
		for _, key := range page.Keys {
			e.findKey(key, row)
		}
		from = page.Next
	}
}

func (e *edit) findKey(key *ompb.DataKey, row *ompb.RestoreInfo) {
	for _, ring := range e.Keyrings {
		fingerprint, ok := ring.Try(key.Kind, key.KeyId, key.Context, key.Wrapped)
		if ok {
			addOnce(&row.NeededKeys, fingerprint)
			return
		} else if fingerprint != "" {
			addOnce(&row.WrongKeys, fingerprint)
		}
	}
	addOnce(&row.NeededKeys, key.KeyId+":")
	addOnce(&e.MissingKeys, key.KeyId)
}

func addOnce(list *[]string, s string) {
	if !slices.Contains(*list, s) {
		*list = append(*list, s)
	}
}

// KeysMissingAt returns the ids of the encryption keys that the restored objects need, and that a gateway lacks.
func KeysMissingAt(gateway *ompb.AnnounceGateway, restored *ompb.RestoreInfo) (ids []string) {
	for _, needed := range restored.NeededKeys {
		fits := func(key string) bool {
			return strings.HasPrefix(key, needed) && !slices.Contains(restored.WrongKeys, key)
		}
		if id, _, _ := strings.Cut(needed, ":"); !slices.ContainsFunc(gateway.EncryptionKeys, fits) {
			addOnce(&ids, id)
		}
	}
	return ids
}
