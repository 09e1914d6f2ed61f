package iam

import (
	"encoding/json"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/policylist"
)

// denyEverybody is the statement of a trust policy that disables a role.
const denyEverybody = `{"Action":"sts:*","Effect":"Deny","Principal":"*","Sid":"Revoked"}`

// RevokedTrust adds a Deny for everybody to a trust policy, so that nobody can assume its role. wasRevoked reports
// whether the policy had that statement already. Invalid JSON is returned unchanged.
func RevokedTrust(trust string) (revoked string, wasRevoked bool) {
	var fields map[string]json.RawMessage
	if json.Unmarshal([]byte(trust), &fields) != nil {
		return trust, false
	}
	var statements policylist.OneOrMany[json.RawMessage]
	_ = json.Unmarshal(fields["Statement"], &statements) // fails only if there is none
	if slices.ContainsFunc(statements, func(s json.RawMessage) bool { return string(s) == denyEverybody }) {
		return trust, true
	}
	fields["Statement"], _ = json.Marshal(append(statements, json.RawMessage(denyEverybody))) // all parts are JSON
	text, _ := json.Marshal(fields)
	return string(text), false
}
