package encryption

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
)

// Rewrapper returns a function that encrypts an object's data key again with the newest master key, after a rotation.
//
// The function caches which versions of Vault's keys are the newest, and may miss a later rotation. Use it for one
// batch of objects only.
func (m MasterKeys) Rewrapper() client.Rewrapper {
	var newestInVault sync.Map
	return func(ctx context.Context, old client.DataKey) (client.DataKey, error) {
		if old.InVault {
			return m.rewrapInVaultIfOutdated(ctx, old, &newestInVault)
		}
		return m.rewrapWithClusterKey(old)
	}
}

// rewrapInVaultIfOutdated wraps a data key with the newest version of its master key in Vault.
//
// Each version of a master key is identified by a checksum. newestChecksums caches the newest one by key id, so that
// data keys that are already up to date need no call to Vault.
func (m MasterKeys) rewrapInVaultIfOutdated(ctx context.Context, old client.DataKey,
	newestChecksums *sync.Map) (client.DataKey, error) {
	if m.KMS == nil {
		return old, unusable(old, errNoVault)
	}
	if newest, _ := newestChecksums.Load(old.KeyID); newest == old.KeyChecksum {
		return old, nil
	}

	rewrapped, err := m.rewrapInVault(ctx, old)
	if errors.Is(err, sse.ErrKMSKey) || errors.Is(err, sse.ErrKMSDenied) { // Vault lacks or refuses this master key
		return old, unusable(old, err)
	}
	if err != nil {
		return old, errors.New(Reason(err)) // the operator sees this text, so Reason strips the package's prefix
	}
	newestChecksums.Store(rewrapped.KeyID, rewrapped.KeyChecksum)
	return rewrapped, nil
}

func unusable(key client.DataKey, err error) error {
	return fmt.Errorf(`%w %q (%s); "ozone admin check" names the objects`,
		client.ErrUnusableKey, key.KeyID, Reason(err))
}

// rewrapWithClusterKey decrypts a data key and wraps it again with the current cluster key. If old is already wrapped
// with the current cluster key, it is returned unchanged.
func (m MasterKeys) rewrapWithClusterKey(old client.DataKey) (client.DataKey, error) {
	plain, err := m.ClusterKeys.Open(old.Kind, old.KeyID, old.Context, old.Wrapped)
	if err != nil {
		return old, unusable(old, err)
	}

	rewrapped := old
	if old.Kind == sse.KindS3 {
		rewrapped.Wrapped, rewrapped.KeyID = m.ClusterKeys.Wrap(plain)
	} else {
		// Clients see the key id of an SSE-KMS object. So it keeps the id, and gets the newest key with that id.
		rewrapped.Wrapped, _, err = m.ClusterKeys.WrapKMS(old.KeyID, old.Context, plain)
		if err != nil {
			return old, err
		}
	}

	// After a rotation, several cluster keys can share an id. The checksum of the cluster key tells them apart.
	rewrapped.KeyChecksum = m.ClusterKeys.Checksum(rewrapped.KeyID)
	sameClusterKey := rewrapped.KeyID == old.KeyID && rewrapped.KeyChecksum == old.KeyChecksum
	if sameClusterKey {
		return old, nil
	}
	if m.ClusterKeys.IsWrappedByDemoKey(old.Kind, rewrapped.KeyID, old.Context, rewrapped.Wrapped) {
		return old, errors.New("the newest key is the public demo key: put a secret key before it")
	}
	return rewrapped, nil
}

// rewrapInVault wraps a data key with the newest version of its key in Vault. It returns old if that version has
// wrapped it already.
func (m MasterKeys) rewrapInVault(ctx context.Context, old client.DataKey) (client.DataKey, error) {
	plain, err := m.KMS.Unwrap(ctx, old.KeyID, old.Context, old.Wrapped)
	if err != nil {
		return old, err
	}
	wrapped, err := m.KMS.Wrap(ctx, old.KeyID, old.Context, plain)
	if err != nil || wrapped.KeyChecksum == old.KeyChecksum {
		return old, err
	}
	// The result replaces the only copy of the data key, so first make sure that Vault can decrypt it.
	decrypted, err := m.KMS.Unwrap(ctx, old.KeyID, old.Context, wrapped.Ciphertext)
	if err != nil {
		return old, err
	}
	if decrypted != plain {
		return old, errors.New("a data key has come back changed from Vault")
	}
	rewrapped := old
	rewrapped.Wrapped = wrapped.Ciphertext
	rewrapped.KeyChecksum = wrapped.KeyChecksum
	return rewrapped, nil
}
