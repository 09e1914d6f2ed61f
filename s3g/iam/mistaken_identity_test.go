package iam

import (
	"context"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
)

func TestNamesAreNotMistaken(t *testing.T) {
	t.Parallel()
	const simulate = "root SimulatePrincipalPolicy ActionNames.member.1=s3:GetObject PolicySourceArn="
	checkRefusals(t, "NoSuchEntity", map[string][]string{
		"user without the path": {"root UpdateUser UserName=bob NewPath=/team/", simulate + "$:user/<|team/>bob"},
		"name for an ARN":       {simulate + "<|$:user/>owner"},
		"misspelled inline":     {"root DeleteUserPolicy UserName=ann PolicyName=<Own|own>"},
		"another inline":        {"root GetUserPolicy UserName=ann PolicyName=<other|own>"},
	})
	checkRefusals(t, "MalformedPolicyDocument", map[string][]string{
		"session of missing role": {rTrusts + strings.Replace(trustAccount, arnPrefix+"root",
			stsPrefix+"assumed-role/<q|r>/job", 1)},
	})
	checkRefusals(t, "DeleteConflict", map[string][]string{
		"attached policy": {"<" + rMayAll + "|>", "root DeletePolicy PolicyArn=$:policy/p"},
	})
	needsBoundary := strings.TrimSuffix(allowAll, "}}") + `,"Condition":{"Null":{"iam:PermissionsBoundary":"false"}}}}`
	needsExternalID := strings.Replace(needsBoundary, "iam:PermissionsBoundary", "sts:ExternalId", 1)
	const boundBob = "root PutUserPermissionsBoundary UserName=bob PermissionsBoundary=$:policy/p"
	const attach = "ann AttachUserPolicy PolicyArn=$:policy/p UserName="
	checkRefusals(t, "AccessDenied", map[string][]string{
		"tags of a namesake": {annMay + allowIf("aws:ResourceTag/team", "a"),
			"root CreateUser UserName=r" + teamTag + "a", "ann Get<Role|User> RoleName=r UserName=r"},
		"tags of provider": {annMay + allowIf("aws:ResourceTag/team", "a"), "root" + newProvider + teamTag + "<b|a>",
			"ann GetOpenIDConnectProvider OpenIDConnectProviderArn=$:oidc-provider/id.example"},
		"namesake of trusted role": {rMayAll,
			"root CreateRole RoleName=next AssumeRolePolicyDocument=" +
				strings.Replace(trustAccount, ":root", ":role/r", 1),
			"<root DetachRolePolicy RoleName=r PolicyArn=$:policy/p|>", "<root DeleteRole RoleName=r|>",
			"<" + createR + "|>", rMayAll, "ann" + assumeR, "session" + assumeR + " RoleArn=$:role/next"},
		"no boundary":              {annMay + needsBoundary, "<|" + boundBob + ">", attach + "bob"},
		"boundary of missing user": {annMay + needsBoundary, boundBob, attach + "<eve|bob>"},
		"no external id":           {annMay + needsExternalID, "ann" + assumeR + " ExternalId=<|secret>"},
	})
}

func TestTokenIsVerifiedByItsIssuer(t *testing.T) {
	t.Parallel()
	p := newIdentityProvider(t)
	p.turnOnSingleSignOn()
	p.must("root CreateOpenIDConnectProvider Url=https://stored.example")
	const stored, signOn = "stored", "single sign-on"
	for name, row := range map[string]struct{ issuer, audience, role, want string }{
		"no role":           {providerURL, "app", "", signOn},
		"role":              {providerURL, "app", arnPrefix + "role/r", stored},
		"another audience":  {providerURL, "other", "", stored},
		"another issuer":    {"https://stored.example", "app", "", stored},
		"unknown issuer":    {"https://unknown.example", "app", "", "InvalidIdentityToken"},
		"issuer with slash": {providerURL + "/", "app", "", "InvalidIdentityToken"},
	} {
		c := &call{Service: p.service, Request: new(Request), ctx: t.Context(), state: p.service.dir.state.Load()}
		c.Form = map[string][]string{"RoleArn": {row.role}}
		found, err := c.providerOf(p.token(jwt.MapClaims{"iss": row.issuer, "aud": row.audience}))
		got := stored
		if err != nil {
			got = codeOf(err)
		} else if found.signOn != nil {
			got = signOn
		}
		if got != row.want {
			t.Errorf("%s: got %s, want %s", name, got, row.want)
		}
	}
}

// After a recovery of om, a cached credential can have a version that IAM will not reach.
func TestCredentialFromBeforeARecovery(t *testing.T) {
	t.Parallel()
	a := newAccount(t)
	for key, valid := range map[string]bool{a.senders["ann"].AccessKey: true, "AKIALOST": false} {
		lookups := 0
		find := func(context.Context, string) (client.Credential, error) {
			if lookups++; lookups > 5 {
				t.Fatalf("got %d lookups, want the search to end", lookups)
			}
			return client.Credential{User: "ann", Secret: "secret", IAMVersion: a.version + 1}, nil
		}
		if _, _, err := a.service.authenticate(t.Context(), find, key, "", a.now); (err == nil) != valid {
			t.Errorf("%s: got the error %v, want valid = %v", key, err, valid)
		}
	}
}

// storeWithoutUsers is a store whose om fails when it is asked for a user or a secret.
type storeWithoutUsers struct{ *account }

var errNoLeader = ozerr.New(ozerr.Unavailable, "no leader")

func (storeWithoutUsers) GetUser(context.Context, client.UserQuery) (client.User, error) {
	return client.User{}, errNoLeader
}

