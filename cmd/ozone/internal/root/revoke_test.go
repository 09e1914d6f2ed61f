package root

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/standalone"
)

func (a *attack) operator() *compromise {
	return &compromise{a.T, standalone.ClientOf(a.store), client.S3Bucket("photos")}
}

func sinceNow() string { return " --since " + time.Now().Format(time.RFC3339Nano) }

func (a *attack) wantElements(document, name string, want ...string) {
	a.Helper()
	if got := elements(document, name); !slices.Equal(got, want) {
		a.Errorf("%s: %v, want %v", name, got, want)
	}
}

func TestRevokeSaysWhatOthersHaveChangedSince(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "AdministratorAccess")
	thief, w := a.loot[0], a.operator()
	a.need(a.send(thief, "PUT /photos/earlier", "", "X-Amz-Acl", "public-read"))
	since := sinceNow()
	a.need(a.send(thief, "PUT /photos/earlier?acl", "", "X-Amz-Acl", "private"))
	a.need(a.send(thief, "PUT /photos/a?tagging", publicTag))
	a.need(a.send(a.root, "PUT /photos/a?tagging", strings.Replace(publicTag, "<Tag>", "<Tag><Key>year</Key><Value>1</Value></Tag><Tag>", 1)))
	for i := range 20 { // a flood must not displace the first change
		a.need(a.send(thief, "PUT /photos/b?tagging", strings.Replace(publicTag, "yes", fmt.Sprint(i), 1)))
	}
	for i, s := range []signer{thief, a.root} {
		a.need(a.query(s, "iam", "AttachUserPolicy", "UserName", "bob", "PolicyArn", "arn:aws:iam::aws:policy/"+[]string{"readwrite", "readonly"}[i]))
	}
	w.ozone("admin revoke ap --dry-run"+since, "", 255, "no user, role or permanent access key")
	w.ozone("admin revoke app"+since, "no\n", 255, "user app: disable", "nothing was changed")
	a.need(a.send(signer{}, "GET /photos/a", ""))
	a.runPrinted(w.ozone("admin revoke "+thief.AccessKey+since, "yes\n", 255, "deactivate the access key",
		"earlier grants nothing instead of READ to AllUsers\n", `"1"}] instead of []; somebody else has changed it since`))

	_, public := a.send(signer{}, "GET /photos/earlier", "")
	a.need("the earlier ACL is not back", public)
	a.wantElements(a.need(a.send(a.root, "GET /photos/a?tagging", "")), "Key")
	a.wantElements(a.need(a.send(a.root, "GET /photos/b?tagging", "")), "Key")
	a.wantElements(a.need(a.query(a.root, "iam", "ListAttachedUserPolicies", "UserName", "bob")), "PolicyName", "readonly")
	if out := w.ozone("admin revoke --dry-run "+thief.AccessKey+since, "", 0); strings.Contains(out, "Changes to revert") {
		t.Errorf("a repetition finds %s", out)
	}
}

