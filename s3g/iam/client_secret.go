package iam

import (
	"bytes"
	"time"
)

// newestClientSecret identifies the newest client secret of single sign-on. It returns a hash of the secret, and when
// the secret replaced its predecessor. While a new secret is being rolled out, the newest one can be either the secret
// in this gateway's settings, or the secret that another gateway has recorded in state.
func (s *Service) newestClientSecret(state *State) (hash []byte, changedAt time.Time) {
	recorded := state.marks[signOnMark]
	ownHash := s.sealer.proof(s.cfg.SingleSignOn.ClientSecret)

	switch {
	case recorded.Proof == nil: // the store's first secret has no predecessor
		return ownHash, time.Time{}
	case bytes.Equal(recorded.Proof, ownHash):
		return recorded.Proof, recorded.Time
	case s.started.Before(recorded.Time): // a gateway that started later has brought a newer secret
		return recorded.Proof, recorded.Time
	default: // this gateway has brought a new secret, which counts even before it is recorded
		return ownHash, s.started
	}
}

// recordClientSecret stores a hash (the "proof") of this gateway's client secret for single sign-on, if that
// secret is newer than the recorded one.
func (s *Service) recordClientSecret(tx *Tx) {
	newestHash, changedAt := s.newestClientSecret(tx.State) // this gateway's secret, or the recorded one
	usesSignOn := s.cfg.SingleSignOn.ConfigURL != ""
	if usesSignOn && !bytes.Equal(newestHash, tx.marks[signOnMark].Proof) {
		tx.putMark(signOnMark, Mark{Time: changedAt, Proof: newestHash})
	}
}
