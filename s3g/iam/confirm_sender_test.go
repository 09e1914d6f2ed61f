package iam

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// The requests of MinIO's admin API, and each step of each request, are tested with a real om in
// cmd/ozone/internal/admin/compromise.

// sendLate sends a request that was authenticated before another gateway ran meanwhile. The request is first authorized
// with the old state too, because the test's clock stands still.
func (a *account) sendLate(sender, request string, meanwhile func()) string {
	a.t.Helper()
	r, _ := a.signed(sender)
	own := a.service
	a.restart(func(*Config) {})
	meanwhile()
	a.service = own
	return a.send(*r, request)
}

func TestChangeIsConfirmedWithThePresentState(t *testing.T) {
	edit := func(f func(*Identity)) func(*account) { return func(a *account) { a.edit("ann", f) } }
	do := func(step string) func(*account) { return func(a *account) { a.must(step) } }
	const createTagged = "CreateUser UserName=new" + teamTag + "a"
	revokePassword := "DeleteAccessKey UserName=owner AccessKeyId=" + derivedID("AKIA", "owner", keyLength)
	for name, row := range map[string]struct {
		meanwhile func(*account)
		want      string
	}{
		"nothing":        {do("wait 0s"), ""},
		"another secret": {edit(func(u *Identity) { u.AccessKeys[0].Secret = "new" }), "AccessDenied"},
		"namesake":       {edit(func(u *Identity) { u.ID = "AIDA" }), "AccessDenied"},
		"first right":    {do(annMay + allowOn("iam:TagUser", "*")), "AccessDenied"},
		"last right":     {do(annMay + allowOn("iam:CreateUser", "*")), "AccessDenied"},
	} {
		for _, request := range []string{createTagged, revokePassword} {
			a := newAccount(t)
			if got := a.sendLate("ann", request, func() { row.meanwhile(a) }); got != row.want {
				t.Errorf("%s, %s: error %q, want %q", name, request, got, row.want)
			}
		}
	}
}

// A request without a user name is about its sender, and must not hit a new user who has the sender's former name.
func TestRenamedSenderGetsNoKeyOfItsSuccessor(t *testing.T) {
	a := newAccount(t)
	a.must(annMay + allowOn("iam:CreateAccessKey", "$:user/ann*"))
	got := a.sendLate("ann", "CreateAccessKey", func() {
		a.must("root UpdateUser UserName=ann NewUserName=anna", "root CreateUser UserName=ann Path=/admins/")
	})
	if got != "AccessDenied" {
		t.Errorf("error %q, want AccessDenied", got)
	}
}

// A delegate may manage only users with a certain tag or boundary. The user loses it while the request waits.
func TestTargetOfARequestIsConfirmed(t *testing.T) {
	const boundary = "$aws:IAMFullAccess"
	for _, c := range []struct{ key, value, meanwhile, want string }{
		{"iam:ResourceTag/team", "a", "wait 0s", ""},
		{"iam:ResourceTag/team", "a", "root UntagUser UserName=bob TagKeys.member.1=team", "AccessDenied"},
		{"iam:PermissionsBoundary", boundary, "wait 0s", ""},
		{"iam:PermissionsBoundary", boundary, "root DeleteUserPermissionsBoundary UserName=bob", "AccessDenied"},
	} {
		a := newAccount(t)
		a.must(annMay+allowIf(c.key, c.value), "root TagUser UserName=bob"+teamTag+"a",
			"root PutUserPermissionsBoundary UserName=bob PermissionsBoundary="+boundary)
		got := a.sendLate("ann", "AttachUserPolicy UserName=bob PolicyArn=$:policy/p", func() { a.must(c.meanwhile) })
		if got != c.want {
			t.Errorf("%s after %q: error %q, want %q", c.key, c.meanwhile, got, c.want)
		}
	}
}

// A delegate may manage everything except what has a certain path or tag. While the request waits, the name in it comes
// to stand for something else.
func TestNameInARequestIsLookedUpAgain(t *testing.T) {
	const (
		denyPath = `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":"*",` +
			`"Resource":"arn:aws:iam::*:*/admins/*"}}`
		denyTag = `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":"*","Resource":"*",` +
			`"Condition":{"StringEquals":{"iam:ResourceTag/team":"a"}}}}`
		putPolicy = "PutUserPolicy PolicyName=own PolicyDocument=$all UserName="
		join      = "AddUserToGroup UserName=bob GroupName=new"
	)
	for _, c := range []struct{ deny, request, meanwhile, want string }{
		{denyPath, putPolicy + "new", "root CreateUser UserName=new Path=/staff/", ""},
		{denyPath, putPolicy + "new", "root CreateUser UserName=new Path=/admins/", "AccessDenied"},
		{denyTag, "CreateAccessKey UserName=new", "root CreateUser UserName=new", ""},
		{denyTag, "CreateAccessKey UserName=new", "root CreateUser UserName=new" + teamTag + "a", "AccessDenied"},
		{denyPath, putPolicy + "bob", "root UpdateUser UserName=bob NewPath=/staff/", ""},
		{denyPath, putPolicy + "bob", "root UpdateUser UserName=bob NewPath=/admins/", "AccessDenied"},
		{denyPath, join, "root CreateGroup GroupName=new Path=/staff/", ""},
		{denyPath, join, "root CreateGroup GroupName=new Path=/admins/", "AccessDenied"},
	} {
		a := newAccount(t)
		a.must(annMay+allowOn("iam:*", "*"), annMay+c.deny+" PolicyName=deny")
		if got := a.sendLate("ann", c.request, func() { a.must(c.meanwhile) }); got != c.want {
			t.Errorf("%s after %q: error %q, want %q", c.request, c.meanwhile, got, c.want)
		}
	}
}

func TestSessionBeginsWithItsRequest(t *testing.T) {
	for _, row := range []struct{ meanwhile, wait, want string }{
		{"wait 0s", "wait 59m49s", ""},
		{"wait 0s", "wait 59m50s", "ExpiredToken"},
		{"revoke roles", "wait 0s", revoked},
	} {
		a := newAccount(t)
		r, _ := a.signed("ann")
		r.Began = a.now
		a.must("wait 5s", row.meanwhile, "wait 5s")
		if got := a.send(*r, assumeR); got != "" {
			t.Fatalf("error %q, want a session", got)
		}
		a.must(row.wait)
		a.expect(useSession, row.want)
	}
}

type longReferer struct{}

func (longReferer) Values(name string) []string {
	if name != "aws:referer" {
		return nil
	}
	return []string{strings.Repeat("x", 1<<20)}
}

// A request may spend only so much work on policies, and an import is authorized thousands of times.
func TestRepeatedAuthorizationsDoNotAddUp(t *testing.T) {
	testenv.Medium(t)
	a := newAccount(t)
	a.must(annMay + strings.TrimSuffix(denyAll, "}}") + `,"Condition":{"StringLike":{"aws:Referer":"*a?b*"}}}}` +
		" PolicyName=costly")
	r, _ := a.signed("ann")
	r.ConditionKeys = longReferer{}
	a.conflicts = 20
	if got := a.send(*r, createGroupNew); got != "" {
		t.Errorf("error %q, want none", got)
	}
}
