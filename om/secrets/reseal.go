package secrets

import (
	"context"
	"slices"

	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// shownUnreadable is how many of the secrets that cannot be decrypted Reseal names.
const shownUnreadable = 10

// Reseal re-encrypts the stored secrets with the primary key, which is the first one configured, so that the operator
// can remove the other keys. It returns once a whole pass finds nothing left to re-encrypt. Secrets that no key can
// decrypt are reported in the response.
func (s *Service) Reseal(ctx context.Context) (*ompb.Response, error) {
	result := &ompb.ResealedSecrets{}
	response := &ompb.Response{Result: &ompb.Response_ResealedSecrets{ResealedSecrets: result}}
	if hasOnlyPrimaryKey := len(s.Sealer.further) == 0; hasOnlyPrimaryKey {
		return response, nil
	}
	for { // repeat, because secrets can change during a round
		if err := s.Node.ReadIndex(ctx); err != nil {
			return nil, err
		}
		all, err := s.Node.Read(state.SealedSecrets)
		if err != nil {
			return nil, err
		}
		replacements, unreadable := s.Sealer.reseal(all)
		for batch := range slices.Chunk(replacements, state.MaxReplacements) {
			if _, err := s.Node.Change(ctx, ompb.New(&ompb.ReplaceSecrets{Replacements: batch})); err != nil {
				return nil, err
			}
		}
		result.Count += uint64(len(replacements))
		result.Unreadable = unreadable[:min(len(unreadable), shownUnreadable)]
		if len(replacements) == 0 {
			return response, nil
		}
	}
}

// reseal re-encrypts the secrets that still use an older key with the sealer's first key, which is the current one. It
// returns the replacements to store, and the names of the secrets that none of its keys can decrypt.
func (s Sealer) reseal(all []state.SealedSecret) (resealed []*ompb.ReplaceSecrets_Replacement, unreadable []string) {
	for _, secret := range all {
		if s.usesFirstKey(secret.Sealed) {
			continue
		}
		plain, err := s.Open(secret.Name, secret.Sealed)
		if err != nil {
			// An unreadable token key is not worth reporting, because om replaces it by itself.
			if secret.Table != ompb.ReplaceSecrets_TOKEN_KEYS {
				unreadable = append(unreadable, secret.Name)
			}
			continue
		}
		resealed = append(resealed, &ompb.ReplaceSecrets_Replacement{
			Table: secret.Table, Row: secret.Row, OldSealed: secret.Sealed, Sealed: s.Seal(secret.Name, plain),
		})
	}
	return resealed, unreadable
}
