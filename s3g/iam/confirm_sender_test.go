package iam

import (
	"net/url"
	"strings"
	"testing"
)

// MinIO's admin API checks one policy after the other with the same form. Each check must be repeated with its own
// policy, and not with the last one.
func TestEachPolicyOfARequestIsConfirmed(t *testing.T) {
	const denyFirst = `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":"*","Resource":"*",` +
		`"Condition":{"StringEquals":{"iam:PolicyARN":"first"}}}}`
	for meanwhile, refused := range map[string]bool{"wait 0s": false, annMay + denyFirst + " PolicyName=deny": true} {
		a := newAccount(t)
		a.must(annMay+strings.Replace(allowIf("iam:PolicyARN", "first"), `"*"`, `"iam:Attach*"`, 1),
			annMay+allowOn("iam:Detach*", "*")+" PolicyName=detach")
		r, err := a.authenticate("ann")
		if err != nil {
			t.Fatal(err)
		}
		r.Form = url.Values{"UserName": {"bob"}}
		ctx := a.service.WithRequest(t.Context(), &r)
		for _, need := range [][2]string{{"iam:AttachUserPolicy", "first"}, {"iam:DetachUserPolicy", "last"}} {
			r.Form.Set("PolicyArn", need[1])
			if err := a.service.Authorize(ctx, &r, need[0], "", ""); err != nil {
				t.Fatal(err)
			}
		}
		a.must(meanwhile)
		if err := a.service.dir.SetAttachedPolicies(ctx, User, "bob"); (err != nil) != refused {
			t.Errorf("after %q: got the error %v, want one = %v", meanwhile, err, refused)
		}
	}
}

// A delegate may manage only users with a certain tag or boundary. The user loses it while the request waits.
func TestTargetOfARequestIsConfirmed(t *testing.T) {
	const boundary = "$aws:IAMFullAccess"
	for _, c := range []struct {
		key, value, meanwhile string
		refused               bool
	}{
		{"iam:ResourceTag/team", "a", "wait 0s", false},
		{"iam:ResourceTag/team", "a", "root UntagUser UserName=bob TagKeys.member.1=team", true},
		{"iam:PermissionsBoundary", boundary, "wait 0s", false},
		{"iam:PermissionsBoundary", boundary, "root DeleteUserPermissionsBoundary UserName=bob", true},
	} {
		a := newAccount(t)
		a.must(annMay+allowIf(c.key, c.value),
			"root TagUser UserName=bob Tags.member.1.Key=team Tags.member.1.Value=a",
			"root PutUserPermissionsBoundary UserName=bob PermissionsBoundary="+boundary)
		r, err := a.authenticate("ann")
		if err != nil {
			t.Fatal(err)
		}
		r.Form = url.Values{"UserName": {"bob"}}
		ctx := a.service.WithRequest(t.Context(), &r)
		if err := a.service.Authorize(ctx, &r, "iam:AttachUserPolicy", "", ""); err != nil {
			t.Fatal(err)
		}
		a.must(c.meanwhile)
		before := a.version
		err = a.service.dir.SetAttachedPolicies(ctx, User, "bob", arnPrefix+"policy/p")
		if (err != nil) != c.refused {
			t.Errorf("after %q: got the error %v, want one = %v", c.meanwhile, err, c.refused)
		}
		if changed := a.version != before; changed == c.refused {
			t.Errorf("after %q: changed: got %v, want %v", c.meanwhile, changed, !c.refused)
		}
	}
}

// A delegate may manage everything except what has a certain path or tag. While the request waits, the name in it comes
// to stand for something else.
func TestNameInARequestIsLookedUpAgain(t *testing.T) {
	const denyPath = `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":"*",` +
		`"Resource":"arn:aws:iam::*:*/admins/*"}}`
	const denyTag = `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":"*","Resource":"*",` +
		`"Condition":{"StringEquals":{"iam:ResourceTag/team":"a"}}}}`
	const tagged = " Tags.member.1.Key=team Tags.member.1.Value=a"
	for _, c := range []struct {
		deny, action, parameter, name, meanwhile string
		refused                                  bool
	}{
		{denyPath, "CreateAccessKey", "UserName", "new", "root CreateUser UserName=new Path=/staff/", false},
		{denyPath, "CreateAccessKey", "UserName", "new", "root CreateUser UserName=new Path=/admins/", true},
		{denyTag, "CreateAccessKey", "UserName", "new", "root CreateUser UserName=new Path=/staff/", false},
		{denyTag, "CreateAccessKey", "UserName", "new", "root CreateUser UserName=new Path=/staff/" + tagged, true},
		{denyPath, "PutUserPolicy", "UserName", "bob", "root UpdateUser UserName=bob NewPath=/staff/", false},
		{denyPath, "PutUserPolicy", "UserName", "bob", "root UpdateUser UserName=bob NewPath=/admins/", true},
		{denyPath, "AddUserToGroup", "GroupName", "new", "root CreateGroup GroupName=new Path=/staff/", false},
		{denyPath, "AddUserToGroup", "GroupName", "new", "root CreateGroup GroupName=new Path=/admins/", true},
		{denyPath, "DeletePolicy", "PolicyName", "new", // MinIO's admin API has no ARNs
			"root CreatePolicy PolicyName=new Path=/admins/ PolicyDocument=" + denyTag, true},
	} {
		a := newAccount(t)
		a.must(annMay+allowOn("iam:*", "*"), annMay+c.deny+" PolicyName=deny")
		r, ctx := a.signed("ann")
		r.Form = url.Values{c.parameter: {c.name}}
		if err := a.service.Authorize(ctx, r, "iam:"+c.action, "", ""); err != nil {
			t.Fatal(err)
		}
		r.Form.Set(c.parameter, "other") // for the next question of the same request
		a.must(c.meanwhile)
		before := a.version
		err := a.service.dir.SetAttachedPolicies(ctx, User, "bob", arnPrefix+"policy/p") // stands for any change
		if (err != nil) != c.refused {
			t.Errorf("%s after %q: got the error %v, want one = %v", c.action, c.meanwhile, err, c.refused)
		}
		if changed := a.version != before; changed == c.refused {
			t.Errorf("%s after %q: changed: got %v, want %v", c.action, c.meanwhile, changed, !c.refused)
		}
	}
}
