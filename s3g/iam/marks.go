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

// newestClientSecret identifies the newest client secret of single sign-on. It returns a hash of the secret, and when
// the secret replaced its predecessor. While a new secret is being rolled out, the newest one can be either the secret
// in this gateway's settings, or the secret that another gateway has recorded in state.
func (s *Service) newestClientSecret(state *State) (hash []byte, changedAt time.Time) {
	recorded := state.marks[signOnMark]
	recordedHash := recorded.Proof
	ownHash := s.sealer.proof(s.cfg.SingleSignOn.ClientSecret)

	switch {
	case recordedHash == nil: // the store's first secret has no predecessor
		return ownHash, time.Time{}
	case bytes.Equal(recordedHash, ownHash):
		return recordedHash, recorded.Time
	case s.started.Before(recorded.Time): // a gateway that started later has brought a newer secret
		return recordedHash, recorded.Time
	default: // this gateway has brought a new secret, which counts even before it is recorded
		return ownHash, s.started
	}
}

// RecordSecrets stores hashes ("proofs") of the two secrets in the gateway's settings: the client secret of single
// sign-on, and the root password. A gateway that starts later can then tell whether a secret has changed.
func (s *Service) RecordSecrets(ctx context.Context) error {
	return s.dir.Update(ctx, func(tx *Tx) error {
		s.recordClientSecret(tx)
		s.recordRootPassword(tx)
		// Root's additional access keys carry their own hash of the password, which data from older releases lacks.
		s.addMissingRootProof(tx)
		return nil
	})
}

// recordClientSecret stores a hash (the "proof") of this gateway's client secret for single sign-on, if that
// secret is newer than the recorded one.
func (s *Service) recordClientSecret(tx *Tx) {
	newestHash, changedAt := s.newestClientSecret(tx.State) // this gateway's secret, or the recorded one
	recordedHash := tx.marks[signOnMark].Proof
	usesSignOn := s.cfg.SingleSignOn.ConfigURL != ""
	if usesSignOn && !bytes.Equal(newestHash, recordedHash) {
		tx.putMark(signOnMark, Mark{Time: changedAt, Proof: newestHash})
	}
}

// addMissingRootProof upgrades data from the release candidate of Mini Ozone.
//
// Root's additional access keys belong to a user with root's name. They work only while the root password matches the
// hash in that user's RootProof. The release candidate did not store this hash.
func (s *Service) addMissingRootProof(tx *Tx) {
	user := tx.Identity(User, s.cfg.RootAccessKey)
	holdsRootKeys := user != nil && user.OfRoot
	if !holdsRootKeys {
		return
	}

	// Never replace a hash: a single start with a mistyped password would deactivate the keys permanently.
	if user.RootProof == "" {
		// No edit is needed, because PutIdentity itself fills in RootProof from this gateway's password.
		tx.PutIdentity(user.editableCopy())
	}
}

// recordRootPassword makes this gateway's root password the current one in the store's history of root passwords. The
// history knows each password only by its hash.
func (s *Service) recordRootPassword(tx *Tx) {
	if s.cfg.RootAccessKey == "" { // this gateway has no root credentials
		return
	}

	history, existed := tx.editablePasswordHistory(s.now())
	// The history says when each password replaced its predecessor. The store's very first password replaced none,
	// and gets the zero time.
	var firstUse time.Time
	if existed {
		firstUse = s.now()
	}

	ownHash := tx.root.passwordHashFor(history)
	if ownHash == history.currentPasswordHash() {
		return
	}
	// Going back to an earlier password does not make that password new again.
	if _, usedBefore := history.FirstUses[ownHash]; !usedBefore {
		history.FirstUses[ownHash] = firstUse
	}

	// Record the password as the one that all gateways use. If some still use another, RecordRootAgreement corrects
	// the record later.
	history.setAgreedPassword(ownHash, s.now())
	tx.putMark(RootMark, history)
}

// editablePasswordHistory returns a copy of the store's history of root passwords, or an empty history created
// at now if there is none yet.
//
// The history is one of the store-wide records called marks. Its FirstUses maps the hash of each password to
// the time when the password was introduced.
func (s *State) editablePasswordHistory(now time.Time) (history Mark, existed bool) {
	stored, existed := s.marks[RootMark]
	if !existed {
		return Mark{Time: now, FirstUses: map[string]time.Time{}}, false
	}
	history = stored // keeps the creation time, which is the salt of all password hashes
	history.FirstUses = map[string]time.Time{}
	maps.Copy(history.FirstUses, stored.FirstUses)
	return history, true
}

// currentPasswordHash returns the hash of the current root password, according to the password history m.
func (m *Mark) currentPasswordHash() string { return string(m.Proof) }

// setGatewaysDisagree notes in the password history m that the running gateways have different root passwords.
func (m *Mark) setGatewaysDisagree() {
	// OthersEnded is when the last gateway stopped using any other password. Zero means that this has yet to happen.
	m.OthersEnded = time.Time{}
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

// RootPasswordsDiffer reports whether some gateway uses a different root password than this one, according to what the
// gateways have recorded in the store. That happens while a new password is being rolled out.
func (s *Service) RootPasswordsDiffer(ctx context.Context) bool {
	state, err := s.dir.State(ctx, anyVersion)
	if err != nil {
		return false // no difference is known, and the caller asks again regularly
	}
	record := state.marks[RootMark]
	if !record.gatewaysAgree() {
		return true
	}

	// The record names one password for all gateways, but this gateway may still have another one.
	ownHash := state.root.passwordHashFor(record)
	return ownHash != record.currentPasswordHash()
}

// RecordRootAgreement notes in the store's history of root passwords whether all running gateways have the same root
// password as this one. It writes nothing if the history already says so.
func (s *Service) RecordRootAgreement(ctx context.Context, agree bool) error {
	return s.dir.Update(ctx, func(tx *Tx) error {
		history := tx.marks[RootMark]
		storedHash := history.currentPasswordHash()
		ownHash := tx.root.passwordHashFor(history)

		if agree {
			if history.gatewaysAgree() && storedHash == ownHash {
				return nil
			}
			history.setAgreedPassword(ownHash, s.now())
		} else {
			if !history.gatewaysAgree() {
				return nil
			}
			history.setGatewaysDisagree()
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
	ownHash := state.root.passwordHashFor(history)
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

	// The history knows each password only by a salted hash.
	candidate := &rootCredentials{password: password}
	hash := candidate.passwordHashFor(history)
	return RootPasswordPast{
		HasSuccessor:         history.hasPasswordNewerThan(hash),
		DiffersFromLastStart: hash != history.currentPasswordHash(),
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
