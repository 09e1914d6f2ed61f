// om stores a user, a group or a role as one document of limited size. Whoever may add access keys or policies could
// fill that document, so that not even the mark that disables the user would fit. So callers get a lower limit.

package iam

import (
	"encoding/json"
	"net/http"
)

const (
	// maxDocument is the size in bytes above which om refuses a document.
	maxDocument = 128 << 10
	// revocationReserve is kept free for "ozone admin revoke". It adds a statement to the trust policy of a role.
	revocationReserve = 8 << 10
	// maxCharged is the limit for chargedSize.
	maxCharged = maxDocument - revocationReserve

	// lastUseSize is the size of an entry of Identity.LastUsed in the document, without the id of the access key.
	lastUseSize = len(`"":"2006-01-02T15:04:05Z",`)
)

// chargedSize returns the size in bytes that counts towards the limit of the identity's document. Disabling the
// identity, revoking a role and recording the use of a key must work even at the limit, so none of them changes this
// size.
func (i *Identity) chargedSize() int {
	charged := *i
	charged.Disabled = false
	charged.LastUsed = nil
	charged.OfRoot = false
	charged.RootProof = ""
	// A role is charged as if it were revoked already, because a revocation encodes the trust policy anew, and the
	// added escapes can make it longer.
	if i.Kind == Role {
		charged.Trust, _ = RevokedTrust(i.Trust)
	}
	content, _ := json.Marshal(&charged) // Tx.put has encoded the same values
	size := len(content)
	// Each key is charged for its entry in LastUsed, whether it has one yet or not.
	for _, k := range i.AccessKeys {
		size += len(k.ID) + lastUseSize
	}
	return size
}

// checkSizes returns LimitExceeded if a change lets a document grow beyond maxCharged. A document that is larger
// already, because an earlier version has stored it, may still shrink.
func (tx *Tx) checkSizes() error {
	for _, changed := range tx.changed {
		size := changed.chargedSize()
		if size <= maxCharged {
			continue
		}
		if old := tx.Identity(changed.Kind, changed.Name); old != nil && size <= old.chargedSize() {
			continue
		}
		return fail(http.StatusConflict, "LimitExceeded",
			"The access keys, policies and tags of the %s %s cannot exceed %d bytes. Delete some of them.",
			changed.Kind, changed.Name, maxCharged)
	}
	return nil
}
