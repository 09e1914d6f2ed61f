package root

import (
	"strings"
	"testing"
)

func TestRevokeOfAStolenRoleSession(t *testing.T) {
	t.Parallel()
	for _, action := range []string{"AssumeRole", "AssumeRoleWithWebIdentity"} {
		t.Run(action, func(t *testing.T) {
			t.Parallel()
			a := newAttack(t, 1, "consoleAdmin")
			role := a.createRoleForAll("ci", "/teams/")
			session := credentialsIn(a.need(a.query(a.loot[0], "sts", action, "RoleArn", role,
				"RoleSessionName", "build", "WebIdentityToken", a.provider.Token("k1", nil))))
			w, since := a.operator(), sinceNow()
			a.need(a.send(session, "PUT /photos/stolen", "x", "X-Amz-Acl", "public-read"))
			a.need(a.send(a.loot[0], "PUT /photos/honest", "x", "X-Amz-Acl", "public-read"))

			w.ozone("admin revoke --locked-out "+session.AccessKey+since, "", 255, "role/NAME")
			w.ozone("admin revoke role/ci -y"+since, "", 255, "such as stolen", "--locked-out")
			if _, works := a.send(session, "GET /photos", ""); works {
				t.Error("the session goes on")
			}
			for _, key := range []string{"stolen", "honest"} {
				if _, public := a.send(signer{}, "GET /photos/"+key, ""); public != (key == "honest") {
					t.Errorf("%s is public: %v", key, public)
				}
			}
			w.ozone("admin revoke role/teams/ci -y --locked-out"+since, "", 0, "end the sessions")
		})
	}
}

// createRoleForAll creates a role with all rights in S3 for all users and web identities, and returns its ARN.
func (a *attack) createRoleForAll(name, path string) string {
	a.need(a.query(a.root, "iam", "CreateOpenIDConnectProvider", "Url", a.provider.URL, "ClientIDList.member.1", "store"))
	provider := accountARN + "oidc-provider/" + strings.TrimPrefix(a.provider.URL, "http://")
	a.need(a.query(a.root, "iam", "CreateRole", "RoleName", name, "Path", path, "AssumeRolePolicyDocument",
		allow(`"Action":"sts:*","Principal":{"AWS":"*","Federated":"`+provider+`"}`)))
	a.need(a.query(a.root, "iam", "PutRolePolicy", "RoleName", name, "PolicyName", "p",
		"PolicyDocument", allow(`"Action":"s3:*","Resource":"*"`)))
	return accountARN + "role" + path + name
}
