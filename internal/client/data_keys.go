package client

import (
	"context"
	"errors"

	"github.com/mini-ozone/mini-ozone/internal/keytrial"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// DataKey is the wrapped key of one object, see ompb.DataKey.
type DataKey struct {
	Kind, KeyID, KeyChecksum, Context string
	Wrapped                           []byte
	InVault                           bool
}

func dataKeyFrom(k *ompb.DataKey) DataKey {
	return DataKey{k.GetKind(), k.GetKeyId(), k.GetKeyChecksum(), k.GetContext(), k.GetWrapped(), k.InVault()}
}

// DataKey returns the wrapped key of an object. The result is empty if the client has the key.
func (e *Encryption) DataKey() DataKey {
	return dataKeyFrom((&ompb.KeyInfo{Encryption: encryptionTo(e)}).DataKey())
}

// EachDataKey calls visit for every data key that was written after the index afterIndex of om's log. It may visit
// older keys too. It stops at the first error.
//
// Keys that are written during the scan may be missed. To catch up on them, call EachDataKey again with resumeIndex.
func (c *Client) EachDataKey(ctx context.Context, afterIndex uint64,
	visit func(*ompb.DataKey) error) (resumeIndex uint64, _ error) {
	position := &ompb.DataKeyPosition{WrittenAfter: afterIndex}
	for position != nil {
		state, err := c.BackupState(ctx, &ompb.GetBackupState{DataKeysFrom: position})
		if err != nil {
			return 0, err
		}
		page := state.DataKeys
		for _, key := range page.GetKeys() {
			if err := visit(key); err != nil {
				return 0, err
			}
		}

		// Each page states the log index at which om read it. The next call must resume from where this scan began.
		if isFirstPage := resumeIndex == 0; isFirstPage {
			resumeIndex = page.GetIndex()
		}
		position = page.GetNext()
	}
	return resumeIndex, nil
}

// NeedsEncryptionKey reports whether a master key is still needed by any object, past version or upload. The master key
// is identified by of.KeyID and of.KeyChecksum. The call may read the rows of all objects.
func (c *Client) NeedsEncryptionKey(ctx context.Context, of DataKey) (bool, error) {
	found := errors.New("found") // ends the search early
	_, err := c.EachDataKey(ctx, 0, func(key *ompb.DataKey) error {
		if key.KeyId == of.KeyID && key.KeyChecksum == of.KeyChecksum {
			return found
		}
		return nil
	})
	if errors.Is(err, found) {
		return true, nil
	}
	return false, err
}

// UnusableKeys returns the encryption keys that objects need, and that some running gateway cannot use. It reads the
// rows of all objects. The error is keytrial.ErrNoGateway if there are encrypted objects, but no gateway runs.
func (c *Client) UnusableKeys(ctx context.Context) ([]*ompb.KeyFailure, error) {
	samples := ompb.KeySamples{}
	if _, err := c.EachDataKey(ctx, 0, func(key *ompb.DataKey) error { samples.Add(key); return nil }); err != nil {
		return nil, err
	}
	return keytrial.Try(ctx, samples, c.trialPoller(ctx))
}

func (c *Client) trialPoller(ctx context.Context) func(*ompb.KeyTrial) (*ompb.KeyTrialResult, error) {
	return func(question *ompb.KeyTrial) (*ompb.KeyTrialResult, error) {
		state, err := c.BackupState(ctx, &ompb.GetBackupState{KeyTrial: question})
		return state.GetKeyTrial(), err
	}
}
