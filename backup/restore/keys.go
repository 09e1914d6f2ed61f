package restore

import (
	"bytes"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Keyring has keys of server-side encryption. See sse.Keyring.
type Keyring interface {
	Try(kind, id, encryptionContext string, wrapped []byte) (fingerprint string, ok bool)
}

// findKeys notes which encryption keys the versions, past versions and uploads need.
func (e *edit) findKeys(tx *table.Txn, row *ompb.RestoreInfo) {
	for _, versions := range []table.KeyTable{table.Keys, table.Versions, table.Past} {
		rows := versions.Iter(tx, nil)
		for ok := rows.Seek(nil); ok; ok = rows.Next() {
			e.findKey(versions.DecodeMeta(rows).Encryption, row)
		}
		rows.Close()
	}
	for _, upload := range table.Uploads.Scan(tx, nil, nil) {
		e.findKey(upload.Encryption, row)
	}
}

func (e *edit) findKey(of *ompb.Encryption, row *ompb.RestoreInfo) {
	id, isARN := strings.CutPrefix(of.GetKeyId(), "arn:aws:kms:")
	if of.GetKind() != "SSE-S3" && (!isARN || bytes.HasPrefix(of.WrappedKey, []byte("vault:"))) {
		return // there is no key, or a client or Vault has the key
	}
	for _, ring := range e.Keyrings {
		fingerprint, ok := ring.Try(of.Kind, of.KeyId, of.Context, of.WrappedKey)
		if ok {
			addOnce(&row.NeededKeys, fingerprint)
			return
		} else if fingerprint != "" {
			addOnce(&row.WrongKeys, fingerprint)
		}
	}
	addOnce(&row.NeededKeys, id+":")
	addOnce(&e.MissingKeys, id)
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
