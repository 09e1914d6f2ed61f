package sse

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

const (
	readTokenEvery     = time.Second
	maxRenewalInterval = time.Hour
	retryRenewal       = 10 * time.Second
	longestWarning     = 14 * 24 * time.Hour
)

// tokenState is what Vault has last said about the token.
type tokenState struct {
	ends     time.Time     // zero: never, or unknown
	lifetime time.Duration // with which the token was created
	err      error         // of the last attempt to renew the token
}

// KeepToken renews the Vault token regularly until ctx ends. It also watches the token file, and renews a new token at
// once. Each renewal updates the expiry dates of the token and of Vault's TLS certificate, so that the operator can be
// warned in time (see Vault.Expiring).
func (v *Vault) KeepToken(ctx context.Context) {
	var currentToken string
	var state tokenState
	var nextRenewal time.Time
	for {
		tokenInFile, _ := v.readToken() // renewToken reports an unreadable file
		isNewToken := tokenInFile != currentToken
		if isNewToken {
			currentToken = tokenInFile
			state = tokenState{}
		}

		if isNewToken || !time.Now().Before(nextRenewal) {
			// Force a new TLS handshake. An old connection would keep showing a certificate that Vault has replaced.
			v.http.CloseIdleConnections()
			state.err = v.renewToken(ctx, &state)
			nextRenewal = time.Now().Add(state.renewalDelay())
			v.token.Store(new(state)) // publish a copy for other goroutines
		}

		if !ticks.Sleep(ctx, readTokenEvery) {
			return
		}
	}
}

// renewalDelay returns how long to wait before the next attempt to renew the token. The delay is short after a failure,
// and at most a third of the token's remaining lifetime.
func (s *tokenState) renewalDelay() time.Duration {
	delay := maxRenewalInterval
	if s.err != nil {
		delay = retryRenewal
	}
	if remaining := time.Until(s.ends); remaining > 0 {
		delay = min(delay, remaining/3)
	}
	return delay
}

// renewToken asks Vault when the token expires, renews the token if possible, and records the expiry in state.
func (v *Vault) renewToken(ctx context.Context, state *tokenState) error {
	var answer struct { // with times in seconds
		Data struct {
			TTL         int64 `json:"ttl"`
			CreationTTL int64 `json:"creation_ttl"` // the full lifetime
			Renewable   bool  `json:"renewable"`
		} `json:"data"`
		Auth struct {
			TTL int64 `json:"lease_duration"`
		} `json:"auth"`
	}
	err := v.send(ctx, http.MethodGet, "auth/token/lookup-self", nil, &answer)
	neverExpires := answer.Data.CreationTTL == 0
	if err != nil || neverExpires {
		return err
	}
	state.lifetime = time.Duration(answer.Data.CreationTTL) * time.Second
	state.ends = time.Now().Add(time.Duration(answer.Data.TTL) * time.Second)
	if !answer.Data.Renewable {
		return nil
	}
	if err := v.send(ctx, http.MethodPost, "auth/token/renew-self", struct{}{}, &answer); err != nil {
		return err
	}
	state.ends = time.Now().Add(time.Duration(answer.Auth.TTL) * time.Second)
	return nil
}

// Expiring returns warnings for the operator if the gateway is about to lose access to Vault, because its token
// or Vault's certificate expires soon, or because the token cannot be renewed.
func (v *Vault) Expiring(now time.Time) (warnings []string) {
	const layout = "2006-01-02 15:04 UTC"
	token := cmp.Or(v.token.Load(), &tokenState{})
	tokenExpiresSoon := endsSoon(now, token.ends, token.lifetime)
	if tokenExpiresSoon {
		warnings = append(warnings, "the token in "+v.cfg.TokenFile+" expires at "+token.ends.UTC().Format(layout))
	}

	// token.err is the error of the last renewal. It may be temporary, so it deserves a warning only if time is
	// running out, or if Vault has explicitly refused.
	serious := tokenExpiresSoon || errors.Is(token.err, ErrKMSDenied)
	if token.err != nil && serious {
		warnings = append(warnings, "the token cannot be renewed: "+strings.TrimPrefix(token.err.Error(), "sse: "))
	}
	if c := v.certificate.Load(); c != nil && endsSoon(now, c.NotAfter, c.NotAfter.Sub(c.NotBefore)) {
		warnings = append(warnings, "the certificate of "+v.base.Host+" expires at "+c.NotAfter.UTC().Format(layout))
	}
	return warnings
}

// endsSoon reports whether the last quarter of a lifetime has begun, which regular renewals never reach.
func endsSoon(now, end time.Time, lifetime time.Duration) bool {
	return !end.IsZero() && end.Sub(now) < min(lifetime/4, longestWarning)
}
