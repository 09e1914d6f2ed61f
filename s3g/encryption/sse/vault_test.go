package sse_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse/ssetest"
)

func newVault(t *testing.T, cfg sse.VaultConfig) *sse.Vault {
	t.Helper()
	v, err := sse.NewVault(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func TestVault(t *testing.T) {
	cfg := ssetest.Vault(t, false, "s3-main", "s3-other", "root")
	cfg.Prefix, cfg.Key = "s3-", "main"
	v := newVault(t, cfg)
	key := sse.NewDataKey()
	result, err := v.Wrap(t.Context(), "", "Y3R4", key)
	wrapped, id := result.Ciphertext, result.KeyID
	if err != nil {
		t.Fatal(err)
	}
	if id != "main" {
		t.Fatalf("got the key id %q, want main", id)
	}
	if !strings.HasPrefix(string(wrapped), "vault:v1:") {
		t.Fatalf("got the ciphertext %q, want the prefix vault:v1:", wrapped)
	}
	if got, err := v.Unwrap(t.Context(), id, "Y3R4", wrapped); err != nil {
		t.Error(err)
	} else if got != key {
		t.Errorf("key = %v, want %v", got, key)
	}
	if _, err := v.Unwrap(t.Context(), id, "", wrapped); err == nil {
		t.Error("Unwrap succeeds without the encryption context")
	}
	if _, err := v.Unwrap(t.Context(), "other", "Y3R4", wrapped); err == nil {
		t.Error("Unwrap succeeds with another key")
	}
	const arn = "arn:aws:kms:us-east-1:1:key/other"
	if result, err = v.Wrap(t.Context(), arn, "", key); err != nil {
		t.Error(err)
	} else if result.KeyID != arn {
		t.Errorf("result.KeyID = %v, want %v", result.KeyID, arn)
	}
	if got, err := v.Unwrap(t.Context(), arn, "", result.Ciphertext); err != nil {
		t.Errorf("by ARN: %v", err)
	} else if got != key {
		t.Errorf("by ARN: key = %v, want %v", got, key)
	}
	for _, bad := range []string{"root", "gone", "..", "a/..", "a?b", "x/", strings.Repeat("k", 129)} {
		if _, err := v.Wrap(t.Context(), bad, "", key); !errors.Is(err, sse.ErrKMSKey) {
			t.Errorf("key %q: %v", bad, err)
		}
	}
}

func TestVaultFails(t *testing.T) {
	cfg := ssetest.Vault(t, false, "k")
	v := newVault(t, cfg)
	if _, err := v.Wrap(t.Context(), "", "", sse.DataKey{}); !errors.Is(err, sse.ErrKMSKey) {
		t.Errorf("no default key: %v", err)
	}
	if err := os.WriteFile(cfg.TokenFile, []byte("s.old"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := v.Wrap(t.Context(), "k", "", sse.DataKey{}); !errors.Is(err, sse.ErrKMSDenied) {
		t.Errorf("wrong token: error = %v, want %v", err, sse.ErrKMSDenied)
	} else if strings.Contains(err.Error(), "s.old") {
		t.Errorf("wrong token: error = %v, want it not to contain s.old", err)
	}
	sealed := newVault(t, ssetest.Vault(t, true, "k"))
	if _, err := sealed.Wrap(t.Context(), "k", "", sse.DataKey{}); err == nil {
		t.Error("sealed: got no error, want one")
	} else if errors.Is(err, sse.ErrKMSKey) {
		t.Errorf("sealed: error = %v, want an error other than %v", err, sse.ErrKMSKey)
	}
	for _, bad := range []sse.VaultConfig{{}, {Address: "vault:8200", TokenFile: cfg.TokenFile}, {Address: "http://h"}, {Address: "http://h", TokenFile: "/no/such"}} {
		if _, err := sse.NewVault(bad); err == nil {
			t.Errorf("taken: %+v", bad)
		}
	}
}

func TestAnswerWithoutACiphertextIsAnError(t *testing.T) {
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte("{}"))
	}))
	defer other.Close()
	cfg := ssetest.Vault(t, false)
	cfg.Address = other.URL
	vault, err := sse.NewVault(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := vault.Wrap(t.Context(), "k", "", sse.NewDataKey()); err == nil {
		t.Error("an object would be stored without its data key")
	}
}

// A key is replaced before each call in turn, and is put back later. Data keys with the same checksum must all be
// readable or all be lost, because the check tries only one of them.
func TestChecksumTellsApartKeysWithTheSameName(t *testing.T) {
	original, other := ssetest.Vault(t, false, "k"), ssetest.Vault(t, false, "k")
	for replacedAt := range int32(8) {
		var calls atomic.Int32
		front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			to := original.Address
			if n := calls.Add(1); n > replacedAt && n <= replacedAt+9 {
				to = other.Address
			}
			http.Redirect(w, r, to+r.URL.Path, http.StatusTemporaryRedirect)
		}))
		t.Cleanup(front.Close)
		cfg := original
		cfg.Address = front.URL
		writer, reader, readable := newVault(t, cfg), newVault(t, original), map[string]bool{}
		for range 12 {
			wrapped, err := writer.Wrap(t.Context(), "k", "", sse.NewDataKey())
			if err != nil {
				t.Fatal(err)
			}
			_, err = reader.Unwrap(t.Context(), "k", "", wrapped.Ciphertext)
			if earlier, seen := readable[wrapped.KeyChecksum]; seen && earlier != (err == nil) {
				t.Fatalf("replaced after %d calls: both keys have the checksum %q", replacedAt, wrapped.KeyChecksum)
			}
			readable[wrapped.KeyChecksum] = err == nil
		}
		if len(readable) != 2 {
			t.Errorf("replaced after %d calls: two keys have the checksums %v", replacedAt, readable)
		}
	}
}

func TestOnlyTheRefusalOfAKeyInUseNeedsAnOperator(t *testing.T) {
	cfg := ssetest.Vault(t, false, "used")
	cfg.Key = "default"
	v := newVault(t, cfg)
	if _, err := v.Wrap(t.Context(), "used", "", sse.DataKey{}); err != nil {
		t.Fatal(err)
	}
	for id, want := range map[string]bool{"default": true, "alias/used": true, "invented": false} {
		if got := v.NeedsOperator(id, sse.ErrKMSDenied); got != want {
			t.Errorf("key %s: %v", id, got)
		}
	}
}
