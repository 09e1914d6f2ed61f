package iam

import (
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
)

// An access key can have an expiry and a policy. Its holder must not get rid of them by creating another key of the
// same user, or by changing one. The keys of other users are a matter of permissions alone: an administrator whose key
// expires can create users that last.

// AccessKeyDetails holds the properties that access keys have on MinIO, but not on AWS.
type AccessKeyDetails struct {
	Name, Description string    `json:",omitempty"`
	Policy            string    `json:",omitempty"` // must also allow each action; "": no limit
	Expires           time.Time `json:",omitzero"`

	parsed *authz.Policy // Policy
}

func (d AccessKeyDetails) expired(now time.Time) bool {
	return !d.Expires.IsZero() && !now.Before(d.Expires)
}

// hasLimits reports whether the access key is limited by a policy or an expiry.
func (d AccessKeyDetails) hasLimits() bool { return d.Policy != "" || !d.Expires.IsZero() }

// staysWithin reports whether an access key with the details d is at least as limited as another key. If the other key
// has a policy, d must have the same policy. If the other key expires, d must have expired by then.
func (d AccessKeyDetails) staysWithin(other AccessKeyDetails) bool {
	keepsPolicy := other.Policy == "" || d.Policy == other.Policy
	keepsExpiry := other.Expires.IsZero() || d.expired(other.Expires)
	return keepsPolicy && keepsExpiry
}

func beyondAccessKey() error {
	return accessDenied("The access key of this request has an expiry or a policy. It can only create and change " +
		"access keys of its user that expire no later and have the same policy.")
}

// checkOwnAccessKeys refuses a change that would let the caller escape the expiry or the policy of the access key that
// signed the request. For example, a key that expires tomorrow must not create a permanent key for the same user.
func (c *Caller) checkOwnAccessKeys(tx *Tx) error {
	signingKeyLimits := c.accessKey
	for _, user := range tx.changed {
		if user.ID != c.ID {
			continue // the keys of other users are a matter of permissions alone
		}
		for _, key := range user.AccessKeys {
			details := user.AccessKeyDetails[key.ID]
			if details.staysWithin(signingKeyLimits) {
				continue
			}
			// The user may already have such a less limited key. But the caller must not create or reactivate one, set
			// its secret, or relax its limits.
			if tx.grantsMoreThanStored(key, details) {
				return beyondAccessKey()
			}
		}
	}
	return nil
}

// grantsMoreThanStored reports whether saving the access key k would give somebody access that they lack now. That is
// the case if the key is new, gets another secret, is reactivated, or loses a limit.
func (s *State) grantsMoreThanStored(k client.AccessKey, details AccessKeyDetails) bool {
	owner := s.keys[k.ID]
	if owner == nil {
		return true
	}
	old := owner.key(k.ID)
	if k.Secret != old.Secret {
		return true
	}
	reactivated := old.Inactive && !k.Inactive
	lostLimit := !details.staysWithin(owner.AccessKeyDetails[k.ID])
	return reactivated || lostLimit
}
