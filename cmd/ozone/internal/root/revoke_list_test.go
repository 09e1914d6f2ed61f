package root

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func deny(elements string) string { return strings.Replace(allow(elements), "Allow", "Deny", 1) }

func TestRevokeRemovesADenialBeforeTheCommandsThatItBlocks(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "readwrite")
	thief, since := a.loot[0], sinceNow()
	a.need(a.send(thief, "PUT /photos?tagging", publicTag))
	a.need(a.send(thief, "PUT /photos?acl", "", "X-Amz-Acl", "public-read"))
	a.need(a.send(thief, "PUT /photos?policy",
		deny(`"Principal":"*","Action":"s3:*","Resource":["arn:aws:s3:::photos","arn:aws:s3:::photos/*"]`)))
	a.closeAll("admin revoke app -y" + since)
	a.need(a.send(a.root, "GET /photos/a", ""))
}

func TestRevokeRestoresTheDenialsOfDeletedGroupsAndPolicies(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "AdministratorAccess")
	iam := func(s signer, action string, parameters ...string) { a.need(a.query(s, "iam", action, parameters...)) }
	denial := func(key string) string { return deny(`"Action":"s3:*","Resource":"arn:aws:s3:::photos/` + key + `"`) }
	const managed = accountARN + "policy/managed"
	iam(a.root, "AttachUserPolicy", "UserName", "guest", "PolicyArn", "arn:aws:iam::aws:policy/readwrite")
	iam(a.root, "PutGroupPolicy", "GroupName", "staff", "PolicyName", "p", "PolicyDocument", denial("a"))
	iam(a.root, "CreatePolicy", "PolicyName", "managed", "PolicyDocument", denial("b"))
	iam(a.root, "AttachGroupPolicy", "GroupName", "staff", "PolicyArn", managed)
	iam(a.root, "AddUserToGroup", "GroupName", "staff", "UserName", "guest")

	thief, since := a.loot[0], sinceNow()
	iam(thief, "DeleteGroupPolicy", "GroupName", "staff", "PolicyName", "p")
	iam(thief, "RemoveUserFromGroup", "GroupName", "staff", "UserName", "guest")
	iam(thief, "DetachGroupPolicy", "GroupName", "staff", "PolicyArn", managed)
	iam(thief, "DeletePolicy", "PolicyArn", managed)
	iam(thief, "DeleteGroup", "GroupName", "staff")
	a.closeAll("admin revoke app -y"+since, "user guest: removed group staff")
	for _, key := range []string{"a", "b", "c"} {
		if _, reads := a.send(a.guest, "GET /photos/"+key, ""); reads != (key == "c") {
			t.Errorf("%s can be read: %v", key, reads)
		}
	}
}

func TestRevokeListsAllTags(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "readwrite")
	a.need(a.send(a.root, "PUT /letters", ""))
	w, revoke := a.operator(), "admin revoke app -y"+sinceNow()
	for i := range 30 {
		a.need(a.send(a.loot[0], fmt.Sprint("PUT /letters/", i), "x", "X-Amz-Tagging", "a=b"))
	}
	w.ozone(revoke, "", 255, "bucket letters: changed tags of 30 versions")
	out := w.ozone(revoke+" --verbose", "", 255)
	a.need(out, strings.Count(out, "put-object-tagging") == 30)
}

func TestRevokePrintsNoValueThatTheAWSCLIExpands(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "AdministratorAccess")
	a.createRoleForAll("ci", "/")
	provider := accountARN + "oidc-provider/" + strings.TrimPrefix(a.provider.URL, "http://")
	thief, since := a.loot[0], sinceNow()
	for _, key := range []string{"file%3A///etc/hostname", "fileb%3A///etc/hostname", "http%3A//127.0.0.1%3A1/"} {
		a.need(a.send(thief, "PUT /photos/"+key, "x", "X-Amz-Acl", "public-read"))
	}
	a.need(a.query(thief, "iam", "AddClientIDToOpenIDConnectProvider", "OpenIDConnectProviderArn", provider,
		"ClientID", "https://127.0.0.1:1/"))
	a.closeAll("admin revoke app -y"+since, "file:///etc/hostname grants", "new client id")
	a.need(fmt.Sprint(a.leaks()), len(a.leaks()) == 0)
}

