package iam

import (
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"
)

// checkRefusals runs each row twice in a new account. A row is a list of steps for account.do, in which <A|B> stands
// for A in the run whose last step must fail with the code, and for B in the run in which all steps must succeed.
func checkRefusals(t *testing.T, code string, rows map[string][]string) {
	t.Helper()
	choice := regexp.MustCompile(`<(.*?)\|(.*?)>`)
	for name, steps := range rows {
		t.Run(name, func(t *testing.T) {
			for pick, want := range map[string]string{"$1": code, "$2": ""} {
				a := newAccount(t)
				for i, step := range steps {
					step = choice.ReplaceAllString(step, pick)
					if i == len(steps)-1 {
						a.expect(step, want)
					} else if step != "" {
						a.must(step)
					}
				}
			}
		})
	}
}

func allowOn(action, resource string) string {
	return fmt.Sprintf(`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":%q,"Resource":%q}}`,
		action, resource)
}

func allowIf(key, value string) string { return onlyIf(allowAll, key, value) }

func onlyIf(policy, key, value string) string {
	condition := fmt.Sprintf(`,"Condition":{"ForAnyValue:StringEquals":{%q:%q}}}}`, key, value)
	return strings.TrimSuffix(policy, "}}") + condition
}

// longerThan returns a choice between a text that is too long and the longest allowed one.
func longerThan(n int) string { return strings.Repeat("x", n) + "<x|>" }

const (
	rTrusts       = "root UpdateAssumeRolePolicy RoleName=r PolicyDocument="
	annKeyIs      = "root UpdateAccessKey UserName=ann AccessKeyId=$annKey Status="
	expiringKey   = "root CreateAccessKey UserName=ann Expiration=2030-01-01T00:30:00Z"
	useSession    = "session GetCallerIdentity"
	teamTag       = " Tags.member.1.Key=Team Tags.member.1.Value="
	newVersionOfP = "root CreatePolicyVersion PolicyArn=$:policy/p PolicyDocument=$all"
	newProvider   = " CreateOpenIDConnectProvider Url=https://id.example ClientIDList.member.1=app"
)

func TestCredentialsEnd(t *testing.T) {
	checkRefusals(t, "InvalidClientTokenId", map[string][]string{
		"deleted role":     {"ann" + assumeR, "<root DeleteRole RoleName=r|>", useSession},
		"namesake of role": {"ann" + assumeR, "<root DeleteRole RoleName=r|>", "<" + createR + "|>", useSession},
		"revoked roles":    {"revoke roles", "wait <0s|1s>", "ann" + assumeR, useSession},
		"only roles":       {"ann <" + assumeR + "|GetSessionToken>", "revoke roles", useSession},
		"inactive key":     {annKeyIs + "<Inactive|Active>", "ann GetUser"},
		"disabled user":    {"disable user/<ann|bob>", "ann GetUser"},
		"expired key":      {expiringKey, "wait <30m|29m59s>", "key GetUser"},
		"chain of roles":   {rMayAll, "ann" + assumeR, "session" + assumeR, "disable user/<ann|bob>", useSession},
	})
	for _, begin := range []string{"ann" + assumeR, "ann AssumeRole", "ann GetSessionToken",
		"ann GetFederationToken Name=job"} {
		checkRefusals(t, "InvalidClientTokenId", map[string][]string{
			"session of inactive key":  {begin, annKeyIs + "<Inactive|Active>", useSession},
			"session of disabled user": {begin, "disable user/<ann|bob>", useSession},
			"key activated again": {
				begin, "wait 1s", annKeyIs + "<Inactive|Active>", annKeyIs + "Active", annMay + "$all", useSession},
			"user enabled again": {
				begin, "wait 1s", "disable user/ann", "enable user/ann", "<|" + begin + ">", useSession},
		})
		checkRefusals(t, "ExpiredToken", map[string][]string{
			"requested duration": {begin + " DurationSeconds=900", "wait <900s|899s>", useSession},
		})
	}
	checkRefusals(t, "ExpiredToken", map[string][]string{
		"default of role": {"ann" + assumeR, "wait <3600s|3599s>", useSession},
		"default of user": {"ann GetSessionToken", "wait <43200s|43199s>", useSession},
	})
}

