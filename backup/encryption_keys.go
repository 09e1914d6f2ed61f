package backup

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// searchRest is how many times as long as a search for missing keys has taken the Service waits before repeating it.
const searchRest = 9

// lastSearchTimeout is how long a stop waits for the first search for missing keys.
const lastSearchTimeout = 5 * time.Second

var errKeysUntried = errors.New("the final restore point was made, but it is unknown whether the backup has the " +
	`encryption keys of all objects: run "ozone backup verify"`)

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

// keySearch is what the Service knows of missing encryption keys.
type keySearch struct {
	passed  chain     // for which TryKeys has last succeeded
	suspect bool      // since then, a gateway has had a further key, or an object has needed one
	missing error     // what TryKeys has last found
	next    time.Time // until then, that result stands
}

// checkKeys fails if a restore may lack an encryption key. The keys of all objects are tried once for each base, which
// has read all rows anyway, and after a gateway has had a further key. A stop repeats the search only on suspicion.
func (s *Service) checkKeys(ctx context.Context, w *Writer) error {
	if w.stopped && !s.keys.suspect {
		if err := s.finishFirstSearch(ctx); !errors.Is(err, ozerr.InvalidArgument) {
			return err
		}
	}
	state, err := s.store.Client.BackupState(ctx, &ompb.GetBackupState{WantGateways: true})
	if err != nil {
		return err
	}
	if err := s.store.compareKeysWith(state.Gateways); err != nil {
		if s.keys.suspect = true; w.stopped {
			return nil // the gateway with the further key continues the backup
		}
		return err
	}
	if (s.keys.passed == w.last.chain && !s.keys.suspect) || time.Now().Before(s.keys.next) {
		return s.keys.missing
	}
	began := time.Now()
	switch err = s.store.TryKeys(ctx); {
	case err == nil:
		s.keys = keySearch{passed: w.last.chain}
	case errors.Is(err, ozerr.InvalidArgument):
		s.keys = keySearch{suspect: true, missing: err, next: time.Now().Add(searchRest * time.Since(began))}
		s.note(func() { s.complete = time.Time{} })
	}
	return err
}

// finishFirstSearch tries the keys of all objects during a stop, unless a search has succeeded since the start.
func (s *Service) finishFirstSearch(ctx context.Context) error {
	if s.keys.passed != (chain{}) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, lastSearchTimeout)
	defer cancel()
	err := s.store.TryKeys(ctx)
	if err != nil && !errors.Is(err, ozerr.InvalidArgument) {
		return errors.Join(errKeysUntried, err)
	}
	return err
}
