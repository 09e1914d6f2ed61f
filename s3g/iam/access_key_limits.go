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

// limitsKeptBy reports whether other has the limits of d: the same policy, and an expiry that is not later.
func (d AccessKeyDetails) limitsKeptBy(other AccessKeyDetails) bool {
	keepsPolicy := d.Policy == "" || d.Policy == other.Policy
	keepsExpiry := d.Expires.IsZero() || other.expired(d.Expires)
	return keepsPolicy && keepsExpiry
}

func beyondAccessKey() error {
	return accessDenied("The access key of this request has an expiry or a policy. It can only create and change " +
		"access keys of its user that expire no later and have the same policy.")
}

// checkOwnAccessKeys keeps the holder of an access key with an expiry or a policy from escaping these limits. It
// refuses a change that creates or widens a key of the same user, unless that key has the same limits.
func (c *Caller) checkOwnAccessKeys(tx *Tx) error {
	for _, u := range tx.changed {
		if u.ID != c.ID {
			continue
		}
		for _, k := range u.AccessKeys {
			details := u.AccessKeyDetails[k.ID]
			if !c.accessKey.limitsKeptBy(details) && tx.widens(k, details) {
				return beyondAccessKey()
			}
		}
	}
	return nil
}

// widens reports whether k is new, or allows more than it does in s: it has another secret, is active again,
// or has lost a limit.
func (s *State) widens(k client.AccessKey, details AccessKeyDetails) bool {
	owner := s.keys[k.ID]
	if owner == nil {
		return true
	}
	old := owner.key(k.ID)
	if k.Secret != old.Secret {
		return true
	}
	reactivated := old.Inactive && !k.Inactive
	lostLimit := !owner.AccessKeyDetails[k.ID].limitsKeptBy(details)
	return reactivated || lostLimit
}
