package backup

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// searchPauseFactor is the pause between two searches for missing keys, as a multiple of the duration of the last
// search.
const searchPauseFactor = 9

// lastSearchTimeout is how long a stop waits for a search for missing keys.
const lastSearchTimeout = 5 * time.Second

// errAfterFinalPoint begins each error of a stop that has made its restore point.
var errAfterFinalPoint = errors.New("the final restore point was made")

// Keyring has keys of server-side encryption. See sse.Keyring.
type Keyring interface {
	Fingerprints() []string
	Try(kind, id, encryptionContext string, wrapped []byte) error
}

// CompareKeys fails if a running gateway has a key of server-side encryption that the backup would not get. It returns
// the number of running gateways.
func (s Store) CompareKeys(ctx context.Context) (gateways int, _ error) {
	return s.checkHasGatewayKeys(ctx, math.MaxInt)
}

// checkHasGatewayKeys fails if a running gateway has an encryption key that is missing from s.Keyring, the keys that
// are saved with the backup. It returns the number of running gateways.
//
// Only the first keysPerGateway keys of each gateway are compared. That lets a caller ask about just the first key,
// with which a gateway encrypts new objects.
func (s Store) checkHasGatewayKeys(ctx context.Context, keysPerGateway int) (gateways int, _ error) {
	state, err := s.Client.BackupState(ctx, &ompb.GetBackupState{WantGateways: true})
	if err != nil {
		return 0, err
	}
	for _, gateway := range state.Gateways {
		count := min(keysPerGateway, len(gateway.EncryptionKeys))
		for _, fingerprint := range gateway.EncryptionKeys[:count] {
			if !slices.Contains(s.Keyring.Fingerprints(), fingerprint) {
				id, _, _ := strings.Cut(fingerprint, ":") // a fingerprint is ID:CHECKSUM
				return len(state.Gateways), ozerr.New(ozerr.InvalidArgument, "the backup does not get the key %q, "+
					"which the store uses for server-side encryption: give OZONE_SSE_KEYS and ozone.s3g.sse.key.file "+
					"the same values everywhere as at the gateway %s", id, gateway.Title())
			}
		}
	}
	return len(state.Gateways), nil
}

// LacksKey reports whether none of the keyrings unwraps a data key. Keys in Vault do not belong in a backup, so they
// are never lacking.
func LacksKey(key *ompb.DataKey, rings ...Keyring) bool {
	return !key.InVault() && !slices.ContainsFunc(rings, func(ring Keyring) bool {
		return ring.Try(key.Kind, key.KeyId, key.Context, key.Wrapped) == nil
	})
}

// TryKeys fails if an object needs an encryption key that the backup does not get. A restore makes the same test.
func (s Store) TryKeys(ctx context.Context) error {
	_, err := s.Client.EachDataKey(ctx, 0, s.tryKey)
	return err
}

func (s Store) tryKey(key *ompb.DataKey) error {
	if !LacksKey(key, s.Keyring) {
		return nil
	}
	return ozerr.New(ozerr.InvalidArgument, "the backup lacks the encryption key %q, which objects or their history "+
		"need: give the key to all gateways and restart them, or delete and purge those objects, "+
		"which destroys them", key.KeyId)
}

// isMissingKey reports whether a search has ended because tryKey found a key that the backup lacks.
func isMissingKey(err error) bool { return errors.Is(err, ozerr.InvalidArgument) }

// keySearch is the progress of the search for missing keys.
//
// Invariant: the backup has the encryption key of every row that has not changed since checkedUpTo.
type keySearch struct {
	checkedUpTo uint64    // an index of om's log
	chain       chain     // that was current at that index
	missing     error     // what a later search has found
	retryAt     time.Time // until then, that finding stands
}

// checkKeys fails if the backup lacks an encryption key that an existing object needs, or that a gateway would use for
// a new object.
//
// current is the chain of restore points (a full backup and its increments) that is being written.
func (s *Service) checkKeys(ctx context.Context, current chain) error {
	// Searching the objects is expensive. Once a key is found missing, repeat that error until it is time to retry.
	if time.Now().Before(s.keys.retryAt) {
		return s.keys.missing
	}
	if err := s.searchForMissingKeys(ctx, current); err != nil {
		return err
	}
	return s.store.checkHasKeysForNewObjects(ctx)
}

// checkHasKeysForNewObjects fails if a running gateway encrypts new objects with a key that the backup lacks.
func (s Store) checkHasKeysForNewObjects(ctx context.Context) error {
	// A gateway encrypts with the first key of its list. The rest of the list may differ from ours during a rotation.
	const onlyFirstKey = 1
	_, err := s.checkHasGatewayKeys(ctx, onlyFirstKey)
	return err
}

// searchForMissingKeys fails if an object needs an encryption key that the backup lacks. It tests only the objects that
// have changed since the last successful search. s.keys remembers how far in om's log that search got, and for which
// chain of restore points.
func (s *Service) searchForMissingKeys(ctx context.Context, current chain) error {
	began := time.Now()
	startIndex := s.keys.checkedUpTo
	if s.keys.chain != current {
		// The backup has begun a new chain of restore points, perhaps because om was rolled back. The saved index would
		// be meaningless then, so test all objects.
		startIndex = 0
	}

	endIndex, err := s.store.Client.EachDataKey(ctx, startIndex, s.store.tryKey)
	if isMissingKey(err) {
		// The same objects must be searched again until the key is back. Pause in proportion to the cost of a search.
		s.keys.missing = err
		s.keys.checkedUpTo = startIndex
		s.keys.retryAt = time.Now().Add(searchPauseFactor * time.Since(began))
		s.markIncomplete()
	}
	if err != nil {
		return err
	}
	s.keys = keySearch{checkedUpTo: endIndex, chain: current}
	return nil
}

// checkKeysAtStop fails unless the backup has every encryption key that the final restore point of a shutdown needs. A
// shutdown has little time, so only the objects that have changed since the last test (s.keys) are tested.
//
// Each error wraps errAfterFinalPoint, and so begins with "the final restore point was made".
func (s *Service) checkKeysAtStop(ctx context.Context, current chain) error {
	ctx, cancel := context.WithTimeout(ctx, lastSearchTimeout)
	defer cancel()
	omWasRecovered := s.keys.chain.recovery != current.recovery
	if omWasRecovered { // om's log may have been rolled back, so all objects must be tested again
		s.keys = keySearch{}
	}
	_, err := s.store.Client.EachDataKey(ctx, s.keys.checkedUpTo, s.store.tryKey)
	switch {
	case err == nil:
		return nil
	case isMissingKey(err):
		return fmt.Errorf("%w, but a restore would refuse it: %w", errAfterFinalPoint, err)
	default: // for example a timeout
		return fmt.Errorf("%w, but it is unknown whether the backup has the encryption keys of all objects, "+
			`so run "ozone backup verify": %w`, errAfterFinalPoint, err)
	}
}
