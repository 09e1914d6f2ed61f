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
	service, probe := s.gateway.access.IAM, time.Tick(probeEvery)
	recorded := !s.cfg.Secure
	agreed := false
	failing := false
	for s.cfg.Secure || s.cfg.SingleSignOn.ConfigURL != "" {
		if !recorded && s.ready() == nil {
			recorded = service.RecordSecrets(ctx) == nil
		}
		service.CheckSignOn(ctx)
		reason := service.SignOnTrouble()
		if reason != "" && !failing && ctx.Err() == nil {
			s.log.Warn().Str("provider", s.cfg.SingleSignOn.ConfigURL).Str("reason", reason).Msg("single sign-on fails")
		}
		failing = reason != ""
		if recorded && service.HasHadSeveralRootPasswords() && (!agreed || service.RootPasswordsDiffer(ctx)) {
			agreed = s.compareRootPasswords(ctx)
		}
		select {
		case <-ctx.Done():
			return
		case <-probe:
		}
	}
}

// compareRootPasswords records and reports whether all gateways have this gateway's root password. A revocation of root
// needs to know until when the former password has worked.
func (s *Server) compareRootPasswords(ctx context.Context) bool {
	service := s.gateway.access.IAM
	_, changed := service.RootPasswordChange()
	agree, err := s.store.GatewaysShareRootPassword(ctx, changed)
	return err == nil && service.RecordRootAgreement(ctx, agree) == nil && agree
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
