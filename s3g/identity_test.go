package s3g_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/s3g/access"
	"github.com/mini-ozone/mini-ozone/s3g/buckets"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// query sends a request to IAM or STS. The form is "Action NAME VALUE NAME VALUE …".
func (w *world) query(t *testing.T, s conformance.Signer, service string, form ...string) (status int, code, body string) {
	t.Helper()
	values := url.Values{"Action": {form[0]}, "Version": {"2010-05-08"}}
	for i := 1; i < len(form); i += 2 {
		values.Set(form[i], form[i+1])
	}
	content := values.Encode()
	r, err := http.NewRequestWithContext(t.Context(), "POST", w.url+"/", strings.NewReader(content))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded; charset=utf-8")
	if s.AccessKey != "" {
		s.Service = service
		s.Header(r, conformance.SHA256(content))
	}
	return w.send(t, r)
}

// credentials returns those in the response of a query that must succeed.
func (w *world) credentials(t *testing.T, s conformance.Signer, service string, form ...string) conformance.Signer {
	t.Helper()
	status, _, body := w.query(t, s, service, form...)
	if status != 200 {
		t.Fatalf("%v: %d %s", form, status, body)
	}
	return conformance.Signer{
		AccessKey: between(body, "<AccessKeyId>", "</AccessKeyId>"), Secret: between(body, "<SecretAccessKey>", "</SecretAccessKey>"),
		Token: between(body, "<SessionToken>", "</SessionToken>"),
	}
}

// User names cannot contain commas, unlike on AWS, and the error says so.
func TestUserNameWithComma(t *testing.T) {
	w := newWorld(t)
	status, code, body := w.query(t, w.administrator(t), "iam", "CreateUser", "UserName", "last,first")
	switch {
	case status != 400:
		t.Errorf("status = %v, want 400: %.300s", status, body)
	case code != "ValidationError":
		t.Errorf("code = %q, want %q", code, "ValidationError")
	case !strings.Contains(body, "last,first"):
		t.Errorf("the body lacks %q: %s", "last,first", body)
	}
}

func iamPolicy(effect, action string) string {
	doc, _ := json.Marshal(map[string]any{"Version": "2012-10-17", "Statement": map[string]string{"Effect": effect, "Action": action, "Resource": "*"}})
	return string(doc)
}

const administratorAccess = "arn:aws:iam::aws:policy/AdministratorAccess"

// administrator creates a user of IAM that may do everything.
func (w *world) administrator(t *testing.T) conformance.Signer {
	t.Helper()
	dir := iam.NewDirectory(standalone.ClientOf(w.cluster), time.Now)
	if _, err := dir.CreateUser(t.Context(), iam.Identity{Name: "admin"}); err != nil {
		t.Fatal(err)
	}
	if err := dir.Change(t.Context(), iam.User, "admin", attachPolicies(administratorAccess)); err != nil {
		t.Fatal(err)
	}
	return conformance.Signer{AccessKey: "admin", Secret: w.cluster.Secret(t, "admin")}
}

