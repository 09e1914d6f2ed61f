package daemon

import (
	"crypto/sha256"
	"crypto/subtle"
	"net/http"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/connlimit"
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

// Guard adds access control to the web pages of a server. In secure mode, it requires a token. In open mode, anybody
// who can reach the server may read the pages, and only DNS rebinding attacks are blocked.
func Guard(pages http.Handler, access Access) http.Handler {
	if access.Secure {
		return requireToken(pages, access)
	}
	return refuseDNSRebinding(pages, access.Hosts)
}

// requireToken refuses requests without access.Token, except for public pages such as the health checks. The token is
// sent as a bearer token, or as the password of basic authentication with any user name.
func requireToken(pages http.Handler, access Access) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		proved := presentsToken(r, access.Token)
		if proved {
			connlimit.PlaceOf(r.Context()).Protect()
		}
		if proved || access.public(r.URL.Path) {
			pages.ServeHTTP(w, r)
			return
		}
		w.Header().Set("WWW-Authenticate",
			`Basic realm="mini ozone: any name, password from 'ozone admin token'", charset="UTF-8"`)
		plain(w, http.StatusUnauthorized, "secure mode: this page requires the token that `ozone admin token` prints\n")
	})
}

// refuseDNSRebinding refuses browsers that address the server by a public host name other than allowedHosts. Otherwise
// a malicious website could point its own name at this server, and read the pages through a visitor's browser.
func refuseDNSRebinding(pages http.Handler, allowedHosts []string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if reason := browser.RefuseHost(r.Header, r.Host, allowedHosts); reason != "" {
			plain(w, http.StatusForbidden, reason+"\n")
			return
		}
		pages.ServeHTTP(w, r)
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