func TestTokenBelongsToItsAccessKey(t *testing.T) {
	a := newAccount(t)
	a.must("ann GetSessionToken", useSession)
	a.senders["session"] = Request{AccessKey: "admin", Token: a.senders["session"].Token}
	a.expect(useSession, "InvalidClientTokenId")
}

func TestRightsAreDenied(t *testing.T) {
	const create = " CreateGroup GroupName=new"
	const someRights = "$aws:IAM<ReadOnly|Full>Access"
	const builtIn = " PolicyArn=<$aws:IAMFullAccess|$:policy/p>"
	somePolicy := allowOn("iam:<Get|Create>*", "*")
	trustAnn := strings.Replace(trustAccount, ":root", ":user/<bob|ann>", 1)
	checkRefusals(t, "AccessDenied", map[string][]string{
		"edit built-in":       {"root CreatePolicyVersion PolicyDocument=$all" + builtIn},
		"default of built-in": {"root SetDefaultPolicyVersion VersionId=v1" + builtIn},
		"tag built-in":        {"root TagPolicy" + builtIn + teamTag},
		"delete built-in":     {"root DeletePolicy" + builtIn},

		"no policy": {"<root DeleteUserPolicy UserName=ann PolicyName=own|>", "ann CreateAccessKey"},
		"boundary": {"root PutUserPermissionsBoundary UserName=ann PermissionsBoundary=" + someRights,
			"ann" + create},
		"disabled group": {"root AddUserToGroup GroupName=g UserName=<ann|bob>", "disable group/g", "ann" + create},
		"left the group": {annMay + allowOn("s3:*", "*"), "root AttachGroupPolicy GroupName=g PolicyArn=$:policy/p",
			"root AddUserToGroup GroupName=g UserName=ann",
			"root RemoveUserFromGroup GroupName=g UserName=<ann|bob>", "ann" + create},
		"policy of key": {"root CreateAccessKey UserName=ann Policy=" + somePolicy, "key" + create},
		"longer key":    {expiringKey, "key CreateAccessKey Expiration=2030-01-01T00:30:0<1|0>Z"},
		"lasting key":   {expiringKey, "key CreateAccessKey UserName=<ann|bob>"},
		"wider key":     {"root CreateAccessKey UserName=ann Policy=$all", "key CreateAccessKey <|Policy=$all>"},
		"revived key": {expiringKey, annKeyIs + "<Inactive|Active>",
			"key UpdateAccessKey AccessKeyId=$annKey Status=Active"},
		"key for root": {annMay + allowOn("iam:CreateAccessKey", "*"), "ann CreateAccessKey UserName=<admin|bob>"},

		"role without rights": {"<|" + rMayAll + ">", "ann" + assumeR, "session" + create},
		"session policy":      {rMayAll, "ann" + assumeR + " Policy=" + somePolicy, "session" + create},
		"managed limit": {rMayAll, "ann" + assumeR + " PolicyArns.member.1.arn=" + someRights,
			"session" + create},
		"user session in IAM": {"ann GetSessionToken", "<session|ann>" + create},
		"federated in IAM":    {"ann GetFederationToken Name=job Policy=$all", "<session|ann>" + create},
		"federated takes role": {"ann <GetFederationToken Name=job Policy=$all|GetSessionToken>",
			"session" + assumeR},
		"session renews itself": {"ann GetSessionToken", "<session|ann> GetSessionToken"},
		"limited takes role": {"ann AssumeRole Policy=<" + allowOn("s3:*", "arn:aws:s3:::*") + "|>",
			"session" + assumeR},
		"right to federate": {annMay + allowOn("<iam|sts>:*", "*"), "ann GetFederationToken Name=job"},
		"right to assume":   {annMay + allowOn("<iam|sts>:*", "*"), "ann" + assumeR},
		"untrusted":         {rTrusts + trustAnn, "ann" + assumeR},
		"namesake of trusted": {rTrusts + strings.Replace(trustAccount, ":root", ":user/bob", 1),
			"<root DeleteUser UserName=bob|>", "<root CreateUser UserName=bob|>", "root CreateAccessKey UserName=bob",
			"key" + assumeR},
		"path of role": {"ann" + assumeR + " RoleArn=$:role/<x/|>r"},
		"external id": {rTrusts + onlyIf(trustAccount, "sts:ExternalId", "aa"),
			"ann" + assumeR + " ExternalId=<bb|aa>"},
		"session tags": {rTrusts + strings.Replace(trustAccount, "sts:*", "sts:<AssumeRole|*>", 1),
			"ann" + assumeR + teamTag},

		"new name":      {annMay + allowOn("*", "$:user/b*"), "ann UpdateUser UserName=bob NewUserName=<k|b>en"},
		"unused path":   {annMay + allowOn("*", "$:user/x/*"), "ann <GetUser|CreateUser> UserName=new Path=/x/"},
		"about a group": {annMay + allowOn("*", "$:<user|group>/*"), "ann AddUserToGroup UserName=ann GroupName=g"},
		"owner of key":  {annMay + allowOn("*", "$:user/<bob|ann>"), "ann GetAccessKeyLastUsed AccessKeyId=$annKey"},
		"unused policy": {annMay + allowIf("iam:PolicyARN", "$:policy/p"),
			"ann <DeleteUser|AttachUserPolicy> UserName=bob PolicyArn=$:policy/p"},
		"unused tag": {annMay + allowIf("aws:RequestTag/team", "a"),
			"ann <Delete|Tag>User UserName=bob" + teamTag + "a"},
		"unused id": {annMay + allowIf("sts:ExternalId", "aa"), "ann <ListUsers|" + assumeR + "> ExternalId=aa"},
		"tag of caller": {annMay + allowIf("aws:PrincipalTag/team", "a"),
			"root TagUser UserName=ann" + teamTag + "<b|a>", "ann" + create},
		"spelling of tag": {annMay + allowIf("aws:TagKeys", "team"), "root TagUser UserName=<bob|ann>" + teamTag,
			"ann UntagUser UserName=bob TagKeys.member.1=team"},
	})
	for kind, name := range map[string]string{"User": " UserName=bob", "Role": " RoleName=r"} {
		bounded := annMay + allowIf("iam:PermissionsBoundary", "$aws:IAMFullAccess")
		bound := " Put" + kind + "PermissionsBoundary" + name + " PermissionsBoundary=" + someRights
		checkRefusals(t, "AccessDenied", map[string][]string{
			"new boundary of " + kind: {bounded, "ann" + bound},
			"present boundary of " + kind: {bounded, "root" + bound,
				"ann Attach" + kind + "Policy PolicyArn=$:policy/p PermissionsBoundary=$aws:IAMFullAccess" + name},
			"tag of " + kind: {annMay + allowIf("aws:ResourceTag/team", "a"),
				"root Tag" + kind + name + teamTag + "<b|a>", "ann Delete" + kind + name},
		})
	}
	// As in AWS's Service Authorization Reference, these actions on a role have the key too.
	for _, action := range []string{"GetRole", "DeleteRole", "UpdateRole", "UpdateRoleDescription",
		"UpdateAssumeRolePolicy"} {
		checkRefusals(t, "AccessDenied", map[string][]string{"boundary in " + action: {
			annMay + allowIf("iam:PermissionsBoundary", "$aws:IAMFullAccess"),
			"root PutRolePermissionsBoundary RoleName=r PermissionsBoundary=" + someRights,
			"ann " + action + " RoleName=r Description=new PolicyDocument=$trust",
		}})
	}
}

