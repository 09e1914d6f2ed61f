package console

import (
	"encoding/json"
	"encoding/xml"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	"github.com/mini-ozone/mini-ozone/standalone"
)

const (
	signOnRoot    = "root:root-password"
	signOnSecret  = "the-client-secret"
	discoveryPath = "/.well-known/openid-configuration"

	// authorsPolicy is for the person whom Dex's test connector signs in: kilgore@kilgore.trout of the group authors.
	authorsPolicy = `{"Version": "2012-10-17", "Statement": [
		{"Effect": "Allow", "Action": "s3:ListAllMyBuckets", "Resource": "arn:aws:s3:::*"},
		{"Effect": "Allow", "Action": "s3:GetBucketLocation", "Resource": "arn:aws:s3:::*"},
		{"Effect": "Allow", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::homes/${jwt:email}/*"},
		{"Effect": "Allow", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::homes/authors/*",
			"Condition": {"ForAnyValue:StringEquals": {"jwt:groups": "authors"}}},
		{"Effect": "Allow", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::homes/editors/*",
			"Condition": {"ForAnyValue:StringEquals": {"jwt:groups": "editors"}}},
		{"Effect": "Deny", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::homes/authors/locked",
			"Condition": {"StringLike": {"jwt:email": "*@kilgore.trout"}}}]}`
)

// signOnStore is Mini Ozone or MinIO with single sign-on.
type signOnStore struct {
	t        *testing.T
	endpoint string
}

// mc runs a command for the alias s with keys of the form KEY:SECRET[:TOKEN].
func (s signOnStore) mc(keys, command string) (output string, ok bool) {
	file := filepath.Join(s.t.TempDir(), "authors.json")
	check(s.t, os.WriteFile(file, []byte(authorsPolicy), 0o600))
	args := strings.Fields(strings.ReplaceAll(command, "FILE", file))
	return runMC(s.t, strings.Replace(s.endpoint, "://", "://"+keys+"@", 1), args...)
}

func (s signOnStore) expect(keys, command string, allowed bool) {
	s.t.Helper()
	if out, ok := s.mc(keys, command); ok != allowed {
		s.t.Errorf("mc %s: succeeds %v, want %v: %s", command, ok, allowed, out)
	}
}

func postText(t *testing.T, address, body string) string {
	t.Helper()
	var headers []string
	if !strings.HasPrefix(body, "{") {
		headers = []string{"Content-Type", "application/x-www-form-urlencoded"}
	}
	response := s3raw.New(address).Do(t.Context(), http.MethodPost, "", []byte(body), headers...)
	check(t, response.Err)
	return string(response.Body)
}

// signOnSession is the response of STS: credentials, or the code of an error.
type signOnSession struct {
	Key     string    `xml:"AssumeRoleWithWebIdentityResult>Credentials>AccessKeyId"`
	Secret  string    `xml:"AssumeRoleWithWebIdentityResult>Credentials>SecretAccessKey"`
	Token   string    `xml:"AssumeRoleWithWebIdentityResult>Credentials>SessionToken"`
	Expires time.Time `xml:"AssumeRoleWithWebIdentityResult>Credentials>Expiration"`
	Code    string    `xml:"Error>Code"`
}

func (s signOnSession) keys() string { return s.Key + ":" + s.Secret + ":" + s.Token }

func (s signOnStore) signOn(token, parameters string) (session signOnSession) {
	s.t.Helper()
	form := "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&WebIdentityToken=" + token + parameters
	check(s.t, xml.Unmarshal([]byte(postText(s.t, s.endpoint, form)), &session))
	return session
}

