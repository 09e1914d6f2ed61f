package console

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// dexConfig takes the address of Dex, the client secret and the URL of the store. Its connector asks for no password.
const dexConfig = `
issuer: http://%[1]s/dex
web: {http: "%[1]s"}
storage: {type: memory}
expiry: {idTokens: 5m}
oauth2: {skipApprovalScreen: true}
connectors: [{type: mockCallback, id: mock, name: Test}]
staticClients: [{id: store, name: Store, secret: %[2]s, redirectURIs: ["%[3]s/oauth_callback"]}]
`

// TestSingleSignOnWithDex gives the same variables to "ozone server" and to the real MinIO.
func TestSingleSignOnWithDex(t *testing.T) {
	testenv.Long(t)
	if _, err := exec.LookPath("dex"); err != nil {
		t.Skip("dex is not in the PATH")
	}
	t.Run("MinIO", func(t *testing.T) {
		if _, err := exec.LookPath("minio"); err != nil {
			t.Skip("minio is not in the PATH")
		}
		s, issuer := startWithDex(t, "minio")
		s.checkAuthor(tokenOfDex(t, issuer, s.endpoint))
	})
	t.Run("ozone", func(t *testing.T) {
		s, issuer := startWithDex(t, filepath.Join(harness.Programs(t), "ozone"))
		b := newTab(t, startBrowser(t))
		b.open(s.endpoint + "/_console/?page=buckets")
		b.click("Sign in with Dex")
		b.follows("document.body.innerText.includes('names no policy')")
		s.checkAuthor(tokenOfDex(t, issuer, s.endpoint))
		b.click("Sign in with Dex")
		b.follows("document.body.innerText.includes('homes')")
		b.sees("kilgore@kilgore.trout")
	})
}

// startWithDex starts Dex and a store that is its client.
func startWithDex(t *testing.T, program string) (s signOnStore, issuer string) {
	ports := harness.Ports(t, 2)
	dex, store, home := fmt.Sprint("127.0.0.1:", ports[0]), fmt.Sprint("127.0.0.1:", ports[1]), t.TempDir()
	s, issuer = signOnStore{t, "http://" + store}, "http://"+dex+"/dex"
	key, secret, _ := strings.Cut(signOnRoot, ":")
	start := func(program string, args ...string) {
		p := harness.ProcessFor(t, program, args...)
		p.Home = home
		p.Env = []string{
			"MINIO_UPDATE=off", "MINIO_ROOT_USER=" + key, "MINIO_ROOT_PASSWORD=" + secret,
			"MINIO_IDENTITY_OPENID_CONFIG_URL=" + issuer + discoveryPath, "MINIO_IDENTITY_OPENID_DISPLAY_NAME=Dex",
			"MINIO_IDENTITY_OPENID_CLIENT_ID=store", "MINIO_IDENTITY_OPENID_CLIENT_SECRET=" + signOnSecret,
			"MINIO_IDENTITY_OPENID_CLAIM_NAME=groups", "MINIO_IDENTITY_OPENID_SCOPES=openid,email,groups",
		}
		if program == "minio" {
			p.Env = append(p.Env, "MINIO_BROWSER=off")
		}
		p.MustStart(t)
		t.Cleanup(func() {
			if strings.Contains(p.Log(), signOnSecret) {
				t.Errorf("the log of %s has the client secret", program)
			}
		})
	}
	config := filepath.Join(home, "dex.yaml")
	check(t, os.WriteFile(config, fmt.Appendf(nil, dexConfig, dex, signOnSecret, s.endpoint), 0o600))
	start("dex", "serve", config)
	web := s3raw.New(issuer)
	testenv.Eventually(t, "Dex to start", func() bool {
		status, _, _ := web.Get(discoveryPath)
		return status == http.StatusOK
	})
	start(program, "server", t.TempDir(), "--address", store)
	testenv.Eventually(t, "the store to start", func() bool {
		_, ok := s.mc(signOnRoot, "admin policy list s")
		return ok
	})
	return s, issuer
}

// tokenOfDex signs in like a program that has the client secret, and returns the identity token.
func tokenOfDex(t *testing.T, issuer, store string) string {
	form := url.Values{
		"client_id": {"store"}, "redirect_uri": {store + "/oauth_callback"}, "response_type": {"code"}, "scope": {"openid email groups"},
	}
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, issuer+"/auth?"+form.Encode(), nil)
	check(t, err)
	response, err := http.DefaultClient.Do(r) // the redirects end at the store
	check(t, err)
	check(t, response.Body.Close())
	form.Set("code", response.Request.URL.Query().Get("code"))
	form.Set("grant_type", "authorization_code")
	form.Set("client_secret", signOnSecret)
	var tokens struct {
		ID string `json:"id_token"`
	}
	text := postText(t, issuer+"/token", form.Encode())
	if err := json.Unmarshal([]byte(text), &tokens); err != nil {
		t.Fatalf("decoding Dex's answer %q: got error %v, want none", text, err)
	}
	if tokens.ID == "" {
		t.Fatalf("Dex sent %v, want an id_token", text)
	}
	return tokens.ID
}
