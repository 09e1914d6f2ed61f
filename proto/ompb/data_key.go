package ompb

import (
	"bytes"
	"strings"
)

// kmsPrefix begins the id of a key of the gateways in an object with aws:kms.
const kmsPrefix = "arn:aws:kms:"

// DataKey returns the data key if a key of the gateways has wrapped it. The result is nil without encryption, and if
// the client or Vault has the key.
func (e *Encryption) DataKey() *DataKey {
	static := strings.HasPrefix(e.GetKeyId(), kmsPrefix) && !bytes.HasPrefix(e.WrappedKey, []byte("vault:"))
	if e.GetKind() != "SSE-S3" && !static {
		return nil
	}
	return &DataKey{Kind: e.Kind, KeyId: strings.TrimPrefix(e.KeyId, kmsPrefix), Context: e.Context,
		Wrapped: e.WrappedKey}
}
