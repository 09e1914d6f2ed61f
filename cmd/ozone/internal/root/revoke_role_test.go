package root

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func TestRevokeOfAStolenRoleSession(t *testing.T) {
	testenv.Medium(t)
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
			a.runPrinted(w.ozone("admin revoke role/ci -y"+since, "", 255, "stolen grants READ", "--locked-out"))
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

// assume returns a session of a role.
func (a *attack) assume(s signer, role string) signer {
	return credentialsIn(a.need(a.query(s, "sts", "AssumeRole", "RoleArn", role, "RoleSessionName", "build")))
}

func TestRevokeOfARoleSparesTheLocksOfTheKeyThatBeganItsSession(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "consoleAdmin")
	app, w := a.loot[0], a.operator()
	w.enableLocks("alice")
	session, since := a.assume(app, accountARN+"role/job"), sinceNow()
	for key, s := range map[string]signer{"stolen": session, "honest": app} {
		a.need(a.send(s, "PUT /photos/"+key, "x", "X-Amz-Object-Lock-Legal-Hold", "ON"))
	}
	a.runPrinted(w.ozone("admin revoke role/job -y --locked-out"+since, "", 255))
	w.wantLocks("stolen", 0, false)
	w.wantLocks("honest", 0, true)
}

func TestRevokeOfARoleFollowsTheRolesThatItHasCreated(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "consoleAdmin")
	everything := allow(`"Action":"*","Resource":"*"`)
	a.need(a.query(a.root, "iam", "PutRolePolicy", "RoleName", "job", "PolicyName", "p", "PolicyDocument", everything))
	session, since := a.assume(a.loot[0], accountARN+"role/job"), sinceNow()
	a.need(a.query(session, "iam", "CreateRole", "RoleName", "door",
		"AssumeRolePolicyDocument", allow(`"Principal":{"AWS":"*"},"Action":"sts:AssumeRole"`)))
	a.need(a.query(session, "iam", "PutRolePolicy", "RoleName", "door", "PolicyName", "p", "PolicyDocument", everything))
	a.need(a.query(a.assume(session, accountARN+"role/door"), "iam", "CreateUser", "UserName", "mole"))
	a.operator().ozone("admin revoke role/job -y --locked-out"+since, "", 255, "role door: disable", "user mole: disable")
}

func TestRevokedRoleAdmitsNobodyUntilItsTrustPolicyIsSet(t *testing.T) {
	t.Parallel()
	a := newAttack(t, 1, "root")
	since := sinceNow()
	role := a.createRoleForAll("door", "/")
	a.need(a.assumeFromTheWeb("door"))
	a.assume(a.guest, role)
	a.operator().ozone("admin revoke admin -y"+since, "", 255, "role door: disable")
	_, fromTheWeb := a.assumeFromTheWeb("door")
	_, byAUser := a.query(a.guest, "sts", "AssumeRole", "RoleArn", role, "RoleSessionName", "build")
	a.need("the role can still be assumed", !fromTheWeb && !byAUser)
	a.need(a.query(a.root, "iam", "UpdateAssumeRolePolicy", "RoleName", "door",
		"PolicyDocument", allow(`"Principal":{"AWS":"*"},"Action":"sts:AssumeRole"`)))
	a.need(a.send(a.assume(a.guest, role), "GET /photos", ""))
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

// The history has the changes of a web identity under its own name, whichever role it has assumed.
func TestRevokeOfARoleSuspectsWebIdentitiesOnlyIfTheyCanAssumeIt(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	for name, trust := range map[string]string{
		"directly":             `"Action":"sts:AssumeRoleWithWebIdentity","Principal":{"AWS":"*"}`,
		"through another role": `"Action":"sts:*","Principal":{"AWS":"` + accountARN + `role/web"}`,
		"never":                `"Action":"sts:*","Principal":{"AWS":"` + accountARN + `user/Federated"}`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newAttack(t, 1, "consoleAdmin")
			a.createRoleForAll("web", "/")
			a.need(a.query(a.root, "iam", "CreateUser", "UserName", "Federated"))
			a.need(a.query(a.root, "iam", "CreateRole", "RoleName", "ci", "AssumeRolePolicyDocument", allow(trust)))
			a.need(a.query(a.root, "iam", "PutRolePolicy", "RoleName", "ci", "PolicyName", "p",
				"PolicyDocument", allow(`"Action":"s3:*","Resource":"*"`)))
			session, code, want := credentialsIn(a.need(a.assumeFromTheWeb("web"))), 255, "public grants READ"
			switch name {
			case "directly":
				session = credentialsIn(a.need(a.assumeFromTheWeb("ci")))
			case "through another role":
				session = a.assume(session, accountARN+"role/ci")
			default:
				code, want = 0, "end the sessions"
			}
			since := sinceNow()
			a.need(a.send(session, "PUT /photos/public", "x", "X-Amz-Acl", "public-read"))
			a.operator().ozone("admin revoke role/ci -y --locked-out"+since, "", code, want)
		})
	}
}
