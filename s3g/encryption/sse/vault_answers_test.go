package sse_test

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse/ssetest"
)

// A 200 with a malformed answer gives neither a data key nor a wrapped one. $n differs in each answer.
func TestMalformedAnswersOfVault(t *testing.T) {
	plaintext := func(size int) string {
		return `{"data":{"plaintext":"` + base64.StdEncoding.EncodeToString(make([]byte, size)) + `"}}`
	}
	good := map[string]string{
		"encrypt": `{"data":{"ciphertext":"vault:v1:a"}}`,
		"hmac":    `{"data":{"hmac":"vault:v1:a"}}`,
		"decrypt": plaintext(sse.KeySize),
	}
	for _, c := range []struct{ operation, answer string }{
		{"", ""}, // all answers are good
		{"encrypt", `{"data":{"ciphertext":"a"}}`},
		{"encrypt", `{"data":{"ciphertext":"vault:v1:a","hmac":1}}`},
		{"hmac", `{}`},
		{"hmac", `{"data":{"hmac":"vault:v$n:a"}}`}, // the key keeps changing
		{"decrypt", `{}`},
		{"decrypt", `<html>`},
		{"decrypt", plaintext(sse.KeySize - 1)},
		{"decrypt", plaintext(sse.KeySize + 1)},
		{"decrypt", strings.Replace(plaintext(sse.KeySize), "=", "=!", 1)},
	} {
		var calls atomic.Int64
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			operation := path.Base(path.Dir(r.URL.Path))
			answer := good[operation]
			if operation == c.operation {
				answer = strings.ReplaceAll(c.answer, "$n", fmt.Sprint(calls.Add(1)))
			}
			fmt.Fprint(w, answer)
		}))
		t.Cleanup(server.Close)
		cfg := ssetest.Vault(t, false)
		cfg.Address = server.URL
		vault := newVault(t, cfg)
		_, wrapErr := vault.Wrap(t.Context(), "k", "", sse.NewDataKey())
		if want := c.operation == "encrypt" || c.operation == "hmac"; (wrapErr != nil) != want {
			t.Errorf("%+v: Wrap returns %v, want an error: %t", c, wrapErr, want)
		}
		_, unwrapErr := vault.Unwrap(t.Context(), "k", "", []byte("vault:v1:a"))
		if want := c.operation == "decrypt"; (unwrapErr != nil) != want {
			t.Errorf("%+v: Unwrap returns %v, want an error: %t", c, unwrapErr, want)
		}
	}
}
