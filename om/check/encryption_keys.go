package check

import (
	"context"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// namesPerKey is how many objects are named for an encryption key that is missing.
const namesPerKey = 20

// keyUsers names some of the objects that need an encryption key.
type keyUsers struct {
	names   []string // at most namesPerKey
	hasMore bool     // further objects need the key
}

// noteEncryptionKey records that an object depends on the encryption key that wraps its data key. Later,
// checkEncryptionKeys tests these keys, and names the affected objects if a key is unusable.
func (p *pass) noteEncryptionKey(dataKey *ompb.DataKey, objectName func() string) {
	if dataKey == nil {
		return
	}
	p.keySamples.Add(dataKey)

	encryptionKey := dataKey.WrappedBy()
	users := p.keyUsers[encryptionKey]
	if len(users.names) < namesPerKey {
		users.names = append(users.names, objectName())
	} else {
		users.hasMore = true
	}
	p.keyUsers[encryptionKey] = users
}

// checkEncryptionKeys has the running gateways try the encryption keys that objects depend on. For each key that a
// gateway cannot use, it adds a finding that names some of the affected objects.
func (m *metadata) checkEncryptionKeys(ctx context.Context, store Store) {
	if len(m.keySamples) == 0 {
		return
	}
	failures, err := store.TryKeys(ctx, m.keySamples)
	if err != nil { // the test is incomplete, but any failures that it has found still count
		m.add(ompb.Finding_WARNING, KindUnchecked, "%v", err)
	}

	for _, failure := range failures {
		finding := m.add(ompb.Finding_WARNING, KindMissingKey, "%s", failure.Text())
		users := m.keyUsers[failure.Key.WrappedBy()]
		for _, name := range users.names {
			m.addObject(finding, name)
		}
		if users.hasMore {
			finding.MoreObjects = true
		}
	}
}
