package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// searchRest is the pause between two searches for missing keys, as a multiple of the duration of the last search.
const searchRest = 9

// lastSearchTimeout is how long a stop waits for a search for missing keys.
const lastSearchTimeout = 5 * time.Second

// lateUploads is how long a stopping gateway may still complete uploads after its last announcement.
const lateUploads = 2 * time.Minute

// errAfterFinalPoint begins each error of a stop that has made its restore point.
var errAfterFinalPoint = errors.New("the final restore point was made")

// Keyring has keys of server-side encryption. See sse.Keyring.
type Keyring interface {
	Fingerprints() []string
	Try(kind, id, encryptionContext string, wrapped []byte) (fingerprint string, ok bool)
}

// CompareKeys fails if a running gateway has a key of server-side encryption that the backup would not get. It returns
// the number of running gateways.
func (s Store) CompareKeys(ctx context.Context) (gateways int, _ error) {
	state, err := s.Client.BackupState(ctx, &ompb.GetBackupState{WantGateways: true})
	if err != nil {
		return 0, err
	}
	return len(state.Gateways), s.compareKeysWith(state.Gateways)
}

func (s Store) compareKeysWith(gateways []*ompb.AnnounceGateway) error {
	for _, gateway := range gateways {
		for _, key := range gateway.EncryptionKeys {
			if id, _, _ := strings.Cut(key, ":"); !slices.Contains(s.Keyring.Fingerprints(), key) {
				return ozerr.New(ozerr.InvalidArgument, "the backup does not get the key %q, which the store uses "+
					"for server-side encryption: give OZONE_SSE_KEYS and ozone.s3g.sse.key.file the same values "+
					"everywhere as at the gateway %s", id, gateway.Name)
			}
		}
	}
	return nil
}

// FindDataKey returns the first data key of a store that matches, or nil. It may read the rows of all objects.
func FindDataKey(ctx context.Context, c *client.Client, matches func(*ompb.DataKey) bool) (*ompb.DataKey, error) {
	for from := new(ompb.DataKeyPosition); from != nil; {
		state, err := c.BackupState(ctx, &ompb.GetBackupState{DataKeysFrom: from})
		if err != nil {
			return nil, err
		}
		if i := slices.IndexFunc(state.DataKeys.GetKeys(), matches); i >= 0 {
			return state.DataKeys.Keys[i], nil
		}
		from = state.DataKeys.GetNext()
	}
	return nil, nil
}

// TryKeys fails if an object needs an encryption key that the backup does not get. A restore makes the same test.
func (s Store) TryKeys(ctx context.Context) error {
	key, err := FindDataKey(ctx, s.Client, func(key *ompb.DataKey) bool {
		_, ok := s.Keyring.Try(key.Kind, key.KeyId, key.Context, key.Wrapped)
		return !ok && key.KeyId != ompb.VaultKeyID
	})
	if key == nil {
		return err
	}
	return ozerr.New(ozerr.InvalidArgument, "the backup lacks the encryption key %q, which objects or their history "+
		"need: give the key to all gateways and restart them, or delete and purge those objects", key.KeyId)
}

// lastFurtherKey returns when a gateway has last announced a key that the backup does not get, or the zero time.
// asked is when om was asked for the state.
func (s Store) lastFurtherKey(state *ompb.BackupState, asked time.Time) (last time.Time) {
	for key, age := range state.KeyAgesNs {
		if at := asked.Add(-time.Duration(age)); at.After(last) && !slices.Contains(s.Keyring.Fingerprints(), key) {
			last = at
		}
	}
	return last
}

// keySearch is the result of the last call of TryKeys.
type keySearch struct {
	passed  time.Time // when the search began; zero unless it has succeeded
	chain   chain     // for which the search has succeeded
	missing error     // what the search has found
	next    time.Time // until then, that finding stands
}

// searchHolds reports whether the last search has succeeded, and no gateway has had a further key since.
func (s *Service) searchHolds(state *ompb.BackupState) bool {
	return s.keys.passed.After(s.store.lastFurtherKey(state, time.Now()).Add(lateUploads))
}

// checkKeys fails if a restore may lack an encryption key. The keys of all objects are tried once for each base, which
// has read all rows anyway, and after a gateway has had a further key. They are also tried after an election, because
// the new leader does not know which gateways have run.
func (s *Service) checkKeys(ctx context.Context, current chain) error {
	state, err := s.store.Client.BackupState(ctx, &ompb.GetBackupState{WantGateways: true})
	if err != nil {
		return err
	}
	if err := s.store.compareKeysWith(state.Gateways); err != nil {
		s.keys.passed = time.Time{}
		return err
	}
	sameLeader := time.Since(s.keys.passed) < time.Duration(state.LeadingNs)
	if (s.keys.chain == current && sameLeader && s.searchHolds(state)) || time.Now().Before(s.keys.next) {
		return s.keys.missing
	}
	began := time.Now()
	switch err = s.store.TryKeys(ctx); {
	case err == nil:
		s.keys = keySearch{passed: began, chain: current}
	case errors.Is(err, ozerr.InvalidArgument):
		s.keys = keySearch{missing: err, next: time.Now().Add(searchRest * time.Since(began))}
		s.note(func() { s.complete = time.Time{} })
	}
	return err
}

// checkKeysAtStop fails if the final restore point may lack an encryption key.
// A stop has little time, so neither a base nor an election causes a search.
func (s *Service) checkKeysAtStop(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, lastSearchTimeout)
	defer cancel()
	state, err := s.store.Client.BackupState(limited, &ompb.GetBackupState{})
	if err == nil && !s.searchHolds(state) {
		err = s.store.TryKeys(limited)
	}
	if err == nil {
		return nil
	}
	if errors.Is(err, ozerr.InvalidArgument) {
		return fmt.Errorf("%w, but a restore would refuse it: %w", errAfterFinalPoint, err)
	}
	return fmt.Errorf("%w, but it is unknown whether the backup has the encryption keys of all objects, "+
		`so run "ozone backup verify": %w`, errAfterFinalPoint, err)
}
