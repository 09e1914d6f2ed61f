package state

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// SealedSecret is a value that is encrypted with om's secret key.
type SealedSecret struct {
	Table  ompb.ReplaceSecrets_Table
	Row    []byte
	Name   string // to which the encryption is bound
	Sealed []byte
}

// SealedSecrets returns the secrets of all access keys and targets of replication, and the token keys.
func SealedSecrets(tx *table.Txn) (all []SealedSecret) {
	add := func(in ompb.ReplaceSecrets_Table, row []byte, content proto.Message) {
		for _, field := range sealedFields(content) {
			all = append(all, SealedSecret{in, slices.Clone(row), field.name, *field.value})
		}
	}
	for row, user := range table.Users.Scan(tx, nil, nil) {
		add(ompb.ReplaceSecrets_USERS, row, user)
	}
	for row, document := range table.IAM.Scan(tx, nil, nil) {
		add(ompb.ReplaceSecrets_IAM, row, document)
	}
	for row, targets := range table.Targets.Scan(tx, nil, nil) {
		add(ompb.ReplaceSecrets_TARGETS, row, targets)
	}
	for row, keys := range table.TokenKeys.Scan(tx, nil, nil) {
		add(ompb.ReplaceSecrets_TOKEN_KEYS, row, keys)
	}
	return all
}

type sealedField struct {
	name  string
	value *[]byte
}

// sealedFields returns the fields that have a secret in the content of a row, which may be a nil pointer.
func sealedFields(content proto.Message) (fields []sealedField) {
	switch content := content.(type) {
	case *ompb.UserInfo:
		if content != nil {
			fields = append(fields, sealedField{content.Name, &content.SealedSecret})
		}
	case *ompb.IAMDocument:
		for _, key := range content.GetKeys() {
			fields = append(fields, sealedField{key.Id, &key.SealedSecret})
		}
	case *ompb.ReplicationTargets:
		for _, target := range content.GetTargets() {
			fields = append(fields, sealedField{target.Address.SealedAs(), &target.Address.SealedSecret})
		}
	case *ompb.SetTokenKeys:
		for _, key := range content.GetKeys() {
			fields = append(fields, sealedField{ompb.TokenKeyName(key.Id), &key.Sealed})
		}
	}
	return slices.DeleteFunc(fields, func(field sealedField) bool { return len(*field.value) == 0 })
}

// replaceSecrets stores secrets that the leader has re-encrypted with a newer key. Only the ciphertexts change, so the
// IAM documents that contain them keep their version numbers.
func (c *call) replaceSecrets(r *ompb.ReplaceSecrets) (*ompb.Response, error) {
	const maxRowKeyBytes = maxSealed // a generous bound, as the rows are keyed by names and ids
	for _, replacement := range r.Replacements {
		// Encrypting the same secret with another key yields a ciphertext of the same length.
		sameLength := len(replacement.Sealed) == len(replacement.OldSealed)
		if !sameLength || len(replacement.Row) > maxRowKeyBytes {
			return nil, ozerr.New(ozerr.InvalidRequest, "the replacement of a secret is malformed")
		}
	}

	for _, replacement := range r.Replacements {
		c.replaceSecret(replacement)
	}
	return nil, nil
}

// replaceSecret swaps the old ciphertext of a secret for the new one, in the row that the replacement names. If the old
// ciphertext is not found, the secret has been changed or deleted in the meantime, and the row is left alone.
func (c *call) replaceSecret(replacement *ompb.ReplaceSecrets_Replacement) {
	row := replacement.Row
	switch replacement.Table {
	case ompb.ReplaceSecrets_USERS:
		if user, found := withSecret(table.Users.Get(c.tx, row), replacement); found {
			table.Users.Put(c.tx, row, user)
		}
	case ompb.ReplaceSecrets_IAM:
		if document, found := withSecret(table.IAM.Get(c.tx, row), replacement); found {
			table.IAM.Put(c.tx, row, document)
		}
	case ompb.ReplaceSecrets_TARGETS:
		if targets, found := withSecret(table.Targets.Get(c.tx, row), replacement); found {
			table.Targets.Put(c.tx, row, targets)
		}
	case ompb.ReplaceSecrets_TOKEN_KEYS:
		if keys, found := withSecret(table.TokenKeys.Get(c.tx, row), replacement); found {
			table.TokenKeys.Put(c.tx, row, keys)
		}
	}
}

// withSecret returns a copy of a row's content in which a secret is replaced, and whether the old one was found.
func withSecret[M proto.Message](content M, secret *ompb.ReplaceSecrets_Replacement) (changed M, found bool) {
	changed = proto.CloneOf(content)
	for _, field := range sealedFields(changed) {
		if bytes.Equal(*field.value, secret.OldSealed) {
			*field.value = secret.Sealed
			found = true
		}
	}
	return changed, found
}
