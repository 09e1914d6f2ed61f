package ompb

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
)

const (
	// kmsPrefix begins the id of a key of the gateways in an object with aws:kms.
	kmsPrefix = "arn:aws:kms:"
	// vaultPrefix begins what Vault has wrapped, as in "vault:v1:BASE64", where v1 is the version of its key.
	vaultPrefix = "vault:"
)

// DataKey returns the wrapped data key. The result is nil without encryption, and if the client has the key.
func (v *KeyInfo) DataKey() *DataKey {
	return v.Encryption.dataKey(max(v.WrittenNs, v.ModifiedNs)) // a copy onto itself changes only the second time
}

// DataKey works like KeyInfo.DataKey.
func (u *UploadInfo) DataKey() *DataKey { return u.Encryption.dataKey(u.InitiatedNs) }

func (e *Encryption) dataKey(writtenNs int64) *DataKey {
	var id string
	switch {
	case bytes.HasPrefix(e.GetWrappedKey(), []byte(vaultPrefix)):
		id = e.KeyId[strings.LastIndexByte(e.KeyId, '/')+1:] // clients may write an ARN or an alias
	case e.GetKind() == "SSE-S3" || strings.HasPrefix(e.GetKeyId(), kmsPrefix):
		id = strings.TrimPrefix(e.KeyId, kmsPrefix)
	default:
		return nil
	}
	return &DataKey{Kind: e.Kind, KeyId: id, Context: e.Context, Wrapped: e.WrappedKey, KeyChecksum: e.KeyChecksum,
		WrittenNs: writtenNs}
}

// InVault reports whether Vault has the encryption key that unwraps the data key.
func (k *DataKey) InVault() bool { return bytes.HasPrefix(k.GetWrapped(), []byte(vaultPrefix)) }

// WrappedBy returns a text that is equal for data keys which need the same encryption key.
func (k *DataKey) WrappedBy() string {
	if k.InVault() {
		version, _, _ := bytes.Cut(k.Wrapped[len(vaultPrefix):], []byte(":"))
		return k.KeyId + ":" + vaultPrefix + string(version)
	}
	return k.KeyId + ":" + k.KeyChecksum
}

// KeySamples has the oldest and the newest data key for each value of WrappedBy. One sample is not enough, because
// nothing in a data key shows that a key in Vault was replaced by another with the same name.
type KeySamples map[string]struct{ oldest, newest *DataKey }

// Add keeps a data key if it is a better sample.
func (s KeySamples) Add(key *DataKey) {
	by := key.WrappedBy()
	pair := s[by]
	if pair.oldest == nil || key.WrittenNs < pair.oldest.WrittenNs {
		pair.oldest = key
	}
	if pair.newest == nil || key.WrittenNs >= pair.newest.WrittenNs {
		pair.newest = key
	}
	s[by] = pair
}

// List returns the samples in the order of WrappedBy.
func (s KeySamples) List() (keys []*DataKey) {
	for _, by := range slices.Sorted(maps.Keys(s)) {
		keys = append(keys, s[by].oldest, s[by].newest)
	}
	return slices.Compact(keys)
}

// Text describes the failure for people, as a clause.
func (f *KeyFailure) Text() string {
	who := "the gateway "
	if len(f.Gateways) > 1 {
		who = "the gateways "
	}
	return fmt.Sprintf("%s cannot use the encryption key %q, which objects or their history need (%s)",
		who+strings.Join(f.Gateways, ", "), f.Key.KeyId, f.Error)
}
