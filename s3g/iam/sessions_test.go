package iam

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
)

func element(doc, name string) string {
	_, rest, _ := strings.Cut(doc, "<"+name+">")
	value, _, _ := strings.Cut(rest, "</"+name+">")
	return value
}

// A new secret ends the sessions that began with the old one, at each gateway as soon as it knows the new one.
func TestSessionsEndWithTheirSecret(t *testing.T) {
	m, key := new(fake), []byte("the same at all gateways")
	secrets := map[string]string{"owner": "old"}
	s := newService(t, m, Config{SessionKey: key}, secrets)
	begin := func(secret string) func(s *Service) error {
		t.Helper()
		status, body := serve(t, s, Request{Caller: OpenCaller("owner"), AccessKey: "owner", Secret: secret},
			"GetSessionToken")
		if status != 200 {
			t.Fatal(body)
		}
		return func(s *Service) error {
			_, _, err := s.Authenticate(t.Context(), element(body, "AccessKeyId"), element(body, "SessionToken"), s.now())
			return err
		}
	}
	old := begin("old")
	if err := old(s); err != nil {
		t.Fatal(err)
	}
	secrets["owner"] = "new"
	if old(s) == nil {
		t.Error("a session survives the secret that began it")
	}
	if err := begin("new")(s); err != nil {
		t.Errorf("a session of the new secret: %v", err)
	}
}

// After the administrator's secret has been changed in the configuration, sessions of root end too.
func TestSessionsOfRootEnd(t *testing.T) {
	m, cfg := new(fake), Config{SessionKey: []byte("k"), RootAccessKey: "admin", RootSecretKey: "leaked"}
	before := newService(t, m, cfg, nil)
	_, body := serve(t, before, Request{Caller: root(), AccessKey: "admin", Secret: "leaked"}, "AssumeRole",
		"DurationSeconds", "604800") // MinIO's longest
	access := func(s *Service) error {
		_, _, err := s.Authenticate(t.Context(), element(body, "AccessKeyId"), element(body, "SessionToken"), s.now())
		return err
	}
	if err := access(before); err != nil {
		t.Fatal(err, body)
	}
	cfg.RootSecretKey = "another"
	if access(newService(t, m, cfg, nil)) == nil {
		t.Error("a session of root survives the secret that began it")
	}
}

