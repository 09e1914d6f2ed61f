// Package identity computes the canonical ids of S3 users, as in AWS. A canonical id consists of 64 hex
// digits and never changes. ACLs and the elements Owner and Initiator contain it.
package identity

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

// Anonymous is the name of callers without an access key, as an owner.
const Anonymous = "anonymous"

// AccountID is the store's account in ARNs.
const AccountID = "000000000000"

// Account is the owner of everything that the root credentials and the users and roles of IAM
// create, like an AWS account. It cannot be the name of a user, because of the space.
const Account = "root account"

// AllUsers, AuthenticatedUsers and LogDelivery are AWS's predefined groups.
const (
	AllUsers           = "http://acs.amazonaws.com/groups/global/AllUsers"
	AuthenticatedUsers = "http://acs.amazonaws.com/groups/global/AuthenticatedUsers"
	LogDelivery        = "http://acs.amazonaws.com/groups/s3/LogDelivery"
)

// CanonicalID returns the canonical id of the user with this name (the access key). "" means
// anonymous. The id depends only on the name, so every server can compute it, even in open mode,
// where every name is a user.
func CanonicalID(name string) string {
	if name == "" {
		name = Anonymous
	}
	sum := sha256.Sum256([]byte("mini-ozone user " + name))
	return hex.EncodeToString(sum[:])
}

// IsCanonicalID reports whether s has the form of a canonical id. No new user can have such a name.
func IsCanonicalID(s string) bool {
	return len(s) == 2*sha256.Size && strings.Trim(s, "0123456789abcdef") == ""
}

// IsAccountID reports whether s has the form of an account id. No new user can have such a name.
func IsAccountID(s string) bool {
	return len(s) == len(AccountID) && strings.Trim(s, "0123456789") == ""
}

// MinIOSecret is the default password of MinIO, which many setups keep.
const MinIOSecret = "minioadmin"

// FixtureSecret is the published secret key of a store for an application's tests.
const FixtureSecret = "test-secret"
