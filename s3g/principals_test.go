package s3g_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// accountARN is the ARN of the account.
const accountARN = "arn:aws:iam::" + identity.AccountID + ":root"

// user creates a user of IAM with a policy that allows these actions.
func (w *world) user(t *testing.T, admin conformance.Signer, name, actions string) conformance.Signer {
	t.Helper()
	w.done(t, admin, "CreateUser", "UserName", name)
	w.done(t, admin, "PutUserPolicy", "UserName", name, "PolicyName", "p", "PolicyDocument", iamPolicy("Allow", actions))
	return w.credentials(t, admin, "iam", "CreateAccessKey", "UserName", name)
}

// done sends a request to IAM that must succeed.
func (w *world) done(t *testing.T, s conformance.Signer, form ...string) {
	t.Helper()
	if status, _, body := w.query(t, s, "iam", form...); status != 200 {
		t.Fatalf("%v: %d %s", form, status, body)
	}
}

// reads checks whether the caller may read alice's object.
func (w *world) reads(t *testing.T, name string, s conformance.Signer, want bool) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), "GET", w.url+"/alices/key", nil)
	if err != nil {
		t.Fatal(err)
	}
	s.Header(r, "UNSIGNED-PAYLOAD")
	if status, _, body := w.send(t, r); (status == 200) != want {
		t.Errorf("%s: %d %s", name, status, body)
	}
}

func (w *world) share(t *testing.T, effect, principal string) {
	t.Helper()
	w.must(t, "PUT", "/alices?policy", `{"Version":"2012-10-17","Statement":[{"Effect":"`+effect+`",`+principal+`,"Action":"s3:GetObject","Resource":"arn:aws:s3:::alices/*"}]}`)
}

// No user can get the rights of the account or of another user by the choice of its name.
func TestNamesOfOtherPrincipals(t *testing.T) {
	w := newWorld(t)
	admin := w.administrator(t)
	for _, name := range []string{identity.AccountID, identity.CanonicalID("alice")} {
		status, code, body := w.query(t, admin, "iam", "CreateUser", "UserName", name)
		if status != 400 {
			t.Errorf("a user with the name %s: status = %v, want 400: %s", name, status, body)
		}
		if code != "ValidationError" {
			t.Errorf("a user with the name %s: code = %q, want ValidationError", name, code)
		}
		if _, err := standalone.ClientOf(w.cluster).NewSecret(t.Context(), name); err == nil {
			t.Errorf("ozone s3 getsecret creates a user with the name %s", name)
		}
	}
}

