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
		tx.put(ExportMark, Mark{Time: tx.Now}, nil)
		return nil
	})
}

// ExpectsHTTPS reports whether a gateway has served HTTPS, and the operator has not given it up since.
func (s *State) ExpectsHTTPS() bool { return !s.marks[httpsMark].Time.IsZero() }

// ExpectHTTPS sets what State.ExpectsHTTPS reports.
func (d *Directory) ExpectHTTPS(ctx context.Context, expected bool) error {
	return d.Update(ctx, func(tx *Tx) error {
		switch {
		case expected == tx.ExpectsHTTPS():
			return nil
		case expected:
			tx.put(httpsMark, Mark{Time: tx.Now}, nil)
		default:
			tx.put(httpsMark, Mark{}, nil)
		}
		return nil
	})
}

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

// RecordSecrets stores hashes ("proofs") of the root password and of the client secret of single sign-on, so that the
// next start notices a change.
func (s *Service) RecordSecrets(ctx context.Context) error {
	return s.dir.Update(ctx, func(tx *Tx) error {
		mark := s.clientSecretMark(tx.State)
		if s.cfg.SingleSignOn.ConfigURL != "" && !bytes.Equal(mark.Proof, tx.marks[signOnMark].Proof) {
			tx.put(signOnMark, mark, nil)
		}
		s.recordRootPassword(tx)
		// The release candidate of Mini Ozone stored the user with root's access keys without a proof. Storing it again
		// adds one. An existing proof is not replaced, so a start with a mistyped password does no lasting harm.
		u := tx.Identity(User, s.cfg.RootAccessKey)
		holdsRootKeys := u != nil && u.OfRoot
		if holdsRootKeys && u.RootProof == "" {
			tx.PutIdentity(u.editableCopy())
		}
		return nil
	})
}

// recordRootPassword stores a hash ("proof") of this gateway's root password, and when that password was first used. A
// return to an earlier password keeps its first time, and so does not count as a new password.
func (s *Service) recordRootPassword(tx *Tx) {
	if s.cfg.RootAccessKey == "" {
		return
	}
	stored, exists := tx.marks[RootMark]
	mark := Mark{Time: s.now(), FirstUses: map[string]time.Time{}}
	firstUse := time.Time{} // stays zero for the first password of the store
	if exists {
		mark.Time = stored.Time // it is the salt of the proofs, and must never change
		firstUse = s.now()
		maps.Copy(mark.FirstUses, stored.FirstUses)
	}
	proof := tx.root.proofIn(mark)
	if _, known := mark.FirstUses[proof]; !known {
		mark.FirstUses[proof] = firstUse
	}
	// The previous start had another password. All gateways are assumed to have this one from now on, until
	// RecordRootAgreement says otherwise.
	if string(stored.Proof) != proof {
		mark.Proof = []byte(proof)
		mark.OthersEnded = s.now()
		tx.put(RootMark, mark, nil)
	}
}

// HasHadSeveralRootPasswords reports whether another gateway may have another root password.
func (s *Service) HasHadSeveralRootPasswords() bool {
	return s.cfg.RootAccessKey != "" && len(s.dir.state.Load().marks[RootMark].FirstUses) > 1
}

// RootPasswordsDiffer reports whether IAM says that another root password is in use.
func (s *Service) RootPasswordsDiffer(ctx context.Context) bool {
	state, err := s.dir.State(ctx, anyVersion)
	if err != nil {
		return false
	}
	mark := state.marks[RootMark]
	return mark.OthersEnded.IsZero() || string(mark.Proof) != state.root.proofIn(mark)
}

// RecordRootAgreement stores whether all running gateways have the root password of this one.
func (s *Service) RecordRootAgreement(ctx context.Context, agree bool) error {
	return s.dir.Update(ctx, func(tx *Tx) error {
		// The mark has a hash of a password (Proof), and the time since which no gateway has had another password
		// (OthersEnded). That time is zero while the gateways differ.
		mark := tx.marks[RootMark]
		proof := tx.root.proofIn(mark)
		recordsAgreement := !mark.OthersEnded.IsZero()
		recordsThisPassword := recordsAgreement && string(mark.Proof) == proof
		switch {
		case agree && !recordsThisPassword:
			mark.Proof = []byte(proof)
			mark.OthersEnded = s.now()
		case !agree && recordsAgreement:
			mark.OthersEnded = time.Time{}
		default:
			// The mark is up to date.
			return nil
		}
		tx.put(RootMark, mark, nil)
		return nil
	})
}

// RootPasswordChange returns the name of root, and when this gateway's root password was new to the store. The time is
// zero for the first password, and until the gateway has read IAM.
func (s *Service) RootPasswordChange() (name string, changed time.Time) {
	state := s.dir.state.Load()
	if mark, ok := state.marks[RootMark]; ok {
		if changed, ok = mark.FirstUses[state.root.proofIn(mark)]; !ok { // RecordSecrets has yet to succeed
			changed = s.started
		}
	}
	return s.cfg.RootAccessKey, changed
}

// RootPasswordPast is what a store remembers of a root password.
type RootPasswordPast struct {
	HasSuccessor bool // a gateway has had this password, and another password was new to the store later
	IsChange     bool // the latest gateway to start had another password
}

// LookUpRootPassword returns what the store remembers of a password, before a gateway starts with that password.
func (d *Directory) LookUpRootPassword(ctx context.Context, password string) (past RootPasswordPast, _ error) {
	state, err := d.State(ctx, anyVersion)
	if err != nil {
		return past, err
	}
	mark, exists := state.marks[RootMark]
	if !exists {
		return past, nil
	}
	// The store knows each password only by this salted hash.
	proof := (&rootCredentials{password: password}).proofIn(mark)
	if firstUse, isKnown := mark.FirstUses[proof]; isKnown {
		for _, other := range mark.FirstUses {
			if other.After(firstUse) {
				past.HasSuccessor = true
			}
		}
	}
	past.IsChange = string(mark.Proof) != proof
	return past, nil
}