// identities are users, groups, roles and sessions of IAM, with what they get for alice's bucket.
func (w *world) identities(t *testing.T) []credential {
	t.Helper()
	const admin = administratorAccess
	root := w.administrator(t)
	do := func(form ...string) {
		t.Helper()
		if status, _, body := w.query(t, root, "iam", form...); status != 200 {
			t.Fatalf("%v: %d %s", form, status, body)
		}
	}
	user := func(name string) conformance.Signer {
		do("CreateUser", "UserName", name)
		return w.credentials(t, root, "iam", "CreateAccessKey", "UserName", name)
	}
	role := func(name string, more ...string) conformance.Signer {
		do("CreateRole", "RoleName", name, "AssumeRolePolicyDocument",
			`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"`+identity.AccountID+`"},"Action":"sts:AssumeRole"}}`)
		if name != "powerless" {
			do("AttachRolePolicy", "RoleName", name, "PolicyArn", admin)
		}
		arn := "arn:aws:iam::" + identity.AccountID + ":role/" + name
		return w.credentials(t, root, "sts", append([]string{"AssumeRole", "RoleArn", arn, "RoleSessionName", "test"}, more...)...)
	}
	change := func(kind iam.Kind, name string, f func(i *iam.Identity)) {
		t.Helper()
		dir := iam.NewDirectory(standalone.ClientOf(w.cluster), time.Now)
		if err := dir.Change(t.Context(), kind, name, func(_ *iam.Tx, i *iam.Identity) error { f(i); return nil }); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"admins", "off"} {
		do("CreateGroup", "GroupName", name)
		do("AttachGroupPolicy", "GroupName", name, "PolicyArn", admin)
	}
	change(iam.Group, "off", func(i *iam.Identity) { i.Disabled = true })
	nothing, bounded, denied, member := user("nothing"), user("bounded"), user("denied"), user("member")
	former, disabled, restricted := user("former"), user("disabled"), user("restricted")
	do("AddUserToGroup", "GroupName", "off", "UserName", "former")
	for _, name := range []string{"bounded", "denied", "member", "disabled", "restricted"} {
		do("AddUserToGroup", "GroupName", "admins", "UserName", name)
	}
	change(iam.User, "disabled", func(i *iam.Identity) { i.Disabled = true })
	change(iam.User, "restricted", func(i *iam.Identity) {
		i.AccessKeyDetails[restricted.AccessKey] = iam.AccessKeyDetails{Policy: iamPolicy("Allow", "iam:*")}
	})
	do("PutUserPermissionsBoundary", "UserName", "bounded", "PermissionsBoundary", "arn:aws:iam::aws:policy/IAMFullAccess")
	do("PutUserPolicy", "UserName", "denied", "PolicyName", "no", "PolicyDocument", iamPolicy("Deny", "s3:*"))
	session, powerless, limited := role("power"), role("powerless"), role("limited", "Policy", iamPolicy("Allow", "iam:*"))
	deleted := role("deleted")
	do("DetachRolePolicy", "RoleName", "deleted", "PolicyArn", admin)
	do("DeleteRole", "RoleName", "deleted")
	alice := conformance.Signer{AccessKey: "alice", Secret: w.alice}
	own := w.credentials(t, alice, "sts", "AssumeRole", "Policy", iamPolicy("Allow", "iam:*"))
	same := w.credentials(t, member, "sts", "GetSessionToken")
	escaped := w.credentials(t, restricted, "sts", "GetSessionToken")
	federated := w.credentials(t, member, "sts", "GetFederationToken", "Name", "partner", "Policy", iamPolicy("Allow", "iam:*"))
	other, tampered, without := session, session, session
	other.Token, without.Token = powerless.Token, ""
	tampered.Token = tampered.Token[:len(tampered.Token)/2] + "AAAA" + tampered.Token[len(tampered.Token)/2+4:]

	const no = "403 AccessDenied"
	var list []credential
	for _, c := range []struct {
		name   string
		signer conformance.Signer
		want   string
	}{
		{"user without policies", nothing, no}, {"user with a boundary", bounded, no}, {"user with a Deny", denied, no},
		{"member of a group", member, ""}, {"member of a disabled group", former, no}, {"disabled user", disabled, "403 InvalidAccessKeyId"},
		{"access key with a policy", restricted, no}, {"session of an access key with a policy", escaped, no},
		{"session of a user", same, ""}, {"federated session", federated, no},
		{"session of a role", session, ""}, {"session of a role without policies", powerless, no},
		{"session with a policy", limited, no}, {"owner's session with a policy", own, no},
		{"session of a deleted role", deleted, "400 InvalidToken"}, {"token of another session", other, "400 InvalidToken"},
		{"changed token", tampered, "400 InvalidToken"}, {"session without its token", without, "403 InvalidAccessKeyId"},
	} {
		list = append(list, credential{name: c.name, iam: true, header: c.want, query: c.want, change: func(s *conformance.Signer, _ *world) { *s = c.signer }})
	}
	return list
}

// The query API checks signatures like S3, with the codes of IAM.
func TestQueryCredentials(t *testing.T) {
	w := newWorld(t)
	alice := conformance.Signer{AccessKey: "alice", Secret: w.alice}
	for name, tc := range map[string]struct {
		change  func(s *conformance.Signer)
		service string
		want    string
	}{
		"valid":            {func(*conformance.Signer) {}, "sts", ""},
		"no region":        {func(s *conformance.Signer) { s.NoRegion = true }, "sts", ""},
		"anonymous":        {func(s *conformance.Signer) { s.AccessKey = "" }, "sts", "MissingAuthenticationToken"},
		"wrong secret":     {func(s *conformance.Signer) { s.Secret += "x" }, "sts", "SignatureDoesNotMatch"},
		"unknown key":      {func(s *conformance.Signer) { s.AccessKey = "unknown-user" }, "iam", "InvalidClientTokenId"},
		"old":              {func(s *conformance.Signer) { s.Time = time.Now().Add(-time.Hour) }, "sts", "SignatureDoesNotMatch"},
		"bad token":        {func(s *conformance.Signer) { s.Token = "bad" }, "sts", "InvalidClientTokenId"},
		"signature for S3": {func(*conformance.Signer) {}, "s3", "MethodNotAllowed"},
	} {
		s := alice
		tc.change(&s)
		_, code, body := w.query(t, s, tc.service, "GetCallerIdentity")
		if code != tc.want {
			t.Errorf("%s: %q, want %q: %s", name, code, tc.want, body)
		}
	}
	if _, code, body := w.query(t, alice, "iam", "ListUsers"); code != "AccessDenied" {
		t.Errorf("a user without policies lists users: %s", body)
	}

	// The signature covers the body, also without a header for its hash.
	r, err := http.NewRequestWithContext(t.Context(), "POST", w.url+"/", strings.NewReader("Action=GetSessionToken"))
	if err != nil {
		t.Fatal(err)
	}
	alice.Service = "sts"
	alice.Header(r, conformance.SHA256("Action=GetCallerIdentity"))
	if status, code, body := w.send(t, r); status != 403 && status != 400 {
		t.Errorf("another body: status = %v, want 403 or 400: %s", status, body)
	} else if code != "SignatureDoesNotMatch" {
		t.Errorf("another body: code = %q, want SignatureDoesNotMatch", code)
	}
}

