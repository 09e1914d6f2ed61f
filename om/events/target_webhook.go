package events

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/mini-ozone/mini-ozone/internal/security/authorities"
	"github.com/mini-ozone/mini-ozone/internal/security/redact"
)

// webhook posts messages to a URL. A user and password in it are sent as basic authorization, a
// password without a user as a bearer token. Any response but 2xx is a failure, a redirection too.
type webhook struct {
	url    string
	token  string // "": none
	client *http.Client
}

func newWebhook(address string, trusted *x509.CertPool) (publisher, error) {
	u, err := url.Parse(address)
	if err != nil || !isWebURL(u) {
		return nil, errors.New("a webhook needs the URL of a web server") // not err, which may show a password
	}
	token := ""
	// A password without a user, as in https://:TOKEN@host/, is sent as a bearer token.
	if u.User.Username() == "" {
		token, _ = u.User.Password()
		u.User = nil
	}
	// Redirections are not followed, and count as failures.
	return &webhook{url: u.String(), token: token, client: &http.Client{
		Transport:     authorities.Transport(trusted),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}, nil
}

func isWebURL(u *url.URL) bool {
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	return isHTTP && u.Host != ""
}

// publish posts the messages to the webhook one by one, and stops at the first failure. Retries are up to the caller.
func (w *webhook) publish(ctx context.Context, messages []payload) error {
	for _, m := range messages {
		if err := w.post(ctx, m.body); err != nil {
			return err
		}
	}
	return nil
}

func (w *webhook) post(ctx context.Context, message []byte) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, w.url, bytes.NewReader(message))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", "Ozone")
	if w.token != "" {
		req.Header.Set("Authorization", "Bearer "+w.token)
	}
	resp, err := w.client.Do(req)
	if err != nil {
		return redact.Error(err)
	}
	defer func() { _ = resp.Body.Close() }()
	_, _ = io.CopyN(io.Discard, resp.Body, 64<<10) // so that the connection can be used again
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("the server answers %s", resp.Status)
	}
	return nil
}

// Close closes the connections.
func (w *webhook) Close() { w.client.CloseIdleConnections() }