func TestRevokeAfterExportReplicationAndDeletion(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "AdministratorAccess")
	thief, w, since := a.loot[0], a.operator(), sinceNow()
	withoutRegion := signer{AccessKey: thief.AccessKey, Secret: thief.Secret, NoRegion: true}
	a.need(a.send(withoutRegion, "GET /minio/admin/v3/export-iam", ""))
	a.loot = append(a.loot, a.guest)

	ctx := client.WithOrigin(t.Context(), client.Origin{AccessKey: a.guest.AccessKey})
	target, err := w.c.SetTarget(ctx, w.ref, 0, client.TargetAddress{URL: "http://127.0.0.1:1", Bucket: "loot", AccessKey: "k", Secret: "s"})
	w.must(nil, err)
	w.must(nil, w.c.SetReplicationRules(ctx, w.ref, []byte("rules"), []client.ReplicationRule{{Target: target.ID}}, ""))

	a.need(a.send(thief, "PUT /forgotten?acl", "", "X-Amz-Acl", "public-read"))
	for i := range 120 { // more than a page
		a.need(a.send(thief, fmt.Sprint("PUT /forgotten/", i), "", "X-Amz-Acl", "public-read"))
	}
	a.need(a.mc(thief, "rb --force store/forgotten"))

	out := a.closeAll("admin revoke app -y"+since, "exported", "http://127.0.0.1:1/loot")
	a.need(out, strings.Contains(out, "deleted bucket forgotten") && !strings.Contains(out, "closed"))
	a.need(out, strings.Contains(out, "may still give access"))
	w.ozone("sh bucket undelete /s3v/forgotten", "", 0)
	a.closeAll("admin revoke app -y"+since, "bucket forgotten: 120 versions have new grants")
	a.need(a.send(a.root, "GET /forgotten/99", ""))
	targets, err := w.c.ListTargets(ctx, w.ref)
	leaks := a.leaks()
	if err != nil {
		t.Errorf("ListTargets: got error %v, want none", err)
	}
	if len(targets) > 0 {
		t.Errorf("remaining targets: got %v, want none", targets)
	}
	if len(leaks) > 0 {
		t.Errorf("still open: got %v, want nothing", leaks)
	}
	w.ozone("admin check", "", 0)
}

func TestRevokeNamesTheLocksOfAllGainedKeys(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "root")
	a.need(a.send(a.root, "PUT /locked", "", "X-Amz-Bucket-Object-Lock-Enabled", "true"))
	a.need(a.query(a.root, "iam", "AttachUserPolicy", "UserName", "guest", "PolicyArn", "arn:aws:iam::aws:policy/readwrite"))
	w, since := a.operator(), sinceNow()
	gained := credentialsIn(a.need(a.query(a.root, "iam", "CreateAccessKey", "UserName", "guest")))
	for key, s := range map[string]signer{"stolen": a.root, "gained": gained, "honest": a.guest} {
		a.need(a.send(s, "PUT /locked/"+key, "x", "X-Amz-Object-Lock-Legal-Hold", "ON"))
	}
	a.runPrinted(w.ozone("admin revoke admin --dry-run"+since, "", 0))
	w.ref = client.S3Bucket("locked")
	for _, key := range []string{"stolen", "gained", "honest"} {
		w.wantLocks(key, 0, key == "honest")
	}
}

func TestRevokeListsRemovedProtections(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "readwrite")
	a.need(a.send(a.root, "PUT /photos?publicAccessBlock",
		"<PublicAccessBlockConfiguration><IgnorePublicAcls>true</IgnorePublicAcls></PublicAccessBlockConfiguration>"))
	a.need(a.send(a.root, "PUT /forgotten?policy", strings.Replace(
		allow(`"Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::forgotten/logo"`), "Allow", "Deny", 1)))
	a.need(a.send(a.root, "PUT /photos?ownershipControls",
		"<OwnershipControls><Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership></Rule></OwnershipControls>"))
	a.need(a.mc(a.root, "encrypt set sse-s3 store/photos"))
	thief, since := a.loot[0], sinceNow()
	for setting := range strings.FieldsSeq("photos?publicAccessBlock photos?ownershipControls photos?encryption forgotten?policy") {
		a.need(a.send(thief, "DELETE /"+setting, ""))
	}
	a.need(a.send(signer{}, "GET /forgotten/logo", ""))
	out := a.closeAll("admin revoke app -y" + since)
	a.need(out, strings.Contains(out, "Disabled: access key "+thief.AccessKey+", user app."))
	_, public := a.send(signer{}, "GET /forgotten/logo", "")
	a.need("the denial is still missing", !public)
	a.wantElements(a.need(a.send(a.root, "GET /photos?ownershipControls", "")), "ObjectOwnership", "BucketOwnerEnforced")
	a.wantElements(a.need(a.send(a.root, "GET /photos?publicAccessBlock", "")), "IgnorePublicAcls", "true")
	a.wantElements(a.need(a.send(a.root, "GET /photos?encryption", "")), "SSEAlgorithm", "AES256")
}

