package exhaustion

import (
	"fmt"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
)

// provider registers an identity provider, whose person has very many claims and may assume the role of this test.
func (s *server) provider() (p *conformance.Provider, name string) {
	p = conformance.NewProvider(s.t)
	p.Person = map[string]any{"unused": make([]struct{}, 3500)}
	name = strings.TrimPrefix(p.URL, "http://")
	trust := `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"sts:AssumeRoleWithWebIdentity",` +
		`"Principal":{"Federated":"` + s.arn("oidc-provider/"+name) + `"}}}`
	s.must(s.iam("CreateOpenIDConnectProvider", "Url", p.URL, "ClientIDList.member.1", "store",
		"Tags.member.1.Key", "console", "Tags.member.1.Value", "Company"))
	s.must(s.iam("CreateRole", "AssumeRolePolicyDocument", trust))
	return p, name
}

func (s *server) assumeRoleWithWebIdentity() call {
	p, _ := s.provider()
	c := queryOf("Action", "AssumeRoleWithWebIdentity", "WebIdentityToken", p.Token("k1", p.Person),
		"RoleArn", s.arn("role/"+s.name), "RoleSessionName", "name", "Policy", policy(2048))
	c.body += "&" + series(190, "p#=", "&")
	c.body += fill(maxForm - len(c.body))
	return c.anonymous().with("Content-Type", "application/x-www-form-urlencoded")
}

// redeemSignIn returns a request that the gateway passes on to the provider.
func (s *server) redeemSignIn() call {
	p, name := s.provider()
	p.KeepsCodes = true // the gateway may drop the first of these long requests after it has spent the code
	console := s.Endpoint + "/_console/"
	verifier := strings.Repeat("&", 32_000)
	code := fmt.Sprintf(`{"Provider":%q,"Code":%q,"Verifier":%q,"Redirect":%q}`,
		name, p.Code(console, verifier), verifier, console)
	return post("/?ozone-signin", code).anonymous()
}
