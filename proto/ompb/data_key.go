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
func (v *KeyInfo) DataKey() *DataKey { return v.Encryption.dataKey() }

// DataKey works like KeyInfo.DataKey.
func (u *UploadInfo) DataKey() *DataKey { return u.Encryption.dataKey() }

// dataKey returns an object's data key in its stored form, wrapped by a master key. The result's KeyId is the bare name
// of that master key. dataKey returns nil if the object is not encrypted, or if the client supplies the key (SSE-C).
func (e *Encryption) dataKey() *DataKey {
	wrappedByVault := bytes.HasPrefix(e.GetWrappedKey(), []byte(vaultPrefix))
	var masterKeyID string
	switch {
	case wrappedByVault:
		// The client may have given an ARN or an alias. Both have the key's name after the last slash.
		masterKeyID = e.KeyId[strings.LastIndexByte(e.KeyId, '/')+1:]
	case e.GetKind() == "SSE-S3" || strings.HasPrefix(e.GetKeyId(), kmsPrefix):
		// The gateways hold the master key themselves.
		masterKeyID = strings.TrimPrefix(e.KeyId, kmsPrefix)
	default:
		return nil
	}
	return &DataKey{
		Kind: e.Kind, KeyId: masterKeyID, Context: e.Context, Wrapped: e.WrappedKey, KeyChecksum: e.KeyChecksum,
	}
}

// InVault reports whether Vault has the encryption key that unwraps the data key.
func (k *DataKey) InVault() bool { return bytes.HasPrefix(k.GetWrapped(), []byte(vaultPrefix)) }

// WrappedBy returns a text that is equal for data keys which need the same encryption key.
func (k *DataKey) WrappedBy() string { return k.KeyId + ":" + k.KeyChecksum }

// VaultVersion returns the version of the key in Vault, such as "v1", or "" for a key of the gateways.
func (k *DataKey) VaultVersion() string {
	if !k.InVault() {
		return ""
	}
	version, _, _ := bytes.Cut(k.Wrapped[len(vaultPrefix):], []byte(":"))
	return string(version)
}

// Fingerprint returns the value of DataKey.WrappedBy for the objects that need the key.
func (u *KeyUse) Fingerprint() string { return u.KeyId + ":" + u.KeyChecksum }

// Total returns the number of versions, past versions and uploads that need the key.
func (u *KeyUse) Total() (total uint64) {
	for _, n := range u.Objects {
		total += n
	}
	return total
}

// KindAndKey returns a text that is equal for the data keys that a rewrap treats alike.
func KindAndKey(kind, fingerprint string) string { return kind + " " + fingerprint }

// These are the values of DataKeyPosition.Table. An object passes through the tables in this order, so a list does not
// miss an object that is completed or overwritten between two pages.
const (
	InUploads = iota
	InKeys
	InVersions
	InPast
)

// KeySamples has one data key for each value of WrappedBy.
type KeySamples map[string]*DataKey

// Add makes a data key the sample of its encryption key.
func (s KeySamples) Add(key *DataKey) { s[key.WrappedBy()] = key }

// List returns the samples in the order of WrappedBy.
func (s KeySamples) List() (keys []*DataKey) {
	for _, by := range slices.Sorted(maps.Keys(s)) {
		keys = append(keys, s[by])
	}
	return keys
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
