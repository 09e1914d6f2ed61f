package s3g

import (
	"context"
	"fmt"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/problems"
)

// watchSignIn does the periodic work for authentication until ctx ends:
//   - It records hashes of the gateway's secrets once, so that the next start notices if they have changed.
//   - It checks whether the provider of single sign-on works.
//   - It tracks whether all gateways have the same root password.
//
// It needs a goroutine of its own, because the provider can be slow to respond.
func (s *Server) watchSignIn(ctx context.Context) {
	if !s.cfg.Secure && s.cfg.SingleSignOn.ConfigURL == "" {
		return
	}

	tick := time.Tick(probeEvery)
	secretsRecorded := !s.cfg.Secure // open mode has no secrets to record
	signOnFailing := false
	passwordsAgree := false
	for {
		if !secretsRecorded && s.ready() == nil {
			err := s.gateway.access.IAM.RecordSecrets(ctx)
			secretsRecorded = err == nil // a failure is retried in the next round
		}
		// The previous result lets the probe warn only once for each outage.
		signOnFailing = s.probeSignOn(ctx, signOnFailing)

		// The comparison goes by when the root password last changed, which is known only after RecordSecrets.
		if secretsRecorded && s.shouldCompareRootPasswords(ctx, passwordsAgree) {
			passwordsAgree = s.compareRootPasswords(ctx)
		}

		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
	}
}

// shouldCompareRootPasswords reports whether the gateways may have different root passwords. After a change of the
// password, they are compared until they agree, and again whenever IAM says that another password is in use.
func (s *Server) shouldCompareRootPasswords(ctx context.Context, agreedLastTime bool) bool {
	service := s.gateway.access.IAM
	if !service.HasHadSeveralRootPasswords() {
		return false
	}
	return !agreedLastTime || service.RootPasswordsDiffer(ctx)
}

// probeSignOn reports whether the provider of single sign-on fails. It logs a warning when a failure begins.
func (s *Server) probeSignOn(ctx context.Context, wasFailing bool) (failing bool) {
	service := s.gateway.access.IAM
	service.CheckSignOn(ctx)
	reason := service.SignOnTrouble()
	if reason == "" {
		return false
	}
	if !wasFailing && ctx.Err() == nil {
		s.log.Warn().Str("provider", s.cfg.SingleSignOn.ConfigURL).Str("reason", reason).Msg("single sign-on fails")
	}
	return true
}

// compareRootPasswords reports whether all gateways have the same root password as this one, and records the answer in
// IAM. After an error it returns false, so that the caller tries again.
func (s *Server) compareRootPasswords(ctx context.Context) bool {
	service := s.gateway.access.IAM
	// A password is identified by the time at which it was set.
	_, changedAt := service.RootPasswordChange()
	agree, err := s.store.GatewaysShareRootPassword(ctx, changedAt)
	if err != nil {
		return false
	}

	// An old password works until the last gateway has the new one. IAM notes when the gateways came to agree, which
	// tells how long an attacker could have used the old password.
	if err := service.RecordRootAgreement(ctx, agree); err != nil {
		return false
	}
	return agree
}

func (s *Server) signOnProblems() []problems.Found {
	reason := s.gateway.access.IAM.SignOnTrouble()
	if reason == "" {
		return nil
	}
	return []problems.Found{{
		Kind:  problems.SignOnFailing,
		Items: []string{fmt.Sprintf("%s on %s: %s", s.cfg.SingleSignOn.ConfigURL, s.name(), reason)},
	}}
}
