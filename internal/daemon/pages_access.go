package daemon

import (
	"crypto/sha256"
	"crypto/subtle"
	"net/http"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/security/browser"
)

// Access says who may read the pages of a server.
type Access struct {
	Secure bool
	// Token gives access in secure mode. An empty one gives none.
	Token string
	// PublicMetrics: the metrics need no token.
	PublicMetrics bool
	// Hosts are the host names of websites that browsers may use in open mode.
	Hosts []string
}

// Guard protects the pages of h with the token in secure mode, except the health checks.
// Requests send it as a bearer token, or as the password of basic authentication with any user
// name. In open mode, it refuses browsers that use a host name of a website, except those in a.Hosts.
func Guard(h http.Handler, a Access) http.Handler {
	if !a.Secure {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if why := browser.RefuseHost(r.Header, r.Host, a.Hosts); why != "" {
				plain(w, http.StatusForbidden, why+"\n")
				return
			}
			h.ServeHTTP(w, r)
		})
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if a.public(r.URL.Path) || presentsToken(r, a.Token) {
			h.ServeHTTP(w, r)
			return
		}
		w.Header().Set("WWW-Authenticate",
			`Basic realm="mini ozone: any name, password from 'ozone admin token'", charset="UTF-8"`)
		plain(w, http.StatusUnauthorized, "secure mode: this page requires the token that `ozone admin token` prints\n")
	})
}

// public reports whether a page needs no token in secure mode.
func (a Access) public(path string) bool {
	switch path {
	case "/healthz", "/readyz", "/readyz/rebuilt":
		return true
	case "/metrics", "/prom":
		return a.PublicMetrics
	}
	return false
}

// presentsToken reports whether r has the token, as a bearer token or as a password. An empty token never matches.
func presentsToken(r *http.Request, token string) bool {
	shown, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	if !ok {
		_, shown, ok = r.BasicAuth()
	}
	if !ok || token == "" {
		return false
	}
	// ConstantTimeCompare needs equal lengths, which the hashes have.
	got := sha256.Sum256([]byte(shown))
	want := sha256.Sum256([]byte(token))
	return subtle.ConstantTimeCompare(got[:], want[:]) == 1
}