// checkAuthor checks what both stores do with the token of an author, which is valid for five minutes.
func (s signOnStore) checkAuthor(token string) {
	if session := s.signOn(token, ""); session.Key != "" {
		s.t.Errorf("a claim that names no policy: access key: got %q, want none", session.Key)
	} else if session.Code == "" {
		s.t.Errorf("a claim that names no policy: got %+v, want an error code", session)
	}
	s.expect(signOnRoot, "mb s/homes", true)
	s.expect(signOnRoot, "admin policy create s authors FILE", true)
	session := s.signOn(token, "&RoleArn=arn:aws:iam::1:role/placeholder")
	if left := time.Until(session.Expires); left <= 0 || left > 5*time.Minute {
		s.t.Fatalf("the session ends in %v, want it to end with the token, within 5 minutes: %+v", left, session)
	}
	for key, allowed := range map[string]bool{
		"kilgore@kilgore.trout/a": true, "ann@example.com/a": false, "authors/a": true, "editors/a": false, "authors/locked": false,
	} {
		s.expect(session.keys(), "cp FILE s/homes/"+key, allowed)
	}
	s.expect(session.keys(), "mb s/another", false)
	s.expect(session.keys(), "admin user add s eve eve-password", false)
	s.expect(session.keys(), "admin user svcacct add s root", false)

	limited := s.signOn(token, "&DurationSeconds=7200&Policy="+url.QueryEscape(`{"Version": "2012-10-17", "Statement":
		[{"Effect": "Allow", "Action": "s3:*", "Resource": ["arn:aws:s3:::homes", "arn:aws:s3:::homes/*ors/*"]}]}`))
	if time.Until(limited.Expires) < time.Hour {
		s.t.Errorf("DurationSeconds has no effect: %+v", limited)
	}
	for key, allowed := range map[string]bool{"kilgore@kilgore.trout/a": false, "authors/a": true, "editors/a": false} {
		s.expect(limited.keys(), "cp FILE s/homes/"+key, allowed)
	}
}

// startSignOn starts a provider, and a store that reaches it under another name than that of the issuer.
func startSignOn(t *testing.T, setting, value string) (signOnStore, *conformance.Provider, *iam.Directory) {
	company := conformance.NewProvider(t)
	company.Secret = signOnSecret
	key, secret, _ := strings.Cut(signOnRoot, ":")
	c := ozonetest.Start(t, ozonetest.Secure(), ozonetest.Set("mini.s3g.openid."+setting, value),
		ozonetest.Set("mini.s3g.root.access.key", key), ozonetest.Set("mini.s3g.root.secret.key", secret),
		ozonetest.Set("mini.s3g.openid.config.url", strings.Replace(company.URL, "127.0.0.1", "localhost", 1)+discoveryPath),
		ozonetest.Set("mini.s3g.openid.client.id", "store"), ozonetest.Set("mini.s3g.openid.client.secret", signOnSecret))
	return signOnStore{t, c.Endpoint()}, company, iam.NewDirectory(standalone.ClientOf(c), time.Now)
}

func TestSingleSignOnPolicies(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	s, company, _ := startSignOn(t, "claim.name", "groups")
	author := company.Token("k1", map[string]any{"email": "kilgore@kilgore.trout", "groups": []string{"chess", "authors"}})
	s.checkAuthor(author)

	impostor := company.Token("k1",
		map[string]any{"email": "kilgore@kilgore.trout", "email_verified": false, "groups": "authors"})
	for key, allowed := range map[string]bool{
		"kilgore@kilgore.trout/a": false, "authors/a": true, "authors/locked": false,
	} {
		s.expect(s.signOn(impostor, "").keys(), "cp FILE s/homes/"+key, allowed)
	}

	intruder := company.Token("k1", map[string]any{"email": "ann/private", "groups": "authors"})
	s.expect(s.signOn(intruder, "").keys(), "cp FILE s/homes/ann/private/a", false)
	s.expect(s.signOn(intruder, "").keys(), "cp FILE s/homes/authors/a", true)

	keys := s.signOn(author, "").keys()
	administrator := s.signOn(company.Token("k1", map[string]any{"groups": "chess, consoleAdmin"}), "").keys()
	s.expect(administrator, "admin policy remove s authors", true)
	s.expect(keys, "cp FILE s/homes/authors/a", false)
}

