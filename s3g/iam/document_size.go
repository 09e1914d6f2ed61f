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

// chargedSize returns how many bytes of the identity's stored JSON document count towards its size limit.
//
// Some changes must succeed even if the document has reached the limit: locking the identity out, and the gateway's own
// bookkeeping. The size is computed in such a way that these changes do not affect it.
func (i *Identity) chargedSize() int {
	charged := *i

	// A user is locked out by this flag.
	charged.Disabled = false
	// A role is locked out by rewriting its trust policy, which can add JSON escapes. Always measure the rewritten
	// form, so that the size is the same before and after.
	if i.Kind == Role {
		charged.Trust, _ = RevokedTrust(i.Trust)
	}

	// The gateway adds this flag and a hash of the root password to the user that holds root's access keys.
	charged.OfRoot = false
	charged.RootProof = ""

	// Each access key is charged in advance for its time of last use, whether it has been used or not.
	charged.LastUsed = nil
	lastUsedBytes := 0
	for _, key := range i.AccessKeys {
		lastUsedBytes += len(key.ID) + lastUseSize
	}

	content, _ := json.Marshal(&charged) // no field of an Identity can fail to encode
	return len(content) + lastUsedBytes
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