func (storeWithoutUsers) StoredSecret(context.Context, string) (string, error) {
	return "", errNoLeader
}

func TestFailureOfOMIsNoAnswer(t *testing.T) {
	t.Parallel()
	a := newAccount(t)
	a.service.dir.store = storeWithoutUsers{a}
	for _, step := range []string{"root CreateUser UserName=owner", "root ListAccessKeys UserName=ann",
		"root DeleteAccessKey UserName=ann AccessKeyId=$annKey", "ann" + createGroupNew} {
		a.expect(step, codeOf(errNoLeader))
	}
}

func TestDeletingTheKeyOfAPasswordRevokesIt(t *testing.T) {
	t.Parallel()
	const deleteKey = "root DeleteAccessKey UserName=owner AccessKeyId="
	a := newAccount(t)
	a.expect(deleteKey+derivedID("AKIA", "bob", keyLength), "NoSuchEntity")
	a.must(deleteKey + derivedID("AKIA", "owner", keyLength))
	if !a.ownerGone {
		t.Error("the password still works")
	}
}

// om usually sends only the documents that have changed.
func TestDeletedDocumentsLeaveTheState(t *testing.T) {
	t.Parallel()
	a := newAccount(t)
	a.must("root" + newProvider)
	for name, exists := range map[string]func(*State) bool{
		providerKind + "id.example": func(s *State) bool { return s.providerWithURL(providerURL) != nil },
		"policy/p":                  func(s *State) bool { return s.Policy(arnPrefix+"policy/p") != nil },
		"role/r":                    func(s *State) bool { return s.Identity(Role, "r") != nil },
		"user/ann":                  func(s *State) bool { return s.AccessKeyOwner(a.senders["ann"].AccessKey) != nil },
	} {
		before := a.service.dir.state.Load()
		after := before.with(client.IAMChanges{Version: a.version + 1, Deleted: []string{name}})
		if !exists(before) || exists(after) {
			t.Errorf("%s: got exists = %v and then %v, want true and then false", name, exists(before), exists(after))
		}
	}

	if err := a.service.dir.DeleteGroup(t.Context(), "g"); err != nil {
		t.Fatal(err)
	}
	if got := codeOf(a.service.dir.DeleteGroup(t.Context(), "g")); got != "NoSuchEntity" {
		t.Errorf("deleting a group again: error %q, want NoSuchEntity", got)
	}
}

func TestRevocationsOutlastOtherChanges(t *testing.T) {
	t.Parallel()
	a := newAccount(t)
	a.must("root"+newProvider, "ann"+assumeR, "revoke roles")
	a.version++
	a.service.dir.state.Store(a.service.dir.state.Load().with(client.IAMChanges{Version: a.version}))
	a.service.dir.store = &silentStore{fake: a.fake} // it sends no documents while the version stays the same
	a.expect(useSession, revoked)
	a.must("root GetOpenIDConnectProvider OpenIDConnectProviderArn=$:oidc-provider/id.example")
}

// A grant to a user of IAM must not pass to a later user with the same name.
func TestGranteesAreNamedByTheirID(t *testing.T) {
	t.Parallel()
	a := newAccount(t)
	a.must("root TagUser UserName=owner" + teamTag)
	state := a.service.dir.state.Load()
	idOf := func(kind Kind, name string) string { return identity.CanonicalID(state.Identity(kind, name).ID) }
	for name, want := range map[string]string{"bob": idOf(User, "bob"), "owner": "by name"} {
		got, err := a.service.dir.GranteeID(t.Context(), client.User{Name: name, CanonicalID: "by name"})
		if err != nil || got != want {
			t.Errorf("%s: got %q and %v, want %q", name, got, err, want)
		}
	}
	if got := state.grantees(); len(got) != 2 || got[idOf(User, "bob")] != state.Identity(User, "bob") {
		t.Errorf("got the grantees %v, want ann and bob", got)
	}
}

func TestConditionsSeeTheAddressOfARequest(t *testing.T) {
	t.Parallel()
	a := newAccount(t)
	a.must(annMay + allowIf("aws:SourceIp", "192.0.2.1"))
	for address, want := range map[string]string{"192.0.2.1": "", "192.0.2.2": "AccessDenied"} {
		r, _ := a.signed("ann")
		r.ConditionKeys = &Caller{ConditionKeys: map[string][]string{"aws:sourceip": {address}}}
		if got := a.send(*r, "ListUsers"); got != want {
			t.Errorf("from %s: error %q, want %q", address, got, want)
		}
	}
}

func TestOnlyNewPasswordsEndKeysOfRoot(t *testing.T) {
	t.Parallel()
	a := newAccount(t)
	a.must("root CreateAccessKey")
	a.must("root UpdateAccessKey Status=Inactive AccessKeyId="+a.senders["key"].AccessKey, "root CreateAccessKey")
	for _, password := range []string{"secret", "new"} {
		a.restart(func(c *Config) { c.RootSecretKey = password })
		a.must("root ListUsers")
		want := RootKey{ID: a.senders["key"].AccessKey, User: "admin", Ended: password == "new"}
		if got := a.service.dir.state.Load().RootKeys(); len(got) != 1 || got[0] != want {
			t.Errorf("with the password %q: got the keys %v, want only %v", password, got, want)
		}
	}
	a.expect("key GetCallerIdentity", revoked)
}

func TestLimitedKeyCanEditAnInactiveOne(t *testing.T) {
	t.Parallel()
	checkRefusals(t, "AccessDenied", map[string][]string{
		"status": {expiringKey, annKeyIs + "Inactive",
			"key UpdateAccessKey AccessKeyId=$annKey Status=<Active|Inactive>"},
	})
}
