package conformance

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// Provider is an OpenID Connect provider on loopback with one person. Its client is "store".
type Provider struct {
	*httptest.Server
	Requests atomic.Int64 // to all its URLs
	// Person has claims of the person, which replace the usual ones. It may be changed between requests.
	Person map[string]any
	// Secret is the client secret; "" for a public client.
	Secret string
	// KeepsCodes lets a code be redeemed many times.
	KeepsCodes bool

	t     testing.TB
	key   func() *rsa.PrivateKey // generated at the first use, which many tests never reach
	known atomic.Bool            // the person has signed in before

	mu     sync.Mutex
	begun  map[string]url.Values // requests for codes, by code
	client string                // where codes are sent to
}

// NewProvider starts a provider that ends with the test.
func NewProvider(t testing.TB) *Provider {
	t.Helper()
	key := sync.OnceValue(func() *rsa.PrivateKey {
		key, err := rsa.GenerateKey(rand.Reader, 2048)
		if err != nil {
			panic(err) // only an invalid size fails
		}
		return key
	})
	p := &Provider{t: t, key: key, begun: map[string]url.Values{}}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /.well-known/openid-configuration", func(w http.ResponseWriter, _ *http.Request) {
		p.send(w, map[string]any{
			"issuer": p.URL, "jwks_uri": p.URL + "/keys", "authorization_endpoint": p.URL + "/authorize", "token_endpoint": p.URL + "/token",
			"id_token_signing_alg_values_supported": []string{"RS256"}, "scopes_supported": []string{"openid", "email"},
		})
	})
	mux.HandleFunc("GET /keys", func(w http.ResponseWriter, _ *http.Request) {
		p.send(w, jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: &key().PublicKey, KeyID: "k1", Algorithm: "RS256", Use: "sig"}}})
	})
	mux.HandleFunc("GET /authorize", p.authorize)
	mux.HandleFunc("POST /token", p.redeem)
	p.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p.Requests.Add(1)
		mux.ServeHTTP(w, r)
	}))
	t.Cleanup(p.Close)
	return p
}

// Allow registers the address to which browsers may return with a code.
func (p *Provider) Allow(address string) { p.client = address }

func (p *Provider) send(w http.ResponseWriter, doc any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(doc) // the gateway hangs up if its own client has gone
}

// Token returns a token that is valid except for what changes says. kid names its key.
func (p *Provider) Token(kid string, changes map[string]any) string {
	p.t.Helper()
	now := time.Now().Unix()
	claims := map[string]any{"iss": p.URL, "aud": "store", "sub": "repo:org/app:ref:refs/heads/main", "iat": now, "nbf": now, "exp": now + 300}
	maps.Copy(claims, changes)
	payload, err := json.Marshal(claims)
	if err != nil {
		p.t.Error(err)
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.RS256, Key: jose.JSONWebKey{Key: p.key(), KeyID: kid}}, nil)
	if err != nil {
		p.t.Error(err)
		return ""
	}
	signed, err := signer.Sign(payload)
	if err != nil {
		p.t.Error(err)
		return ""
	}
	token, err := signed.CompactSerialize()
	if err != nil {
		p.t.Error(err)
	}
	return token
}

// authorize asks the person to sign in, the first time, and sends the browser back with a code.
func (p *Provider) authorize(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	if q.Get("redirect_uri") != p.client || q.Get("client_id") != "store" || q.Get("response_type") != "code" || q.Get("code_challenge_method") != "S256" {
		http.Error(w, "not allowed: "+r.URL.RawQuery, http.StatusBadRequest)
		return
	}
	if !p.known.Swap(true) {
		w.Header().Set("Content-Type", "text/html")
		_, _ = fmt.Fprint(w, `<title>Company</title><link rel="icon" href="data:,"><button onclick="location.reload()">Continue</button>`)
		return
	}
	http.Redirect(w, r, p.client+"?"+url.Values{"code": {p.code(q)}, "state": {q.Get("state")}}.Encode(), http.StatusFound)
}

// Code returns the code that a browser with the verifier would bring back to an address.
func (p *Provider) Code(address, verifier string) string {
	return p.code(url.Values{"redirect_uri": {address}, "code_challenge": {challenge(verifier)}, "nonce": {challenge(verifier)}})
}

func (p *Provider) code(request url.Values) string {
	code := rand.Text()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.begun[code] = request
	return code
}

// challenge returns what a browser sends instead of its verifier.
func challenge(verifier string) string {
	sum := sha256.Sum256([]byte(verifier))
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

// redeem exchanges a code for a token, once.
func (p *Provider) redeem(w http.ResponseWriter, r *http.Request) {
	if _, secret, _ := r.BasicAuth(); secret != p.Secret {
		http.Error(w, "wrong client secret", http.StatusUnauthorized)
		return
	}
	p.mu.Lock()
	begun := p.begun[r.FormValue("code")]
	if !p.KeepsCodes {
		delete(p.begun, r.FormValue("code"))
	}
	p.mu.Unlock()
	if begun == nil || begun.Get("code_challenge") != challenge(r.FormValue("code_verifier")) || r.FormValue("redirect_uri") != begun.Get("redirect_uri") {
		w.WriteHeader(http.StatusBadRequest)
		p.send(w, map[string]string{"error": "invalid_grant", "error_description": "The code is not valid."})
		return
	}
	claims := map[string]any{"sub": "1", "email": "ann@example.com", "nonce": begun.Get("nonce")}
	maps.Copy(claims, p.Person)
	p.send(w, map[string]any{"access_token": "unused", "token_type": "Bearer", "id_token": p.Token("k1", claims)})
}