// The built-in policies of MinIO allow what its clients do with them there.
func TestPoliciesOfMinIO(t *testing.T) {
	w := newWorld(t)
	admin := w.administrator(t)
	user := func(policy string) conformance.Signer {
		for _, form := range [][]string{{"CreateUser"}, {"AttachUserPolicy", "PolicyArn", "arn:aws:iam::aws:policy/" + policy}} {
			if status, _, body := w.query(t, admin, "iam", append(form, "UserName", policy)...); status != 200 {
				t.Fatalf("%s: %d %s", form[0], status, body)
			}
		}
		return w.credentials(t, admin, "iam", "CreateAccessKey", "UserName", policy)
	}
	reader, writer := user("readonly"), user("writeonly")
	for _, tc := range []struct {
		who          conformance.Signer
		method, path string
		want         int
	}{
		{reader, "GET", "/alices/key", 200}, {reader, "GET", "/alices/key?versionId=null", 200}, {reader, "GET", "/", 200},
		{reader, "GET", "/alices", 403}, {reader, "PUT", "/alices/new", 403},
		{writer, "PUT", "/alices/new", 200}, {writer, "GET", "/alices/key", 403}, {writer, "GET", "/", 403},
	} {
		r, err := http.NewRequestWithContext(t.Context(), tc.method, w.url+tc.path, nil)
		if err != nil {
			t.Fatal(err)
		}
		if tc.method == "PUT" {
			r.Header.Set("X-Amz-Tagging", "a=b")
		}
		tc.who.Header(r, "UNSIGNED-PAYLOAD")
		if status, _, body := w.send(t, r); status != tc.want {
			t.Errorf("%s %s: %d %s, want %d", tc.method, tc.path, status, body, tc.want)
		}
	}
}

// Users that were created with "ozone s3" may manage their own access keys. Users of IAM need a policy.
func TestOwnAccessKeys(t *testing.T) {
	w := newWorld(t)
	admin, alice := w.administrator(t), conformance.Signer{AccessKey: "alice", Secret: w.alice}
	denied := func(s conformance.Signer, form ...string) {
		t.Helper()
		if status, code, body := w.query(t, s, "iam", form...); status != 403 {
			t.Errorf("%v: status = %v, want 403: %s", form, status, body)
		} else if code != "AccessDenied" {
			t.Errorf("%v: code = %q, want AccessDenied", form, code)
		}
	}
	ok := func(s conformance.Signer, form ...string) string {
		t.Helper()
		status, _, body := w.query(t, s, "iam", form...)
		if status != 200 {
			t.Errorf("%v: %d %s", form, status, body)
		}
		return body
	}
	second := w.credentials(t, alice, "iam", "CreateAccessKey")
	if keys := ok(second, "ListAccessKeys", "UserName", "alice"); !strings.Contains(keys, second.AccessKey) {
		t.Errorf("keys: %s", keys)
	}
	denied(alice, "CreateAccessKey", "UserName", "bob")
	denied(alice, "ListUsers")
	denied(w.credentials(t, alice, "sts", "GetSessionToken"), "CreateAccessKey")
	ok(second, "DeleteAccessKey", "AccessKeyId", second.AccessKey)
	ok(admin, "PutUserPolicy", "UserName", "alice", "PolicyName", "no", "PolicyDocument", iamPolicy("Deny", "iam:CreateAccessKey"))
	denied(alice, "CreateAccessKey")

	ok(admin, "CreateUser", "UserName", "carol")
	carol := w.credentials(t, admin, "iam", "CreateAccessKey", "UserName", "carol")
	denied(carol, "ListAccessKeys")
	own := strings.Replace(iamPolicy("Allow", "iam:*"), `"*"`, `"arn:aws:iam::*:user/${aws:username}"`, 1)
	ok(admin, "PutUserPolicy", "UserName", "carol", "PolicyName", "own", "PolicyDocument", own)
	ok(carol, "ListAccessKeys")
	ok(carol, "ListMFADevices")
	denied(carol, "ListAccessKeys", "UserName", "alice")
}

