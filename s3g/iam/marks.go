package iam

import (
	"bytes"
	"context"
	"maps"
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

// ExpectsHTTPS reports whether a gateway has served HTTPS, and the operator has not given it up since.
func (s *State) ExpectsHTTPS() bool { return !s.marks[httpsMark].Time.IsZero() }

// ExpectHTTPS records whether the store's gateways are expected to serve HTTPS, so that a later start without HTTPS is
// noticed.
func (d *Directory) ExpectHTTPS(ctx context.Context, expected bool) error {
	return d.Update(ctx, func(tx *Tx) error {
		if expected == tx.ExpectsHTTPS() {
			return nil
		}
		var expectedSince time.Time // the zero time stands for "not expected"
		if expected {
			expectedSince = tx.Now
		}
		tx.putMark(httpsMark, Mark{Time: expectedSince})
		return nil
	})
}

// putMark stores a mark as the document with the given name.
func (tx *Tx) putMark(name string, mark Mark) { tx.put(name, mark, nil /* no access keys */) }

// clientSecretMark returns a hash of the client secret of single sign-on (Proof), and since when that secret has been
// in use (Time). The time is zero for the store's first secret.
func (s *Service) clientSecretMark(state *State) Mark {
	stored := state.marks[signOnMark]
	proof := s.sealer.proof(s.cfg.SingleSignOn.ClientSecret)
	switch {
	case stored.Proof == nil:
		return Mark{Proof: proof}
	case bytes.Equal(stored.Proof, proof):
		return stored
	case s.started.Before(stored.Time): // a gateway that started later has a newer secret
		return stored
	}
	// This gateway has a new secret, which applies from its start, even before RecordSecrets has stored it.
	return Mark{Time: s.started, Proof: proof}
}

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

// recordClientSecret stores a hash ("proof") of the client secret of single sign-on, if that secret has changed.
func (s *Service) recordClientSecret(tx *Tx) {
	current := s.clientSecretMark(tx.State)
	stored := tx.marks[signOnMark]
	usesSignOn := s.cfg.SingleSignOn.ConfigURL != ""
	if usesSignOn && !bytes.Equal(current.Proof, stored.Proof) {
		tx.putMark(signOnMark, current)
	}
}

// addMissingRootProof upgrades data from the release candidate of Mini Ozone.
//
// Root's additional access keys belong to a user with root's name. They work only while the root password matches the
// hash in that user's RootProof. The release candidate did not store this hash.
func (s *Service) addMissingRootProof(tx *Tx) {
	user := tx.Identity(User, s.cfg.RootAccessKey)
	if user == nil || !user.OfRoot {
		return
	}
	if user.RootProof != "" {
		// If this gateway was started with a mistyped password, storing the user would deactivate the keys permanently.
		return
	}
	tx.PutIdentity(user.editableCopy()) // PutIdentity fills in RootProof
}

// recordRootPassword makes this gateway's root password the current one in the store's history of root passwords. The
// history knows each password only by a salted hash, called its proof.
func (s *Service) recordRootPassword(tx *Tx) {
	if s.cfg.RootAccessKey == "" {
		return
	}

	stored, hasHistory := tx.marks[RootMark]
	history := Mark{Time: s.now(), FirstUses: map[string]time.Time{}}
	var changedAt time.Time // stays zero for the store's first password, because that is not a change
	if hasHistory {
		history.Time = stored.Time // the creation time serves as the salt of all proofs, so it must stay the same
		maps.Copy(history.FirstUses, stored.FirstUses)
		changedAt = s.now()
	}

	proof := tx.root.passwordProofFor(history)
	if proof == string(stored.Proof) {
		return // the password is already the current one
	}
	// Going back to an earlier password does not make that password new again.
	if _, usedBefore := history.FirstUses[proof]; !usedBefore {
		history.FirstUses[proof] = changedAt
	}
	// Assume that all gateways have the password. If some do not, RecordRootAgreement corrects this later.
	history.setAgreedPassword(proof, s.now())
	tx.putMark(RootMark, history)
}

// gatewaysAgree reports whether all gateways have the same root password, according to the password history m.
func (m *Mark) gatewaysAgree() bool {
	// OthersEnded is when the last gateway stopped using any other password. It is zero until that has happened.
	return !m.OthersEnded.IsZero()
}

// setAgreedPassword notes in the password history m that all gateways now have the root password whose hash is proof.
func (m *Mark) setAgreedPassword(proof string, now time.Time) {
	m.Proof = []byte(proof)
	m.OthersEnded = now // the use of all other passwords has ended
}

// HasHadSeveralRootPasswords reports whether another gateway may have another root password.
func (s *Service) HasHadSeveralRootPasswords() bool {
	return s.cfg.RootAccessKey != "" && len(s.dir.state.Load().marks[RootMark].FirstUses) > 1
}

// RootPasswordsDiffer reports whether some gateway uses a different root password than this one, according to the
// stored history of root passwords. That happens while a new password is being rolled out.
func (s *Service) RootPasswordsDiffer(ctx context.Context) bool {
	state, err := s.dir.State(ctx, anyVersion)
	if err != nil {
		return false // no difference is known, and the caller asks again regularly
	}
	history := state.marks[RootMark]
	if !history.gatewaysAgree() {
		return true
	}
	agreedHash := string(history.Proof)
	ownHash := state.root.passwordProofFor(history)
	return agreedHash != ownHash
}

// RecordRootAgreement notes in the store's history of root passwords whether all running gateways have the same root
// password as this one. It writes nothing if the history already says so.
func (s *Service) RecordRootAgreement(ctx context.Context, agree bool) error {
	return s.dir.Update(ctx, func(tx *Tx) error {
		history := tx.marks[RootMark]
		storedHash := string(history.Proof)
		ownHash := tx.root.passwordProofFor(history)

		if agree {
			if history.gatewaysAgree() && storedHash == ownHash {
				return nil
			}
			history.setAgreedPassword(ownHash, s.now())
		} else {
			if !history.gatewaysAgree() {
				return nil
			}
			history.OthersEnded = time.Time{} // the use of other passwords has not ended after all
		}
		tx.putMark(RootMark, history)
		return nil
	})
}

// RootPasswordChange returns the name of root, and when the root password was changed to the one that this gateway has.
// The time is zero if that is the store's original password, or if the gateway has not loaded the password history yet.
func (s *Service) RootPasswordChange() (name string, changed time.Time) {
	name = s.cfg.RootAccessKey
	state := s.dir.state.Load()
	history, isLoaded := state.marks[RootMark]
	if !isLoaded {
		return name, time.Time{}
	}

	// The history maps the hash of each password to its first use. It lists the original password with the zero time.
	ownHash := state.root.passwordProofFor(history)
	if firstUse, isRecorded := history.FirstUses[ownHash]; isRecorded {
		return name, firstUse
	}
	// This gateway has introduced the password, and RecordSecrets has not stored it yet.
	return name, s.started
}

// RootPasswordPast is what a store remembers of a root password.
type RootPasswordPast struct {
	HasSuccessor         bool // a gateway has had this password, and another password was new to the store later
	DiffersFromLastStart bool // the latest gateway to start had another password
}

// LookUpRootPassword looks a password up in the store's history of root passwords, before a gateway starts with it. The
// result says whether the password differs from the one at the last start, and whether it is an old password that was
// later replaced.
func (d *Directory) LookUpRootPassword(ctx context.Context, password string) (RootPasswordPast, error) {
	state, err := d.State(ctx, anyVersion)
	if err != nil {
		return RootPasswordPast{}, err
	}
	history, hasHistory := state.marks[RootMark]
	if !hasHistory {
		return RootPasswordPast{}, nil
	}

	// The history knows each password only by a salted hash, called its proof.
	candidate := &rootCredentials{password: password}
	proof := candidate.passwordProofFor(history)
	proofAtLastStart := string(history.Proof)
	return RootPasswordPast{
		HasSuccessor:         history.hasPasswordNewerThan(proof),
		DiffersFromLastStart: proof != proofAtLastStart,
	}, nil
}

// hasPasswordNewerThan reports whether the password history m contains the password with the given hash, and also a
// password that was first used later.
func (m *Mark) hasPasswordNewerThan(passwordHash string) bool {
	firstUse, isKnown := m.FirstUses[passwordHash]
	if !isKnown {
		return false
	}
	for _, otherFirstUse := range m.FirstUses {
		if otherFirstUse.After(firstUse) {
			return true
		}
	}
	return false
}
