package encryption

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/request"
)

const (
	maxFailedKeys    = 10
	keyCheckInterval = 2 * time.Second
	tryVaultEvery    = time.Minute
	// failedWritesKept ends the report of a key with which nobody writes any more, for example a retired one.
	failedWritesKept = 5 * time.Minute
	// pausePerSearchTime is the pause after a search for objects that need a key, as a multiple of the duration of the
	// search.
	pausePerSearchTime = 200
)

// failedKeys has data keys that requests could not unwrap, one for each encryption key. If Vault was
// unavailable for a new object, nothing is Wrapped in the entry.
type failedKeys struct {
	mu   sync.Mutex
	byID map[string]failedKey // by the id and the checksum of the encryption key
}

type failedKey struct {
	key    client.DataKey
	last   time.Time // when a request has last failed
	reason string    // "" until it is known
}

// isFailedWrite reports whether an entry of failedKeys stems from a write for which Vault could not wrap the new data
// key. The other entries stem from existing objects, and have the wrapped key that could not be unwrapped.
func isFailedWrite(entry client.DataKey) bool { return entry.InVault && entry.Wrapped == nil }

// add records that a master key has failed to wrap or unwrap dataKey, so that the operator can be told. There is one
// entry for each master key, up to maxFailedKeys. If reason is empty, the entry keeps its earlier reason.
func (f *failedKeys) add(dataKey client.DataKey, reason string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byID == nil {
		f.byID = map[string]failedKey{}
	}

	masterKey := dataKey.KeyID + ":" + dataKey.KeyChecksum // after a rotation, several master keys can share an id
	earlier, known := f.byID[masterKey]
	if !known && len(f.byID) >= maxFailedKeys {
		return
	}
	f.byID[masterKey] = failedKey{key: dataKey, last: time.Now(), reason: cmp.Or(reason, earlier.reason)}
}

func (f *failedKeys) setReason(id, reason string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if failed, known := f.byID[id]; known {
		failed.reason = reason
		f.byID[id] = failed
	}
}

func (f *failedKeys) remove(id string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.byID, id)
}

// all returns the failed keys. It first forgets those of failed writes that nobody has repeated for a while.
func (f *failedKeys) all() map[string]client.DataKey {
	f.mu.Lock()
	defer f.mu.Unlock()
	keys := map[string]client.DataKey{}
	for id, failed := range f.byID {
		if isFailedWrite(failed.key) && time.Since(failed.last) > failedWritesKept {
			delete(f.byID, id)
		} else {
			keys[id] = failed.key
		}
	}
	return keys
}

