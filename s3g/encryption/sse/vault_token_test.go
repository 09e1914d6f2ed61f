package sse

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// hourToken answers like a Vault whose token lasts for an hour after each renewal, but not beyond a limit.
type hourToken struct {
	ends, limit time.Time
	renewable   bool
}

func (h *hourToken) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	switch {
	case time.Now().After(h.ends):
		http.Error(w, `{"errors":["permission denied"]}`, http.StatusForbidden)
	case strings.HasSuffix(r.URL.Path, "/renew-self") && h.renewable:
		h.ends = time.Now().Add(min(time.Hour, time.Until(h.limit)))
		fmt.Fprintf(w, `{"data":null,"auth":{"lease_duration":%d}}`, time.Until(h.ends)/time.Second)
	default:
		fmt.Fprintf(w, `{"data":{"ttl":%d,"creation_ttl":3600,"renewable":%t}}`, time.Until(h.ends)/time.Second, h.renewable)
	}
	return w.Result(), nil
}

func TestTokenIsRenewedAndItsEndIsAnnounced(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("token"), 0o600); err != nil {
		t.Fatal(err)
	}
	for renewable, lasts := range map[bool]time.Duration{true: 3 * time.Hour, false: time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			v, err := NewVault(VaultConfig{Address: "http://vault", TokenFile: file})
			if err != nil {
				t.Fatal(err)
			}
			end := time.Now().Add(lasts)
			v.http.Transport = &hourToken{time.Now().Add(time.Hour), end, renewable}
			defer ticks.Go(t.Context(), v.KeepToken)()
			for time.Now().Before(end) && len(v.Expiring(time.Now())) == 0 {
				time.Sleep(time.Minute)
			}
			if left := time.Until(end); left < 10*time.Minute || left > 20*time.Minute {
				t.Errorf("renewable %t: the warning %q comes %v before the end, want 10 to 20 minutes", renewable, v.Expiring(time.Now()), left)
			}
		})
	}
}

func TestEndOfTheCertificateIsAnnounced(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	v, err := NewVault(VaultConfig{Address: server.URL, TokenFile: os.DevNull})
	if err != nil {
		t.Fatal(err)
	}
	v.http = server.Client()
	_, _ = v.Wrap(t.Context(), "k", "", DataKey{})
	for days, want := range map[int]int{15: 0, 13: 1} {
		if got := v.Expiring(server.Certificate().NotAfter.AddDate(0, 0, -days)); len(got) != want {
			t.Errorf("%d days before the end: %q", days, got)
		}
	}
}

func TestTokenFileAsEditorsSaveIt(t *testing.T) {
	v := &Vault{cfg: VaultConfig{TokenFile: filepath.Join(t.TempDir(), "token")}}
	for _, content := range testenv.AsSaved(t, "hvs.token") {
		if err := os.WriteFile(v.cfg.TokenFile, content, 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := v.readToken(); err != nil || got != "hvs.token" {
			t.Fatalf("%q: got %q and the error %v, want hvs.token", content, got, err)
		}
	}
}
