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
	readTokenEvery = time.Second
	renewAtLeast   = time.Hour
	retryRenewal   = 10 * time.Second
	longestWarning = 14 * 24 * time.Hour
)

// tokenState is what Vault has last said about the token.
type tokenState struct {
	ends     time.Time     // zero: never, or unknown
	lifetime time.Duration // with which the token was created
	err      error         // of the last attempt to renew the token
}

// KeepToken renews the token whenever a third of its remaining time has passed, until ctx ends. A new token in the
// file is renewed at once.
func (v *Vault) KeepToken(ctx context.Context) {
	var currentToken string
	var state tokenState
	var nextRenewal time.Time
	for running := true; running; running = ticks.Sleep(ctx, readTokenEvery) {
		tokenInFile, _ := v.readToken() // renewToken reports an unreadable file
		if tokenInFile != currentToken {
			currentToken = tokenInFile
			state = tokenState{}
		} else if time.Now().Before(nextRenewal) {
			continue
		}
		v.http.CloseIdleConnections() // only a new connection shows a new certificate
		pause := renewAtLeast
		if state.err = v.renewToken(ctx, &state); state.err != nil {
			pause = retryRenewal
		}
		if left := time.Until(state.ends); left > 0 {
			pause = min(pause, left/3)
		}
		nextRenewal = time.Now().Add(pause)
		// Expiring reads this copy, to warn the operator.
		v.token.Store(new(state))
	}
}

// renewToken renews the token if it is renewable, and notes its end in state.
func (v *Vault) renewToken(ctx context.Context, state *tokenState) error {
	var answer struct { // with times in seconds
		Data struct {
			TTL         int64 `json:"ttl"`
			CreationTTL int64 `json:"creation_ttl"` // 0: the token never expires
			Renewable   bool  `json:"renewable"`
		} `json:"data"`
		Auth struct {
			TTL int64 `json:"lease_duration"`
		} `json:"auth"`
	}
	err := v.send(ctx, http.MethodGet, "auth/token/lookup-self", nil, &answer)
	if err != nil || answer.Data.CreationTTL == 0 {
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

// Expiring describes what will soon end the access to Vault: its token, or its certificate.
func (v *Vault) Expiring(now time.Time) (warnings []string) {
	const layout = "2006-01-02 15:04 UTC"
	token := cmp.Or(v.token.Load(), &tokenState{})
	tokenEnds := endsSoon(now, token.ends, token.lifetime)
	if tokenEnds {
		warnings = append(warnings, "the token in "+v.cfg.TokenFile+" expires at "+token.ends.UTC().Format(layout))
	}
	// Other failures of a renewal may pass before they matter.
	serious := tokenEnds || errors.Is(token.err, ErrKMSDenied)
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