// A provider can give an address to another person, but never the subject.
func TestSingleSignOnHidesThePastOfAnAddress(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	s, company, _ := startSignOn(t, "claim.name", "groups")
	policy := filepath.Join(t.TempDir(), "homes.json")
	check(t, os.WriteFile(policy, []byte(`{"Version": "2012-10-17", "Statement": [
		{"Effect": "Allow", "Action": ["ozone:ReadHistory", "s3:GetBucketLocation"], "Resource": "arn:aws:s3:::homes"},
		{"Effect": "Allow", "Action": "s3:GetObject",
			"Resource": ["arn:aws:s3:::homes/${jwt:email}/*", "arn:aws:s3:::homes/${jwt:sub}/*"]}]}`), 0o600))
	s.expect(signOnRoot, "admin policy create s homes "+policy, true)
	s.expect(signOnRoot, "mb s/homes", true)
	token := company.Token("k1", map[string]any{"sub": "id7", "email": "kim@example.com", "groups": "homes"})
	keys := s.signOn(token, "").keys()
	for folder, hasPast := range map[string]bool{"id7": true, "kim@example.com": false} {
		s.expect(signOnRoot, "cp FILE s/homes/"+folder+"/diary", true)
		later := time.Now().Add(time.Second).Truncate(time.Second)
		past := "cat s/homes/.snapshot/" + later.UTC().Format(time.RFC3339) + "/" + folder + "/diary"
		rewound := "cat s/homes/" + folder + "/diary --rewind " + later.UTC().Format(time.RFC3339)
		testenv.Eventually(t, "the past to exist", func() bool { _, ok := s.mc(signOnRoot, rewound); return ok })
		s.expect(keys, "cat s/homes/"+folder+"/diary", true)
		s.expect(keys, past, hasPast)
	}
}

// A built-in policy that was narrowed on MinIO must not get its full rights back through an import.
func TestSingleSignOnUsesTheImportedBuiltInPolicy(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for setting, value := range map[string]string{"claim.name": "groups", "role.policy": "readwrite"} {
		s, company, _ := startSignOn(t, setting, value)
		s.expect(signOnRoot, "mb s/homes", true)
		s.importPolicies(map[string]string{"readwrite": authorsPolicy, "readwrite-imported": onHomes("Allow", "*")})
		token := company.Token("k1", map[string]any{"groups": "readwrite", "email": "ann@example.com"})
		keys := s.signOn(token, "").keys()
		s.expect(keys, "cp FILE s/homes/ann@example.com/a", true)
		s.expect(keys, "cp FILE s/homes/bob@example.com/a", false)
	}
}

// onHomes returns a policy about all actions on some keys of the bucket "homes".
func onHomes(effect, keys string) string {
	return `{"Version": "2012-10-17", "Statement": [{"Effect": "` + effect + `",
		"Action": "s3:*", "Resource": "arn:aws:s3:::homes/` + keys + `"}]}`
}

// importPolicies imports an export of MinIO that has these documents.
func (s signOnStore) importPolicies(documents map[string]string) {
	export, file := api.NewIAM(), filepath.Join(s.t.TempDir(), "iam.zip")
	for name, document := range documents {
		export.Policies[name] = []byte(document)
	}
	zipped, err := export.Zip()
	check(s.t, err)
	check(s.t, os.WriteFile(file, zipped, 0o600))
	s.t.Log(s.mc(signOnRoot, "admin cluster iam import s "+file))
}

func TestSingleSignOnLosesNoDeny(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	s, company, _ := startSignOn(t, "claim.name", "groups")
	deny := onHomes("Deny", "*")
	s.importPolicies(map[string]string{
		"readonly": onHomes("Allow", "${jwt:groups}/*"), "interns": onHomes("Deny", "${jwt:groups}/*"),
		"guests": deny, "org/temps": deny, "cn=a,ou=b": deny, "org/staff": onHomes("Allow", "*"),
	})
	also := func(group string) []string { return []string{"readwrite", group} }
	for want, claims := range map[string][]any{
		"": {"readwrite", "readwrite, guests", also("cn=a,ou=b"), also("cn=c,ou=b"), also("org/staff"), also("guest")},
		"AccessDenied": {
			"readonly", "readwrite,interns", "readwrite,cn=a,ou=b", "org/staff",
			also("org/temps"), also("chess,guests"), also(" guests"), also("/guests"),
		},
	} {
		for _, groups := range claims {
			if got := s.signOn(company.Token("k1", map[string]any{"groups": groups}), "").Code; got != want {
				t.Errorf("%q: %q, want %q", groups, got, want)
			}
		}
	}
}