func TestRepeatedRevokeIgnoresThePrintedRepairs(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "AdministratorAccess")
	a.need(a.mc(a.root, "admin user svcacct add store bob --access-key lim --secret-key limited-secret"))
	thief, since := a.loot[0], sinceNow()
	a.need(a.mc(thief, "admin user svcacct edit store lim --expiry "+time.Now().AddDate(0, 1, 0).Format(time.DateOnly)))
	a.need(a.query(thief, "iam", "UpdateAssumeRolePolicy", "RoleName", "job",
		"PolicyDocument", allow(`"Principal":{"AWS":"*"},"Action":"sts:*"`)))
	out := a.closeAll("admin revoke app -y"+since, "changed active access key lim", "end the sessions")
	a.need(out, !strings.Contains(out, "role"))
}

func TestRevokedSessionsStayEnded(t *testing.T) {
	t.Parallel()
	a := newAttack(t, 1, "readwrite")
	user, key := signer{AccessKey: "ann", Secret: a.store.Secret(t, "ann")}, a.loot[0]
	for kind, s := range map[string]signer{"user": user, "user svcacct": key} {
		begin := func() signer { return credentialsIn(a.need(a.query(s, "sts", "GetSessionToken"))) }
		sessions := []signer{begin(), a.assume(s, accountARN+"role/job")}
		a.operator().ozone("admin revoke -y "+s.AccessKey+sinceNow(), "", 0)
		a.need(a.mc(a.root, "admin "+kind+" enable store "+s.AccessKey))
		a.need(a.query(begin(), "sts", "GetCallerIdentity"))
		for _, session := range sessions {
			body, works := a.query(session, "sts", "GetCallerIdentity")
			a.need(body, !works)
		}
	}
}

func TestRevokeListsAPolicyThatDiffersInAnyByte(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "readwrite")
	policy := allow(`"Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::photos/*"`)
	a.need(a.send(a.root, "PUT /photos?policy", policy))
	revoke := "admin revoke app --dry-run" + sinceNow()
	for _, version := range []string{`17-MinIO"`, `17" `} {
		a.need(a.send(a.loot[0], "PUT /photos?policy", strings.Replace(policy, `17"`, version, 1)))
		out := a.operator().ozone(revoke, "", 0, "photos: changed policy")
		a.need(out, !strings.Contains(out, "somebody else"))
		a.need(a.send(a.root, "DELETE /photos?policy", ""))
		a.runPrinted(a.operator().ozone(revoke, "", 0, "somebody else has changed it since"))
		restored := a.need(a.send(a.root, "GET /photos?policy", ""))
		a.need(restored, restored == policy)
		out = a.operator().ozone(revoke, "", 0)
		a.need(out, !strings.Contains(out, "changed policy"))
	}
}

func TestRevokeNamesThePublicBucketsInWhichTheKeyHasWritten(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "readwrite")
	for _, bucket := range []string{"appended", "uncovered", "reduced", "untouched"} {
		a.need(a.send(a.root, "PUT /"+bucket, ""))
		a.need(a.send(a.root, "PUT /"+bucket+"/a", "x", "X-Amz-Acl", "public-read"))
	}
	a.need(a.send(a.root, "PUT /private", ""))
	a.need(a.send(a.root, "PUT /reduced/b", "x"))
	a.need(a.mc(a.root, "version enable store/uncovered"))
	a.need(a.send(a.root, "DELETE /uncovered/a", ""))
	ids := elements(a.need(a.send(a.root, "GET /uncovered?versions", "")), "VersionId")
	marker := strings.Replace(strings.Join(ids, ""), "null", "", 1)
	thief := a.loot[0]
	since := sinceNow()
	a.need(a.send(thief, "PUT /appended/a", "y", "X-Amz-Write-Offset-Bytes", "1"))
	a.need(a.send(thief, "DELETE /uncovered/a?versionId="+marker, ""))
	a.need(a.send(thief, "DELETE /reduced/b", ""))
	a.need(a.send(thief, "PUT /private/a", "x"))
	out := a.operator().ozone("admin revoke app --dry-run"+since, "", 0, "appended:", "uncovered:", "reduced:")
	a.need(out, strings.Count(out, "may let anyone read") == 3)
}

