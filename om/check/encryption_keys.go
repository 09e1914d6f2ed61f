package check

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// namesPerKey is how many objects are named for an encryption key that is missing.
const namesPerKey = 20

// needKey notes which key of the gateways an object needs. One further name shows that there are more objects.
func (p *pass) needKey(e *ompb.Encryption, name func() string) {
	if key := e.DataKey(); key != nil && key.KeyId != ompb.VaultKeyID && len(p.keyUsers[key.KeyId]) <= namesPerKey {
		p.keyUsers[key.KeyId] = append(p.keyUsers[key.KeyId], name())
	}
}

// checkEncryptionKeys finds the keys that objects need, and that a running gateway lacks.
func (m *metadata) checkEncryptionKeys(ctx context.Context, store Store) {
	if len(m.keyUsers) == 0 {
		return
	}
	gateways := store.Gateways(ctx)
	for _, id := range slices.Sorted(maps.Keys(m.keyUsers)) {
		hasID := func(fingerprint string) bool { return strings.HasPrefix(fingerprint, id+":") }
		for _, gateway := range gateways {
			if slices.ContainsFunc(gateway.EncryptionKeys, hasID) {
				continue
			}
			finding := m.add(ompb.Finding_WARNING, KindMissingKey,
				"the gateway %s lacks the encryption key %q, which objects need", gateway.Name, id)
			for i, name := range m.keyUsers[id] {
				finding.MoreObjects = finding.MoreObjects || i == namesPerKey
				m.name(finding, name)
			}
		}
	}
}
