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
	for _, gateway := range state.Gateways {
		for _, key := range gateway.EncryptionKeys {
			if id, _, _ := strings.Cut(key, ":"); !slices.Contains(s.KeyFingerprints, key) {
				return 0, ozerr.New(ozerr.InvalidArgument, "the backup does not get the key %q, which the store uses "+
					"for server-side encryption: give OZONE_SSE_KEYS and ozone.s3g.sse.key.file the same values "+
					"everywhere as at the gateway %s", id, gateway.Name)
			}
		}
	}
	return len(state.Gateways), nil
}
