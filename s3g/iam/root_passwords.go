// The history of root passwords is the mark RootMark. It knows each password only by a salted hash.

package iam

import (
	"context"
	"maps"
	"slices"
	"time"
)

// recordRootPassword makes this gateway's root password the current one in the history.
func (s *Service) recordRootPassword(tx *Tx) {
	if s.cfg.RootAccessKey == "" { // this gateway has no root credentials
		return
	}

	// The history says when each password replaced its predecessor. The store's very first password replaced none,
	// and gets the zero time.
	var firstUse time.Time
	history, exists := tx.marks[RootMark]
	if exists {
		firstUse = s.now()
	} else {
		history.Time = s.now() // never changes, because it is the salt of all hashes
	}

	ownHash := tx.root.passwordHashFor(history)
	if ownHash == string(history.Proof) {
		return
	}
	// The state shares the stored map. Its entries win: going back to an earlier password does not make that one new.
	firstUses := map[string]time.Time{ownHash: firstUse}
	maps.Copy(firstUses, history.FirstUses)
	history.FirstUses = firstUses

	// Record the password as the one that all gateways use. If some still use another, RecordRootAgreement corrects
	// the record later.
	history.setAgreedPassword(ownHash, s.now())
	tx.putMark(RootMark, history)
}

// gatewaysAgree reports whether all gateways have the same root password, according to the password history m.
func (m *Mark) gatewaysAgree() bool { return !m.OthersEnded.IsZero() }

// setAgreedPassword notes in the password history m that all gateways now have the root password whose hash is proof.
func (m *Mark) setAgreedPassword(proof string, now time.Time) {
	m.Proof = []byte(proof)
	m.OthersEnded = now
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
	// Even if the history names one password for all gateways, this gateway may still have another one.
	history := state.marks[RootMark]
	return !history.gatewaysAgree() || state.root.passwordHashFor(history) != string(history.Proof)
}

// RecordRootAgreement notes in the store's history of root passwords whether all running gateways have the same root
// password as this one. It writes nothing if the history already says so.
func (s *Service) RecordRootAgreement(ctx context.Context, agree bool) error {
	return s.dir.Update(ctx, func(tx *Tx) error {
		history := tx.marks[RootMark]
		ownHash := tx.root.passwordHashFor(history)
		switch {
		case agree && (!history.gatewaysAgree() || ownHash != string(history.Proof)):
			history.setAgreedPassword(ownHash, s.now())
		case !agree && history.gatewaysAgree():
			history.OthersEnded = time.Time{}
		default:
			return nil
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

	candidate := &rootCredentials{password: password}
	hash := candidate.passwordHashFor(history)
	firstUse, isKnown := history.FirstUses[hash]
	allFirstUses := slices.Collect(maps.Values(history.FirstUses))
	return RootPasswordPast{
		HasSuccessor:         isKnown && slices.ContainsFunc(allFirstUses, firstUse.Before),
		DiffersFromLastStart: hash != string(history.Proof),
	}, nil
}
