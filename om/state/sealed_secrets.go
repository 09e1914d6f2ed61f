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

// replaceSecrets stores secrets that were encrypted again with a newer secret key, unless they have changed meanwhile.
// It raises no version of a document, because the secrets themselves stay the same.
func (c *call) replaceSecrets(r *ompb.ReplaceSecrets) (*ompb.Response, error) {
	for _, secret := range r.Replacements {
		if len(secret.Sealed) != len(secret.OldSealed) || len(secret.Row) > maxSealed {
			return nil, ozerr.New(ozerr.InvalidRequest, "the replacement of a secret is malformed")
		}
	}
	for _, secret := range r.Replacements {
		switch row := secret.Row; secret.Table {
		case ompb.ReplaceSecrets_USERS:
			if user, found := withSecret(table.Users.Get(c.tx, row), secret); found {
				table.Users.Put(c.tx, row, user)
			}
		case ompb.ReplaceSecrets_IAM:
			if document, found := withSecret(table.IAM.Get(c.tx, row), secret); found {
				table.IAM.Put(c.tx, row, document)
			}
		case ompb.ReplaceSecrets_TARGETS:
			if targets, found := withSecret(table.Targets.Get(c.tx, row), secret); found {
				table.Targets.Put(c.tx, row, targets)
			}
		case ompb.ReplaceSecrets_TOKEN_KEYS:
			if keys, found := withSecret(table.TokenKeys.Get(c.tx, row), secret); found {
				table.TokenKeys.Put(c.tx, row, keys)
			}
		}
	}
	return nil, nil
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
