package restore

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/klauspost/compress/zstd"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/backup/place"
	"github.com/mini-ozone/mini-ozone/om/datakeys"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// MissingKeys returns the ids of the encryption keys for whose lack Restore would refuse a point. It unpacks the
// metadata into a temporary folder.
func MissingKeys(ctx context.Context, at *place.Place, point *backup.Loaded,
	keyrings []backup.Keyring) (ids []string, err error) {
	dir, err := os.MkdirTemp("", "ozone-verify-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	z, err := zstd.NewReader(&metadata{ctx: ctx, at: at, points: point.Files, progress: func(int) {}})
	if err != nil {
		return nil, err
	}
	defer z.Close()
	tables := filepath.Join(dir, "table")
	if _, _, err := raftnode.Unpack(tables, z); err != nil {
		return nil, err
	}
	db, err := table.Open(tables, table.Options{})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	tx := db.Update()
	defer tx.Discard()
	e := &edit{Options: Options{Keyrings: keyrings}}
	e.findKeys(tx, &ompb.RestoreInfo{})
	return e.MissingKeys, tx.Err()
}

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
	if key.KeyId == ompb.VaultKeyID { // only the gateways can reach Vault
		addOnce(&row.NeededKeys, key.KeyId)
		return
	}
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
		if needed == ompb.VaultKeyID {
			if !gateway.HasVault {
				addOnce(&ids, needed)
			}
			continue
		}
		fits := func(key string) bool {
			return strings.HasPrefix(key, needed) && !slices.Contains(restored.WrongKeys, key)
		}
		if id, _, _ := strings.Cut(needed, ":"); !slices.ContainsFunc(gateway.EncryptionKeys, fits) {
			addOnce(&ids, id)
		}
	}
	return ids
}