// Without UserName, only operations that AWS documents so are about the caller. An administrator who forgets it
// would otherwise delete or lock out themselves.
func TestUserNameIsRequired(t *testing.T) {
	w := newWorld(t)
	admin := w.administrator(t)
	for action, want := range map[string]int{
		"GetUser": 200, "ListAccessKeys": 200, "ListAttachedUserPolicies": 400, "PutUserPolicy": 400, "DetachUserPolicy": 400, "DeleteUser": 400,
	} {
		status, _, body := w.query(t, admin, "iam", action, "PolicyName", "p", "PolicyDocument", iamPolicy("Deny", "*"), "PolicyArn", iam.AdministratorAccess)
		if status != want {
			t.Errorf("%s: %d %s", action, status, body)
		}
	}
}

// Parameters that an operation does not use have no influence on the decision about it: a user who
// manages groups and the users below a path does not get the keys of others.
func TestUnusedParametersDecideNothing(t *testing.T) {
	w := newWorld(t)
	admin := w.administrator(t)
	policy := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"iam:*","Resource":["arn:aws:iam::*:group/*","arn:aws:iam::*:user/dev/*","arn:aws:iam::*:oidc-provider/dev.example"]}]}`
	for _, form := range [][]string{
		{"CreateUser", "UserName", "helper"}, {"PutUserPolicy", "UserName", "helper", "PolicyName", "p", "PolicyDocument", policy},
		{"CreateUser", "UserName", "junior", "Path", "/dev/"},
	} {
		if status, _, body := w.query(t, admin, "iam", form...); status != 200 {
			t.Fatalf("%s: %s", form[0], body)
		}
	}
	helper := w.credentials(t, admin, "iam", "CreateAccessKey", "UserName", "helper")
	for want, forms := range map[int][][]string{
		200: {
			{"CreateGroup", "GroupName", "g"}, {"AddUserToGroup", "GroupName", "g", "UserName", "junior"}, {"CreateAccessKey", "UserName", "junior"},
			{"CreateUser", "UserName", "trainee", "Path", "/dev/"}, {"CreateOpenIDConnectProvider", "Url", "https://dev.example/"},
		},
		403: {
			{"CreateAccessKey", "UserName", "admin"}, {"CreateAccessKey", "UserName", "admin", "GroupName", "g"},
			{"CreateAccessKey", "UserName", "alice", "Path", "/dev/"}, {"CreateAccessKey", "GroupName", "g"},
			{"AttachUserPolicy", "UserName", "helper", "PolicyArn", administratorAccess, "GroupName", "g"},
			{"CreatePolicy", "PolicyName", "p", "PolicyDocument", policy, "UserName", "junior"},
			{"CreateOpenIDConnectProvider", "Url", "https://idp.example", "UserName", "junior"}, {"GetAccountSummary", "UserName", "junior"},
			{"CreateOpenIDConnectProvider", "Url", "https://idp.example", "OpenIDConnectProviderArn", "arn:aws:iam::" + identity.AccountID + ":oidc-provider/dev.example"},
		},
	} {
		for _, form := range forms {
			if status, _, body := w.query(t, helper, "iam", form...); status != want {
				t.Errorf("%v: %d %s", form, status, body)
			}
		}
	}
}

// The condition key iam:PermissionsBoundary is the boundary that the user has. So an administrator of
// users with a boundary cannot give rights to others, whatever else is in the request.
func TestBoundaryConditions(t *testing.T) {
	w := newWorld(t)
	admin := w.administrator(t)
	const boundary = "arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess"
	policy := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["iam:CreateUser","iam:AttachUserPolicy","iam:PutUserPolicy"],"Resource":"*",
		"Condition":{"ArnEquals":{"iam:PermissionsBoundary":"` + boundary + `"}}},
		{"Effect":"Allow","Action":"iam:*GroupPolicy","Resource":"*","Condition":{"ArnEquals":{"iam:PolicyARN":"` + boundary + `"}}}]}`
	for _, form := range [][]string{
		{"CreateUser", "UserName", "helper"}, {"PutUserPolicy", "UserName", "helper", "PolicyName", "p", "PolicyDocument", policy}, {"CreateGroup", "GroupName", "g"},
	} {
		if status, _, body := w.query(t, admin, "iam", form...); status != 200 {
			t.Fatalf("%s: %s", form[0], body)
		}
	}
	helper := w.credentials(t, admin, "iam", "CreateAccessKey", "UserName", "helper")
	for _, c := range []struct {
		want int
		form []string
	}{
		{403, []string{"CreateUser", "UserName", "junior"}},
		{200, []string{"CreateUser", "UserName", "junior", "PermissionsBoundary", boundary}},
		{200, []string{"AttachUserPolicy", "UserName", "junior", "PolicyArn", administratorAccess}},
		{403, []string{"AttachUserPolicy", "UserName", "helper", "PolicyArn", administratorAccess, "PermissionsBoundary", boundary}},
		{200, []string{"AttachGroupPolicy", "GroupName", "g", "PolicyArn", boundary}},
		{403, []string{"AttachGroupPolicy", "GroupName", "g", "PolicyArn", administratorAccess}},
		{403, []string{"PutGroupPolicy", "GroupName", "g", "PolicyName", "p", "PolicyDocument", iamPolicy("Allow", "*"), "PolicyArn", boundary}},
	} {
		if status, _, body := w.query(t, helper, "iam", c.form...); status != c.want {
			t.Errorf("%v: %d %s", c.form, status, body)
		}
	}
}

