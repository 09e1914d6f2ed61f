package blocks

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/security/blocktoken"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/secrets"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/truetime"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TokenKeys manages the token keys, which sign block tokens. They are in the metadata, encrypted with om's secret key.
// In open mode, which has no tokens, *TokenKeys is nil.
type TokenKeys struct {
	cfg       TokenConfig
	maxOffset time.Duration // between clocks
	log       zerolog.Logger
	node      *raftnode.Node
	sealer    secrets.Sealer
	clock     func() truetime.Reading
}

// NewTokenKeys returns the token keys in the metadata. maxOffset is the largest normal difference of clocks.
func NewTokenKeys(cfg TokenConfig, maxOffset time.Duration, log zerolog.Logger, node *raftnode.Node,
	sealer secrets.Sealer, clock func() truetime.Reading) *TokenKeys {
	return &TokenKeys{cfg: cfg, maxOffset: maxOffset, log: log, node: node, sealer: sealer, clock: clock}
}

// Valid returns the token keys with which datanodes check tokens, nil in open mode.
func (k *TokenKeys) Valid() ([]*dnpb.TokenKey, error) {
	if k == nil {
		return nil, nil
	}
	rows, err := k.node.Read(state.TokenKeys)
	_, keys := k.usable(rows)
	return keys, err
}

// renew returns the usable token keys, oldest first. If the newest one is too old, it adds another. Both lists have the
// same keys: sealed as in the metadata, and decrypted.
func (k *TokenKeys) renew(ctx context.Context, now time.Time) ([]*ompb.SealedTokenKey, []*dnpb.TokenKey, error) {
	rows, err := k.node.Read(state.TokenKeys)
	if err != nil {
		return nil, nil, err
	}
	// The id of a new key must be above all earlier ids, including those of keys that are no longer usable.
	lastID := uint64(0)
	if n := len(rows); n > 0 {
		lastID = rows[n-1].Id
	}
	rows, keys := k.usable(rows)
	if len(rows) > 0 && now.Sub(time.Unix(0, rows[len(rows)-1].CreatedNs)) < k.cfg.TokenKeyRotation {
		return rows, keys, nil
	}
	row, key := k.generate(lastID, now)
	rows = append(rows, row)
	keys = append(keys, key)
	op := &ompb.SetTokenKeys{Keys: rows}
	if _, err := k.node.Change(ctx, ompb.New(op)); err != nil {
		return nil, nil, fmt.Errorf("set the token keys: %w", err)
	}
	k.log.Info().Uint64("key", row.Id).Int("keys", len(rows)).Msg("made a new token key")
	return rows, keys, nil
}

// usable decrypts the token keys. It leaves out those that have expired, those dated in the future by a
// wrong clock, and those that this om cannot decrypt. Tokens are short-lived, so new ones can
// replace them. It returns the remaining rows, and their decrypted keys.
func (k *TokenKeys) usable(rows []*ompb.SealedTokenKey) (usable []*ompb.SealedTokenKey, keys []*dnpb.TokenKey) {
	now := k.clock() // the true time is between Earliest and Latest, so only keys that are certainly invalid go
	earliestNowNs := now.Earliest.UnixNano()
	latestNowNs := now.Latest.Add(k.maxOffset).UnixNano()
	for _, r := range rows {
		hasExpired := r.ExpiresNs <= earliestNowNs
		isFromFuture := r.CreatedNs > latestNowNs
		if hasExpired || isFromFuture {
			continue
		}
		secret, err := k.sealer.Open(ompb.TokenKeyName(r.Id), r.Sealed)
		if err != nil {
			k.log.Error().Err(err).Uint64("key", r.Id).Msg("could not decrypt a token key")
			continue
		}
		usable = append(usable, r)
		keys = append(keys, &dnpb.TokenKey{Id: r.Id, Secret: []byte(secret), ExpiresNs: r.ExpiresNs})
	}
	return usable, keys
}

// generate returns a new token key, which is not in the metadata yet. last is the id of the previous one.
func (k *TokenKeys) generate(last uint64, now time.Time) (*ompb.SealedTokenKey, *dnpb.TokenKey) {
	secret := make([]byte, blocktoken.KeySize)
	_, _ = rand.Read(secret) // never fails, see crypto/rand
	// Datanodes cache token keys by id, so an id must never be used twice.
	id := max(uint64(now.UnixMicro()), last+1)
	key := &dnpb.TokenKey{Id: id, Secret: secret, ExpiresNs: now.Add(k.cfg.TokenKeyExpiry).UnixNano()}
	return &ompb.SealedTokenKey{
		Id:        id,
		Sealed:    k.sealer.Seal(ompb.TokenKeyName(id), string(secret)),
		CreatedNs: now.UnixNano(),
		ExpiresNs: key.ExpiresNs,
	}, key
}
