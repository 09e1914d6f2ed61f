package server

import (
	"cmp"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/s3g"
)

func TestSingleSignOnVariables(t *testing.T) {
	const provider = "CONFIG_URL=https://id/.well-known/openid-configuration CLIENT_ID=store CLIENT_SECRET=hush "
	named := strings.ReplaceAll(provider, "=", "_DEX=")
	for variables, want := range map[string]string{
		provider: "client store hush",
		named + "REDIRECT_URI_DYNAMIC_DEX=on CLAIM_USERINFO_DEX=off": "client store hush",
		provider + named + "ENABLE=off":                              "client store hush",
		provider + "ENABLE=off":                                      "client none",
		provider + "ENABLE=perhaps":                                  "on or off",
		provider + named:                                             "second identity provider",
		provider + "CLAIM_USERINFO=on":                               "CLAIM_USERINFO is not supported",
		provider + "CLAIM_PREFIX=x":                                  "CLAIM_PREFIX is not supported",
		provider + "CLAIM_NAME_DEX=groups":                           "CLAIM_NAME_DEX is not supported",
		provider + "CLAIM_NAME=groups ROLE_POLICY=readonly":          "not both",
		provider + "REDIRECT_URI=https://store/elsewhere":            "/oauth_callback",
		"CONFIG_URL=https://id CLIENT_ID=store":                      "needs a config URL",
	} {
		var environ []string
		for v := range strings.FieldsSeq(variables) {
			environ = append(environ, openIDPrefix+v)
		}
		c, cfg := testConfig(t), s3g.DefaultConfig()
		err := new(options).configure(c, testEnvironment(t, environ...), "")
		c.Fill(&cfg)
		got := "client " + cmp.Or(cfg.SingleSignOn.ClientID, "none") + " " + cfg.SingleSignOn.ClientSecret
		if err = cmp.Or(err, cfg.Validate()); err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", variables, got, want)
		}
		var shown strings.Builder
		if err := c.WriteXML(&shown); err != nil {
			t.Errorf("%v: WriteXML: got error %v, want none", variables, err)
		} else if strings.Contains(shown.String(), "hush") {
			t.Errorf("%v: /conf shows the client secret: got %q, want it not to contain %q",
				variables, shown.String(), "hush")
		}
	}
}
