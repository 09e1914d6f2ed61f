package ompb

import "fmt"

// SealedAs returns the name to which a target's encrypted secret is bound. It is not a valid user
// name, so the ciphertext cannot be decrypted as a user's secret.
func (a *TargetAddress) SealedAs() string { return a.Url + " " + a.AccessKey }

// TokenKeyName returns the name under which a token key is encrypted. No user has such a name.
func TokenKeyName(id uint64) string { return fmt.Sprintf("block token key/%d", id) }
