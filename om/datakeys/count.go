package datakeys

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// countKeyUses returns how many objects need each encryption key. Unused keys are listed too, if they were recorded
// earlier or a gateway has them. They follow the keys in use, with the most recently used first.
func countKeyUses(ctx context.Context, tx *table.Txn, gateways []*ompb.AnnounceGateway,
	now time.Time) ([]*ompb.KeyUse, error) {
	uses := knownKeys(tx, gateways, now)
	maps.Copy(uses, countObjectsByKey(ctx, tx)) // replaces the entries of the keys that objects need

	// A key that is in use has no UnusedSinceNs, and sorts first.
	lastUse := func(use *ompb.KeyUse) int64 { return cmp.Or(use.UnusedSinceNs, math.MaxInt64) }
	sorted := slices.SortedFunc(maps.Values(uses), func(a, b *ompb.KeyUse) int {
		return cmp.Or(cmp.Compare(lastUse(b), lastUse(a)), cmp.Compare(a.Fingerprint(), b.Fingerprint()))
	})
	return sorted, cmp.Or(ctx.Err(), tx.Err())
}

// countObjectsByKey counts the objects that need each encryption key, and returns the counts by the key's fingerprint.
// The result is incomplete if ctx is canceled.
//
// Each encrypted object has a data key of its own, which is stored encrypted (wrapped) by one of the operator's few
// encryption keys. So the function pages through the data keys of all objects.
func countObjectsByKey(ctx context.Context, tx *table.Txn) map[string]*ompb.KeyUse {
	uses := map[string]*ompb.KeyUse{}
	for cursor := new(ompb.DataKeyPosition); cursor != nil && ctx.Err() == nil; {
		page := Page(tx, cursor)
		for _, dataKey := range page.Keys {
			fingerprint := dataKey.WrappedBy()
			if uses[fingerprint] == nil {
				uses[fingerprint] = &ompb.KeyUse{
					KeyId:        dataKey.KeyId,
					KeyChecksum:  dataKey.KeyChecksum,
					VaultVersion: dataKey.VaultVersion(),
					Objects:      map[string]uint64{},
				}
			}
			uses[fingerprint].Objects[dataKey.Kind]++
		}
		cursor = page.Next
	}
	return uses
}

// knownKeys returns the keys that a gateway has or that were recorded earlier, by fingerprint. All are marked as
// unused, except those that encrypt new objects. The caller corrects that for each object that it finds.
func knownKeys(tx *table.Txn, gateways []*ompb.AnnounceGateway, now time.Time) map[string]*ompb.KeyUse {
	uses := map[string]*ompb.KeyUse{}
	for _, gateway := range gateways {
		for _, fingerprint := range gateway.EncryptionKeys {
			id, checksum, _ := strings.Cut(fingerprint, ":")
			uses[fingerprint] = &ompb.KeyUse{KeyId: id, KeyChecksum: checksum, UnusedSinceNs: now.UnixNano()}
		}
	}
	for _, recorded := range recordedKeys(tx) {
		use := proto.CloneOf(recorded)
		use.UnusedSinceNs = cmp.Or(use.UnusedSinceNs, now.UnixNano())
		uses[use.Fingerprint()] = use
	}
	for _, use := range uses {
		if encryptsNewObjects(gateways, use) { // the next upload can need the key
			use.UnusedSinceNs = 0
		}
	}
	return uses
}

// encryptsNewObjects reports whether some gateway encrypts new objects with a key by default. A gateway uses the first
// key of its list for that.
func encryptsNewObjects(gateways []*ompb.AnnounceGateway, key *ompb.KeyUse) bool {
	return slices.ContainsFunc(gateways, func(gateway *ompb.AnnounceGateway) bool {
		return slices.Index(gateway.EncryptionKeys, key.Fingerprint()) == 0
	})
}

// anyGatewayHas reports whether some gateway has a key.
func anyGatewayHas(gateways []*ompb.AnnounceGateway, key *ompb.KeyUse) bool {
	return slices.ContainsFunc(gateways, func(gateway *ompb.AnnounceGateway) bool {
		return slices.Contains(gateway.EncryptionKeys, key.Fingerprint())
	})
}

// gatewaysWithout returns the titles of the gateways that should have the given encryption key, but do not. It returns
// nil if the key is no longer in use.
func gatewaysWithout(gateways []*ompb.AnnounceGateway, key *ompb.KeyUse) (titles []string) {
	if key.UnusedSinceNs != 0 {
		return nil
	}
	if key.VaultVersion != "" {
		return nil // gateways do not announce the keys that are in Vault
	}
	if key.KeyChecksum == "" {
		return nil // a key that is stored without a checksum cannot be compared with those of the gateways
	}

	for _, gateway := range gateways {
		if len(gateway.EncryptionKeys) == 0 && anyGatewayHas(gateways, key) {
			continue // this gateway is not set up for encryption at all, and another one can serve the objects
		}
		if !slices.Contains(gateway.EncryptionKeys, key.Fingerprint()) {
			titles = append(titles, gateway.Title())
		}
	}
	return titles
}

// recordedKeys returns the encryption keys that earlier counts have stored in the metadata. Each entry says whether the
// key is in use, but not by how many objects. The list is in table.Backup because it also tells the backup which keys
// its restore points may need.
func recordedKeys(tx *table.Txn) []*ompb.KeyUse { return table.Backup.Get(tx, nil).GetKeys() }
