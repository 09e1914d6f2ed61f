package s3g_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
)

// scrapeToken returns the token that "mc admin prometheus generate" prints for s.
func scrapeToken(t *testing.T, s conformance.Signer, method jwt.SigningMethod, issuer string, valid time.Duration) string {
	t.Helper()
	claims := jwt.RegisteredClaims{Subject: s.AccessKey, Issuer: issuer, ExpiresAt: jwt.NewNumericDate(time.Now().Add(valid))}
	token, err := jwt.NewWithClaims(method, claims).SignedString([]byte(s.Secret))
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// Prometheus gets metrics at the paths of MinIO with a token of a user who may read them.
func TestMetricsPage(t *testing.T) {
	w := newWorld(t)
	admin := w.administrator(t)
	alice, wrong := conformance.Signer{AccessKey: "alice", Secret: w.alice}, admin
	wrong.Secret += "x"
	token := func(s conformance.Signer) string {
		return scrapeToken(t, s, jwt.SigningMethodHS512, "prometheus", time.Hour)
	}
	get := func(path, token string) (int, string) {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), "GET", w.url+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		if token != "" {
			r.Header.Set("Authorization", "Bearer "+token)
		}
		status, _, body := w.send(t, r)
		return status, body
	}
	good := token(admin)
	for _, path := range []string{"/minio/v2/metrics/cluster", "/minio/v2/metrics/node", "/minio/prometheus/metrics", "/minio/metrics/v3", "/minio/metrics/v3/api/requests"} {
		status, body := get(path, good)
		if status != 200 {
			t.Errorf("%s: status = %v, want 200: %.200s", path, status, body)
		}
		if !strings.Contains(body, "ozone_s3g_requests_total") {
			t.Errorf("%s: body = %.200q, want it to contain ozone_s3g_requests_total", path, body)
		}
	}
	for name, token := range map[string]string{
		"no token": "", "not a token": "x", "wrong secret": token(wrong), "user without the permission": token(alice),
		"unknown user":      token(conformance.Signer{AccessKey: "unknown", Secret: "secret"}),
		"expired":           scrapeToken(t, admin, jwt.SigningMethodHS512, "prometheus", -time.Hour),
		"another issuer":    scrapeToken(t, admin, jwt.SigningMethodHS512, "other", time.Hour),
		"another algorithm": scrapeToken(t, admin, jwt.SigningMethodHS256, "prometheus", time.Hour),
	} {
		status, body := get("/minio/v2/metrics/cluster", token)
		if status != 403 {
			t.Errorf("%s: status = %v, want 403: %.200s", name, status, body)
		}
		if !strings.Contains(body, `"Code":"AccessDenied"`) {
			t.Errorf("%s: body = %q, want it to contain %q", name, body, `"Code":"AccessDenied"`)
		}
	}
	if status, body := get("/minio/v2/other", good); status == 200 {
		t.Errorf("another path: %s", body)
	}
}
