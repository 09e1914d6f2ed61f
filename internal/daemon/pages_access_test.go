package daemon

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// In secure mode only the health pages are public; in open mode all pages except profiles are.
func TestGuard(t *testing.T) {
	pages := func(secure bool, token string) http.Handler {
		mux := DebugMux(DebugOptions{Pprof: true, Secure: secure})
		mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {})
		return Guard(mux, Access{Secure: secure, Token: token, Hosts: []string{"example.com"}})
	}
	bearer := func(token string) func(*http.Request) {
		return func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+token) }
	}
	basic := func(token string) func(*http.Request) {
		return func(r *http.Request) { r.SetBasicAuth("any-name", token) }
	}
	none := func(*http.Request) {}
	for _, c := range []struct {
		name   string
		secure bool
		token  string
		show   func(*http.Request)
		ok     bool
	}{
		{"open", false, "", none, true},
		{"nothing", true, "t0ken", none, false},
		{"bearer", true, "t0ken", bearer("t0ken"), true},
		{"basic", true, "t0ken", basic("t0ken"), true},
		{"wrong bearer", true, "t0ken", bearer("t0ken "), false},
		{"wrong password", true, "t0ken", basic("T0ken"), false},
		{"empty bearer", true, "t0ken", bearer(""), false},
		{"there is no token", true, "", bearer(""), false},
		{"there is no token, empty password", true, "", basic(""), false},
		{"junk", true, "t0ken", func(r *http.Request) { r.Header.Set("Authorization", "t0ken") }, false},
	} {
		h := pages(c.secure, c.token)
		for _, path := range []string{"/", "/metrics", "/prom", "/debug/pprof/", "/debug/pprof/cmdline", "/healthz", "/readyz", "/readyz/rebuilt", "/nothing", "//healthz/../metrics"} {
			r := httptest.NewRequest(http.MethodGet, "http://h"+path, nil)
			c.show(r)
			w := httptest.NewRecorder()
			h.ServeHTTP(w, r)
			health := path == "/healthz" || path == "/readyz" || path == "/readyz/rebuilt"
			if refused := w.Code == http.StatusUnauthorized; refused == (c.ok || health) {
				t.Errorf("%s %s: got %d, want refused = %t", c.name, path, w.Code, !refused)
			}
			if c.ok && path == "/metrics" && !strings.Contains(w.Body.String(), map[bool]string{true: "ozone_security_mode 1", false: "ozone_security_mode 0"}[c.secure]) {
				t.Errorf("%s: the mode is not among the metrics", c.name)
			}
		}
	}
}

// Without a token, public metrics open their own pages and no others.
func TestPublicMetrics(t *testing.T) {
	h := Guard(DebugMux(DebugOptions{Secure: true}), Access{Secure: true, Token: "t0ken", PublicMetrics: true})
	for path, status := range map[string]int{"/metrics": http.StatusOK, "/prom": http.StatusOK, "/conf": http.StatusUnauthorized, "/": http.StatusUnauthorized} {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://h"+path, nil))
		if w.Code != status {
			t.Errorf("%s: %d", path, w.Code)
		}
	}
}

// In open mode, a website whose host name now leads to this machine cannot read the pages.
func TestGuardAgainstWebsites(t *testing.T) {
	h := Guard(DebugMux(DebugOptions{}), Access{Hosts: []string{"example.com"}})
	for host, status := range map[string]int{"evil.example": http.StatusForbidden, "om1.example.com": http.StatusOK, "localhost:9874": http.StatusOK} {
		r := httptest.NewRequest(http.MethodGet, "http://"+host+"/metrics", nil)
		r.Header.Set("Accept-Language", "en")
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		if w.Code != status {
			t.Errorf("%s: %d %.200s", host, w.Code, w.Body)
		}
	}
}
