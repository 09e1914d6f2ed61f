// People who cannot sign in learn little about the cause. The operator gets the provider's own reason.

package iam

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/oauth2"
)

const (
	checkProviderEvery = 5 * time.Minute  // while nothing fails
	refusalShownFor    = 15 * time.Minute // unless a sign-in succeeds
)

// unreadableError is an error for callers, who must not learn about the gateway's network, with the reason behind it.
type unreadableError struct {
	error
	reason error
}

func (e *unreadableError) Unwrap() error { return e.error }

// providerTrouble holds the last failures of the provider of single sign-on. It is safe for concurrent use.
type providerTrouble struct {
	checkRequested atomic.Bool // something has failed since the last check began

	mu                  sync.Mutex
	unreadable, refusal error
	checked, refused    time.Time
}

// noteExchange records for the operator the outcome of exchanging a sign-in code for a token at the identity provider.
// A nil err clears an earlier failure.
func (t *providerTrouble) noteExchange(err error, now time.Time) {
	if r, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		status := r.Response.StatusCode
		// invalid_client and unauthorized_client mean that the gateway's client id or secret is wrong.
		hasBadClientCredentials := status == http.StatusUnauthorized || strings.HasSuffix(r.ErrorCode, "_client")
		isProviderFailure := status >= http.StatusInternalServerError
		if !hasBadClientCredentials && !isProviderFailure {
			return // only the code was refused, which is no sign of trouble: anyone can send a wrong code
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.refusal = err
	t.refused = now
}

// beginCheckIfDue reports whether the caller should now test that the identity provider can be reached. Such a check is
// due on request, after a failed check, and otherwise at regular intervals.
func (t *providerTrouble) beginCheckIfDue(now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	// A failure to reach the provider requests a check. Clear the request, because the caller is about to fulfil it.
	if t.checkRequested.Swap(false) {
		return true
	}
	lastCheckFailed := t.unreadable != nil
	return lastCheckFailed || now.Sub(t.checked) >= checkProviderEvery
}

// CheckSignOn reads the configuration and the keys of the provider, unless they were fine a short while ago. It records
// the outcome for SignOnTrouble.
func (s *Service) CheckSignOn(ctx context.Context) {
	t := &s.oidc.trouble
	if !t.beginCheckIfDue(s.now()) {
		return
	}
	err := s.readSignOnProvider(ctx)
	// Callers of the API get a vague error, but the operator needs the cause behind it.
	if known, ok := errors.AsType[*unreadableError](err); ok {
		err = known.reason
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unreadable = err
	t.checked = s.now()
}

// readSignOnProvider returns an error if the configuration or the keys of the provider cannot be fetched.
func (s *Service) readSignOnProvider(ctx context.Context) error {
	p, err := s.signOnProvider(ctx)
	if err != nil {
		return err
	}
	if p == nil { // single sign-on is not configured
		return nil
	}
	discovered, err := s.oidc.discover(ctx, p)
	if err != nil {
		return err
	}
	var document struct {
		Keys string `json:"jwks_uri"`
	}
	_ = discovered.Claims(&document) // discover has parsed the same field
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, document.Keys, nil)
	if err != nil {
		return err
	}
	resp, err := s.oidc.client.Do(r)
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("the keys at %s: %s", document.Keys, resp.Status)
	}
	return errors.Join(err, resp.Body.Close())
}

// SignOnTrouble returns why single sign-on fails, in one short line. It returns "" if no failure is known.
func (s *Service) SignOnTrouble() string {
	t := &s.oidc.trouble
	t.mu.Lock()
	defer t.mu.Unlock()
	// A provider whose configuration cannot be read comes first, then its recent refusal to exchange a code.
	err := t.unreadable
	if err == nil && s.now().Sub(t.refused) < refusalShownFor {
		err = t.refusal
	}
	if err == nil {
		return ""
	}
	reason := strings.ToValidUTF8(err.Error(), "?")
	if secret := s.cfg.SingleSignOn.ClientSecret; secret != "" { // the provider may quote the request
		reason = strings.ReplaceAll(reason, secret, "REDACTED")
	}
	// Line breaks and other control characters become single spaces.
	words := strings.FieldsFunc(reason, func(r rune) bool { return r <= ' ' })
	return fmt.Sprintf("%.300s", strings.Join(words, " "))
}