// The policy of a session or of an access key limits it also where a bucket policy or a trust policy names the user.
func TestLimitsOfNamedUsers(t *testing.T) {
	w := newWorld(t)
	admin := w.administrator(t)
	ann := w.user(t, admin, "ann", "s3:ListAllMyBuckets")
	session := w.credentials(t, ann, "sts", "AssumeRole", "Policy", iamPolicy("Allow", "s3:ListAllMyBuckets"))
	key := w.credentials(t, admin, "iam", "CreateAccessKey", "UserName", "ann")
	dir := iam.NewDirectory(standalone.ClientOf(w.cluster), time.Now)
	if err := dir.Change(t.Context(), iam.User, "ann", func(_ *iam.Tx, i *iam.Identity) error {
		i.AccessKeyDetails[key.AccessKey] = iam.AccessKeyDetails{Policy: iamPolicy("Allow", "s3:ListAllMyBuckets")}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	const arn = "arn:aws:iam::" + identity.AccountID + ":user/ann"
	w.done(t, admin, "CreateRole", "RoleName", "power", "AssumeRolePolicyDocument",
		`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"`+arn+`"},"Action":"sts:AssumeRole"}}`)
	for _, principal := range []string{`"Principal":{"AWS":"` + arn + `"}`, `"Principal":"*","Condition":{"StringEquals":{"aws:PrincipalAccount":"` + identity.AccountID + `"}}`} {
		w.share(t, "Allow", principal)
		w.reads(t, "the user, "+principal, ann, true)
		w.reads(t, "a session with a policy, "+principal, session, false)
		w.reads(t, "an access key with a policy, "+principal, key, false)
	}
	for name, s := range map[string]conformance.Signer{"": ann, "a session with a policy": session, "an access key with a policy": key} {
		status, code, body := w.query(t, s, "sts", "AssumeRole", "RoleArn", "arn:aws:iam::"+identity.AccountID+":role/power", "RoleSessionName", "test")
		if (status == 200) != (name == "") {
			t.Errorf("%s assumes a role that trusts the user: %d %s %s", name, status, code, body)
		}
	}
}

// As in AWS's example, "everybody but one user" includes the other users of the account.
func TestNotPrincipal(t *testing.T) {
	w := newWorld(t)
	admin := w.administrator(t)
	ann, ben := w.user(t, admin, "ann", "s3:*"), w.user(t, admin, "ben", "s3:*")
	w.share(t, "Deny", `"NotPrincipal":{"AWS":["arn:aws:iam::`+identity.AccountID+`:user/ann","`+accountARN+`"]}`)
	w.reads(t, "the exception", ann, true)
	w.reads(t, "another user", ben, false)
}

// A Deny for entities with a tag protects users, roles and policies.
func TestTagsOfEntities(t *testing.T) {
	w := newWorld(t)
	admin := w.administrator(t)
	helper := w.user(t, admin, "helper", "*")
	for _, key := range []string{"aws:ResourceTag/protected", "iam:ResourceTag/Protected"} {
		w.done(t, admin, "PutUserPolicy", "UserName", "helper", "PolicyName", "guard", "PolicyDocument",
			`{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":["iam:*","sts:*"],"Resource":"*","Condition":{"StringEquals":{"`+key+`":"yes"}}}}`)
		for tag, want := range map[string]int{"yes": 403, "no": 200} {
			name := "u" + tag + key[:3]
			tagged := []string{"Tags.member.1.Key", "protected", "Tags.member.1.Value", tag}
			w.done(t, admin, append([]string{"CreateUser", "UserName", name}, tagged...)...)
			w.done(t, admin, append([]string{"CreateRole", "RoleName", name, "AssumeRolePolicyDocument",
				`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"` + identity.AccountID + `"},"Action":"sts:AssumeRole"}}`}, tagged...)...)
			w.done(t, admin, append([]string{"CreatePolicy", "PolicyName", name, "PolicyDocument", iamPolicy("Allow", "s3:*")}, tagged...)...)
			arn := func(kind string) string { return "arn:aws:iam::" + identity.AccountID + ":" + kind + "/" + name }
			for _, form := range [][]string{
				{"iam", "CreateAccessKey", "UserName", name}, {"iam", "GetRole", "RoleName", name}, {"iam", "GetPolicy", "PolicyArn", arn("policy")},
				{"sts", "AssumeRole", "RoleArn", arn("role"), "RoleSessionName", "test"},
			} {
				if status, _, body := w.query(t, helper, form[0], form[1:]...); status != want {
					t.Errorf("%s with %s=%s: %d %s", form[1], key, tag, status, body)
				}
			}
		}
	}
}

// A user cannot evade a condition by creating an access key, which gives the user a document in IAM.
func TestConditionKeysOfUsers(t *testing.T) {
	w := newTown(t)
	w.ok("alice", "PUT /bucket", "")
	w.ok("alice", "PUT /bucket/k", "x")
	dir := iam.NewDirectory(standalone.ClientOf(w.cluster), time.Now)
	bob, err := dir.Caller(t.Context(), "bob")
	if err != nil {
		t.Fatal(err)
	}
	conditions := []string{
		`{"StringEquals":{"aws:username":"bob"}}`, `{"ArnEquals":{"aws:PrincipalArn":"` + bob.ARN + `"}}`, `{"StringEquals":{"aws:userid":"` + bob.ID + `"}}`,
		`{"StringEquals":{"aws:PrincipalAccount":"` + identity.AccountID + `","aws:PrincipalType":"User"}}`,
		`{"StringEquals":{"aws:ResourceAccount":"` + identity.AccountID + `","aws:RequestedRegion":"us-east-1"}}`,
	}
	check := func() {
		t.Helper()
		for _, condition := range conditions {
			w.ok("alice", "PUT /bucket?policy", deny("s3:GetObject", "bucket/*", condition))
			w.denied("bob", "GET /bucket/k", "")
		}
	}
	check()
	if err := dir.Change(t.Context(), iam.User, "bob", func(_ *iam.Tx, i *iam.Identity) error {
		i.AccessKeys = append(i.AccessKeys, iam.NewAccessKey())
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	check()
}

// The right to create buckets can depend on the region in the request.
func TestLocationConstraint(t *testing.T) {
	w := newTown(t)
	dir := iam.NewDirectory(standalone.ClientOf(w.cluster), time.Now)
	if err := dir.PutPolicy(t.Context(), "regions", `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":"s3:CreateBucket","Resource":"*",`+
		`"Condition":{"StringEquals":{"s3:LocationConstraint":"eu-west-1"}}}}`); err != nil {
		t.Fatal(err)
	}
	regions := attachPolicies("arn:aws:iam::" + identity.AccountID + ":policy/regions")
	if err := dir.Change(t.Context(), iam.User, "bob", regions); err != nil {
		t.Fatal(err)
	}
	in := func(region string) string {
		return "<CreateBucketConfiguration><LocationConstraint>" + region + "</LocationConstraint></CreateBucketConfiguration>"
	}
	w.denied("bob", "PUT /europe", in("eu-west-1"))
	w.ok("bob", "PUT /asia", in("ap-south-1"))
	if got := w.ok("bob", "GET /asia?location", ""); between(got, `2006-03-01/">`, "<") != "ap-south-1" {
		t.Error(got)
	}
}

// MinIO's policies can depend on the groups of the user.
func TestGroupsInConditions(t *testing.T) {
	w := newWorld(t)
	admin := w.administrator(t)
	ann, ben := w.user(t, admin, "ann", "s3:*"), w.user(t, admin, "ben", "s3:*")
	w.done(t, admin, "CreateGroup", "GroupName", "guests")
	w.done(t, admin, "AddUserToGroup", "GroupName", "guests", "UserName", "ann")
	w.share(t, "Deny", `"Principal":"*","Condition":{"ForAnyValue:StringEquals":{"aws:groups":["guests"]}}`)
	w.reads(t, "a group member", ann, false)
	w.reads(t, "another user", ben, true)
}

// A user or role that is deleted and created again is another one: what policies gave the old one does not pass to it.
func TestRecreatedPrincipals(t *testing.T) {
	w := newWorld(t)
	admin := w.administrator(t)
	arn := func(kind, name string) string { return "arn:aws:iam::" + identity.AccountID + ":" + kind + "/" + name }
	trust := func(principal string) string {
		return `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"` + principal + `"},"Action":"sts:AssumeRole"}}`
	}
	ann := w.user(t, admin, "ann", "s3:ListAllMyBuckets")
	w.done(t, admin, "CreateRole", "RoleName", "trusting", "AssumeRolePolicyDocument", trust(arn("user", "ann")))
	assume := func(s conformance.Signer, want int) {
		t.Helper()
		if status, _, body := w.query(t, s, "sts", "AssumeRole", "RoleArn", arn("role", "trusting"), "RoleSessionName", "test"); status != want {
			t.Errorf("AssumeRole: %d %s", status, body)
		}
	}
	again := func(key conformance.Signer) conformance.Signer {
		t.Helper()
		w.done(t, admin, "DeleteAccessKey", "UserName", "ann", "AccessKeyId", key.AccessKey)
		w.done(t, admin, "DeleteUserPolicy", "UserName", "ann", "PolicyName", "p")
		w.done(t, admin, "DeleteUser", "UserName", "ann")
		return w.user(t, admin, "ann", "s3:ListAllMyBuckets")
	}
	assume(ann, 200)
	for _, principal := range []string{`{"AWS":"` + arn("user", "ann") + `"}`, `{"AWS":"ann"}`, `{"CanonicalUser":"` + identity.CanonicalID("ann") + `"}`} {
		w.share(t, "Allow", `"Principal":`+principal)
		w.reads(t, principal, ann, true)
		ann = again(ann)
		w.reads(t, principal+", created again", ann, false)
	}
	assume(ann, 403)

	// A Deny stays with a renamed user, and names that do not exist are refused.
	ben := w.user(t, admin, "ben", "s3:*")
	w.share(t, "Deny", `"Principal":{"AWS":"`+arn("user", "ben")+`"}`)
	w.reads(t, "denied", ben, false)
	w.done(t, admin, "UpdateUser", "UserName", "ben", "NewUserName", "benjamin")
	w.reads(t, "denied and renamed", ben, false)
	if status, code, body := w.query(t, admin, "iam", "CreateRole", "RoleName", "r", "AssumeRolePolicyDocument", trust(arn("user", "missing"))); code != "MalformedPolicyDocument" {
		t.Errorf("a trust policy for an unknown user: %d %s", status, body)
	}
}

// A grant in an ACL means one user of IAM, not the name. Clients can read the ACL and set it again.
func TestGrantsToRecreatedUsers(t *testing.T) {
	w := newWorld(t)
	admin := w.administrator(t)
	ann := w.user(t, admin, "ann", "s3:ListAllMyBuckets")
	w.must(t, "PUT", "/alices/key?acl", `<AccessControlPolicy><Owner><ID>alice</ID></Owner><AccessControlList><Grant>
		<Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="CanonicalUser"><ID>ann</ID></Grantee>
		<Permission>READ</Permission></Grant></AccessControlList></AccessControlPolicy>`)
	w.reads(t, "granted", ann, true)
	acl := w.must(t, "GET", "/alices/key?acl", "")
	if !strings.Contains(acl, "<DisplayName>ann</DisplayName>") {
		t.Error(acl)
	}
	w.must(t, "PUT", "/alices/key?acl", acl)
	w.reads(t, "granted again", ann, true)
	w.done(t, admin, "DeleteAccessKey", "UserName", "ann", "AccessKeyId", ann.AccessKey)
	w.done(t, admin, "DeleteUserPolicy", "UserName", "ann", "PolicyName", "p")
	w.done(t, admin, "DeleteUser", "UserName", "ann")
	w.reads(t, "created again", w.user(t, admin, "ann", "s3:ListAllMyBuckets"), false)
}

// The canonical id of a user of IAM means this user, also if another user has chosen the unique id behind it as its name.
func TestCanonicalIDsOfUsers(t *testing.T) {
	w := newWorld(t)
	admin := w.administrator(t)
	ann := w.user(t, admin, "ann", "s3:ListAllMyBuckets")
	_, _, shown := w.query(t, admin, "iam", "GetUser", "UserName", "ann")
	unique := between(shown, "<UserId>", "</UserId>")
	impostor := w.user(t, admin, unique, "s3:ListAllMyBuckets")
	id := identity.CanonicalID(unique)

	w.must(t, "PUT", "/alices/key?acl", `<AccessControlPolicy><Owner><ID>alice</ID></Owner><AccessControlList><Grant>
		<Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="CanonicalUser"><ID>`+id+`</ID></Grantee>
		<Permission>READ</Permission></Grant></AccessControlList></AccessControlPolicy>`)
	w.reads(t, "granted", ann, true)
	w.reads(t, "an impostor", impostor, false)
	if acl := w.must(t, "GET", "/alices/key?acl", ""); !strings.Contains(acl, "<DisplayName>ann</DisplayName>") {
		t.Error(acl)
	}
	w.share(t, "Deny", `"Principal":{"CanonicalUser":"`+id+`"}`)
	w.reads(t, "denied", ann, false)
}

// What a policy gives a session of a role does not pass to the same session of a later role with that name.
func TestSessionsOfRecreatedRoles(t *testing.T) {
	w := newWorld(t)
	admin := w.administrator(t)
	create := func() conformance.Signer {
		t.Helper()
		w.done(t, admin, "CreateRole", "RoleName", "app", "AssumeRolePolicyDocument",
			`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"`+accountARN+`"},"Action":"sts:AssumeRole"}}`)
		return w.credentials(t, admin, "sts", "AssumeRole", "RoleArn", "arn:aws:iam::"+identity.AccountID+":role/app", "RoleSessionName", "one")
	}
	session := create()
	w.share(t, "Allow", `"Principal":{"AWS":"arn:aws:sts::`+identity.AccountID+`:assumed-role/app/one"}`)
	w.reads(t, "the session", session, true)
	w.done(t, admin, "DeleteRole", "RoleName", "app")
	w.reads(t, "a session of a later role", create(), false)
}

// The secret of a user who was deleted at the same time creates no other user: it would have rights to buckets.
func TestSecretsOfDeletedUsers(t *testing.T) {
	w := newWorld(t)
	dir := iam.NewDirectory(standalone.ClientOf(w.cluster), time.Now)
	if err := dir.SetSecret(t.Context(), "gone", "secret-of-gone"); !errors.Is(err, ozerr.UserNotFound) {
		t.Error(err)
	}
	if _, err := standalone.ClientOf(w.cluster).GetUser(t.Context(), client.UserQuery{Name: "gone"}); !errors.Is(err, ozerr.UserNotFound) {
		t.Error(err)
	}
}

// A session has the condition keys of its user, also of one without a document. Otherwise it would escape a Deny.
func TestConditionKeysOfSessions(t *testing.T) {
	w := newWorld(t)
	bob := conformance.Signer{AccessKey: "bob", Secret: w.bob}
	sessions := map[string]conformance.Signer{
		"GetSessionToken": w.credentials(t, bob, "sts", "GetSessionToken"),
		"AssumeRole":      w.credentials(t, bob, "sts", "AssumeRole", "Policy", iamPolicy("Allow", "s3:*")),
	}
	user := iam.OpenCaller("bob")
	for key, value := range map[string]string{
		"aws:username": "bob", "aws:userid": user.ID, "aws:PrincipalArn": user.ARN, "aws:PrincipalType": "User",
		"aws:PrincipalAccount": identity.AccountID,
	} {
		w.must(t, "PUT", "/alices?policy", `{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::alices/*"},`+
			`{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::alices/*","Condition":{"StringEquals":{"`+key+`":"`+value+`"}}}]}`)
		for name, s := range sessions {
			w.reads(t, name+" with a Deny for "+key, s, false)
		}
	}
}

// Users whose names differ only in case share a volume, but not their buckets.
func TestNamesAreExact(t *testing.T) {
	w := newTown(t)
	w.signers["Alice"] = signer{"Alice", w.cluster.Secret(t, "Alice")}
	w.ok("alice", "PUT /bucket", "")
	w.ok("alice", "PUT /bucket/k", "x")
	w.fails("Alice", "PUT /bucket", "", 409, "BucketAlreadyExists", "x-amz-acl", "public-read")
	for _, op := range []string{"GET /bucket", "GET /bucket/k", "PUT /bucket/k", "DELETE /bucket/k", "DELETE /bucket", "GET /bucket?acl"} {
		w.denied("Alice", op, "")
	}
	if list := w.ok("Alice", "GET /", ""); strings.Contains(list, "<Bucket>") {
		t.Errorf("list = %q, want it not to contain <Bucket>", list)
	} else if !strings.Contains(list, identity.CanonicalID("Alice")) {
		t.Errorf("list = %q, want it to contain %q", list, identity.CanonicalID("Alice"))
	}
}
