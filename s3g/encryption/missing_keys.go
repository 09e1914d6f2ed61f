package encryption

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/client"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
)

const (
	maxFailedKeys = 10
	retryEvery    = 10 * time.Second
)

// failedKeys has data keys that requests could not unwrap, one for each id of an encryption key.
type failedKeys struct {
	mu   sync.Mutex
	byID map[string]client.DataKey
}

func (f *failedKeys) add(key client.DataKey) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byID == nil {
		f.byID = map[string]client.DataKey{}
	}
	if _, known := f.byID[key.KeyID]; !known && len(f.byID) < maxFailedKeys {
		f.byID[key.KeyID] = key
	}
}

func (f *failedKeys) remove(id string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.byID, id)
}

func (f *failedKeys) all() map[string]client.DataKey {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.byID)
}

// MissingKeys returns the ids of up to ten encryption keys for whose lack requests have failed.
func (k *Service) MissingKeys() []string { return slices.Sorted(maps.Keys(k.failed.all())) }

// RetryMissingKeys tries the MissingKeys regularly until ctx ends, and forgets those that work again, for example
// after Vault was unsealed.
func (k *Service) RetryMissingKeys(ctx context.Context) {
	for range ticks.Every(ctx, retryEvery) {
		for id, key := range k.failed.all() {
			if k.cfg.Try(ctx, key) == nil {
				k.failed.remove(id)
			}
		}
	}
}

// FileLacksKeys reports whether a restart would lose a key, because ClusterKeysFile is unreadable or has changed.
func (m MasterKeys) FileLacksKeys() bool {
	if m.ClusterKeysFile == "" {
		return false
	}
	stored, err := sse.ReadKeyring(m.ClusterKeysFile)
	return err != nil || !stored.Includes(m.ClusterKeys)
}