// Tags decide in policies. So callers need the permission to tag what they create, and their sessions.
func TestTagsNeedPermission(t *testing.T) {
	m, _ := guardedStore(t)
	s := newService(t, m, Config{}, nil)
	err := s.Directory().Change(t.Context(), User, "junior", func(_ *Tx, i *Identity) error {
		i.Inline = map[string]string{"p": `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":["iam:Create*","sts:Get*"],"Resource":"*"}}`}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	state, err := s.Directory().State(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	who := Request{Caller: state.caller(state.Identity(User, "junior"))}
	for _, form := range [][]string{
		{"CreateUser", "UserName", "new"}, {"CreateRole", "RoleName", "new", "AssumeRolePolicyDocument", trustAccount},
		{"CreatePolicy", "PolicyName", "new", "PolicyDocument", allowAll},
		{"CreateOpenIDConnectProvider", "Url", "https://new.example"},
		{"GetFederationToken", "Name", "new"},
	} {
		if status, body := serve(t, s, who, append(form, "Tags.member.1.Key", "team", "Tags.member.1.Value",
			"blue")...); status != 403 {
			t.Errorf("%s with a tag: status = %v, want 403: %s", form[0], status, body)
		} else if !strings.Contains(body, ":Tag") {
			t.Errorf("%s with a tag: body = %q, want it to contain :Tag", form[0], body)
		}
		if status, body := serve(t, s, who, form...); status != 200 {
			t.Errorf("%s: %d %s", form[0], status, body)
		}
	}
}

// AssumeRole without a role needs no Allow, as in MinIO, but a Deny applies.
func TestDenyOfAssumeRoleWithoutRole(t *testing.T) {
	const long = `,"Condition":{"NumericGreaterThan":{"sts:DurationSeconds":"3600"}}`
	for _, c := range []struct {
		deny, seconds string
		want          int
	}{
		{`"Action":"sts:AssumeRole","Resource":"*"`, "900", 403},
		{`"Action":"*","Resource":"*"`, "900", 403},
		{`"Action":"sts:AssumeRole","Resource":"*"` + long, "3601", 403},
		{`"Action":"sts:AssumeRole","Resource":"*"` + long, "3600", 200},
		{`"Action":"sts:AssumeRole","Resource":"arn:aws:iam::*:role/admin"`, "900", 200},
		{`"Action":"s3:*","Resource":"*"`, "900", 200},
	} {
		s := newService(t, &fake{documents: map[string]client.IAMDocument{}}, Config{}, nil)
		policy := `{"Version":"2012-10-17","Statement":{"Effect":"Deny",` + c.deny + `}}`
		user := Identity{Name: "ann", Inline: map[string]string{"p": policy}}
		if _, err := s.Directory().CreateUser(t.Context(), user); err != nil {
			t.Fatal(err)
		}
		for by, who := range map[string]Request{
			"user":       signedWithNewKey(t, s, "ann", AccessKeyDetails{}),
			"access key": signedWithNewKey(t, s, "owner", AccessKeyDetails{Policy: policy}),
		} {
			if status, body := serve(t, s, who, "AssumeRole", "DurationSeconds", c.seconds); status != c.want {
				t.Errorf("Deny of the %s with %s, %s seconds: %d %s", by, c.deny, c.seconds, status, body)
			}
		}
	}
}

// No session lasts longer than the access key that began it, not even that of a role.
func TestSessionsExpireWithTheirAccessKey(t *testing.T) {
	m, _ := guardedStore(t)
	s := newService(t, m, Config{}, nil)
	if err := s.Directory().Change(t.Context(), User, "junior", attachPolicies(AdministratorAccess)); err != nil {
		t.Fatal(err)
	}
	end := time.Now().Add(10 * time.Minute).UTC().Truncate(time.Second)
	who := signedWithNewKey(t, s, "junior", AccessKeyDetails{Expires: end})
	for _, form := range [][]string{
		{"GetSessionToken"}, {"GetFederationToken", "Name", "test"}, {"AssumeRole"},
		{"AssumeRole", "RoleArn", arnPrefix + "role/junior", "RoleSessionName", "test"},
	} {
		if _, body := serve(t, s, who, form...); element(body, "Expiration") != end.Format(timeFormat) {
			t.Errorf("%v with a key until %s: %s", form, end, body)
		}
	}
}

// A chain of roles does not outlast the access key either, although a role can assume itself again and again.
func TestChainsOfRolesExpireWithTheirAccessKey(t *testing.T) {
	m, _ := guardedStore(t)
	s := newService(t, m, Config{}, nil)
	for _, kind := range []Kind{User, Role} {
		if err := s.Directory().Change(t.Context(), kind, "junior", attachPolicies(AdministratorAccess)); err != nil {
			t.Fatal(err)
		}
	}
	end := time.Now().Add(10 * time.Minute).UTC().Truncate(time.Second)
	who := signedWithNewKey(t, s, "junior", AccessKeyDetails{Expires: end})
	for n := range 3 {
		_, body := serve(t, s, who, "AssumeRole", "RoleArn", arnPrefix+"role/junior", "RoleSessionName", "test")
		if element(body, "Expiration") != end.Format(timeFormat) {
			t.Fatalf("session %d of a key until %s: %s", n+1, end, body)
		}
		session, _, err := s.Authenticate(t.Context(), element(body, "AccessKeyId"), element(body, "SessionToken"), s.now())
		if err != nil {
			t.Fatal(err)
		}
		who = Request{Caller: session}
	}
}

func TestAdditionalKeysOfRootEndWithThePassword(t *testing.T) {
	m := &fake{documents: map[string]client.IAMDocument{}}
	start := func(password string) *Service {
		return newService(t, m, Config{RootAccessKey: "admin", RootSecretKey: password}, nil)
	}
	works := func(s *Service, key string) bool {
		_, err := s.dir.Caller(t.Context(), key)
		return err == nil
	}
	m.documents["user/admin"] = client.IAMDocument{ // as it was stored at feature level 1
		Name: "user/admin", Content: []byte(`{"Name":"admin","Path":"/","ID":"A","OfRoot":true}`),
		Keys: []client.AccessKey{{ID: "trusted"}, {ID: "thiefs"}},
	}
	if err := start("leaked").RecordSecrets(t.Context()); err != nil {
		t.Fatal(err)
	}
	if !works(start("leaked"), "trusted") {
		t.Fatal("a restart ends the keys")
	}
	s := start("another")
	if err := s.RecordSecrets(t.Context()); err != nil {
		t.Fatal(err)
	}
	if works(s, "trusted") {
		t.Fatal("the key has not ended")
	}
	want := []RootKey{{"thiefs", "admin", true}, {"trusted", "admin", true}}
	if got := s.dir.state.Load().RootKeys(); !slices.Equal(got, want) {
		t.Fatal(got)
	}
	serve(t, s, Request{Caller: root()}, "UpdateAccessKey", "AccessKeyId", "trusted", "Status", "Active")
	notRestarted := start("leaked")
	works(notRestarted, "trusted") // reads the documents
	notRestarted.Used("admin", time.Now())
	if err := notRestarted.SaveUses(t.Context()); err != nil {
		t.Fatal(err)
	}
	if s = start("another"); !works(s, "trusted") {
		t.Error("the activated key does not work")
	} else if works(s, "thiefs") {
		t.Error("activating one key has also activated the thief's")
	}
	want[1].Ended = false
	if got := s.dir.state.Load().RootKeys(); !slices.Equal(got, want) {
		t.Errorf("after one key was activated: %v", got)
	}
}

func TestTooManySessionPoliciesNameTheirLimit(t *testing.T) {
	c := &call{Request: &Request{Form: url.Values{}}}
	for i := range 11 {
		c.Form.Set(fmt.Sprintf("PolicyArns.member.%d.arn", i+1), arnPrefix+"policy/p")
	}
	const want = "at most 10 managed policies"
	if got := fmt.Sprint(c.readSessionPolicies(&token{})); !strings.Contains(got, want) {
		t.Errorf("got %q, want it to contain %q", got, want)
	}
}

// attachPolicies returns the change that attaches managed policies.
func attachPolicies(arns ...string) func(*Tx, *Identity) error {
	return func(tx *Tx, i *Identity) error { return tx.Attach(i, arns...) }
}
