package iam

import (
	"bytes"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
)

// protected are parameters that name something that the caller in FuzzDeny has no right to.
var protected = map[string]string{
	"UserName": "chief", "GroupName": "chiefs", "RoleName": "chief", "AccessKeyId": "AKIACHIEFCHIEFCHIEF1",
	"PolicyArn":                arnPrefix + "policy/guarded/limit",
	"OpenIDConnectProviderArn": arnPrefix + "oidc-provider/id.example/Realm",
	"RoleArn":                  arnPrefix + "role/guarded/chief", "PolicySourceArn": arnPrefix + "user/guarded/chief",
	"PermissionsBoundary": AdministratorAccess, "NewPath": "/guarded/", "Path": "/guarded/",
}

// unprotected are parameters with which the same operations succeed.
var unprotected = map[string]string{
	"UserName": "junior", "GroupName": "juniors", "RoleName": "junior", "AccessKeyId": "AKIAJUNIORJUNIORJUN1",
	"PolicyArn": arnPrefix + "policy/plain", "OpenIDConnectProviderArn": arnPrefix + "oidc-provider/other.example",
	"RoleArn": arnPrefix + "role/junior", "PolicySourceArn": arnPrefix + "user/junior",
	"PermissionsBoundary": arnPrefix + "policy/plain",
	"PolicyName":          "inline", "PolicyDocument": allowAll, "AssumeRolePolicyDocument": trustAccount, "VersionId": "v1",
	"Status":   inactive,
	"ClientID": "x", "Tags.member.1.Key": "k", "TagKeys.member.1": "k", "RoleSessionName": "test",
	"ActionNames.member.1": "s3:GetObject", "Name": "test",
}

