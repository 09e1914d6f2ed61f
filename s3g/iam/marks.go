package iam

import (
	"context"
	"time"
)

// Mark is a document that says when something has happened to the credentials of the whole store, or of a person.
type Mark struct {
	Time  time.Time
	Proof []byte `json:",omitempty"` // of the client secret, or of the root password of the latest start
	// FirstUses says when each root password was new, by its proof. The time of the first password is zero.
	FirstUses map[string]time.Time `json:",omitempty"`
	// OthersEnded is since when no gateway has had another root password. It is zero while the gateways differ.
	OthersEnded time.Time `json:",omitzero"`

	Person
}

// The names of the marks.
const (
	ExportMark       = markKind + "export"        // a caller has read the secrets of all users
	RoleSessionsMark = markKind + "role-sessions" // the sessions of roles that had begun until then have ended
	signOnMark       = markKind + "client-secret" // single sign-on refuses older identity tokens
	RootMark         = markKind + "root-password" // the store has recorded its first root password
	httpsMark        = markKind + "https"         // a gateway has served HTTPS; zero after the operator gave it up
)

// MarkExport records in the history of IAM that the caller learns the secrets of all users.
func (d *Directory) MarkExport(ctx context.Context) error {
	return d.Update(ctx, func(tx *Tx) error {
		tx.putMark(ExportMark, Mark{Time: tx.Now})
		return nil
	})
}

// putMark stores a mark as the document with the given name.
func (tx *Tx) putMark(name string, mark Mark) { tx.put(name, mark, nil /* no access keys */) }

// RecordSecrets stores hashes ("proofs") of the two secrets in the gateway's settings: the client secret of single
// sign-on, and the root password. A gateway that starts later can then tell whether a secret has changed.
func (s *Service) RecordSecrets(ctx context.Context) error {
	return s.dir.Update(ctx, func(tx *Tx) error {
		s.recordClientSecret(tx)
		s.recordRootPassword(tx)
		s.addMissingRootProof(tx)
		return nil
	})
}
