package admin_test

import (
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// An access key with an expiry or a policy cannot get its user credentials without this limit.
func TestAccessKeysKeepTheirLimits(t *testing.T) {
	testenv.Long(t)
	cfg := s3g.DefaultConfig()
	cfg.Secure, cfg.RootAccessKey, cfg.RootSecretKey = true, "root", "root-password"
	h, err := s3g.Handler(cfg, standalone.ClientOf(ozonetest.Start(t, ozonetest.Secure())), zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	start := time.Now()
	in := func(hours time.Duration) string { return `"` + start.Add(hours*time.Hour).Format(time.RFC3339) + `"` }
	const (
		policy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["admin:*"]}]}`
		ofApp  = `"targetUser":"app","secretKey":"root-password",`

		add, update = "add-service-account", "update-service-account?accessKey="
		denied      = "403 AccessDenied"
	)
	for _, c := range []struct{ who, method, url, body, want string }{
		{"root", "PUT", "add-user?accessKey=app", `{"secretKey":"app-password"}`, "200 "},
		{"root", "POST", "idp/builtin/policy/attach", `{"policies":["consoleAdmin"],"user":"app"}`, "200 "},
		{"root", "PUT", add, `{` + ofApp + `"accessKey":"lasting"}`, "200 "},
		{"root", "PUT", add, `{` + ofApp + `"accessKey":"expiring","expiration":` + in(2) + `}`, "200 "},
		{"root", "PUT", add, `{` + ofApp + `"accessKey":"narrow","policy":` + policy + `}`, "200 "},

		{"expiring", "PUT", add, `{}`, denied},
		{"expiring", "PUT", add, `{"expiration":` + in(3) + `}`, denied},
		{"expiring", "POST", update + "expiring", `{"newExpiration":` + in(3) + `}`, denied},
		{"expiring", "POST", update + "lasting", `{"newSecretKey":"stolen-password"}`, denied},
		{"expiring", "PUT", "add-user?accessKey=app", `{"secretKey":"stolen-password"}`, denied},
		{"narrow", "PUT", add, `{}`, denied},
		{"narrow", "POST", update + "narrow", `{"newPolicy":{}}`, denied},

		{"expiring", "PUT", add, `{"expiration":` + in(2) + `}`, "200 "},
		{"narrow", "PUT", add, `{"policy":` + policy + `}`, "200 "},
		{"expiring", "POST", update + "lasting", `{"newName":"old","newStatus":"off"}`, "204 "},
		{"expiring", "POST", update + "lasting", `{"newStatus":"on"}`, denied},
		{"expiring", "PUT", "add-user?accessKey=other", `{"secretKey":"other-password"}`, "200 "},
		{"expiring", "PUT", add, `{"targetUser":"other"}`, "200 "},
	} {
		who := conformance.Signer{AccessKey: c.who, Secret: "root-password", NoRegion: true}
		if got := do(t, h, who, c.method, c.url, seal(t, who, c.body)); got != c.want {
			t.Errorf("%s: %s %s: %s, want %s", c.who, c.url, c.body, got, c.want)
		}
	}
}