const (
	allowAll     = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"*","Resource":"*"}}`
	guardedText  = `{"Version":"2012-10-17","Statement":{"Sid":"guarded","Effect":"Allow","Action":"*","Resource":"*"}}`
	trustAccount = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"` + arnPrefix + `root"},"Action":"sts:*"}}`
	denyGuarded  = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"},
		{"Effect":"Deny","Action":"*","Resource":["` + arnPrefix + `*/guarded/*","` + arnPrefix + `group/chiefs","` + arnPrefix + `user/owner","` + arnPrefix + `oidc-provider/id.example/Realm"]},
		{"Effect":"Deny","Action":"*","Resource":"*","Condition":{"ArnEquals":{"iam:PolicyARN":["` + AdministratorAccess + `","` + arnPrefix + `policy/guarded/limit"]}}},
		{"Effect":"Deny","Action":"*","Resource":"*","Condition":{"ArnEquals":{"iam:PermissionsBoundary":["` + AdministratorAccess + `","` + arnPrefix + `policy/guarded/limit"]}}}]}`
)

// guardedStore returns a store with the entities above, and the names of the documents that must not change.
func guardedStore(t testing.TB) (*fake, []string) {
	m := &fake{documents: map[string]client.IAMDocument{}}
	err := NewDirectory(m, time.Now).Update(t.Context(), func(tx *Tx) error {
		for _, d := range []struct{ path, user, group, key, policy string }{
			{"/guarded/", "chief", "chiefs", "AKIACHIEFCHIEFCHIEF1", guardedText},
			{"/", "junior", "juniors", "AKIAJUNIORJUNIORJUN1", allowAll},
		} {
			tx.PutIdentity(&Identity{Kind: User, Name: d.user, Path: d.path,
				Inline: map[string]string{"inline": d.policy}, AccessKeys: []client.AccessKey{{ID: d.key}}})
			tx.PutIdentity(&Identity{Kind: Role, Name: d.user, Path: d.path,
				Inline: map[string]string{"inline": d.policy}, Trust: trustAccount, MaxSession: 3600})
			tx.PutIdentity(&Identity{Kind: Group, Name: d.group, Path: "/"})
		}
		tx.PutIdentity(&Identity{Kind: User, Name: "helper", Path: "/", Inline: map[string]string{"p": denyGuarded}})
		for _, p := range []*Policy{{Name: "limit", Path: "/guarded/", Description: guardedText},
			{Name: "plain", Path: "/", Description: allowAll}} {
			p.add(p.Description, tx, true)
			tx.PutPolicy(p)
		}
		tx.PutProvider(&Provider{Name: "id.example/Realm", URL: "https://id.example/Realm"})
		tx.PutProvider(&Provider{Name: "other.example", URL: "https://other.example"})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return m, []string{"user/chief", "role/chief", "group/chiefs", "policy/limit", "oidc-provider/id.example/Realm",
		"user/helper"}
}

// spellings returns other ways to write an ARN, a name or a path.
func spellings(v string) []string {
	all := []string{
		v, strings.ToUpper(v), strings.ToLower(v), " " + v, v + " ", v + "/", "/" + v, v + "\x00", url.QueryEscape(v),
		url.PathEscape(v), strings.ReplaceAll(v, "/", "//"),
		strings.ReplaceAll(v, "/", "/./"), strings.Replace(v, "chief", "%63hief", 1),
		strings.Replace(v, "/guarded/", "/", 1), strings.Replace(v, "guarded", "x/../guarded", 1),
	}
	if strings.HasPrefix(v, "arn:") {
		p := strings.SplitN(v, ":", 6)
		for i, others := range [][]string{{"x", "ARN"}, {"aws-cn", ""}, {"sts", ""}, {"us-east-1"},
			{"111111111111", "", "aws"}} {
			for _, other := range others {
				changed := slices.Clone(p)
				changed[i] = other
				all = append(all, strings.Join(changed, ":"))
			}
		}
		all = append(all, p[5], p[5][strings.LastIndexByte(p[5], '/')+1:])
	}
	return all
}

// attempt is a request that FuzzDeny sends, and its result.
type attempt struct {
	store  *fake
	answer *httptest.ResponseRecorder
}

// try performs an operation with one parameter that may name something protected.
func try(t testing.TB, initial *fake, operation, parameter, value string) attempt {
	m := &fake{version: initial.version, documents: maps.Clone(initial.documents)}
	s, err := New(m, Config{Now: time.Now}, nil)
	if err != nil {
		t.Fatal(err)
	}
	state, err := s.Directory().State(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	form := url.Values{"Action": {operation}}
	for other, v := range unprotected {
		form.Set(other, v)
	}
	form.Set(parameter, value)
	a := attempt{m, httptest.NewRecorder()}
	_ = s.Serve(t.Context(), a.answer, &Request{Form: form,
		Caller: state.caller(state.Identity(User, "helper"))}) // also in the response
	return a
}

// Whatever way a caller writes an ARN, a name or a path: no operation reads, changes or assumes what a Deny protects.
func FuzzDeny(f *testing.F) {
	initial, guarded := guardedStore(f)
	all := maps.Clone(operations())
	maps.Copy(all, stsOperations())
	for operation := range all {
		for parameter, value := range protected {
			if try(f, initial, operation, parameter,
				value).answer.Code != http.StatusForbidden { // the operation does not use it
				continue
			}
			for _, spelling := range spellings(value) {
				f.Add(operation, parameter, spelling)
			}
		}
		f.Add(operation, "UserName", "owner")
	}
	f.Fuzz(func(t *testing.T, operation, parameter, value string) {
		if strings.HasSuffix(operation, "Group") && parameter == "UserName" { // as on AWS, the group decides
			return
		}
		a := try(t, initial, operation, parameter, value)
		for _, name := range guarded {
			before, after := initial.documents[name], a.store.documents[name]
			if !bytes.Equal(before.Content, after.Content) {
				t.Errorf("%s with %s=%q changes %s: got %s, want %s", operation, parameter, value, name, after.Content, before.Content)
			}
			if len(before.Keys) != len(after.Keys) {
				t.Errorf("%s with %s=%q changes %s: got %d keys, want %d", operation, parameter, value, name, len(after.Keys), len(before.Keys))
			}
		}
		body := a.answer.Body.String()
		reads := strings.Contains(body, "guarded") && a.answer.Code == http.StatusOK &&
			!strings.HasPrefix(operation, "List")
		if a.store.ownerGone {
			t.Errorf("%s with %s=%q removes the protected owner or its secret: %s", operation, parameter, value, body)
		}
		if reads {
			t.Errorf("%s with %s=%q reads a protected entity: %s", operation, parameter, value, body)
		}
		if strings.Contains(body, "assumed-role/chief/") {
			t.Errorf("%s with %s=%q assumes the protected role: %s", operation, parameter, value, body)
		}
	})
}
