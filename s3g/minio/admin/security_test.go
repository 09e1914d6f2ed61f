package admin_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/minio/admin"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// Every operation × every kind of credential: only administrators get a response other than an
// error about their signature or their rights.
func TestSecurityTable(t *testing.T) {
	cluster := ozonetest.Start(t, ozonetest.Secure())
	cfg := s3g.DefaultConfig()
	cfg.Secure, cfg.RootAccessKey, cfg.RootSecretKey = true, "root", "root-password"
	h, err := s3g.Handler(cfg, standalone.ClientOf(cluster), zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	dir := iam.NewDirectory(standalone.ClientOf(cluster), time.Now)
	const everythingElse = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","NotAction":"iam:*","Resource":"*"}}`
	if err := dir.PutPolicy(t.Context(), "not-iam", everythingElse); err != nil {
		t.Fatal(err)
	}
	for name, policy := range map[string]string{"victim": "readwrite", "writer": "readwrite", "manager": "consoleAdmin", "power": "not-iam"} {
		s, err := dir.State(t.Context(), 0)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := dir.CreateUser(t.Context(), iam.Identity{Name: name, Attached: []string{s.PolicyNamed(policy).ARN()}}); err != nil {
			t.Fatal(err)
		}
	}
	signer := func(name string) conformance.Signer {
		return conformance.Signer{AccessKey: name, Secret: cluster.Secret(t, name), NoRegion: true}
	}
	owner, writer, manager, power := signer("owner"), signer("writer"), signer("manager"), signer("power")
	wrong, unknown, old := manager, manager, manager
	wrong.Secret, unknown.AccessKey, old.Time = "wrong-secret", "unknown", time.Now().Add(-time.Hour)
	powerless := map[string]string{}
	for path := range admin.Operations() {
		powerless[path] = "403 AccessDenied"
		if strings.HasSuffix(path, "info") && !strings.HasPrefix(path, "user") || strings.HasSuffix(path, "quota") || strings.HasSuffix(path, "metadata") || path == "trace" ||
			strings.Contains(path, "remote-target") || strings.HasPrefix(path, "replication/") {
			powerless[path] = "" // not about users
		}
	}
	for path, method := range admin.Operations() {
		for _, c := range []struct {
			name, want string
			signer     conformance.Signer
		}{
			{"user without rights to IAM", powerless[path], power}, {"user of ozone s3", "403 AccessDenied", owner}, {"user who may use S3", "403 AccessDenied", writer},
			{"wrong secret", "403 SignatureDoesNotMatch", wrong}, {"unknown key", "403 InvalidAccessKeyId", unknown}, {"old", "403 RequestTimeTooSkewed", old},
			{"administrator", "", manager}, {"root", "", conformance.Signer{AccessKey: "root", Secret: "root-password", NoRegion: true}},
		} {
			if c.want == "" && path == "trace" { // the response would not end
				continue
			}
			got := send(t, h, c.signer, method, path)
			if c.want != "" && got != c.want {
				t.Errorf("%s %s, %s: answer = %q, want %q", method, path, c.name, got, c.want)
			}
			if c.want == "" && strings.HasPrefix(got, "403") {
				t.Errorf("%s %s, %s: answer = %q, want it not to start with 403", method, path, c.name, got)
			}
		}
	}
}

// Users with some permissions of IAM cannot extend them with features that only MinIO has: additional keys for
// the root credentials, and disabled groups.
func TestDelegatesStayDelegates(t *testing.T) {
	testenv.Long(t)
	cluster := ozonetest.Start(t, ozonetest.Secure())
	cfg := s3g.DefaultConfig()
	cfg.Secure, cfg.RootAccessKey, cfg.RootSecretKey = true, "root", "root-password"
	h, err := s3g.Handler(cfg, standalone.ClientOf(cluster), zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	dir := iam.NewDirectory(standalone.ClientOf(cluster), time.Now)
	const policy = `{"Version":"2012-10-17","Statement":[
		{"Effect":"Allow","Action":["iam:*AccessKey","iam:RemoveUserFromGroup"],"Resource":"*"},
		{"Effect":"Allow","Action":["iam:AttachGroupPolicy","iam:DetachGroupPolicy"],"Resource":"*",
			"Condition":{"ArnNotEquals":{"iam:PolicyARN":"` + iam.AdministratorAccess + `"}}}]}`
	if err := dir.PutPolicy(t.Context(), "helpdesk", policy); err != nil {
		t.Fatal(err)
	}
	s, err := dir.State(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	for name, arn := range map[string]string{"admins": iam.AdministratorAccess, "readers": s.PolicyNamed("readonly").ARN()} {
		if err := dir.CreateGroup(t.Context(), name); err != nil {
			t.Fatal(err)
		}
		if err := dir.Change(t.Context(), iam.Group, name, attachPolicies(arn)); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"helper", "victim"} {
		if _, err := dir.CreateUser(t.Context(), iam.Identity{Name: name, Attached: []string{s.PolicyNamed("helpdesk").ARN()}}); err != nil {
			t.Fatal(err)
		}
	}
	helper := conformance.Signer{AccessKey: "helper", Secret: cluster.Secret(t, "helper"), NoRegion: true}
	root := conformance.Signer{AccessKey: "root", Secret: "root-password", NoRegion: true}
	if got := do(t, h, root, "PUT", "add-service-account", seal(t, root, `{"accessKey":"root-app","secretKey":"app-password"}`)); got != "200 " {
		t.Fatal(got)
	}
	for _, c := range []struct{ method, url, body, want string }{
		{"PUT", "add-service-account", seal(t, helper, `{"targetUser":"victim"}`), "200 "},
		{"PUT", "add-service-account", seal(t, helper, `{"targetUser":"root"}`), "403 AccessDenied"},
		{"POST", "update-service-account?accessKey=root-app", seal(t, helper, `{"newSecretKey":"stolen-password"}`), "403 AccessDenied"},
		{"PUT", "set-group-status?group=readers&status=disabled", "", "200 "},
		{"PUT", "set-group-status?group=admins&status=enabled", "", "403 AccessDenied"},
		{"PUT", "update-group-members", `{"group":"new","members":["victim"],"isRemove":true}`, "404 XMinioAdminNoSuchGroup"},
	} {
		if got := do(t, h, helper, c.method, c.url, c.body); got != c.want {
			t.Errorf("%s: %s, want %s", c.url, got, c.want)
		}
	}
	for user, want := range map[string]int{"victim": http.StatusOK, "root": http.StatusForbidden} {
		form := "Action=CreateAccessKey&Version=2010-05-08&UserName=" + user
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", strings.NewReader(form))
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		conformance.Signer{AccessKey: "helper", Secret: helper.Secret, Service: "iam"}.Header(r, conformance.SHA256(form))
		answer := httptest.NewRecorder()
		h.ServeHTTP(answer, r)
		if answer.Code != want {
			t.Errorf("a key for %s in IAM: %d %s", user, answer.Code, answer.Body)
		}
	}
}

// Documents of callers without any right to the operation are not decrypted, because that costs much time. The keys of
// several users are listed only for callers who may list those of each.
func TestReadersOfKeys(t *testing.T) {
	cluster := ozonetest.Start(t, ozonetest.Secure())
	cfg := s3g.DefaultConfig()
	cfg.Secure = true
	h, err := s3g.Handler(cfg, standalone.ClientOf(cluster), zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	dir := iam.NewDirectory(standalone.ClientOf(cluster), time.Now)
	const policy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["iam:ListAccessKeys","iam:AttachGroupPolicy"],"Resource":"*"},
		{"Effect":"Deny","Action":"iam:*","Resource":"arn:aws:iam::*:user/secret"}]}`
	if err := dir.PutPolicy(t.Context(), "reader", policy); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"reader", "secret", "plain"} {
		if _, err := dir.CreateUser(t.Context(), iam.Identity{Name: name}); err != nil {
			t.Fatal(err)
		}
	}
	s, err := dir.State(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := dir.Change(t.Context(), iam.User, "reader", attachPolicies(s.PolicyNamed("reader").ARN())); err != nil {
		t.Fatal(err)
	}
	reader := conformance.Signer{AccessKey: "reader", Secret: cluster.Secret(t, "reader"), NoRegion: true}
	for _, c := range []struct{ method, url, want string }{
		{"PUT", "add-service-account", "403 AccessDenied"}, {"POST", "idp/builtin/policy/detach", "403 AccessDenied"}, {"POST", "idp/builtin/policy/attach", "400 InvalidRequest"},
		{"GET", "list-access-keys-bulk?users=reader&users=plain", "200 "}, {"GET", "list-access-keys-bulk?users=plain&users=secret", "403 AccessDenied"},
		{"GET", "list-access-keys-bulk?all=true", "403 AccessDenied"},
	} {
		if got := do(t, h, reader, c.method, c.url, "not encrypted"); got != c.want {
			t.Errorf("%s: %s, want %s", c.url, got, c.want)
		}
	}
}

// MinIO's names of actions in policies allow and deny requests to MinIO's API.
func TestActionsOfMinIO(t *testing.T) {
	testenv.Long(t)
	cluster := ozonetest.Start(t, ozonetest.Secure())
	cfg := s3g.DefaultConfig()
	cfg.Secure = true
	h, err := s3g.Handler(cfg, standalone.ClientOf(cluster), zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	dir := iam.NewDirectory(standalone.ClientOf(cluster), time.Now)
	signers := map[string]conformance.Signer{}
	for name, statements := range map[string]string{
		"creator": `{"Effect":"Allow","Action":["admin:CreateUser","admin:ListUsers"],"Resource":["arn:aws:s3:::*"]}`,
		"admin":   `{"Effect":"Allow","Action":["admin:*"]}`,
		"limited": `{"Effect":"Allow","Action":"*","Resource":"*"},{"Effect":"Deny","Action":["admin:CreateUser"]}`,
	} {
		if err := dir.PutPolicy(t.Context(), name, `{"Version":"2012-10-17","Statement":[`+statements+`]}`); err != nil {
			t.Fatal(err)
		}
		s, err := dir.State(t.Context(), 0)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := dir.CreateUser(t.Context(), iam.Identity{Name: name, Attached: []string{s.PolicyNamed(name).ARN()}}); err != nil {
			t.Fatal(err)
		}
		signers[name] = conformance.Signer{AccessKey: name, Secret: cluster.Secret(t, name), NoRegion: true}
	}
	for _, c := range []struct{ who, method, url, body, want string }{
		{"creator", "PUT", "add-user?accessKey=new", `{"secretKey":"new-password"}`, "200 "},
		{"creator", "GET", "list-users", "", "200 "},
		{"creator", "DELETE", "remove-user?accessKey=new", "", "403 AccessDenied"},
		{"creator", "POST", "idp/builtin/policy/attach", `{"policies":["consoleAdmin"],"user":"creator"}`, "403 AccessDenied"},
		{"admin", "POST", "idp/builtin/policy/attach", `{"policies":["readonly"],"user":"new"}`, "200 "},
		{"admin", "PUT", "update-group-members", `{"group":"team","members":["new"]}`, "200 "},
		{"limited", "PUT", "add-user?accessKey=other", `{"secretKey":"new-password"}`, "403 AccessDenied"},
		{"limited", "DELETE", "remove-user?accessKey=new", "", "200 "},
	} {
		body := c.body
		if path, _, _ := strings.Cut(c.url, "?"); encrypted[path] {
			body = seal(t, signers[c.who], body)
		}
		if got := do(t, h, signers[c.who], c.method, c.url, body); got != c.want {
			t.Errorf("%s %s: %s, want %s", c.who, c.url, got, c.want)
		}
	}
}

// encrypted are the operations whose request is encrypted.
var encrypted = map[string]bool{
	"add-user": true, "idp/builtin/policy/attach": true, "idp/builtin/policy/detach": true, "add-service-account": true, "update-service-account": true,
}

// send sends a request about the user victim, and returns the status and the code of the error.
func send(t *testing.T, h http.Handler, s conformance.Signer, method, path string) string {
	t.Helper()
	body := ""
	if method == http.MethodPut || method == http.MethodPost {
		body = `{"policies":["readonly"],"user":"victim","targetUser":"victim","group":"none","members":["victim"]}`
		if path != "update-group-members" {
			body = strings.Replace(body, `,"group":"none"`, "", 1)
		}
	}
	if encrypted[path] {
		body = seal(t, s, body)
	}
	query := "?accessKey=victim&user=victim&users=victim&name=none&group=none&status=enabled&bucket=none&userOrGroup=victim&policyName=readonly"
	return do(t, h, s, method, path+query, body)
}

// sealed holds the results of seal by secret and body, because each encryption runs Argon2 over 64 MiB.
var sealed sync.Map

func seal(t *testing.T, s conformance.Signer, body string) string {
	t.Helper()
	input := [2]string{s.Secret, body}
	if document, known := sealed.Load(input); known {
		return document.(string)
	}
	document, err := api.Encrypt(s.Secret, []byte(body))
	if err != nil {
		t.Fatal(err)
	}
	sealed.Store(input, string(document))
	return string(document)
}

// do sends a request, and returns the status and the code of the error.
func do(t *testing.T, h http.Handler, s conformance.Signer, method, url, body string) string {
	t.Helper()
	w := ask(h, s, method, url, body)
	var failure struct{ Code string }
	_ = json.Unmarshal(w.Body.Bytes(), &failure) // encrypted responses are not errors
	return fmt.Sprint(w.Code, " ", failure.Code)
}

func ask(h http.Handler, s conformance.Signer, method, url, body string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, "http://localhost/minio/admin/v3/"+url, strings.NewReader(body))
	s.Header(r, conformance.SHA256(body))
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

// "mc admin user svcacct ls" crashes if a key has no expiry. Keys without a policy show that of their user.
func TestKeysInResponses(t *testing.T) {
	testenv.Long(t)
	cluster := ozonetest.Start(t, ozonetest.Secure())
	cfg := s3g.DefaultConfig()
	cfg.Secure, cfg.RootAccessKey, cfg.RootSecretKey = true, "root", "root-password"
	h, err := s3g.Handler(cfg, standalone.ClientOf(cluster), zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	root := conformance.Signer{AccessKey: "root", Secret: "root-password", NoRegion: true}
	for _, r := range []struct{ method, url, body string }{
		{"PUT", "add-user?accessKey=app", seal(t, root, `{"secretKey":"app-password"}`)},
		{"PUT", "update-group-members", `{"group":"team","members":["app"]}`},
		{"POST", "idp/builtin/policy/attach", seal(t, root, `{"policies":["writeonly"],"group":"team"}`)},
		{"POST", "idp/builtin/policy/attach", seal(t, root, `{"policies":["diagnostics"],"user":"app"}`)},
		{"PUT", "add-service-account", seal(t, root, `{"targetUser":"app","accessKey":"plain-key","secretKey":"key-password"}`)},
	} {
		if got := do(t, h, root, r.method, r.url, r.body); got != "200 " {
			t.Fatalf("%s: %s", r.url, got)
		}
	}
	for url, want := range map[string][]string{
		"list-service-accounts?user=app":           {`"accessKey":"plain-key"`, `"expiration":"1970-01-01T00:00:00Z"`},
		"info-service-account?accessKey=plain-key": {`"impliedPolicy":true`, "admin:ServerInfo", "s3:PutObject"},
		"info-access-key?accessKey=plain-key":      {`"parentUser":"app"`, "s3:PutObject", `"userType":"Service Account"`, `"userProvider":"builtin"`},
	} {
		text, err := api.Decrypt(root.Secret, ask(h, root, "GET", url, "").Body.Bytes())
		if err != nil {
			t.Fatal(url, err)
		}
		for _, part := range want {
			if !strings.Contains(string(text), part) {
				t.Errorf("%s: %s lacks %s", url, text, part)
			}
		}
	}
}

// Commands that MinIO has and this store does not have say what to do instead.
func TestUnavailableOperations(t *testing.T) {
	h, err := s3g.Handler(s3g.DefaultConfig(), standalone.ClientOf(ozonetest.Start(t)), zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	s := conformance.Signer{AccessKey: "any", Secret: "any-secret", NoRegion: true}
	for request, want := range map[string]string{
		"POST heal/bucket": "ozone admin status", "POST service?action=restart": "restart the process",
		"GET tier": "same disks", "GET list-jobs": "ozone s3 import", "GET idp-config/openid": "docs/guides/single-sign-on.md",
		"GET get-config-kv?key=api": "ozone getconf", "GET log": "standard error", "GET other": "GET other of MinIO's admin API is not implemented",
	} {
		method, url, _ := strings.Cut(request, " ")
		w := ask(h, s, method, url, "")
		if w.Code != http.StatusNotImplemented {
			t.Errorf("%s: status = %v, want %v: %s", request, w.Code, http.StatusNotImplemented, w.Body)
		}
		if !strings.Contains(strings.ReplaceAll(w.Body.String(), `\"`, `"`), want) {
			t.Errorf("%s: body = %s, want it to contain %q", request, w.Body, want)
		}
	}
}

func TestOddInputIsNoServerError(t *testing.T) {
	e := newEndpoint(t)
	e.must("POST /?Action=CreateUser&UserName=bob", "")
	e.must("POST /?Action=CreateAccessKey&UserName=bob&Expiration=9999-12-31T23:59:59-05:00", "")
	e.status(administrator, "GET /?ozone-explain&user=nobody&action=s3:GetObject&resource=one/b", "", http.StatusBadRequest)
}

func TestDenialsHaveAnEffect(t *testing.T) {
	e := newEndpoint(t)
	for _, name := range []string{"leaked", "other"} {
		e.must("PUT "+adminPath+"add-user?accessKey="+name, e.encrypted(administrator, `{"secretKey":"`+password+`","status":"enabled"}`))
	}
	e.must("PUT "+adminPath+"add-canned-policy?name=p", `{"Version":"2012-10-17","Statement":[
		{"Effect":"Allow","Action":["admin:*"]},{"Effect":"Deny","Action":["admin:DisableUser"]}]}`)
	e.must("PUT "+adminPath+"set-user-or-group-policy?userOrGroup=leaked&policyName=p", "")
	e.status(leaked, "PUT "+adminPath+"set-user-status?accessKey=other&status=enabled", "", http.StatusOK)
	e.status(leaked, "PUT "+adminPath+"set-user-status?accessKey=other&status=disabled", "", http.StatusForbidden)

	ofNothing := url.QueryEscape(`{"Statement":{"Effect":"Deny","Action":"s3:*","Resource":"arn:aws:s3:::"}}`)
	e.status(administrator, "POST /?Action=PutUserPolicy&UserName=other&PolicyName=p&PolicyDocument="+ofNothing, "", http.StatusBadRequest)
}

// attachPolicies returns the change that attaches managed policies.
func attachPolicies(arns ...string) func(*iam.Tx, *iam.Identity) error {
	return func(tx *iam.Tx, i *iam.Identity) error { return tx.Attach(i, arns...) }
}