func TestSingleSignOnTakesNoPolicyFromAnUnverifiedClaim(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	s, company, _ := startSignOn(t, "claim.name", "email")
	s.expect(signOnRoot, "admin policy create s ann@example.com FILE", true)
	for verified, want := range map[bool]string{true: "", false: "AccessDenied"} {
		token := company.Token("k1", map[string]any{"email": "ann@example.com", "email_verified": verified})
		if got := s.signOn(token, "").Code; got != want {
			t.Errorf("verified %v: %q, want %q", verified, got, want)
		}
	}
}

// A user who got the built-in policy before an import must lose it when its name is detached.
func TestDetachBuiltInPolicyAfterImport(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	s, _, _ := startSignOn(t, "claim.name", "groups")
	s.expect(signOnRoot, "admin user add s ann password", true)
	s.expect(signOnRoot, "admin policy attach s readwrite --user ann", true)
	s.importPolicies(map[string]string{"readwrite": authorsPolicy})
	s.expect("ann:password", "mb s/homes", true)
	for _, change := range []string{"detach", "attach"} {
		s.expect(signOnRoot, "admin policy "+change+" s readwrite --user ann", true)
		s.expect("ann:password", "mb s/"+change, false)
	}
}

func TestSingleSignOnRolePolicy(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	s, company, _ := startSignOn(t, "role.policy", "readwrite")
	keys := s.signOn(company.Token("k1", map[string]any{"policy": "consoleAdmin"}), "&RoleArn=arn:minio:iam:::role/x").keys()
	s.expect(keys, "mb s/homes", true)
	s.expect(keys, "admin user list s", false)
}

func TestSingleSignOnRefusesTokens(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	s, company, _ := startSignOn(t, "claim.name", "groups")
	for _, c := range []struct {
		signer  *conformance.Provider
		changes map[string]any
		code    string
	}{
		{company, nil, ""},
		{conformance.NewProvider(t), map[string]any{"iss": company.URL}, "InvalidIdentityToken"},
		{company, map[string]any{"iss": company.URL + "/other"}, "InvalidIdentityToken"},
		{company, map[string]any{"aud": "another-client"}, "InvalidIdentityToken"},
		{company, map[string]any{"ſub": "ann"}, "InvalidIdentityToken"}, // a long s, which Go's JSON takes for an s
		{company, map[string]any{"sub": ""}, "InvalidIdentityToken"},
		{company, map[string]any{"exp": time.Now().Unix() - 1}, "ExpiredTokenException"},
		{company, map[string]any{"groups": nil, "Groups": "readwrite", "policy": "readwrite"}, "AccessDenied"},
		{company, map[string]any{"groups": "AdministratorAccess"}, "AccessDenied"},
		{company, map[string]any{"groups": []string{"team,consoleAdmin"}}, "AccessDenied"},
		{company, map[string]any{"groups": []string{" consoleAdmin"}}, "AccessDenied"},
	} {
		claims := map[string]any{"groups": "readwrite"}
		maps.Copy(claims, c.changes)
		if got := s.signOn(c.signer.Token("k1", claims), "&DurationSeconds=900").Code; got != c.code {
			t.Errorf("%v: %q, want %q", c.changes, got, c.code)
		}
	}
}