func TestRestoredTrustPolicyAdmitsNoNamesake(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "AdministratorAccess")
	trustGuest := func(s signer) {
		a.need(a.query(s, "iam", "UpdateAssumeRolePolicy", "RoleName", "job", "PolicyDocument",
			allow(`"Action":"sts:AssumeRole","Principal":{"AWS":"`+accountARN+`user/guest"}`)))
	}
	trustGuest(a.root)
	namesake := credentialsIn(a.need(a.query(a.root, "iam", "CreateAccessKey", "UserName", "bob")))
	since := sinceNow()
	a.need(a.query(a.loot[0], "iam", "UpdateUser", "UserName", "guest", "NewUserName", "former"))
	a.need(a.query(a.loot[0], "iam", "UpdateUser", "UserName", "bob", "NewUserName", "guest"))
	trustGuest(a.loot[0]) // the same text now means another user

	a.closeAll("admin revoke app -y"+since, "role job: disable", "role job: changed trust policy")
	a.assume(a.guest, accountARN+"role/job")
	answer, isTrusted := a.query(namesake, "sts", "AssumeRole", "RoleArn", accountARN+"role/job", "RoleSessionName", "build")
	a.need(answer, !isTrusted)
}

func TestRevokeRestoresSwappedNames(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "AdministratorAccess")
	since := sinceNow()
	a.need(a.query(a.loot[0], "iam", "UpdateUser", "UserName", "guest", "NewUserName", "aside"))
	a.need(a.query(a.loot[0], "iam", "UpdateUser", "UserName", "bob", "NewUserName", "guest"))
	a.need(a.query(a.loot[0], "iam", "UpdateUser", "UserName", "aside", "NewUserName", "bob"))

	a.closeAll("admin revoke app -y"+since, "user bob: changed name", "user guest: changed name")
	keys := a.need(a.query(a.root, "iam", "ListAccessKeys", "UserName", "guest"))
	a.wantElements(keys, "AccessKeyId", a.guest.AccessKey)
}

func TestRevokeBringsBackUsersRolesAndProviders(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "AdministratorAccess")
	iam := func(s signer, action string, parameters ...string) string {
		return a.need(a.query(s, "iam", action, parameters...))
	}
	a.createRoleForAll("staff", "/")
	provider := []string{"OpenIDConnectProviderArn", accountARN + "oidc-provider/" + strings.TrimPrefix(a.provider.URL, "http://")}
	thumbprint := strings.Repeat("a", 40)
	iam(a.root, "TagOpenIDConnectProvider", append(provider, "Tags.member.1.Key", "console", "Tags.member.1.Value", "Company")...)
	iam(a.root, "UpdateOpenIDConnectProviderThumbprint", append(provider, "ThumbprintList.member.1", thumbprint)...)
	iam(a.root, "AddUserToGroup", "GroupName", "staff", "UserName", "bob")

	thief := a.loot[0]
	revoke := "admin revoke app -y" + sinceNow()
	iam(thief, "RemoveUserFromGroup", "GroupName", "staff", "UserName", "bob")
	iam(thief, "DeleteUser", "UserName", "bob")
	iam(thief, "UpdateGroup", "GroupName", "staff", "NewGroupName", "other")
	iam(thief, "UpdateUser", "UserName", "guest", "NewPath", "/admins/")
	iam(thief, "DeleteRolePolicy", "RoleName", "staff", "PolicyName", "p")
	iam(thief, "DeleteRole", "RoleName", "staff")
	iam(thief, "DeleteOpenIDConnectProvider", provider...)
	iam(thief, "CreateOpenIDConnectProvider", "Url", a.provider.URL, "ClientIDList.member.1", "thief")
	a.runPrinted(a.operator().ozone(revoke, "", 255, "user bob: deleted", "role staff: deleted", "guest: changed path"))
	a.closeAll(revoke, "create-open-id-connect-provider")

	a.wantElements(iam(a.root, "GetGroup", "GroupName", "staff"), "UserName", "bob")
	a.wantElements(iam(a.root, "GetUser", "UserName", "guest"), "Path", "/")
	restored := iam(a.root, "GetOpenIDConnectProvider", provider...)
	a.wantElements(restored, "Value", "Company")
	a.need(restored, strings.Contains(restored, thumbprint) && !strings.Contains(restored, "thief"))
	a.wantAccess("dave", credentialsIn(a.need(a.signInAs("1", "dave@example.com"))), true)
}
