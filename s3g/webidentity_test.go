package s3g_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
)

// providerARN returns the ARN of an identity provider.
func providerARN(p *conformance.Provider) string {
	return "arn:aws:iam::" + identity.AccountID + ":oidc-provider/" + strings.TrimPrefix(p.URL, "http://")
}

func TestWebIdentity(t *testing.T) {
	testenv.Medium(t)
	w, p := newWorld(t), conformance.NewProvider(t)
	admin := w.administrator(t)
	name := strings.TrimPrefix(p.URL, "http://")
	arn := providerARN(p)
	role := "arn:aws:iam::" + identity.AccountID + ":role/app"
	for _, form := range [][]string{
		{"CreateOpenIDConnectProvider", "Url", p.URL, "ClientIDList.member.1", "store", "ThumbprintList", ""},
		{"CreateRole", "RoleName", "app", "AssumeRolePolicyDocument", `{"Version":"2012-10-17","Statement":[{"Effect":"Allow",
			"Principal":{"Federated":"` + arn + `"},"Action":"sts:AssumeRoleWithWebIdentity",
			"Condition":{"StringEquals":{"` + name + `:aud":"store"},"StringLike":{"` + name + `:sub":"repo:org/app:*"}}}]}`},
		{"PutRolePolicy", "RoleName", "app", "PolicyName", "read", "PolicyDocument", iamPolicy("Allow", "s3:GetObject")},
	} {
		if status, _, body := w.query(t, admin, "iam", form...); status != 200 {
			t.Fatalf("%s: %d %s", form[0], status, body)
		}
	}
	assume := func(token string) (int, string, string) {
		return w.query(t, conformance.Signer{}, "", "AssumeRoleWithWebIdentity", "RoleArn", role, "RoleSessionName", "ci", "WebIdentityToken", token)
	}
	valid := p.Token("k1", nil)
	session := w.credentials(t, conformance.Signer{}, "", "AssumeRoleWithWebIdentity", "RoleArn", role, "RoleSessionName", "ci", "WebIdentityToken", valid+"\n")
	for path, want := range map[string]int{"/alices/key": 200, "/alices": 403} {
		r, err := http.NewRequestWithContext(t.Context(), "GET", w.url+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		session.Presign(r, "600")
		if status, _, body := w.send(t, r); status != want {
			t.Errorf("the session gets %s: %d %s", path, status, body)
		}
	}
	// Clients of MinIO name no role, and get the only one that the user can assume.
	w.credentials(t, conformance.Signer{}, "", "AssumeRoleWithWebIdentity", "WebIdentityToken", valid)
	evil := p.Token("k1", map[string]any{"sub": "repo:evil/app:x"})
	if _, code, body := w.query(t, conformance.Signer{}, "", "AssumeRoleWithWebIdentity", "WebIdentityToken", evil); code != "ValidationError" {
		t.Errorf("without a role: %s", body)
	}
	now := time.Now().Unix()
	for name, tc := range map[string]struct{ token, want string }{
		"another audience":    {p.Token("k1", map[string]any{"aud": "other"}), "InvalidIdentityToken"},
		"another issuer":      {p.Token("k1", map[string]any{"iss": "https://example.com"}), "InvalidIdentityToken"},
		"another subject":     {p.Token("k1", map[string]any{"sub": "repo:evil/app:x"}), "AccessDenied"},
		"expired":             {p.Token("k1", map[string]any{"exp": now - 400}), "ExpiredTokenException"},
		"expired a while ago": {p.Token("k1", map[string]any{"exp": now - 60}), ""},
		"not valid yet":       {p.Token("k1", map[string]any{"nbf": now + 600}), "InvalidIdentityToken"},
		"changed":             {valid[:len(valid)-8] + "AAAAAAAA", "InvalidIdentityToken"},
		"no token":            {"x", "InvalidIdentityToken"},
	} {
		if _, code, body := assume(tc.token); code != tc.want {
			t.Errorf("%s: %q, want %q: %s", name, code, tc.want, body)
		}
	}
	before := p.Requests.Load()
	for range 200 { // anyone can send these
		if _, code, _ := assume(p.Token("unknown", nil)); code != "InvalidIdentityToken" {
			t.Fatalf("an unknown key: %q", code)
		}
	}
	if n := p.Requests.Load() - before; n > 8 {
		t.Errorf("200 tokens with unknown keys cost %d requests", n)
	}
}

// The tags of a session come from the provider's signed token, and not from the client. The audit log names the person
// in the token, because the client chooses the name of the session.
func TestWebIdentityIsSigned(t *testing.T) {
	w, p := newWorld(t), conformance.NewProvider(t)
	admin := w.administrator(t)
	policy := `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"s3:GetObject","Resource":"*","Condition":{"StringEquals":{"aws:PrincipalTag/team":"red"}}}}`
	for _, form := range [][]string{
		{"CreateOpenIDConnectProvider", "Url", p.URL, "ClientIDList.member.1", "store"},
		{"CreateRole", "RoleName", "app", "AssumeRolePolicyDocument", `{"Version":"2012-10-17","Statement":{"Effect":"Allow",
			"Principal":{"Federated":"` + providerARN(p) + `"},"Action":["sts:AssumeRoleWithWebIdentity","sts:TagSession"]}}`},
		{"PutRolePolicy", "RoleName", "app", "PolicyName", "p", "PolicyDocument", policy},
	} {
		if status, _, body := w.query(t, admin, "iam", form...); status != 200 {
			t.Fatalf("%s: %d %s", form[0], status, body)
		}
	}
	signed := map[string]any{"sub": "carol-4711", "https://aws.amazon.com/tags": map[string]any{"principal_tags": map[string]any{"team": []string{"red"}}}}
	for _, tc := range []struct {
		claims map[string]any
		want   int
	}{{signed, 200}, {nil, 403}} {
		session := w.credentials(t, conformance.Signer{}, "", "AssumeRoleWithWebIdentity", "RoleArn", "arn:aws:iam::"+identity.AccountID+":role/app",
			"RoleSessionName", "director@example.com", "WebIdentityToken", p.Token("k1", tc.claims), "Tags.member.1.Key", "team", "Tags.member.1.Value", "red")
		r, err := http.NewRequestWithContext(t.Context(), "GET", w.url+"/alices/key", nil)
		if err != nil {
			t.Fatal(err)
		}
		session.Header(r, conformance.SHA256(""))
		if status, _, body := w.send(t, r); status != tc.want {
			t.Errorf("claims %v: %d %s", tc.claims, status, body)
		}
	}
	provider := strings.TrimPrefix(p.URL, "http://")
	for _, user := range []string{"oidc-provider/" + provider, "assumed-role/app/director@example.com"} {
		if line := `"user":"` + user + `","web_identity":"` + provider + ` carol-4711"`; !strings.Contains(w.log.String(), line) {
			t.Errorf("no %s in the audit log", line)
		}
	}
}

// Anyone can send codes. The gateway passes them on only to the host in the provider's URL, and shows nothing of the answer
// but the codes of OAuth.
func TestCodesGoToTheProvider(t *testing.T) {
	w := newWorld(t)
	admin, console, asked := w.administrator(t), w.url+"/_console/", false
	inside := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { asked = true }))
	defer inside.Close()
	for name, tc := range map[string]struct{ endpoint, want string }{
		"another host": {inside.URL, "IDPCommunicationError"}, "a redirect to another host": {"/redirect", "InvalidIdentityToken"}, "an error": {"/error", "InvalidIdentityToken"},
	} {
		var provider *httptest.Server
		provider = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			endpoint := tc.endpoint
			if endpoint[0] == '/' {
				endpoint = provider.URL + endpoint
			}
			switch r.URL.Path {
			case "/redirect":
				http.Redirect(w, r, inside.URL, http.StatusTemporaryRedirect)
			case "/error":
				w.Header().Set("Content-Type", "application/json")
				w.WriteHeader(http.StatusBadRequest)
				_, _ = io.WriteString(w, `{"error":"internal-4711","error_description":"internal-4711"}`)
			default:
				w.Header().Set("Content-Type", "application/json")
				_, _ = fmt.Fprintf(w, `{"issuer":%q,"authorization_endpoint":"http://a","token_endpoint":%q}`, provider.URL, endpoint)
			}
		}))
		defer provider.Close()
		if status, _, body := w.query(t, admin, "iam", "CreateOpenIDConnectProvider", "Url", provider.URL, "ClientIDList.member.1", "store", "Tags.member.1.Key", "console"); status != 200 {
			t.Fatal(body)
		}
		doc, err := json.Marshal(map[string]string{"Provider": strings.TrimPrefix(provider.URL, "http://"), "Code": "c", "Verifier": "v", "Redirect": console})
		if err != nil {
			t.Fatal(err)
		}
		r, err := http.NewRequestWithContext(t.Context(), "POST", w.url+"/?ozone-signin", bytes.NewReader(doc))
		if err != nil {
			t.Fatal(err)
		}
		switch status, code, body := w.send(t, r); {
		case code != tc.want:
			t.Errorf("%s: got %d %s, want the code %s", name, status, body, tc.want)
		case asked:
			t.Errorf("%s: asked = true, want false", name)
		case strings.Contains(body, "4711"):
			t.Errorf("%s: the body must not contain %q: %s", name, "4711", body)
		}
	}
}