// A renamed user cannot take the name of another, who may have been created with "ozone s3" and own buckets. As on AWS,
// the caller needs the right to the new name and path, too.
func TestRenamedUsers(t *testing.T) {
	w := newWorld(t)
	admin := w.administrator(t)
	policy := strings.Replace(iamPolicy("Allow", "iam:*"), `"*"`, `"arn:aws:iam::*:user/dev/*"`, 1)
	for _, form := range [][]string{
		{"CreateUser", "UserName", "helper"}, {"PutUserPolicy", "UserName", "helper", "PolicyName", "p", "PolicyDocument", policy},
		{"CreateUser", "UserName", "junior", "Path", "/dev/"},
	} {
		if status, _, body := w.query(t, admin, "iam", form...); status != 200 {
			t.Fatalf("%s: %s", form[0], body)
		}
	}
	helper := w.credentials(t, admin, "iam", "CreateAccessKey", "UserName", "helper")
	for _, c := range []struct {
		signer conformance.Signer
		want   int
		form   []string
	}{
		{admin, 409, []string{"UpdateUser", "UserName", "junior", "NewUserName", "alice"}},
		{admin, 409, []string{"UpdateUser", "UserName", "junior", "NewUserName", helper.AccessKey}},
		{helper, 403, []string{"UpdateUser", "UserName", "junior", "NewPath", "/admins/"}},
		{helper, 200, []string{"UpdateUser", "UserName", "junior", "NewUserName", "senior"}},
		{admin, 200, []string{"UpdateUser", "UserName", "senior", "NewPath", "/admins/"}},
	} {
		if status, _, body := w.query(t, c.signer, "iam", c.form...); status != c.want {
			t.Errorf("%v: %d %s", c.form, status, body)
		}
	}
}

// Endless responses end when their caller could no longer request them.
func TestStreamsEndWithTheirPermission(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	admin := w.administrator(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	streams := map[string]io.Reader{}
	follow := func(name string, s conformance.Signer, path string) {
		r, err := http.NewRequestWithContext(ctx, "GET", w.url+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		s.Header(r, conformance.SHA256(""))
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = resp.Body.Close() })
		streams[name] = resp.Body
		if resp.StatusCode != 200 {
			t.Fatal(name, resp.Status)
		}
	}
	const events = "/alices?events=s3:ObjectCreated:*&ping=1"
	follow("events without the policy", w.user(t, admin, "watcher", "s3:*"), events)
	w.user(t, admin, "leaky", "*")
	leaked := conformance.Signer{AccessKey: "leaky", Secret: w.cluster.Secret(t, "leaky"), NoRegion: true}
	follow("events with a replaced secret", leaked, events)
	follow("requests with a replaced secret", leaked, "/minio/admin/v3/trace")
	guest := w.user(t, admin, "guest", "s3:*")
	follow("events after the time in the policy", guest, events)

	if err := standalone.ClientOf(w.cluster).ChangeSecret(ctx, "leaky", "another-secret"); err != nil {
		t.Fatal(err)
	}
	w.done(t, admin, "DeleteUserPolicy", "UserName", "watcher", "PolicyName", "p")
	w.done(t, admin, "PutUserPolicy", "UserName", "guest", "PolicyName", "p", "PolicyDocument",
		`{"Statement":{"Effect":"Allow","Action":"s3:*","Resource":"*","Condition":{"DateLessThanEquals":{"aws:CurrentTime":"`+
			time.Now().UTC().Format(time.RFC3339)+`"}}}}`)
	for name, body := range streams {
		if _, err := io.Copy(io.Discard, body); errors.Is(err, context.DeadlineExceeded) { // otherwise the connection broke
			t.Errorf("the stream of %s did not end", name)
		}
	}
}

// Trust policies can limit the tags of sessions, so a request cannot have two values for one.
func TestSessionTagsAreUnique(t *testing.T) {
	w := newWorld(t)
	admin := w.administrator(t)
	trust := `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"` + identity.AccountID + `"},"Action":["sts:AssumeRole","sts:TagSession"],
		"Condition":{"StringEquals":{"aws:RequestTag/team":"dev"}}}}`
	if status, _, body := w.query(t, admin, "iam", "CreateRole", "RoleName", "r", "AssumeRolePolicyDocument", trust); status != 200 {
		t.Fatal(body)
	}
	form := []string{"AssumeRole", "RoleArn", "arn:aws:iam::" + identity.AccountID + ":role/r", "RoleSessionName", "test", "Tags.member.1.Key", "team", "Tags.member.1.Value", "dev"}
	if status, _, body := w.query(t, admin, "sts", form...); status != 200 {
		t.Fatal(body)
	}
	if status, _, body := w.query(t, admin, "sts", append(form, "Tags.member.2.Key", "Team", "Tags.member.2.Value", "ops")...); status != 400 {
		t.Errorf("two teams: %d %s", status, body)
	}
}

