package ompb

import (
	"bytes"
	"strings"
)

// kmsPrefix begins the id of a key of the gateways in an object with aws:kms.
const kmsPrefix = "arn:aws:kms:"

// VaultKeyID stands for all keys in Vault. No id in a key file has a colon.
const VaultKeyID = ":vault"

// DataKey returns the wrapped data key. The result is nil without encryption, and if the client has the key.
func (e *Encryption) DataKey() *DataKey {
	if bytes.HasPrefix(e.GetWrappedKey(), []byte("vault:")) {
		return &DataKey{Kind: e.Kind, KeyId: VaultKeyID}
	}
	if e.GetKind() != "SSE-S3" && !strings.HasPrefix(e.GetKeyId(), kmsPrefix) {
		return nil
	}
	return &DataKey{Kind: e.Kind, KeyId: strings.TrimPrefix(e.KeyId, kmsPrefix), Context: e.Context,
		Wrapped: e.WrappedKey}
}
