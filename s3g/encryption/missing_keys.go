package encryption

import (
	"context"
	"errors"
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
	lookEvery     = 2 * time.Second
)

// failedKeys has data keys that requests could not unwrap, one for each id of an encryption key. If Vault was
// unavailable for a new object, nothing is Wrapped in the entry.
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

// MissingKeys returns the ids of up to ten encryption keys that requests have needed and could not use.
func (k *Service) MissingKeys() []string { return slices.Sorted(maps.Keys(k.failed.all())) }

// RetryMissingKeys tries the MissingKeys regularly until ctx ends, and forgets those that work again, for example
// after Vault was unsealed.
func (k *Service) RetryMissingKeys(ctx context.Context) {
	for range ticks.Every(ctx, lookEvery) {
		for id, key := range k.failed.all() {
			if k.worksAgain(ctx, key) {
				k.failed.remove(id)
			}
		}
	}
}

func (k *Service) worksAgain(ctx context.Context, key client.DataKey) bool {
	if key.InVault && key.Wrapped == nil {
		_, err := k.cfg.KMS.Wrap(ctx, key.KeyID, "", sse.NewDataKey())
		return !vaultIsUnavailable(err)
	}
	return k.cfg.Try(ctx, key) == nil
}

// vaultIsUnavailable reports whether a call of Vault has failed for a reason that no client can cause.
func vaultIsUnavailable(err error) bool {
	return err != nil && !errors.Is(err, sse.ErrKMSKey) && !errors.Is(err, sse.ErrKMSDenied)
}

// FileLacksKeys reports whether a restart would lose a key, because ClusterKeysFile is unreadable or has changed.
func (k *Service) FileLacksKeys() bool { return k.fileLacksKeys.Load() }

// WatchKeyFile keeps FileLacksKeys current until ctx ends. It then abandons a read that hangs.
func (k *Service) WatchKeyFile(ctx context.Context) {
	for k.cfg.ClusterKeysFile != "" && ticks.Sleep(ctx, lookEvery) {
		lacks := make(chan bool, 1)
		go func() {
			stored, err := sse.ReadKeyring(k.cfg.ClusterKeysFile)
			lacks <- err != nil || !stored.Includes(k.cfg.ClusterKeys)
		}()
		select {
		case result := <-lacks:
			k.fileLacksKeys.Store(result)
		case <-ctx.Done():
		}
	}
}
