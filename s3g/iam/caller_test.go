package iam

import (
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
)

// A Deny that names a resource stops the operations on it. The resources are those of AWS's reference.
func TestOperationsAreAboutTheirResource(t *testing.T) {
	const provider = "OpenIDConnectProviderArn=$:oidc-provider/id.example"
	a := newAccount(t)
	a.must("root UpdateUser UserName=bob NewPath=/team/", "root"+newProvider)
	const decoys = " UserName=bob GroupName=g RoleName=r PolicyArn=$:policy/p Path=/x/"
	for request, resource := range map[string]string{
		"GetUser" + decoys:                                    "user/team/bob",
		"ListAccessKeys" + decoys:                             "user/team/bob",
		"ListAccessKeys":                                      "user/ann",
		"ListGroupsForUser" + decoys:                          "user/team/bob",
		"AttachUserPolicy" + decoys:                           "user/team/bob",
		"AddUserToGroup" + decoys:                             "group/g",
		"AttachRolePolicy" + decoys:                           "role/r",
		"GetPolicy" + decoys:                                  "policy/p",
		"CreateUser UserName=eve Path=/x/":                    "user/x/eve",
		"GetOpenIDConnectProvider " + provider:                "oidc-provider/id.example",
		"CreateOpenIDConnectProvider Url=https://NEW.example": "oidc-provider/new.example",
		"SimulatePrincipalPolicy ActionNames.member.1=s3:* PolicySourceArn=$:role/r": "role/r",
	} {
		a.must(annMay + strings.Replace(allowOn("*", "$:"+resource), "Allow", "Deny", 1) + " PolicyName=deny")
		a.expect("ann "+request, "AccessDenied")
		a.must("root DeleteUserPolicy UserName=ann PolicyName=deny", annMay+allowOn("*", "$:"+resource), "ann "+request,
			annMay+"$all")
	}
}

func TestUserOfOzoneS3ManagesOnlyItsOwnKeys(t *testing.T) {
	for request, want := range map[string]string{
		"ListAccessKeys": "", "ListAccessKeys UserName=owner": "", "ListAccessKeys UserName=bob": "AccessDenied",
		"ListUserPolicies UserName=owner": "AccessDenied", "ListUsers": "AccessDenied",
		assumeR: "AccessDenied",
	} {
		if got := newAccount(t).send(Request{Caller: OpenCaller("owner")}, request); got != want {
			t.Errorf("%s: error %q, want %q", request, got, want)
		}
	}
	r := &Request{Caller: OpenCaller("owner"), Form: url.Values{}}
	if newAccount(t).service.Authorize(t.Context(), r, nil, "iam:ListAccessKeys", "", "") == nil {
		t.Error("through MinIO's admin API: got no error, want AccessDenied")
	}
}

// Policies tell callers apart by these keys and entities. A session must not pass for its user or its role.
func TestWhoTheCallerIs(t *testing.T) {
	for begin, want := range map[string]struct{ user, kind, name, entity, parent, team string }{
		"GetSessionToken":                             {"ann", "User", "ann", "user/ann", "", ""},
		assumeR + teamTag + "a":                       {"", "AssumedRole", "", "assumed-role/r/job", "role/r", "a"},
		"GetFederationToken Name=job" + teamTag + "a": {"", "FederatedUser", "", "federated-user/job", "user/ann", "a"},
	} {
		a := newAccount(t)
		a.must("root AddUserToGroup UserName=ann GroupName=g", "ann "+begin)
		r, _ := a.signed("session")
		c := r.Caller
		first := func(entities []authz.Entity) string {
			if len(entities) == 0 {
				return ""
			}
			return entities[0].String()
		}
		value := func(key string) string { return strings.Join(c.Values(key), ",") }
		got := want
		got.user = c.User
		got.kind = value("aws:principaltype")
		got.name = value("aws:username")
		got.entity = first(c.Principal.Entities)
		got.parent = first(c.Principal.Parents)
		got.team = value("aws:principaltag/team")
		if got != want {
			t.Errorf("%s: got %+v, want %+v", begin, got, want)
		}
		if want.parent != "" && (!strings.HasSuffix(value("aws:userid"), ":job") || c.Principal.Name != c.ARN) {
			t.Errorf("%s: got the id %q and the grantee %q, want those of the session",
				begin, value("aws:userid"), c.Principal.Name)
		}

		// The session shares nothing with its user.
		r, _ = a.signed("ann")
		c = r.Caller
		owner := authz.Entity{Kind: authz.Owner, Name: "ann"}
		user := first(c.Principal.Entities) + " " + value("aws:groups") + value("aws:tokenissuetime")
		if user != "user/ann g" {
			t.Errorf("after %s: got %q, want only the user ann in the group g", begin, user)
		}
		if slices.Contains(c.Principal.Entities, owner) {
			t.Errorf("got the entities %v, want no account among them", c.Principal.Entities)
		}
	}
}

func TestWhatASessionPassesOn(t *testing.T) {
	checkRefusals(t, "ExpiredToken", map[string][]string{
		"expiry of the key": {rMayAll, expiringKey, "key" + assumeR, "session" + assumeR, "wait <30m|29m59s>",
			useSession},
	})
	checkRefusals(t, "AccessDenied", map[string][]string{
		"tags need more than the trust": {rTrusts + strings.Replace(trustAccount, "sts:*", "sts:<TagSession|*>", 1),
			"ann" + assumeR + teamTag},
		"last managed policy": {rMayAll, "root CreatePolicy PolicyName=q PolicyDocument=<" + denyAll + "|$all>",
			"ann" + assumeR + " PolicyArns.member.1.arn=$:policy/p PolicyArns.member.2.arn=$:policy/q",
			"session" + createGroupNew},
	})
}

func TestOnlyItsUserIsRoots(t *testing.T) {
	a := newAccount(t)
	a.must("root CreateGroup GroupName=admin", "root AttachUserPolicy UserName=bob PolicyArn=$aws:AdministratorAccess")
	state := a.service.dir.state.Load()
	if state.Identity(Group, "admin").OfRoot {
		t.Error("a group with the name of root is tied to root")
	}
	if got := state.Identity(User, "bob").Attached; len(got) != 1 {
		t.Errorf("got the policies %q, want that of administrators", got)
	}
}

func TestSessionsOfARoleStayApart(t *testing.T) {
	a := newAccount(t)
	a.must("ann"+assumeR+"1", useSession, "ann"+assumeR+"2")
	r, _ := a.signed("session")
	first := authz.Entity{Kind: authz.RoleSession, Name: "r/job1"}
	if got := slices.Concat(r.Caller.Principal.Entities, r.Caller.Principal.Parents); slices.Contains(got, first) {
		t.Errorf("got the names %v for the second session, want none of the first", got)
	}
}