// A gateway that still has the secret of a deleted user in its cache refuses it. Without a document, the
// user would be treated like one created with "ozone s3", who may create buckets.
func TestDeletedUser(t *testing.T) {
	cluster := ozonetest.Start(t, ozonetest.Secure())
	dir := iam.NewDirectory(standalone.ClientOf(cluster), time.Now)
	if _, err := dir.CreateUser(t.Context(), iam.Identity{Name: "eve"}); err != nil {
		t.Fatal(err)
	}
	cluster.Secret(t, "eve")
	cached, err := standalone.ClientOf(cluster).Credential(t.Context(), "eve")
	if err != nil {
		t.Fatal(err)
	}
	service, err := iam.New(standalone.ClientOf(cluster), iam.Config{Now: time.Now}, func(context.Context, string) (client.Credential, error) { return cached, nil })
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := service.Authenticate(t.Context(), "eve", "", time.Now()); err != nil {
		t.Fatal(err)
	}
	if err := service.Directory().DeleteUser(t.Context(), "eve"); err != nil {
		t.Fatal(err)
	}
	if caller, _, err := service.Authenticate(t.Context(), "eve", "", time.Now()); err == nil {
		t.Errorf("a deleted user is %+v", caller)
	}
}

// Explain gives the decision and names the statement or grant, as the audit log does.
func TestExplain(t *testing.T) {
	w := newWorld(t)
	admin := w.administrator(t)
	for _, form := range [][]string{
		{"CreateUser", "UserName", "eve"},
		{"PutUserPolicy", "UserName", "eve", "PolicyName", "no-deletes", "PolicyDocument", iamPolicy("Deny", "s3:Delete*")},
		{"PutUserPolicy", "UserName", "eve", "PolicyName", "home", "PolicyDocument", `{"Version": "2012-10-17",
			"Statement": {"Effect": "Allow", "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::alices",
			"Condition": {"StringLike": {"s3:prefix": "eve/*"}}}}`},
	} {
		if status, _, body := w.query(t, admin, "iam", form...); status != 200 {
			t.Fatalf("%s: %s", form[0], body)
		}
	}
	for _, tc := range []struct{ user, action, resource, want string }{
		{"alice", "s3:GetObject", "alices/key", "true the ACL of the object grants FULL_CONTROL"},
		{"bob", "s3:GetObject", "alices/key", "false neither policy nor the ACL of the object grants READ"},
		{"", "s3:ListBucket", "alices", "false neither policy nor the ACL of the bucket grants READ"},
		{"admin", "s3:GetObject", "alices/key", "true statement 1 of policy AdministratorAccess allows it"},
		{"eve", "s3:DeleteObject", "alices/key", "false statement 1 of policy no-deletes denies it"},
		{"eve", "s3:ListBucket", "alices/eve/", "true statement 1 of policy home allows it"},
		{"eve", "s3:CreateBucket", "new", "false no policy allows it"},
	} {
		d, err := access.Explain(t.Context(), standalone.ClientOf(w.cluster), tc.user, tc.action, tc.resource)
		if got := fmt.Sprint(d.Allowed, " ", d.Reason); err != nil {
			t.Errorf("%s by %q: %v", tc.action, tc.user, err)
		} else if got != tc.want {
			t.Errorf("%s by %q: got %v, want %v", tc.action, tc.user, got, tc.want)
		}
	}
}