func TestRevokeOfRootNeedsANewPassword(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "root")
	revoke := "admin revoke admin" + sinceNow()
	a.operator().ozone(revoke, "", 255, "the root password is not new")
	a.changePassword("second-password")
	testenv.EventuallyWithin(t, time.Minute, "the revocation succeeds", func() (any, bool) {
		r := runWith(a.operator().c, "", strings.Fields(revoke)...)
		return r.out + r.err, r.code == 0
	})
	a.changePassword("first-password")
	a.operator().ozone(revoke+" --locked-out", "", 255, "the root password is not new")
}

func TestRevokeOfRootUnderANewName(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "root")
	revoke := "admin revoke chief -y" + sinceNow()
	a.need(a.send(a.root, "PUT /photos/leak", "x", "X-Amz-Acl", "public-read"))
	a.need(a.mc(a.root, "admin user svcacct add store admin --access-key former --secret-key former-secret"))
	a.root.AccessKey = "chief"
	a.changePassword("second-password")
	refusal, enabled := a.mc(a.root, "admin user svcacct enable store former")
	a.need(refusal, !enabled && strings.Contains(refusal, "no longer the name of root"))
	testenv.EventuallyWithin(t, time.Minute, "the revocation succeeds", func() (any, bool) {
		r := runWith(a.operator().c, "", strings.Fields(revoke)...)
		a.runPrinted(r.out)
		return r.out + r.err, r.code == 0
	})
	if _, public := a.send(signer{}, "GET /photos/leak", ""); public {
		t.Error("the object is still public")
	}
}

func TestRevokeLeavesNothingThatHarmsObjectsLater(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "readwrite")
	versioning := "<VersioningConfiguration><Status>%s</Status></VersioningConfiguration>"
	for _, bucket := range []string{"photos", "forgotten"} {
		a.need(a.send(a.root, "PUT /"+bucket+"?versioning", fmt.Sprintf(versioning, "Enabled")))
	}
	thief, w, since := a.loot[0], a.operator(), sinceNow()
	a.need(a.send(thief, "PUT /photos?versioning", fmt.Sprintf(versioning, "Suspended")))
	a.need(a.send(thief, "PUT /photos?lifecycle", "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>"+
		"<Expiration><Days>3</Days></Expiration></Rule></LifecycleConfiguration>"))
	a.need(a.send(thief, "PUT /forgotten?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>"+
		"<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Years>99</Years></DefaultRetention></Rule></ObjectLockConfiguration>"))
	a.need(a.send(a.root, "PUT /forgotten/honest", "x"))

	a.runPrinted(w.ozone("admin revoke app -y"+since, "", 255, "locks release", "not finished"))
	w.ozone("admin revoke app"+since, "", 0)
	rules, _ := a.send(a.root, "GET /photos?lifecycle", "")
	a.wantElements(rules, "Code", "NoSuchLifecycleConfiguration")
	a.wantElements(a.need(a.send(a.root, "GET /photos?versioning", "")), "Status", "Enabled")
	lock, _ := a.send(a.root, "GET /forgotten?object-lock", "")
	a.wantElements(lock, "Code", "ObjectLockConfigurationNotFoundError")
	retention, _ := a.send(a.root, "GET /forgotten/honest?retention", "")
	a.wantElements(retention, "Mode")
}

func TestRevokeOfANameThatItCannotDisable(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "readwrite")
	a.need(a.send(a.root, "PUT /photos?policy", allow(`"Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::photos/*"`)))
	w, since := a.operator(), sinceNow()
	a.need(a.send(signer{}, "PUT /photos/a?acl", "", "X-Amz-Acl", "public-read"))
	w.ozone("admin revoke stranger -y"+since, "", 255, "--locked-out")
	out := w.ozone("admin revoke stranger --locked-out"+since, "", 255, "put-object-acl")
	a.need(out, !strings.Contains(out, "--locked-out"))
}

