package check

import (
	"context"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// namesPerKey is how many objects are named for an encryption key that is missing.
const namesPerKey = 20

// needKey notes which encryption key an object needs. One further name shows that there are more objects.
func (p *pass) needKey(key *ompb.DataKey, name func() string) {
	if key == nil {
		return
	}
	p.keySamples.Add(key)
	if by := key.WrappedBy(); len(p.keyUsers[by]) <= namesPerKey {
		p.keyUsers[by] = append(p.keyUsers[by], name())
	}
}

// checkEncryptionKeys finds the keys that objects need, and that a running gateway cannot use.
func (m *metadata) checkEncryptionKeys(ctx context.Context, store Store) {
	if len(m.keySamples) == 0 {
		return
	}
	failures, err := store.TryKeys(ctx, m.keySamples)
	if err != nil {
		m.add(ompb.Finding_WARNING, KindUnchecked, "%v", err)
	}
	for _, failure := range failures {
		finding := m.add(ompb.Finding_WARNING, KindMissingKey, "%s", failure.Text())
		for i, name := range m.keyUsers[failure.Key.WrappedBy()] {
			// keyUsers has at most one name beyond namesPerKey, as a sign that more objects need the key. Once
			// MoreObjects is set, addObject adds no further name.
			if i == namesPerKey {
				finding.MoreObjects = true
			}
			m.addObject(finding, name)
		}
	}
}