func TestEveryOperationNeedsARight(t *testing.T) {
	a := newAccount(t)
	a.must("root CreateAccessKey UserName=bob")
	for _, name := range Operations() {
		if name != "AssumeRoleWithWebIdentity" {
			a.expect("anonymous "+name, "MissingAuthenticationToken")
		}
		if IsIAMOperation(name) {
			a.expect("key "+name, "AccessDenied")
		}
	}
}

func TestWaitingChangeNeedsPresentRights(t *testing.T) {
	for meanwhile, want := range map[string]string{
		"disable user/bob": "", "disable user/ann": "AccessDenied", annKeyIs + "Inactive": "AccessDenied",
		"ann DeleteAccessKey AccessKeyId=$annKey": "AccessDenied", annMay + allowOn("s3:*", "*"): "AccessDenied",
	} {
		for _, request := range []string{"CreateGroup GroupName=new", "DeleteUser UserName=owner"} {
			a := newAccount(t)
			r, err := a.authenticate("ann")
			if err != nil {
				t.Fatal(err)
			}
			a.must(meanwhile)
			if got := a.send(r, request); got != want {
				t.Errorf("%s after %s: error %q, want %q", request, meanwhile, got, want)
			}
		}
	}
}

func TestLimitsAndConflicts(t *testing.T) {
	checkRefusals(t, "ValidationError", map[string][]string{
		"shortest session":  {"ann" + assumeR + " DurationSeconds=<899|900>"},
		"session of role":   {"ann" + assumeR + " DurationSeconds=<7201|7200>"},
		"chained session":   {rMayAll, "ann" + assumeR, "session" + assumeR + " DurationSeconds=<3601|3600>"},
		"session of user":   {"ann GetSessionToken DurationSeconds=<129601|129600>"},
		"federated session": {"ann GetFederationToken Name=job DurationSeconds=<129601|129600>"},
		"MinIO's session":   {"ann AssumeRole DurationSeconds=<604801|604800>"},
		"highest maximum":   {"root UpdateRole RoleName=r MaxSessionDuration=<43201|43200>"},
		"lowest maximum":    {"root UpdateRole RoleName=r MaxSessionDuration=<3599|3600>"},
		"session name":      {"ann" + assumeR + "</|->x"},
		"federated name":    {"ann GetFederationToken Name=a</|->x"},
		"long federated":    {"ann GetFederationToken Name=" + longerThan(32)},
		"status":            {annKeyIs + "<inactive|Inactive>"},
		"key of disabled":   {"disable user/ann", annKeyIs + "<Active|Inactive>"},
		"past expiry":       {"ann CreateAccessKey Expiration=2030-01-01T00:00:0<0|1>Z"},
		"policy of key":     {"ann CreateAccessKey Policy=<{|$all>"},
		"name of key":       {"ann CreateAccessKey Name=" + longerThan(256)},
		"path":              {"root CreateUser UserName=new Path=/a<|/>"},
	})
	checkRefusals(t, "MalformedPolicyDocument", map[string][]string{
		"of session": {"ann" + assumeR + " Policy=<{|$all>"},
		"of trust":   {rTrusts + "<$all|$trust>"},
	})
	checkRefusals(t, "InvalidInput", map[string][]string{
		"to root's name":   {"root UpdateUser UserName=bob NewUserName=<admin|new>"},
		"from root's name": {"root UpdateUser UserName=<admin|bob> NewUserName=new"},
		"owner of buckets": {"root UpdateUser UserName=<owner|bob> NewUserName=new"},
		"same tag twice":   {"ann" + assumeR + teamTag + " Tags.member.2.Key=<team|other>"},
		"provider's URL":   {"root" + newProvider + " Url=<ftp|https>://id.example"},
	})
	checkRefusals(t, "EntityAlreadyExists", map[string][]string{
		"root":             {"root CreateUser UserName=<admin|new>"},
		"user in om":       {"root CreateUser UserName=<owner|new>"},
		"access key":       {"root CreateUser UserName=<$annKey|new>"},
		"renamed to user":  {"root UpdateUser UserName=bob NewUserName=<ANN|BOB>"},
		"renamed to owner": {"root UpdateUser UserName=bob NewUserName=<owner|new>"},
		"renamed to key":   {"root UpdateUser UserName=bob NewUserName=<$annKey|new>"},
		"role":             {createR + " RoleName=<R|g>"},
		"policy":           {"root CreatePolicy PolicyDocument=$all PolicyName=<P|q>"},
		"provider":         {"<root" + newProvider + "|>", "root" + newProvider},
	})
	checkRefusals(t, "NoSuchEntity", map[string][]string{
		"another's key":  {"root DeleteAccessKey AccessKeyId=$annKey UserName=<bob|ann>"},
		"attach":         {"root AttachUserPolicy UserName=bob PolicyArn=$:policy/<x/|>p"},
		"detach":         {rMayAll, "root DetachRolePolicy RoleName=r PolicyArn=$:policy/<q|p>"},
		"boundary":       {"root PutUserPermissionsBoundary UserName=bob PermissionsBoundary=$:policy/<q|p>"},
		"first boundary": {"root CreateUser UserName=new PermissionsBoundary=$:policy/<q|p>"},
		"session policy": {"ann" + assumeR + " PolicyArns.member.1.arn=$:policy/<q|p>"},
		"version":        {"root SetDefaultPolicyVersion PolicyArn=$:policy/p VersionId=<v2|v1>"},
	})
	const deleteBob = "root DeleteUser UserName=bob"
	const deleteP = "root DeletePolicy PolicyArn=$:policy/p"
	checkRefusals(t, "DeleteConflict", map[string][]string{
		"has a key":       {"root CreateAccessKey UserName=<bob|ann>", deleteBob},
		"has inline":      {annMay + "$all UserName=<bob|ann>", deleteBob},
		"has attached":    {"<" + rMayAll + "|>", "root DeleteRole RoleName=r"},
		"is a member":     {"root AddUserToGroup GroupName=g UserName=<bob|ann>", deleteBob},
		"has members":     {"<root AddUserToGroup GroupName=g UserName=bob|>", "root DeleteGroup GroupName=g"},
		"is attached":     {"<" + rMayAll + "|>", deleteP},
		"is a boundary":   {"root CreateUser UserName=new <PermissionsBoundary=$:policy/p|>", deleteP},
		"has versions":    {"<" + newVersionOfP + "|>", deleteP},
		"default version": {newVersionOfP, "root DeletePolicyVersion PolicyArn=$:policy/p VersionId=<v1|v2>"},
	})
	large := allowOn("s3:*", "arn:aws:s3:::b/"+strings.Repeat("x", 1100))
	checkRefusals(t, "LimitExceeded", map[string][]string{
		"third key":       {"ann CreateAccessKey", "ann CreateAccessKey <|Name=ci>"},
		"sixth version":   {"<" + newVersionOfP + "|>", newVersionOfP, newVersionOfP, newVersionOfP, newVersionOfP},
		"inline policies": {annMay + large, annMay + large + " PolicyName=<second|own>"},
	})
}

