package iam

import (
	"crypto/ed25519"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/mini-ozone/mini-ozone/internal/client"
)

func TestEachSessionHasItsOwnCredentials(t *testing.T) {
	t.Parallel()
	a := newAccount(t)
	seen := map[string]bool{"": true}
	for range 2 {
		ann, _ := a.signed("ann")
		_, body := serve(t, a.service, *ann, "GetSessionToken")
		key := element(body, "AccessKeyId")
		want := element(body, "SecretAccessKey")
		_, got, err := a.service.Authenticate(t.Context(), key, element(body, "SessionToken"), a.now)
		if err != nil || got != want || seen[key] || seen[got] {
			t.Errorf("got the key %q, the secret %q and %v, want a new key and the new secret %q", key, got, err, want)
		}
		seen[key] = true
		seen[got] = true
	}
}

func TestPoliciesCanTellSessionsApart(t *testing.T) {
	t.Parallel()
	p := newIdentityProvider(t)
	p.turnOnSingleSignOn()
	roleID := p.service.dir.state.Load().Identity(Role, "r").ID
	withoutRole := func(claims jwt.MapClaims) string { return p.signIn(claims) + " RoleArn=" }
	for _, row := range []struct{ begin, key, want string }{
		{p.signIn(nil), "aws:federatedprovider", `["` + arnPrefix + `oidc-provider/id.example"]`},
		{withoutRole(jwt.MapClaims{"name": "Eve"}), "jwt:name", `["Eve"]`},
		{withoutRole(jwt.MapClaims{"name": ""}), "jwt:name", "[]"},
		{withoutRole(jwt.MapClaims{"hobby": "chess"}), "jwt:hobby", "[]"},
	} {
		p.must(row.begin)
		r, _ := p.signed("session")
		if got := fmt.Sprintf("%q", r.Caller.Values(row.key)); got != row.want {
			t.Errorf("%s: got %s, want %s", row.key, got, row.want)
		}
	}
	r, _ := p.signed("session")
	if got := strings.Join(r.Caller.Values("aws:username"), ","); got != r.Caller.ID {
		t.Errorf("single sign-on: got the user name %q, want the id %q", got, r.Caller.ID)
	}
	p.must(p.signIn(nil))
	if r, _ := p.signed("session"); r.Caller.ID != roleID+":job" {
		t.Errorf("got the id %q, want that of the role with the name of the session", r.Caller.ID)
	}
}

func TestSignOnSessionEndsWithItsPolicy(t *testing.T) {
	t.Parallel()
	p := newIdentityProvider(t)
	p.turnOnSingleSignOn()
	p.must("root CreatePolicy PolicyName=q PolicyDocument=$all", p.signIn(jwt.MapClaims{"policy": "p,q"})+" RoleArn=",
		"session ListUsers", "root DeletePolicy PolicyArn=$:policy/q")
	p.expect("session ListUsers", "AccessDenied")
}

// An imported policy "team/interns" has the same ARN as the policy "interns" with the path "/team/".
func TestClaimCannotEscapeAnImportedDeny(t *testing.T) {
	t.Parallel()
	p := newIdentityProvider(t)
	p.turnOnSingleSignOn()
	p.must("root CreatePolicy PolicyName=interns Path=/team/ PolicyDocument=$all",
		"root CreatePolicy PolicyName=deny PolicyDocument="+denyAll)
	document := p.documents["policy/deny"]
	document.Name = "policy/team/interns"
	p.documents[document.Name] = document
	p.replace(document.Name, `"deny"`, `"team/interns"`)
	p.must(p.signIn(jwt.MapClaims{"policy": "interns"}) + " RoleArn=")
	p.expect(p.signIn(jwt.MapClaims{"policy": "interns,team/interns"})+" RoleArn=", "AccessDenied")
}

func TestRevokedKeyOfAProviderEndsAtTheNextFetch(t *testing.T) {
	t.Parallel()
	p := newIdentityProvider(t)
	stolen := p.signIn(nil)
	for range maxFetchWaits + 1 { // none of them may stay counted as waiting
		p.must(stolen)
	}
	p.key = ed25519.NewKeyFromSeed([]byte(strings.Repeat("x", ed25519.SeedSize)))
	p.now = p.now.Add(fetchEvery)
	p.expect(stolen, "InvalidIdentityToken")
}

func TestConfigurationWithoutIssuerIsRefused(t *testing.T) {
	t.Parallel()
	p := newIdentityProvider(t)
	p.turnOnSingleSignOn()
	p.service.oidc = verifierWith(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("{}")) })
	if _, err := p.service.signOnProvider(t.Context()); codeOf(err) != "InvalidIdentityToken" {
		t.Errorf("got the error %v, want InvalidIdentityToken", err)
	}
}

func TestAddedKeyReplacesNoOther(t *testing.T) {
	t.Parallel()
	a := newAccount(t)
	details := AccessKeyDetails{Expires: a.now.Add(time.Hour)}
	for _, row := range []struct{ user, key, want string }{
		{"bob", "bob", "EntityAlreadyExists"}, {"bob", "admin", "EntityAlreadyExists"}, {"eve", "new", "NoSuchEntity"},
		{"bob", "new", ""}, {"bob", "new", "EntityAlreadyExists"},
	} {
		err := a.service.AddAccessKey(t.Context(), row.user, client.AccessKey{ID: row.key, Secret: "secret"}, details)
		if got := codeOf(err); got != row.want {
			t.Errorf("the key %s for %s: error %q, want %q", row.key, row.user, got, row.want)
		}
	}
	a.senders["key"] = Request{AccessKey: "new"}
	a.must("wait 59m59s", "key GetCallerIdentity", "wait 1s")
	a.expect("key GetCallerIdentity", revoked)
}

func TestKeysOfADisabledUserAreInactive(t *testing.T) {
	t.Parallel()
	a := newAccount(t)
	a.must("root CreateAccessKey UserName=bob Expiration=2031-01-01T00:00:00Z")
	root, _ := a.signed("root")
	for _, row := range []struct {
		step, status string
		expiring     int
	}{
		{"enable user/bob", active, 1}, {"disable user/bob", inactive, 0}, {"enable user/bob", active, 1},
		{"root UpdateAccessKey UserName=bob Status=Inactive AccessKeyId=" + a.senders["key"].AccessKey, inactive, 0},
	} {
		a.must(row.step)
		_, body := serve(t, a.service, *root, "ListAccessKeys", "UserName", "bob")
		status := element(body, "Status")
		expiring := len(a.service.dir.state.Load().ExpiringAccessKeys(a.now.AddDate(1, 0, -1)))
		if status != row.status || expiring != row.expiring {
			t.Errorf("after %s: got %s and %d expiring keys, want %s and %d", row.step, status, expiring, row.status,
				row.expiring)
		}
	}
	a.must("disable user/ann", annKeyIs+"Inactive") // revoking always works
}

// Stored keys of root may lack the hash of the password.
func TestOldKeysOfRootEndWithThePasswordToo(t *testing.T) {
	t.Parallel()
	a := newAccount(t)
	a.must("root CreateAccessKey")
	a.replace("user/admin", a.service.dir.state.Load().Identity(User, "admin").RootProof, "")
	a.must("key GetCallerIdentity")
	for _, row := range []struct{ password, want string }{{"secret", ""}, {"mistyped", revoked}, {"secret", ""}} {
		a.restart(func(c *Config) { c.RootSecretKey = row.password })
		if err := a.service.RecordSecrets(t.Context()); err != nil {
			t.Fatal(err)
		}
		a.expect("key GetCallerIdentity", row.want)
	}
}