// BenchmarkIdentities shows what policies and quotas cost: requests of 4 KiB by a user without
// either, by a user of IAM whose bucket, volume and user are limited, and by a session of that user.
func BenchmarkIdentities(b *testing.B) {
	cluster := ozonetest.Start(b, ozonetest.Secure())
	cfg := s3g.DefaultConfig()
	cfg.Secure = true
	h, err := s3g.Handler(cfg, standalone.ClientOf(cluster), zerolog.Nop())
	if err != nil {
		b.Fatal(err)
	}
	dir := iam.NewDirectory(standalone.ClientOf(cluster), time.Now)
	if _, err := dir.CreateUser(b.Context(), iam.Identity{Name: "member"}); err != nil {
		b.Fatal(err)
	}
	fullAccess := attachPolicies("arn:aws:iam::aws:policy/IAMFullAccess", "arn:aws:iam::aws:policy/AmazonS3FullAccess")
	if err := dir.Change(b.Context(), iam.User, "member", fullAccess); err != nil {
		b.Fatal(err)
	}
	body := strings.Repeat("x", 4096)
	do := func(s conformance.Signer, method, path, body string) string {
		r := httptest.NewRequest(method, path, strings.NewReader(body))
		if path == "/" {
			s.Service = "sts"
			r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		}
		s.Header(r, conformance.SHA256(body))
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		if w.Code != http.StatusOK {
			b.Fatalf("%s %s: %d %s", method, path, w.Code, w.Body)
		}
		return w.Body.String()
	}
	users := map[string]conformance.Signer{}
	for _, name := range []string{"alice", "member"} {
		users[name] = conformance.Signer{AccessKey: name, Secret: cluster.Secret(b, name)}
		do(users[name], "PUT", "/of-"+name, "")
	}
	limited, err := standalone.ClientOf(cluster).GetBucket(b.Context(), client.S3Bucket("of-member"), "")
	if err != nil {
		b.Fatal(err)
	}
	limit := uint64(1) << 40
	for _, of := range []client.UsageScope{{Bucket: client.S3Bucket("of-member")}, {Volume: limited.Volume}, {User: limited.Owner}} {
		if _, err := standalone.ClientOf(cluster).SetQuota(b.Context(), of, client.QuotaChange{Bytes: &limit, Objects: &limit}); err != nil {
			b.Fatal(err)
		}
	}
	answer := do(users["member"], "POST", "/", "Action=GetSessionToken")
	session := conformance.Signer{
		AccessKey: between(answer, "<AccessKeyId>", "</AccessKeyId>"), Secret: between(answer, "<SecretAccessKey>", "</SecretAccessKey>"),
		Token: between(answer, "<SessionToken>", "</SessionToken>"),
	}
	for _, method := range []string{"PUT", "GET"} {
		content := ""
		if method == "PUT" {
			content = body
		}
		for _, c := range []struct {
			name, path string
			signer     conformance.Signer
		}{{"plain", "/of-alice/k", users["alice"]}, {"policies", "/of-member/k", users["member"]}, {"session", "/of-member/k", session}} {
			b.Run(method+"/"+c.name, func(b *testing.B) {
				before := processorTime(b)
				for b.Loop() {
					do(c.signer, method, c.path, content)
				}
				b.ReportMetric(float64((processorTime(b)-before).Microseconds())/float64(b.N), "cpu-us/op")
			})
		}
	}
}

// processorTime returns what this process has used. The time of an operation is mostly that of the
// disk.
func processorTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// The access keys of root's user have the rights of an administrator, so the user cannot be renamed.
func TestRootUserKeepsItsName(t *testing.T) {
	w := newTown(t)
	helper := w.clerk("iam:UpdateUser", "iam:CreateAccessKey", "iam:CreateUser")
	for _, form := range []string{"Action=UpdateUser&UserName=root&NewUserName=x", "Action=UpdateUser&UserName=" + helper + "&NewUserName=root", "Action=CreateUser&UserName=root"} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, w.url+"/", strings.NewReader(form+"&Version=2010-05-08"))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		conformance.Signer{AccessKey: helper, Secret: w.signers[helper].secret, Service: "iam"}.Header(r, conformance.SHA256(form+"&Version=2010-05-08"))
		status, code, body := answer(t, r)
		if status/100 != 4 {
			t.Errorf("%s: status = %v, want 4xx: %s", form, status, body)
		}
		if code == "AccessDenied" {
			t.Errorf("%s: code = %q, want other than AccessDenied", form, code)
		}
	}
}

// Who may only create users below a path cannot take over what belongs to, or names, another user: one without the
// path, or one that was deleted.
func TestUsersAreMoreThanTheirNames(t *testing.T) {
	w := newTown(t)
	ctx := client.WithCaller(t.Context(), "gone") // a user who was deleted since
	if _, err := standalone.ClientOf(w.cluster).CreateBucket(ctx, client.CreateBucketOptions{Volume: buckets.VolumeFor("gone"), Bucket: "private", Owner: "gone", S3: true}); err != nil {
		t.Fatal(err)
	}
	dir := iam.NewDirectory(standalone.ClientOf(w.cluster), time.Now)
	if _, err := dir.CreateUser(ctx, iam.Identity{Name: "ceo"}); err != nil {
		t.Fatal(err)
	}
	w.ok("root", "PUT /named", "")
	w.ok("root", "PUT /named/k", "x")
	w.ok("root", "PUT /named?policy", `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"s3:GetObject","Resource":"arn:aws:s3:::named/*",
		"Principal":{"AWS":"arn:aws:iam::`+identity.AccountID+`:user/ceo"}}}`)
	if err := dir.DeleteUser(ctx, "ceo"); err != nil {
		t.Fatal(err)
	}
	for name, op := range map[string]string{"gone": "GET /private", "ceo": "GET /named/k"} {
		if _, err := dir.CreateUser(t.Context(), iam.Identity{Name: name, Path: "/interns/"}); err != nil {
			t.Fatal(err)
		}
		w.signers["intern"] = signer{name, w.cluster.Secret(t, name)}
		w.denied("intern", op, "")
	}
}