// The console gets an identity token for the code of a provider, and the roles that the token can assume.
func TestSignInPages(t *testing.T) {
	w, p := newWorld(t), conformance.NewProvider(t)
	admin, console := w.administrator(t), w.url+"/_console/"
	p.Allow(console)
	do := func(form ...string) {
		t.Helper()
		if status, _, body := w.query(t, admin, "iam", form...); status != 200 {
			t.Fatalf("%s: %d %s", form[0], status, body)
		}
	}
	pages := func() (list []struct{ Provider, Title, URL, ClientID, Scope string }) {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), "GET", w.url+"/?ozone-signin", nil)
		if err != nil {
			t.Fatal(err)
		}
		if status, _, body := w.send(t, r); status != 200 {
			t.Fatalf("status = %v, want 200: %s", status, body)
		} else if err := json.Unmarshal([]byte(body), &list); err != nil {
			t.Fatalf("%v: %s", err, body)
		}
		return list
	}
	do("CreateOpenIDConnectProvider", "Url", p.URL, "ClientIDList.member.1", "store")
	for role, email := range map[string]string{"readers": "*@example.com", "others": "*@example.org"} {
		do("CreateRole", "RoleName", role, "AssumeRolePolicyDocument", `{"Version":"2012-10-17","Statement":{"Effect":"Allow",
			"Principal":{"Federated":"`+providerARN(p)+`"},"Action":"sts:AssumeRoleWithWebIdentity",
			"Condition":{"StringLike":{"`+strings.TrimPrefix(p.URL, "http://")+`:email":"`+email+`"}}}}`)
	}
	if list := pages(); len(list) != 0 {
		t.Errorf("a provider for programs: %v", list)
	}
	do("TagOpenIDConnectProvider", "OpenIDConnectProviderArn", providerARN(p), "Tags.member.1.Key", "console", "Tags.member.1.Value", "Company")
	list := pages()
	switch {
	case len(list) != 1:
		t.Fatalf("len(list) = %v, want 1", len(list))
	case list[0].Title != "Company":
		t.Fatalf("list[0].Title = %q, want %q", list[0].Title, "Company")
	case list[0].URL != p.URL+"/authorize":
		t.Fatalf("list[0].URL = %v, want %v", list[0].URL, p.URL+"/authorize")
	case list[0].Scope != "openid email":
		t.Fatalf("list[0].Scope = %q, want %q", list[0].Scope, "openid email")
	}

	valid := map[string]string{"Provider": list[0].Provider, "Code": p.Code(console, "verifier"), "Verifier": "verifier", "Redirect": console}
	redeem := func(change, value string) (int, string, string) {
		t.Helper()
		request := maps.Clone(valid)
		request[change] = value
		doc, err := json.Marshal(request)
		if err != nil {
			t.Fatal(err)
		}
		r, err := http.NewRequestWithContext(t.Context(), "POST", w.url+"/?ozone-signin", bytes.NewReader(doc))
		if err != nil {
			t.Fatal(err)
		}
		return w.send(t, r)
	}
	if status, code, body := redeem("Code", strings.Repeat("x", 100_000)); code != "InvalidRequest" { // anyone can send these
		t.Errorf("a large document: %d %s", status, body)
	}
	for _, tc := range []struct{ change, value, want string }{
		{"Redirect", "https://evil.example.com/_console/", "InvalidRequest"}, {"Provider", "example.com", "NoSuchEntity"}, {"Code", "guessed", "InvalidIdentityToken"},
	} {
		if status, code, body := redeem(tc.change, tc.value); code != tc.want {
			t.Errorf("another %s: %d %s", tc.change, status, body)
		}
	}
	var person struct {
		Token, Session string
		Roles          []struct{ Name, ARN string }
	}
	status, _, body := redeem("Code", valid["Code"])
	switch err := json.Unmarshal([]byte(body), &person); {
	case err != nil:
		t.Fatalf("got %d %s, want JSON: %v", status, body, err)
	case person.Session != "ann@example.com":
		t.Fatalf("person.Session = %q, want %q", person.Session, "ann@example.com")
	case len(person.Roles) != 1:
		t.Fatalf("len(person.Roles) = %v, want 1", len(person.Roles))
	case person.Roles[0].Name != "readers":
		t.Fatalf("person.Roles[0].Name = %q, want %q", person.Roles[0].Name, "readers")
	}
	w.credentials(t, conformance.Signer{}, "", "AssumeRoleWithWebIdentity", "RoleArn", person.Roles[0].ARN, "RoleSessionName", person.Session, "WebIdentityToken", person.Token)
	if _, code, _ := redeem("Code", valid["Code"]); code != "InvalidIdentityToken" {
		t.Errorf("the code is redeemed twice: %q", code)
	}
	valid["Code"] = p.Code(console, "verifier")
	if _, code, _ := redeem("Verifier", "guessed"); code != "InvalidIdentityToken" {
		t.Errorf("a stolen code: %q", code)
	}
}