func TestTheReleaseThatRevokeSuggestsLeavesHonestUploadsLocked(t *testing.T) {
	t.Parallel()
	a := newAttack(t, 1, "readwrite")
	app, w := a.loot[0], a.operator()
	w.lockByDefault("alice", 30)
	a.need(a.send(app, "PUT /photos/before-the-compromise", "x"))
	since := sinceNow()
	a.need(a.send(app, "PUT /photos?object-lock",
		"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>"))
	a.need(a.send(a.root, "PUT /photos/without-default", "x"))
	a.runPrinted(w.ozone("admin revoke app -y"+since, "", 255))
	w.ozone("admin revoke app"+since, "", 0)
	w.wantLocks("before-the-compromise", 30, false)
	w.wantLocks("without-default", 30, false)
}

func TestRevokeListsTheRightsThatWereWidenedInIAM(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "AdministratorAccess")
	const readOnly, own = "arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess", accountARN + "policy/own"
	little, everything := allow(`"Action":"s3:ListAllMyBuckets","Resource":"*"`), allow(`"Action":"*","Resource":"*"`)
	iam := func(s signer, action string, parameters ...string) string {
		return a.need(a.query(s, "iam", action, parameters...))
	}
	iam(a.root, "CreatePolicy", "PolicyName", "own", "PolicyDocument", little)
	iam(a.root, "AttachUserPolicy", "UserName", "guest", "PolicyArn", own)
	iam(a.root, "PutUserPolicy", "UserName", "guest", "PolicyName", "p", "PolicyDocument", little)
	iam(a.root, "PutUserPermissionsBoundary", "UserName", "guest", "PermissionsBoundary", readOnly)
	retired := credentialsIn(iam(a.root, "CreateAccessKey", "UserName", "guest"))
	left := credentialsIn(iam(a.root, "CreateAccessKey", "UserName", "bob"))
	a.need(a.mc(a.root, "admin user svcacct disable store "+retired.AccessKey))
	a.need(a.mc(a.root, "admin user disable store bob"))

	thief, since := a.loot[0], sinceNow()
	iam(thief, "CreatePolicyVersion", "PolicyArn", own, "PolicyDocument", everything, "SetAsDefault", "true")
	iam(thief, "DeletePolicyVersion", "PolicyArn", own, "VersionId", "v1")
	iam(thief, "PutUserPolicy", "UserName", "guest", "PolicyName", "p", "PolicyDocument", everything)
	iam(thief, "DeleteUserPermissionsBoundary", "UserName", "guest")
	a.need(a.mc(thief, "admin user svcacct enable store "+retired.AccessKey))
	a.need(a.mc(thief, "admin user enable store bob"))
	a.need(a.send(thief, "PUT /photos/-it%27s%20%24%28x%29%0Ahere", "x", "X-Amz-Acl", "public-read"))
	iam(thief, "UpdateUser", "UserName", "app", "NewUserName", "hidden")
	iam(a.root, "UpdateUser", "UserName", "guest", "NewUserName", "visitor")
	a.loot = append(a.loot, retired, left)

	a.closeAll("admin revoke app -y"+since, "user hidden: disable")
	_, public := a.send(signer{}, "GET /photos/-it%27s%20%24%28x%29%0Ahere", "")
	_, reads := a.send(a.guest, "GET /photos/a", "")
	a.need("an object can still be read", !public && !reads)
	for _, s := range a.loot {
		body, works := a.query(s, "sts", "GetCallerIdentity")
		a.need(body, !works)
	}
	a.need(a.send(a.guest, "GET /", ""))
	a.wantElements(iam(a.root, "GetUser", "UserName", "visitor"), "PermissionsBoundaryArn", readOnly)
}