// As on AWS, a federated session cannot assume roles. Otherwise one that trusts everybody of the account would
// lift the limits of the session.
func TestFederatedSessionsAssumeNoRole(t *testing.T) {
	w := newWorld(t)
	admin := w.administrator(t)
	guest := w.credentials(t, admin, "sts", "GetFederationToken", "Name", "guest", "Policy", iamPolicy("Allow", "*"))
	trust := `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"*"},"Action":"sts:AssumeRole"}}`
	if status, _, body := w.query(t, admin, "iam", "CreateRole", "RoleName", "open", "AssumeRolePolicyDocument", trust); status != 200 {
		t.Fatal(body)
	}
	arn := "arn:aws:iam::" + identity.AccountID + ":role/open"
	w.credentials(t, admin, "sts", "AssumeRole", "RoleArn", arn, "RoleSessionName", "user")
	if status, code, body := w.query(t, guest, "sts", "AssumeRole", "RoleArn", arn, "RoleSessionName", "guest"); status != 403 {
		t.Errorf("status = %v, want 403: %s", status, body)
	} else if code != "AccessDenied" {
		t.Errorf("code = %q, want AccessDenied", code)
	}
}

// Conditions on aws:TagKeys also apply to the tags that a request removes, whatever the case of their keys.
func TestRemovedTagsHaveKeys(t *testing.T) {
	w := newWorld(t)
	admin := w.administrator(t)
	for _, form := range [][]string{
		{"CreateUser", "UserName", "target", "Tags.member.1.Key", "protected", "Tags.member.1.Value", "yes"}, {"CreateUser", "UserName", "helper"},
		{"PutUserPolicy", "UserName", "helper", "PolicyName", "p", "PolicyDocument", `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"iam:*","Resource":"*"},
			{"Effect":"Deny","Action":"iam:*","Resource":"*","Condition":{"ForAnyValue:StringEquals":{"aws:TagKeys":"protected"}}}]}`},
	} {
		if status, _, body := w.query(t, admin, "iam", form...); status != 200 {
			t.Fatal(body)
		}
	}
	helper := w.credentials(t, admin, "iam", "CreateAccessKey", "UserName", "helper")
	for key, want := range map[string]int{"protected": 403, "Protected": 403, "other": 200} {
		if status, _, body := w.query(t, helper, "iam", "UntagUser", "UserName", "target", "TagKeys.member.1", key); status != want {
			t.Errorf("%s: %d %s", key, status, body)
		}
	}
}

// A condition on a tag is about exactly this tag, not about one whose key has a similar letter, such as U+017F for s.
func TestTagsWithSimilarKeys(t *testing.T) {
	w := newWorld(t)
	admin := w.administrator(t)
	w.done(t, admin, "CreateUser", "UserName", "helper")
	w.done(t, admin, "PutUserPolicy", "UserName", "helper", "PolicyName", "p", "PolicyDocument",
		`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"iam:*","Resource":"*","Condition":{"StringEquals":{"aws:RequestTag/access":"blue"}}}}`)
	helper := w.credentials(t, admin, "iam", "CreateAccessKey", "UserName", "helper")
	for first, want := range map[string]int{"access": 200, "acce\u017fs": 403} {
		form := []string{"CreateUser", "UserName", "user" + fmt.Sprint(want), "Tags.member.1.Key", first, "Tags.member.1.Value", "blue"}
		if want != 200 {
			form = append(form, "Tags.member.2.Key", "access", "Tags.member.2.Value", "red")
		}
		if status, _, body := w.query(t, helper, "iam", form...); status != want {
			t.Errorf("%s: %d %s", first, status, body)
		}
	}
}

// A policy cannot name a user without the path, because it would then be about another user.
func TestPoliciesNameUsersWithPath(t *testing.T) {
	w := newTown(t)
	if _, err := iam.NewDirectory(standalone.ClientOf(w.cluster), time.Now).CreateUser(t.Context(), iam.Identity{Name: "ann", Path: "/interns/"}); err != nil {
		t.Fatal(err)
	}
	w.ok("root", "PUT /bucket", "")
	const policy = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"s3:GetObject","Resource":"arn:aws:s3:::bucket/*","Principal":{"AWS":"arn:aws:iam::000000000000:user/%sann"}}}`
	w.fails("root", "PUT /bucket?policy", fmt.Sprintf(policy, ""), 400, "MalformedPolicy")
	w.ok("root", "PUT /bucket?policy", fmt.Sprintf(policy, "interns/"))
}

// attachPolicies returns the change that attaches managed policies.
func attachPolicies(arns ...string) func(*iam.Tx, *iam.Identity) error {
	return func(tx *iam.Tx, i *iam.Identity) error { return tx.Attach(i, arns...) }
}
