package s3g

import (
	"context"
	"fmt"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/problems"
)

// watchSignIn records the secrets with which the gateway has started, and watches the provider of single sign-on. It
// has its own goroutine, because a provider can take long to respond.
func (s *Server) watchSignIn(ctx context.Context) {
	if !s.cfg.Secure && s.cfg.SingleSignOn.ConfigURL == "" {
		return
	}
	service := s.gateway.access.IAM
	probe := time.Tick(probeEvery)
	recorded := !s.cfg.Secure // open mode has no secrets to record
	agreed := false           // all gateways had the same root password at the last comparison
	failing := false          // single sign-on failed at the last check
	for {
		if !recorded && s.ready() == nil {
			recorded = service.RecordSecrets(ctx) == nil
		}
		failing = s.probeSignOn(ctx, failing)
		if recorded && service.HasHadSeveralRootPasswords() {
			// After a change of root's password, the former one works until the last gateway has the new one. So the
			// gateways are compared until they agree, and again whenever IAM says that another password is in use.
			if !agreed || service.RootPasswordsDiffer(ctx) {
				agreed = s.compareRootPasswords(ctx)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-probe:
		}
	}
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

// compareRootPasswords records and reports whether all gateways have this gateway's root password. A revocation of root
// needs to know until when the former password has worked.
func (s *Server) compareRootPasswords(ctx context.Context) bool {
	service := s.gateway.access.IAM
	// Passwords are compared by the time at which they were set.
	_, changedAt := service.RootPasswordChange()
	agree, err := s.store.GatewaysShareRootPassword(ctx, changedAt)
	if err != nil {
		return false
	}
	if err := service.RecordRootAgreement(ctx, agree); err != nil {
		return false // so that the caller tries again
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