// MissingKeys returns the ids of up to ten encryption keys that requests have needed and could not use.
func (k *Service) MissingKeys() (ids []string) {
	for _, key := range k.failed.all() {
		ids = append(ids, key.KeyID)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// WhyMissing returns the known reasons why one of the MissingKeys cannot be used.
func (k *Service) WhyMissing(id string) (reasons []string) {
	k.failed.mu.Lock()
	defer k.failed.mu.Unlock()
	for _, failed := range k.failed.byID {
		if failed.key.KeyID == id && failed.reason != "" {
			reasons = append(reasons, failed.reason)
		}
	}
	slices.Sort(reasons)
	return slices.Compact(reasons)
}

// Watch runs the background tasks of encryption until ctx ends. They keep track of which master keys are unusable
// (MissingKeys) or have vanished from the key file (FileLacksKeys), and renew the token for the KMS, which is Vault.
func (k *Service) Watch(ctx context.Context) {
	var watchers sync.WaitGroup
	watchers.Go(func() { k.retryMissingKeys(ctx) })
	watchers.Go(func() { k.watchVault(ctx) })
	watchers.Go(func() { k.forgetUnneededKeys(ctx) })
	watchers.Go(func() { k.watchKeyFile(ctx) })
	if k.cfg.KMS != nil {
		watchers.Go(func() { k.cfg.KMS.KeepToken(ctx) })
	}
	watchers.Wait()
}

// retryMissingKeys tries the MissingKeys regularly until ctx ends, and forgets those that work again, for example
// after Vault was unsealed.
func (k *Service) retryMissingKeys(ctx context.Context) {
	for range ticks.Every(ctx, keyCheckInterval) {
		for id, key := range k.failed.all() {
			if err := k.retry(ctx, key); err != nil {
				k.failed.setReason(id, Reason(err))
			} else {
				k.failed.remove(id)
			}
		}
	}
}

// retry repeats the operation at which a master key has failed: wrapping a new data key, or unwrapping the given one.
func (k *Service) retry(ctx context.Context, key client.DataKey) error {
	if isFailedWrite(key) {
		_, err := k.cfg.KMS.Wrap(ctx, key.KeyID, "", sse.NewDataKey())
		return err
	}
	return k.cfg.Try(ctx, key)
}

// watchVault probes the KMS (Vault) until ctx ends, so that even an idle gateway notices a failure. Each round encrypts
// a throwaway data key with every KMS key that writes use by default.
func (k *Service) watchVault(ctx context.Context) {
	if k.cfg.KMS == nil {
		return
	}
	for {
		for _, spec := range k.defaultKeys(ctx) {
			_, _ = k.Wrap(ctx, sse.NewDataKey(), spec) // Wrap records a failure
		}
		if !ticks.Sleep(ctx, tryVaultEvery) {
			return
		}
	}
}

// defaultKeys returns the KMS keys that writes use by default: the gateway's own, which has an empty id, and those of
// the buckets. If om fails, it returns the keys found so far.
func (k *Service) defaultKeys(ctx context.Context) []Spec {
	specs := []Spec{{Algorithm: request.AlgorithmKMS}}
	seen := map[string]bool{}
	next := client.ListBucketsOptions{Limit: 1000}
	for {
		page, more, err := k.store.ListBuckets(ctx, next)
		if err != nil {
			return specs
		}
		for _, b := range page {
			if spec := DefaultEncryption(b); spec.Algorithm == request.AlgorithmKMS && !seen[spec.KeyID] {
				specs = append(specs, spec)
				seen[spec.KeyID] = true
			}
			next.After = b.Name
		}
		if !more {
			return specs
		}
	}
}

// forgetUnneededKeys regularly prunes k.failed, the list of unusable master keys that is shown to the operator. A key
// stops being a problem once all objects that need it have been deleted and purged. The function runs until ctx ends.
func (k *Service) forgetUnneededKeys(ctx context.Context) {
	pause := keyCheckInterval
	for ticks.Sleep(ctx, pause) {
		began := time.Now()
		for id, key := range k.failed.all() {
			// A key that has failed to encrypt a new object is a problem even if no stored object needs it.
			if isFailedWrite(key) {
				continue
			}
			if needed, err := k.store.NeedsEncryptionKey(ctx, key); err == nil && !needed {
				k.failed.remove(id)
			}
		}

		// NeedsEncryptionKey makes om search the objects. Pause in proportion, so that the searches stay a small part
		// of om's work in a store of any size.
		searchTime := time.Since(began)
		pause = min(keyCheckInterval+pausePerSearchTime*searchTime, time.Hour)
	}
}

// FileLacksKeys reports whether a restart would lose a key, because ClusterKeysFile is unreadable or has changed.
func (k *Service) FileLacksKeys() bool { return k.fileLacksKeys.Load() }

// watchKeyFile checks regularly, until ctx ends, whether the key file still has all keys in use. FileLacksKeys returns
// the result.
func (k *Service) watchKeyFile(ctx context.Context) {
	if k.cfg.ClusterKeysFile == "" {
		return
	}
	for ticks.Sleep(ctx, keyCheckInterval) {
		// The read has its own goroutine, so that a hanging disk cannot delay the shutdown.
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
