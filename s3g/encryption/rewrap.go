package encryption

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
)

// Rewrapper returns a function that wraps a data key again with the newest master key. With SSE-S3, that is the first
// cluster key. With aws:kms, clients see the id of the master key, so it is the newest key with the same id. The
// function caches what it learns from Vault, and is for one step of a rewrap.
func (m MasterKeys) Rewrapper() client.Rewrapper {
	var newestInVault sync.Map // checksums by the names of keys
	return func(ctx context.Context, old client.DataKey) (client.DataKey, error) {
		if !old.InVault {
			return m.rewrapWithClusterKey(old)
		}
		if m.KMS == nil {
			return old, unusable(old, errNoVault)
		}
		// Once the newest version of a key is known, data keys that already use it need no call of Vault.
		if checksum, _ := newestInVault.Load(old.KeyID); checksum == old.KeyChecksum {
			return old, nil
		}
		key, err := m.rewrapInVault(ctx, old)
		if errors.Is(err, sse.ErrKMSKey) || errors.Is(err, sse.ErrKMSDenied) {
			return old, unusable(old, err)
		} else if err != nil {
			return old, errors.New(Reason(err))
		}
		newestInVault.Store(key.KeyID, key.KeyChecksum)
		return key, nil
	}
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
		// An SSE-KMS object keeps its key id, and gets the newest cluster key with that id.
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
	// The result replaces the only copy of the data key, so Vault must show that it can decrypt it.
	again, err := m.KMS.Unwrap(ctx, old.KeyID, old.Context, wrapped.Ciphertext)
	if err != nil {
		return old, err
	}
	if again != plain {
		return old, errors.New("a data key has come back changed from Vault")
	}
	key := old
	key.Wrapped = wrapped.Ciphertext
	key.KeyChecksum = wrapped.KeyChecksum
	return key, nil
}
