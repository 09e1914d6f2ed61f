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

// count returns how many objects need each encryption key. Unused keys are listed too, if they were recorded earlier or
// a gateway has them. They follow the keys in use, with the most recently used first.
func count(ctx context.Context, tx *table.Txn, gateways []*ompb.AnnounceGateway,
	now time.Time) ([]*ompb.KeyUse, error) {
	uses := knownKeys(tx, gateways, now)
	for from := new(ompb.DataKeyPosition); from != nil && ctx.Err() == nil; {
		page := Page(tx, from)
		for _, key := range page.Keys {
			if uses[key.WrappedBy()].GetObjects() == nil { // the first object replaces the entry of an unused key
				uses[key.WrappedBy()] = &ompb.KeyUse{KeyId: key.KeyId, KeyChecksum: key.KeyChecksum,
					VaultVersion: key.VaultVersion(), Objects: map[string]uint64{}}
			}
			uses[key.WrappedBy()].Objects[key.Kind]++
		}
		from = page.Next
	}
	// A key that is in use has no UnusedSinceNs, and sorts first.
	lastUse := func(use *ompb.KeyUse) int64 { return cmp.Or(use.UnusedSinceNs, math.MaxInt64) }
	sorted := slices.SortedFunc(maps.Values(uses), func(a, b *ompb.KeyUse) int {
		return cmp.Or(cmp.Compare(lastUse(b), lastUse(a)), cmp.Compare(a.Fingerprint(), b.Fingerprint()))
	})
	return sorted, cmp.Or(ctx.Err(), tx.Err())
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
	for _, recorded := range table.Backup.Get(tx, nil).GetKeys() {
		use := proto.CloneOf(recorded)
		use.UnusedSinceNs = cmp.Or(use.UnusedSinceNs, now.UnixNano())
		uses[use.Fingerprint()] = use
	}
	for _, use := range uses {
		if encrypts(gateways, use) { // the next upload can need the key
			use.UnusedSinceNs = 0
		}
	}
	return uses
}

// encrypts reports whether a key is the first one of some gateway.
func encrypts(gateways []*ompb.AnnounceGateway, key *ompb.KeyUse) bool {
	return slices.ContainsFunc(gateways, func(gateway *ompb.AnnounceGateway) bool {
		return slices.Index(gateway.EncryptionKeys, key.Fingerprint()) == 0
	})
}

// decrypts reports whether some gateway has a key.
func decrypts(gateways []*ompb.AnnounceGateway, key *ompb.KeyUse) bool {
	return slices.ContainsFunc(gateways, func(gateway *ompb.AnnounceGateway) bool {
		return slices.Contains(gateway.EncryptionKeys, key.Fingerprint())
	})
}

// gatewaysWithout returns the titles of the gateways that lack a key, or nil if the key is not in use.
func gatewaysWithout(gateways []*ompb.AnnounceGateway, key *ompb.KeyUse) (titles []string) {
	// Gateways do not announce keys in Vault, and objects of the first release record no checksum of their key.
	canBeCompared := key.VaultVersion == "" && key.KeyChecksum != ""
	if key.UnusedSinceNs != 0 || !canBeCompared {
		return nil
	}
	for _, gateway := range gateways {
		// A gateway without any keys is named only if no other gateway has the key.
		mayBeNamed := len(gateway.EncryptionKeys) > 0 || !decrypts(gateways, key)
		if mayBeNamed && !slices.Contains(gateway.EncryptionKeys, key.Fingerprint()) {
			titles = append(titles, gateway.Title())
		}
	}
	return titles
}
