package backup

import (
	"context"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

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
			if id, _, _ := strings.Cut(key, ":"); !slices.Contains(s.KeyFingerprints, key) {
				return ozerr.New(ozerr.InvalidArgument, "the backup does not get the key %q, which the store uses "+
					"for server-side encryption: give OZONE_SSE_KEYS and ozone.s3g.sse.key.file the same values "+
					"everywhere as at the gateway %s", id, gateway.Name)
			}
		}
	}
	return nil
}

// checkKeys is like CompareKeys, but also fails for a key with which a stopped gateway has encrypted objects. After the
// final round, a key does not count if a running gateway has it, because the other gateways continue the backup.
func (s *Service) checkKeys(ctx context.Context, final bool) error {
	if final && len(s.missingKeys) == 0 {
		return nil
	}
	state, err := s.store.Client.BackupState(ctx, &ompb.GetBackupState{WantGateways: true})
	if err != nil {
		return err
	}
	var running []string
	for _, gateway := range state.Gateways {
		keys := gateway.EncryptionKeys
		if len(keys) > 0 && !slices.Contains(s.store.KeyFingerprints, keys[0]) &&
			!slices.Contains(s.missingKeys, keys[0]) {
			s.missingKeys = append(s.missingKeys, keys[0])
		}
		running = append(running, keys...)
	}
	for _, key := range s.missingKeys {
		if id, _, _ := strings.Cut(key, ":"); !slices.Contains(running, key) {
			return ozerr.New(ozerr.InvalidArgument, "neither the backup nor a running gateway has the key %q, which "+
				"a gateway has used for server-side encryption: give the key to all gateways, and restart them", id)
		}
	}
	if final {
		return nil
	}
	return s.store.compareKeysWith(state.Gateways)
}