func TestIdentityTokensAreRefused(t *testing.T) {
	const issuer = "https://id.example"
	const bad = "InvalidIdentityToken"
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	a := newAccount(t)
	a.service.oidc = verifierWith(func(w http.ResponseWriter, _ *http.Request) { // both the configuration and the keys
		_, _ = fmt.Fprintf(w, `{"issuer":%q,"jwks_uri":%[1]q,"id_token_signing_alg_values_supported":["EdDSA"],`+
			`"keys":[{"kty":"OKP","crv":"Ed25519","x":%q}]}`,
			issuer, base64.RawURLEncoding.EncodeToString(key[ed25519.SeedSize:]))
	})
	a.service.oidc.now = a.service.now
	trust := `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"sts:AssumeRoleWithWebIdentity",` +
		`"Principal":{"Federated":"$:oidc-provider/id.example"}}}`
	a.must("root"+newProvider, rTrusts+onlyIf(trust, "id.example:sub", "eve"))
	now := a.now.Unix()
	signIn := func(changed jwt.MapClaims) string {
		claims := jwt.MapClaims{"iss": issuer, "aud": "app", "sub": "eve", "iat": now, "exp": now + 60}
		maps.Copy(claims, changed)
		signed, err := jwt.NewWithClaims(jwt.SigningMethodEdDSA, claims).SignedString(key)
		if err != nil {
			t.Fatal(err)
		}
		return "anonymous AssumeRoleWithWebIdentity RoleArn=$:role/r RoleSessionName=job WebIdentityToken=" + signed
	}
	for _, row := range []struct {
		claim            string
		refused, allowed any
		code             string
	}{
		{"iss", issuer + "/other", issuer, bad},
		{"iss", "", issuer, bad},
		{"aud", "other", []string{"other", "app"}, bad},
		{"exp", now - 301, now - 299, "ExpiredTokenException"},
		{"nbf", now + 301, now + 299, bad},
		{"iat", now + 301, now + 299, bad},
		{"sub", "Eve", "eve", "AccessDenied"},
	} {
		a.expect(signIn(jwt.MapClaims{row.claim: row.refused}), row.code)
		a.must(signIn(jwt.MapClaims{row.claim: row.allowed}), useSession)
	}
	a.expect(signIn(jwt.MapClaims{"SUB": "eve"}), bad)
	a.expect(signIn(jwt.MapClaims{tagsClaim + "/principal_tags/team": "a"}), "AccessDenied")

	// Without RoleArn, the choice of the role must be clear.
	a.must(signIn(nil)+" RoleArn=", "root CreateRole RoleName=second AssumeRolePolicyDocument="+trust)
	a.expect(signIn(nil)+" RoleArn=", "ValidationError")

	key = ed25519.NewKeyFromSeed([]byte(strings.Repeat("x", ed25519.SeedSize)))
	forged := signIn(nil)
	key = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	a.expect(forged, bad)
}