// A session could otherwise outlive the person's account at the provider.
func TestSingleSignOnBeginsNoOtherSession(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	s, company, directory := startSignOn(t, "claim.name", "groups")
	role := &iam.Identity{Kind: iam.Role, Name: "open", Path: "/", ID: "AROAOPEN", MaxSession: 3600,
		Trust: `{"Statement": {"Effect": "Allow", "Principal": {"AWS": "*"}, "Action": "sts:AssumeRole"}}`}
	check(t, directory.Update(t.Context(), func(tx *iam.Tx) error { tx.PutIdentity(role); return nil }))
	token := company.Token("k1", map[string]any{"groups": "readwrite"})
	testenv.Eventually(t, "the gateway to refuse the role", func() bool {
		return s.signOn(token, "&RoleArn="+role.ARN()).Code == "AccessDenied"
	})
	session := s.signOn(token, "")
	for _, arn := range []string{"", role.ARN()} {
		next, err := credentials.NewSTSAssumeRole(s.endpoint, credentials.STSAssumeRoleOptions{
			AccessKey: session.Key, SecretKey: session.Secret, SessionToken: session.Token, RoleARN: arn, RoleSessionName: "next",
		})
		check(t, err)
		if _, err := next.GetWithContext(nil); err == nil {
			t.Errorf("AssumeRole %q: got no error, want one", arn)
		} else if !strings.Contains(err.Error(), "federated session") {
			t.Errorf("AssumeRole %q: got error %q, want it to contain %q", arn, err, "federated session")
		}
	}
}

func TestSingleSignOnRedeemsOnlyOwnCodes(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	s, company, _ := startSignOn(t, "scopes", "email,teams")
	_, listed, _ := s3raw.New(s.endpoint).Get("/?ozone-signin")
	var pages []iam.SignInPage
	check(t, json.Unmarshal(listed, &pages))
	if len(pages) != 1 {
		t.Fatalf("got the pages %s, want one", listed)
	}
	if want := "openid email teams"; pages[0].Scope != want {
		t.Fatalf("got the scope %q, want %q", pages[0].Scope, want)
	}
	if strings.Contains(string(listed), signOnSecret) {
		t.Fatalf("the pages reveal the client's secret: %s", listed)
	}
	redirect := s.endpoint + pages[0].Redirect
	for want, person := range map[string]map[string]any{`"Token"`: nil, "another sign-in": {"nonce": "of the victim"}} {
		company.Person = person
		code, err := json.Marshal(iam.Code{Provider: pages[0].Provider, Code: company.Code(redirect, "v"), Verifier: "v", Redirect: redirect})
		check(t, err)
		got := postText(t, s.endpoint+"/?ozone-signin", string(code))
		if !strings.Contains(got, want) {
			t.Errorf("answer: got %q, want it to contain %q", got, want)
		}
		if strings.Contains(got, signOnSecret) {
			t.Errorf("answer: got %q, want it without the client secret", got)
		}
	}
}

func TestSingleSignOnInTheConsole(t *testing.T) {
	testenv.Long(t)
	b := newTab(t, startBrowser(t))
	s, company, _ := startSignOn(t, "display.name", "Company")
	company.Allow(s.endpoint + iam.CallbackPath)
	company.Person = map[string]any{"policy": "consoleAdmin"}
	b.open(s.endpoint + "/_console/?page=buckets")
	b.click("Sign in with Company")
	b.follows("document.title === 'Company'")
	b.click("Continue")
	b.follows("document.body.innerText.includes('No buckets yet')")
	createBucket(b, "reports")
	b.sees("This bucket is empty")
	b.click("ann@example.com")
	b.sees("You have the rights from single sign-on")
}

// runMC runs the mc of our image, with the alias s for a URL that includes the keys.
func runMC(t *testing.T, url string, args ...string) (output string, ok bool) {
	cmd := exec.CommandContext(t.Context(), filepath.Join(harness.Programs(t), "ozone"), args...)
	cmd.Args[0], cmd.Env = "mc", []string{"HOME=" + t.TempDir(), "MC_HOST_s=" + url}
	out, err := cmd.CombinedOutput()
	return string(out), err == nil
}
