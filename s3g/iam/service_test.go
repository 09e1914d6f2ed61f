package iam

import (
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
)

// Changes at other gateways only delay a change. At the same gateway, they wait for each other.
func TestConflictsDelayOnly(t *testing.T) {
	m := &fake{documents: map[string]client.IAMDocument{}, conflicts: 100}
	if err := NewDirectory(m, time.Now).CreateGroup(t.Context(), "g"); err != nil {
		t.Error(err)
	}
}

// MinIO's clients name policies without an ARN, so only an import can give a policy the name "readonly".
func TestNamesOfBuiltInPolicies(t *testing.T) {
	m := &fake{documents: map[string]client.IAMDocument{}}
	s := newService(t, m, Config{}, nil)
	if status, body := serve(t, s, Request{Caller: root()}, "CreatePolicy", "PolicyName", "readonly",
		"PolicyDocument", allowAll); status != 409 {
		t.Errorf("%d %s", status, body)
	}
	if err := s.Directory().PutPolicy(t.Context(), "readonly", allowAll); !HasCode(err, "EntityAlreadyExists") {
		t.Error(err)
	}
	err := s.Directory().Update(t.Context(), func(tx *Tx) error { // as an import does
		tx.PutPolicy(&Policy{Name: "readonly", Path: "/"})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	state, err := s.Directory().State(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	if p := state.PolicyNamed("readonly"); p.aws {
		t.Errorf("readonly is %s, want the stored policy, not that of AWS", p.ARN())
	} else if got := state.Policies()["readonly"]; got != p {
		t.Errorf("readonly among all policies = %v, want %v", got, p)
	}
}

// Without a user name, operations on access keys are about the caller, also for root and in open mode.
func TestOwnAccessKeysWithoutName(t *testing.T) {
	for name, who := range map[string]Request{
		"root": {Caller: root()}, "open mode": {Caller: OpenCaller("anybody"), Open: true},
	} {
		s := newService(t, &fake{documents: map[string]client.IAMDocument{}}, Config{RootAccessKey: "admin"}, nil)
		status, body := serve(t, s, who, "CreateAccessKey")
		id := element(body, "AccessKeyId")
		if status != 200 {
			t.Fatalf("%s: status = %v, want 200: %s", name, status, body)
		}
		if id == "" {
			t.Fatalf("%s: body = %q, want an AccessKeyId", name, body)
		}
		if _, body := serve(t, s, who, "ListAccessKeys"); !strings.Contains(body, id) {
			t.Errorf("%s: %s", name, body)
		}
		for _, form := range [][]string{{"UpdateAccessKey", "AccessKeyId", id, "Status", "Inactive"},
			{"DeleteAccessKey", "AccessKeyId", id}} {
			if status, body := serve(t, s, who, form...); status != 200 {
				t.Errorf("%s, %s: %d %s", name, form[0], status, body)
			}
		}
		if _, body := serve(t, s, who, "ListAccessKeys"); strings.Contains(body, id) {
			t.Errorf("%s: %s", name, body)
		}
	}
}

// An access key of root with a policy cannot create one without, also if the request names no user.
func TestLimitedKeysOfRoot(t *testing.T) {
	s := newService(t, &fake{documents: map[string]client.IAMDocument{}}, Config{RootAccessKey: "admin"}, nil)
	key := NewAccessKey()
	if err := s.AddAccessKey(t.Context(), "admin", key, AccessKeyDetails{Policy: strings.Replace(allowAll, `"*"`, `"iam:CreateAccessKey"`, 1)}); err != nil {
		t.Fatal(err)
	}
	state, err := s.Directory().State(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	limited := state.callerForKey(client.Credential{User: "admin", IAMVersion: 1}, key.ID, time.Now())
	for _, form := range [][]string{{"CreateAccessKey"}, {"CreateAccessKey", "UserName", "admin"}} {
		if status, body := serve(t, s, Request{Caller: limited}, form...); status != 403 {
			t.Errorf("%v: %d %s", form, status, body)
		}
	}
}

// A name cannot look like the path of another user, group or policy.
func TestNamesHaveNoSlash(t *testing.T) {
	d := NewDirectory(&fake{documents: map[string]client.IAMDocument{}}, time.Now)
	_, err := d.CreateUser(t.Context(), Identity{Name: "ann/private"})
	for _, err := range []error{err, d.CreateGroup(t.Context(), "a/b"), d.PutPolicy(t.Context(), "a/b", allowAll)} {
		if !HasCode(err, "ValidationError") {
			t.Error(err)
		}
	}
}

// Policies can have spaces around them, for example the last line break of a file.
func TestSpacesAroundPolicies(t *testing.T) {
	s := newService(t, &fake{documents: map[string]client.IAMDocument{}}, Config{}, nil)
	text := "\n " + allowAll + "\n"
	if status, body := serve(t, s, Request{Caller: root()}, "CreatePolicy", "PolicyName", "aws", "PolicyDocument", text); status != 200 {
		t.Fatal(body)
	}
	if err := s.Directory().PutPolicy(t.Context(), "minio", text); err != nil {
		t.Fatal(err)
	}
	state, err := s.Directory().State(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"aws", "minio"} {
		q := authz.Question{Action: "iam:ListUsers", ARN: arnPrefix + "*", Principal: &authz.Principal{Policies: []authz.Attached{state.attached(arnPrefix + "policy/" + name)}}}
		if d := q.Decide(); !d.Allowed {
			t.Errorf("%s: %s", name, d.Reason)
		}
	}
}

// Names of users, groups and roles ignore case, as on AWS: in requests and in the order of lists.
func TestNamesIgnoreCase(t *testing.T) {
	s := newService(t, &fake{documents: map[string]client.IAMDocument{}}, Config{}, nil)
	do := func(want int, form ...string) string {
		t.Helper()
		status, body := serve(t, s, Request{Caller: root()}, form...)
		if status != want {
			t.Errorf("%v: %d %s", form, status, body)
		}
		return body
	}
	for _, name := range []string{"Ad", "ac", "Ab", "aa"} {
		do(200, "CreateGroup", "GroupName", name)
	}
	var order []string
	for _, item := range strings.Split(do(200, "ListGroups"), "<GroupName>")[1:] {
		order = append(order, item[:2])
	}
	if !slices.Equal(order, []string{"aa", "Ab", "ac", "Ad"}) {
		t.Error(order)
	}
	do(409, "CreateGroup", "GroupName", "AB")
	if got := element(do(200, "GetGroup", "GroupName", "AB"), "GroupName"); got != "Ab" {
		t.Error(got)
	}
	do(200, "DeleteGroup", "GroupName", "ab")
	do(404, "GetGroup", "GroupName", "Ab")
	do(404, "GetUser", "UserName", "OWNER") // the names of "ozone s3" and MinIO have a case
}

// Two statements with the same Sid are a mistake that AWS refuses. Older policies that have them remain valid.
func TestDuplicateSids(t *testing.T) {
	s := newService(t, &fake{documents: map[string]client.IAMDocument{}}, Config{}, nil)
	same := `{"Version":"2012-10-17","Statement":[{"Sid":"a","Effect":"Allow","Action":"*","Resource":"*"},{"Sid":"a","Effect":"Allow","Action":"*","Resource":"*"}]}`
	if status, body := serve(t, s, Request{Caller: root()}, "CreatePolicy", "PolicyName", "p", "PolicyDocument",
		same); status != 400 {
		t.Errorf("%d %s", status, body)
	}
	if _, err := authz.ParseIdentity([]byte(same)); err != nil {
		t.Error(err)
	}
}

// Ceph's ARNs have no account. In policies and as the role to assume, they mean the account of this store.
func TestARNsWithoutAccount(t *testing.T) {
	m, _ := guardedStore(t)
	s := newService(t, m, Config{}, nil)
	err := s.Directory().Change(t.Context(), User, "junior", func(_ *Tx, i *Identity) error {
		i.Inline = map[string]string{"p": `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["iam:GetUser","sts:AssumeRole"],"Resource":"*"},
			{"Effect":"Deny","Action":"*","Resource":"arn:aws:iam:::user/guarded/chief"}]}`}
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
	for want, form := range map[int][]string{
		403: {"GetUser", "UserName", "chief"},
		200: {"AssumeRole", "RoleArn", "arn:aws:iam:::role/junior", "RoleSessionName", "test"},
	} {
		if status, body := serve(t, s, who, form...); status != want {
			t.Errorf("%v: %d %s", form, status, body)
		}
	}
}

// Programs ask for these before they change something, and expect these responses.
func TestWhatNeverExists(t *testing.T) {
	s := newService(t, &fake{documents: map[string]client.IAMDocument{}}, Config{}, nil)
	for action, want := range map[string]int{"ListSAMLProviders": 200, "ListServerCertificates": 200,
		"GetAccountPasswordPolicy": 404, "GetServerCertificate": 501} {
		if status, body := serve(t, s, Request{Caller: root()}, action); status != want {
			t.Errorf("%s: %d %s", action, status, body)
		}
	}
}

// Users of "ozone s3" may create their own access keys, but not with one that expires or has a policy.
func TestLimitedKeysCreateNoOthers(t *testing.T) {
	for name, c := range map[string]struct {
		details AccessKeyDetails
		want    int
	}{
		"no limit": {AccessKeyDetails{Name: "laptop"}, 200},
		"expiry":   {AccessKeyDetails{Expires: time.Now().Add(time.Hour)}, 403},
		"policy":   {AccessKeyDetails{Policy: allowAll}, 403},
	} {
		s := newService(t, &fake{documents: map[string]client.IAMDocument{}}, Config{}, nil)
		who := signedWithNewKey(t, s, "owner", c.details)
		if status, body := serve(t, s, who, "CreateAccessKey"); status != c.want {
			t.Errorf("%s: %d %s", name, status, body)
		}
	}
}

// Stored documents have the limits of access keys under this name. With another one, keys would lose them.
func TestStoredLimitsOfAccessKeys(t *testing.T) {
	s := newState().with(client.IAMChanges{Version: 1, Documents: []client.IAMDocument{{
		Name: "user/ann", Keys: []client.AccessKey{{ID: "old"}, {ID: "new"}},
		Content: []byte(`{"Name":"ann","Path":"/","KeyDetails":{"old":{"Expires":"2020-01-01T00:00:00Z"}}}`),
	}}})
	for id, valid := range map[string]bool{"old": false, "new": true} {
		if c := s.callerForKey(client.Credential{User: "ann", IAMVersion: 1}, id, time.Now()); (c != nil) != valid {
			t.Errorf("the key %s is valid: %t", id, !valid)
		}
	}
}

func TestNewNamesHaveTheLimitOfTheirKind(t *testing.T) {
	s := newService(t, &fake{documents: map[string]client.IAMDocument{}}, Config{}, nil)
	do := func(want int, form ...string) {
		t.Helper()
		if status, body := serve(t, s, Request{Caller: root()}, form...); status != want {
			t.Fatalf("%v: got %d %s, want %d", form, status, body, want)
		}
	}
	for kind, limit := range map[string]int{"User": 64, "Group": 128} {
		do(200, "Create"+kind, kind+"Name", "old")
		do(400, "Update"+kind, kind+"Name", "old", "New"+kind+"Name", strings.Repeat("x", limit+1))
		do(200, "Update"+kind, kind+"Name", "old", "New"+kind+"Name", strings.Repeat("x", limit))
	}
}

func TestPathHasAtMost512Characters(t *testing.T) {
	for length, isValid := range map[int]bool{512: true, 513: false} {
		c := call{Request: new(Request)}
		c.Form = url.Values{"Path": {"/" + strings.Repeat("p", length-2) + "/"}}
		if _, err := c.path("Path"); (err == nil) != isValid {
			t.Errorf("%d characters: got the error %v, want one: %v", length, err, !isValid)
		}
	}
}
