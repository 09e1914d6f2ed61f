// Package ssetest provides a simulated Vault for tests.
package ssetest

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
)

// Token is the valid token.
const Token = "s.test"

// Vault starts an HTTP server with the part of Vault's transit engine that sse.Vault uses, and
// with these keys. It returns the configuration for it. If sealed, it responds with 503 to all
// requests.
func Vault(t testing.TB, sealed bool, keys ...string) sse.VaultConfig {
	t.Helper()
	known := map[string]*sse.DataKey{}
	for _, name := range keys {
		key := sse.NewDataKey()
		known[name] = &key
	}
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		operation, name, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/v1/transit/"), "/")
		switch key := known[name]; {
		case sealed:
			http.Error(w, `{"errors":["Vault is sealed"]}`, http.StatusServiceUnavailable)
		case r.Header.Get("X-Vault-Token") != Token:
			http.Error(w, `{"errors":["permission denied"]}`, http.StatusForbidden)
		case r.URL.Path == "/v1/auth/token/lookup-self":
			_, _ = io.WriteString(w, `{"data":{"ttl":0}}`) // fails only if the client has gone
		case key == nil:
			http.Error(w, `{"errors":["encryption key not found"]}`, http.StatusBadRequest)
		default:
			transit(w, r, operation, name, key)
		}
	}))
	t.Cleanup(srv.Close)
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte(Token+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return sse.VaultConfig{Address: srv.URL, Mount: "transit", TokenFile: token}
}

// transit handles encrypt, decrypt and hmac.
func transit(w http.ResponseWriter, r *http.Request, operation, name string, key *sse.DataKey) {
	var in struct {
		Input          []byte `json:"input"`
		Plaintext      string `json:"plaintext"`
		Ciphertext     string `json:"ciphertext"`
		AssociatedData string `json:"associated_data"`
	}
	if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	out := map[string]any{}
	switch operation {
	case "encrypt":
		raw, err := base64.StdEncoding.DecodeString(in.Plaintext)
		if err != nil || len(raw) != sse.KeySize {
			http.Error(w, "plaintext", http.StatusBadRequest)
			return
		}
		wrapped := sse.Wrap(key[:], "transit", name+in.AssociatedData, sse.DataKey(raw))
		out["ciphertext"] = "vault:v1:" + base64.StdEncoding.EncodeToString(wrapped)
	case "hmac":
		mac := hmac.New(sha256.New, key[:])
		mac.Write(in.Input)
		out["hmac"] = "vault:v1:" + base64.StdEncoding.EncodeToString(mac.Sum(nil))
	case "decrypt":
		const refusal = `{"errors":["cipher: message authentication failed"]}`
		raw, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(in.Ciphertext, "vault:v1:"))
		if err != nil {
			http.Error(w, refusal, http.StatusBadRequest)
			return
		}
		plain, err := sse.Unwrap(key[:], "transit", name+in.AssociatedData, raw)
		if err != nil {
			http.Error(w, refusal, http.StatusBadRequest)
			return
		}
		out["plaintext"] = base64.StdEncoding.EncodeToString(plain[:])
	default:
		http.NotFound(w, r)
		return
	}
	_ = json.NewEncoder(w).Encode(map[string]any{"data": out}) // fails only if the client has gone
}
