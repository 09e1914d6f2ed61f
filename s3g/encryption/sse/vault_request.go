package sse

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/usertext"
)

// maxResponse limits the size of a response.
const maxResponse = 64 << 10

func (v *Vault) readToken() (string, error) {
	token, err := usertext.ReadSecretFile(v.cfg.TokenFile)
	if err != nil {
		return "", fmt.Errorf("sse: the token of Vault: %w", err)
	}
	return token, nil
}

// send makes a request to a path of Vault's API, and decodes the response into answer. body may be nil.
func (v *Vault) send(ctx context.Context, method, path string, body, answer any) error {
	token, err := v.readToken()
	if err != nil {
		return err
	}
	var raw []byte
	if body != nil {
		if raw, err = json.Marshal(body); err != nil {
			return fmt.Errorf("sse: %w", err)
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, v.base.JoinPath("v1", path).String(), bytes.NewReader(raw))
	if err != nil {
		return fmt.Errorf("sse: %w", err)
	}
	req.Header.Set("X-Vault-Token", token)
	req.Header.Set("Content-Type", "application/json")
	resp, err := v.http.Do(req)
	if err != nil {
		return fmt.Errorf("sse: Vault: %w", err)
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.TLS != nil { // so that Expiring can warn before the certificate ends
		v.certificate.Store(resp.TLS.PeerCertificates[0])
	}
	decoder := json.NewDecoder(io.LimitReader(resp.Body, maxResponse))
	if resp.StatusCode != http.StatusOK {
		refusal := &vaultError{path: path, status: resp.StatusCode}
		_ = decoder.Decode(refusal) // a proxy may answer with something else
		return refusal
	}
	if err := decoder.Decode(answer); err != nil {
		return fmt.Errorf("sse: Vault's answer: %w", err)
	}
	return nil
}

// vaultError is an answer of Vault other than 200.
type vaultError struct {
	path    string
	status  int
	Reasons []string `json:"errors"`
}

func (e *vaultError) Error() string {
	oneLine := strings.Join(strings.Fields(strings.Join(e.Reasons, "; ")), " ")
	reason := cmp.Or(strings.TrimPrefix(oneLine, "1 error occurred: * "), http.StatusText(e.status))
	return fmt.Sprintf("sse: Vault answers %d for %s: %.300s", e.status, e.path, reason)
}

func (e *vaultError) Unwrap() error {
	switch e.status {
	case http.StatusBadRequest, http.StatusNotFound:
		return ErrKMSKey
	case http.StatusForbidden:
		return ErrKMSDenied
	}
	return nil
}
