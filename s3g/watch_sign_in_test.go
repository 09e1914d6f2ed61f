package s3g_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/s3g/frontend/forwarded"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/standalone"
)

func TestSignOnFailuresAndANewClientSecret(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	cluster, p, cfg := ozonetest.Start(t, ozonetest.Secure()), conformance.NewProvider(t), s3g.DefaultConfig()
	const path = "/.well-known/openid-configuration"
	cfg.HTTPAddress, cfg.AdminAddress, cfg.Secure, cfg.AdminKey = "127.0.0.1:0", "", true, make([]byte, 32)
	cfg.SingleSignOn = iam.SingleSignOn{ConfigURL: p.URL + "/typo" + path, ClientID: "store", ClientSecret: "first", Claim: "policy"}
	p.Secret = "second"
	s, err := s3g.Open(t.Context(), cfg, standalone.ClientOf(cluster), zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close() }()
	correct := func(reason string, setting *string, value string) {
		statusOf(t, cluster).Follow(t, advice.Quotes{"sign-on-failing": "correct the config URL, the client id and the client secret"}, func() {
			if problems, _ := statusOf(t, cluster).Problems(); !strings.Contains(fmt.Sprint(problems), reason) {
				t.Errorf("the status lacks %q: %v", reason, problems)
			}
			*setting = value
			s = restartGateway(t, cluster, s, cfg)
		})
	}
	signOn := func(age time.Duration, want int) {
		t.Helper()
		token := p.Token("k1", map[string]any{"policy": "readonly", "iat": time.Now().Add(-age).Unix()})
		status, _, body := ask(t, "POST", "http://"+s.HTTPAddr()+"/?Action=AssumeRoleWithWebIdentity&WebIdentityToken="+token, "")
		if status != want {
			t.Errorf("a token of the age %v: %d %s", age, status, body)
		}
	}
	correct("404 page not found", &cfg.SingleSignOn.ConfigURL, p.URL+path)
	signOn(time.Hour, http.StatusOK)

	code, _ := json.Marshal(iam.Code{Provider: "single sign-on", Code: "any", Verifier: "any", Redirect: "http://" + s.HTTPAddr() + iam.CallbackPath})
	ask(t, "POST", "http://"+s.HTTPAddr()+"/?ozone-signin", string(code))
	correct("wrong client secret", &cfg.SingleSignOn.ClientSecret, p.Secret)
	signOn(time.Hour, http.StatusBadRequest)
	signOn(0, http.StatusOK)
	s = restartGateway(t, cluster, s, cfg)
	signOn(time.Hour, http.StatusBadRequest)
}

func TestWrongPasswordsAreLoggedBehindAProxy(t *testing.T) {
	cfg, log := s3g.DefaultConfig(), new(syncBuffer)
	cfg.Secure, cfg.RootAccessKey, cfg.RootSecretKey = true, "admin", "secret-password"
	cfg.Proxies, _ = forwarded.Parse([]string{"127.0.0.1"}, forwarded.XForwarded)
	url := serveStore(t, cfg, newStore(t), zerolog.New(log).Level(zerolog.WarnLevel))
	testenv.EventuallyWithin(t, time.Minute, "the log names the address and the key", func() (any, bool) {
		r, _ := http.NewRequestWithContext(t.Context(), "GET", url+"/", nil)
		conformance.Signer{AccessKey: "admin", Secret: "a guess"}.Presign(r, "60")
		expect(t, "GET", r.URL.String(), "", http.StatusForbidden, "SignatureDoesNotMatch", "X-Forwarded-For", "192.0.2.7")
		return log.String(), strings.Contains(log.String(), `"remote":"192.0.2.7","access_key":"admin"`)
	})
}
