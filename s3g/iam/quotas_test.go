package iam

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"
)

// numbered returns the format with each number from 1 to n.
func numbered(format string, n int) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprintf(format, i+1))
	}
	return all
}

func TestTwentyPoliciesCanBeAttached(t *testing.T) {
	t.Parallel()
	const attach = "root AttachUserPolicy UserName=bob PolicyArn=$:policy/p"
	a := newAccount(t)
	a.must(numbered("root CreatePolicy PolicyName=p%d PolicyDocument=$all", 20)...)
	a.must(numbered(attach+"%d", 20)...)
	a.expect(attach, "LimitExceeded")
	a.must(attach+"20", "root DetachUserPolicy UserName=bob PolicyArn=$:policy/p1", attach)
}

func TestProvidersAreLimited(t *testing.T) {
	t.Parallel()
	const (
		create    = "root CreateOpenIDConnectProvider Url=https://id.example"
		addClient = "root AddClientIDToOpenIDConnectProvider " +
			"OpenIDConnectProviderArn=$:oidc-provider/id.example ClientID="
	)
	clients := func(n int) string { return strings.Join(numbered(" ClientIDList.member.%d=c%[1]d", n), "") }
	checkRefusals(t, "LimitExceeded", map[string][]string{
		"clients at creation": {create + clients(100) + " <ClientIDList.member.101=c101|>"},
		"added client":        {create + clients(99), addClient + "c100", addClient + "c<101|100>"},
	})
	checkRefusals(t, "InvalidInput", map[string][]string{
		"long URL": {create + "/" + longerThan(255-len("https://id.example/"))},
	})
	checkRefusals(t, "ValidationError", map[string][]string{
		"long client":  {create, addClient + longerThan(255)},
		"empty client": {create, addClient + "<|app>"},
	})

	a := newAccount(t)
	err := a.service.dir.Update(t.Context(), func(tx *Tx) error {
		for _, name := range numbered("id%d.example", 99) {
			tx.PutProvider(&Provider{Name: name, URL: "https://" + name})
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	a.must(create)
	a.expect(create+"/other", "LimitExceeded")
}

// The entities are put into the cached state, because storing them would take minutes.
func TestEntitiesAreLimited(t *testing.T) {
	t.Parallel()
	a := newAccount(t)
	a.service.dir.store = &silentStore{fake: a.fake} // it sends no documents while the version stays the same
	state := a.service.dir.state.Load()
	for i := range maxEntities - 1 {
		name := strconv.Itoa(i)
		state.identities[name] = state.Identity(Group, "g")
		state.policies[name] = state.policies["p"]
	}
	a.expect("root"+createGroupNew, "LimitExceeded")
	a.expect("root CreatePolicy PolicyName=new PolicyDocument=$all", "LimitExceeded")
	delete(a.service.dir.state.Load().identities, "0")
	a.must("root" + createGroupNew)
}

func TestTrustPolicyHasRoomForUniqueIDs(t *testing.T) {
	t.Parallel()
	trusting := func(principal string, size int) string {
		policy := `{"Version":"2012-10-17","Statement":{"Sid":"","Effect":"Allow","Action":"sts:AssumeRole",` +
			`"Principal":{"AWS":"` + principal + `"}}}`
		return rTrusts + strings.Replace(policy, `""`, `"`+strings.Repeat("x", size-len(policy))+`"`, 1)
	}
	a := newAccount(t)
	growth := len(a.service.dir.state.Load().Identity(User, "bob").ID) - len("bob")
	a.must(trusting("*", 4096), trusting("bob", 4096-growth))
	a.expect(trusting("*", 4097), "LimitExceeded")
	a.expect(trusting("bob", 4097-growth), "LimitExceeded")
}

// noise returns a text that compression shortens by little more than a third.
func noise(length int) string {
	var text strings.Builder
	for text.Len() < length {
		text.WriteString(rand.Text())
	}
	return text.String()[:length]
}

func TestSessionTokensAreLimited(t *testing.T) {
	t.Parallel()
	a := newAccount(t)
	withTags := func(n int) string {
		step := "ann" + assumeR
		for _, tag := range numbered(" Tags.member.%d.Key=k%[1]d Tags.member.%[1]d.Value=", n) {
			step += tag + noise(256)
		}
		return step
	}
	a.must(withTags(20), useSession)
	a.expect(withTags(30), "PackedPolicyTooLarge")

	for length, want := range map[int]error{17_000: nil, 21_000: errToken} {
		sealed, _, err := a.service.sealer.seal(&token{Session: noise(length)})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := a.service.sealer.unseal(sealed); !errors.Is(err, want) {
			t.Errorf("a token of %d characters: got the error %v, want %v", len(sealed), err, want)
		}
	}

	p := newIdentityProvider(t)
	p.turnOnSingleSignOn()
	p.must(p.signIn(jwt.MapClaims{"groups": []string{noise(4000)}}) + " RoleArn=")
	p.expect(p.signIn(jwt.MapClaims{"groups": []string{noise(8000)}})+" RoleArn=", "PackedPolicyTooLarge")
}

func TestRedirectsOfAProviderAreLimited(t *testing.T) {
	t.Parallel()
	next := httptest.NewRequest(http.MethodGet, providerURL, nil)
	var earlier []*http.Request
	for range 10 {
		earlier = append(earlier, next)
		if err := checkRedirect(next, earlier); (err != nil) != (len(earlier) == 10) {
			t.Errorf("after %d requests: got the error %v, want one only after 10", len(earlier), err)
		}
	}
}

func TestSimulationsAreLimited(t *testing.T) {
	t.Parallel()
	const simulate = "root SimulatePrincipalPolicy ActionNames.member.1=s3:GetObject PolicySourceArn=$:user/ann"
	checkRefusals(t, "ValidationError", map[string][]string{
		"action":   {simulate + " ActionNames.member.2=" + longerThan(128)},
		"resource": {simulate + " ResourceArns.member.1=" + longerThan(2048)},
	})
}
