package root

import (
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func TestRevokeKeepsTheSnapshotsThatTheThiefHasDeleted(t *testing.T) {
	t.Parallel()
	a := newAttack(t, 1, "consoleAdmin")
	thief, w, since := a.loot[0], a.operator(), sinceNow()
	for _, name := range []string{"year-end", "unwanted"} {
		w.ozone("sh snapshot create /s3v/photos "+name, "", 0)
	}
	a.need(a.send(a.root, "DELETE /photos?ozone-snapshot=unwanted", ""))
	for _, name := range []string{"year-end", "unwanted"} {
		a.need(a.send(thief, "DELETE /photos?ozone-snapshot="+name, ""))
	}
	w.ozone("admin revoke app -y"+since, "", 0, "take back the deletion of the snapshot year-end")
	snapshots, err := w.c.ListSnapshots(t.Context(), w.ref)
	a.need("list both snapshots", err == nil && len(snapshots) == 2)
	for _, s := range snapshots {
		if s.Expires.IsZero() != (s.Name == "year-end") {
			t.Errorf("snapshot %s expires at %v", s.Name, s.Expires)
		}
	}
	w.ozone("admin check", "", 0)
}

func TestRevokeKeepsTheForksOfTheThief(t *testing.T) {
	t.Parallel()
	a := newAttack(t, 1, "consoleAdmin")
	w, since := a.operator(), sinceNow()
	forks := map[string]signer{"stolen": a.loot[0], "honest": a.root}
	for name, s := range forks {
		a.need(a.send(s, "PUT /"+name, "", "X-Amz-Fork-Source", "photos", "X-Amz-Fork-Expires", "3600"))
	}
	w.ozone("admin revoke app -y"+since, "", 0, "bucket stolen: take back the expiry of the fork")
	for name := range forks {
		b, err := w.c.GetBucket(t.Context(), client.S3Bucket(name), "")
		if w.must(b, err); b.History.Expires.IsZero() != (name == "stolen") {
			t.Errorf("fork %s expires at %v", name, b.History.Expires)
		}
	}
}

// A small quota evicts history, and a single copy is lost with its disk.
func TestRevokeRestoresQuotaAndRedundancy(t *testing.T) {
	t.Parallel()
	a := newAttack(t, 1, "consoleAdmin")
	thief, w := a.loot[0], a.operator()
	a.need(a.send(a.root, "PUT /photos?ozone-quota", `{"QuotaBytes":1000000}`))
	describe := func() string {
		return a.need(a.send(a.root, "GET /photos?ozone-quota", "")) +
			a.need(a.send(a.root, "GET /photos?ozone-replication", ""))
	}
	before, since := describe(), sinceNow()
	a.need(a.send(thief, "PUT /photos?ozone-quota", `{"QuotaBytes":1,"QuotaObjects":1}`))
	a.need(a.send(thief, "PUT /photos?ozone-replication", `{"Replication":"ONE","Scheme":"none"}`))
	w.ozone("admin revoke app -y"+since, "", 0, "take back the quota", "take back the redundancy")
	if after := describe(); after != before {
		t.Errorf("before the theft: %s\nafter the revocation: %s", before, after)
	}
}

// These requests would cost snapshots within an hour, which is too early for a revocation.
func TestStolenKeyCannotTurnTheScheduleAgainstSnapshots(t *testing.T) {
	t.Parallel()
	a := newAttack(t, 1, "consoleAdmin")
	thief, w := a.loot[0], a.operator()
	w.ozone("sh snapshot schedule /s3v/photos --hourly 1", "", 0)
	testenv.EventuallyWithin(t, time.Minute, "a scheduled snapshot", func() (any, bool) {
		snapshots, err := w.c.ListSnapshots(t.Context(), w.ref)
		return err, len(snapshots) > 0
	})
	w.ozone("sh snapshot schedule /s3v/photos --hourly 0", "", 0)
	if answer, _ := a.send(thief, "PUT /photos?ozone-history", `{"Hourly":2}`); !strings.Contains(answer, "admin key") {
		t.Errorf("a new schedule may delete the snapshots of an ended one: %s", answer)
	}
	if _, ok := a.send(thief, "PUT /photos?ozone-snapshot=daily-20990101", ""); ok {
		t.Error("a snapshot has taken the place of a scheduled one")
	}
}

func TestUndoDoesNotReopenWhatWasRevoked(t *testing.T) {
	t.Parallel()
	a := newAttack(t, 1, "readwrite")
	thief, w := a.loot[0], a.operator()
	public := func(bucket string) string {
		return allow(`"Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::` + bucket + `/*"`)
	}
	a.need(a.send(a.root, "PUT /covered", ""))
	a.need(a.send(a.root, "PUT /covered/a", "secret"))
	since := sinceNow()
	a.need(a.send(thief, "PUT /created", "", "X-Amz-Acl", "public-read"))
	a.need(a.send(thief, "PUT /photos?policy", public("photos")))
	a.need(a.send(thief, "PUT /covered?policy", public("covered")))
	probes := map[string]string{"photos": "GET /photos/a", "covered": "GET /covered/a", "created": "GET /created"}
	for bucket := range probes {
		w.ozone("sh snapshot create /s3v/"+bucket+" open", "", 0)
	}
	a.need(a.send(thief, "DELETE /covered?policy", "")) // the revocation finds this bucket closed
	w.ozone("admin revoke app -y"+since, "", 0)
	for bucket, probe := range probes {
		w.ozone("undo "+bucket+" --at open --settings --exact --yes", "", 0, "stays: a revocation")
		if _, ok := a.send(signer{}, probe, ""); ok {
			t.Errorf("the undo has opened %s again", bucket)
		}
	}

	a.need(a.send(a.root, "PUT /photos?policy", public("photos")))
	w.ozone("sh snapshot create /s3v/photos shared", "", 0)
	a.need(a.send(a.root, "DELETE /photos?policy", ""))
	w.ozone("admin revoke app"+since, "", 0, "Nothing was changed")
	w.ozone("undo photos --at shared --settings --exact --yes", "", 0, "is taken back")
}

func TestRevokeClosesUnfinishedUploads(t *testing.T) {
	t.Parallel()
	a := newAttack(t, 1, "readwrite")
	w, since := a.operator(), sinceNow()
	uploads := map[string]string{}
	for key, s := range map[string]signer{"stolen": a.loot[0], "honest": a.root} {
		uploads[key] = a.beginUpload(s, key, "X-Amz-Acl", "public-read", "X-Amz-Tagging", "public=yes")
	}
	out := w.ozone("admin revoke app -y"+since, "", 0)
	for key, upload := range uploads {
		a.completeUpload(upload)
		if _, public := a.send(signer{}, "GET /photos/"+key, ""); public != (key == "honest") {
			t.Errorf("%s is public: %v", key, public)
		}
	}
	a.need(out, strings.Contains(out, "1 unfinished upload, such as stolen"))
	w.ozone("admin check", "", 0)
}

func TestRevokeRemovesTheLocksOfUnfinishedUploads(t *testing.T) {
	t.Parallel()
	a := newAttack(t, 1, "readwrite")
	w := a.operator()
	w.lockByDefault("alice", 30)
	since := sinceNow()
	upload := a.beginUpload(a.loot[0], "stolen", "X-Amz-Object-Lock-Legal-Hold", "ON",
		"X-Amz-Object-Lock-Mode", "COMPLIANCE",
		"X-Amz-Object-Lock-Retain-Until-Date", time.Now().UTC().AddDate(1, 0, 0).Format(time.RFC3339))
	w.ozone("admin revoke app -y"+since, "", 0, "locks of 1 unfinished upload")
	a.completeUpload(upload)
	w.wantLocks("stolen", 30, false)
	w.ozone("admin check", "", 0)
}

// beginUpload uploads the first part of a key in the bucket photos, and returns the path and query of the upload.
func (a *attack) beginUpload(s signer, key string, headers ...string) string {
	begun := a.need(a.send(s, "POST /photos/"+key+"?uploads", "", headers...))
	upload := "/photos/" + key + "?uploadId=" + elements(begun, "UploadId")[0]
	a.need(a.send(s, "PUT "+upload+"&partNumber=1", "x"))
	return upload
}

// completeUpload lets the administrator complete the result of beginUpload.
func (a *attack) completeUpload(upload string) {
	etag := elements(a.need(a.send(a.root, "GET "+upload, "")), "ETag")[0]
	a.need(a.send(a.root, "POST "+upload, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+etag+
		"</ETag></Part></CompleteMultipartUpload>"))
}

func TestUndeleteAfterARevocationPublishesNothing(t *testing.T) {
	t.Parallel()
	a := newAttack(t, 1, "readwrite")
	a.need(a.send(a.root, "PUT /letters", ""))
	a.need(a.send(a.root, "PUT /letters/private", "x"))
	thief, w, since := a.loot[0], a.operator(), sinceNow()
	a.need(a.send(thief, "PUT /letters?policy", `{"Version":"2012-10-17","Statement":[{"Effect":"Allow",`+
		`"Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::letters/*"}]}`))
	a.need(a.send(signer{}, "GET /letters/private", ""))
	a.need(a.send(thief, "DELETE /letters/private", ""))
	a.need(a.send(thief, "DELETE /letters", ""))
	w.ozone("admin revoke app -y"+since, "", 0)
	w.ozone("sh bucket undelete /s3v/letters", "", 0)
	a.need(a.send(a.root, "GET /letters/private", ""))
	if _, public := a.send(signer{}, "GET /letters/private", ""); public {
		t.Error("the restored object is public")
	}
}

// The value before the change of a second stolen key may be one that the first revocation has taken back.
func TestRevocationsAddUp(t *testing.T) {
	t.Parallel()
	a := newAttack(t, 1, "consoleAdmin")
	a.need(a.query(a.root, "iam", "AttachUserPolicy", "UserName", "guest",
		"PolicyArn", "arn:aws:iam::aws:policy/consoleAdmin"))
	first, second, w := a.loot[0], a.guest, a.operator()
	public := allow(`"Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::photos/*"`)
	putPolicy := func(by signer, action string) {
		document := allow(`"Action":"` + action + `","Resource":"*"`)
		a.need(a.query(by, "iam", "PutUserPolicy", "UserName", "eve", "PolicyName", "p", "PolicyDocument", document))
	}
	a.need(a.query(a.root, "iam", "CreateUser", "UserName", "eve"))
	putPolicy(a.root, "s3:ListAllMyBuckets")
	since := sinceNow()
	a.need(a.send(first, "PUT /photos?policy", public))
	a.need(a.send(first, "PUT /photos/a?acl", "", "X-Amz-Acl", "public-read"))
	putPolicy(first, "s3:DeleteObject")
	between := sinceNow()
	a.need(a.send(second, "DELETE /photos?policy", ""))
	a.need(a.send(second, "PUT /photos/a?acl", "", "X-Amz-Acl", "private"))
	putPolicy(second, "s3:GetObject")

	w.ozone("admin revoke app -y"+since, "", 0)
	for _, command := range []string{"guest" + between, "app" + between, "guest" + since} {
		w.ozone("admin revoke -y "+command, "", 0)
		if _, ok := a.send(signer{}, "GET /photos/a", ""); ok {
			t.Fatal("the second revocation has made the object public again")
		}
		policy := a.need(a.query(a.root, "iam", "GetUserPolicy", "UserName", "eve", "PolicyName", "p"))
		if !strings.Contains(policy, "ListAllMyBuckets") {
			t.Fatalf("the policy is not that from before the theft: %s", policy)
		}
	}
	w.ozone("admin check", "", 0)
}

// A revocation with too late a time restores what the thief had created before that time, and deleted afterwards.
func TestEarlierTimeTakesBackWhatARevocationHasRestored(t *testing.T) {
	t.Parallel()
	a := newAttack(t, 1, "consoleAdmin")
	thief, w, since := a.loot[0], a.operator(), sinceNow()
	const readWrite = "arn:aws:iam::aws:policy/readwrite"
	a.need(a.query(thief, "iam", "CreateRole", "RoleName", "backdoor",
		"AssumeRolePolicyDocument", allow(`"Principal":{"AWS":"*"},"Action":"sts:AssumeRole"`)))
	a.need(a.query(thief, "iam", "AttachUserPolicy", "UserName", "guest", "PolicyArn", readWrite))
	tooLate := sinceNow()
	a.need(a.query(thief, "iam", "DeleteRole", "RoleName", "backdoor"))
	a.need(a.query(thief, "iam", "DetachUserPolicy", "UserName", "guest", "PolicyArn", readWrite))

	w.ozone("admin revoke app -y"+tooLate, "", 0, "role backdoor: restore")
	w.ozone("admin revoke app -y"+since, "", 0, "role backdoor: delete", "all roles: end the sessions")
	if _, exists := a.query(a.root, "iam", "GetRole", "RoleName", "backdoor"); exists {
		t.Error("the thief's role remains")
	}
	if _, ok := a.send(a.guest, "GET /photos/a", ""); ok {
		t.Error("the thief's grant remains")
	}
	w.ozone("admin revoke app"+tooLate, "", 0, "Nothing was changed")
}

func TestNewPasswordAfterARevocationRevivesNoKey(t *testing.T) {
	t.Parallel()
	a := newAttack(t, 1, "readwrite")
	stolen := credentialsIn(a.need(a.query(a.root, "iam", "CreateAccessKey", "UserName", "app")))
	a.need(a.send(stolen, "GET /photos", ""))
	a.operator().ozone("admin revoke app -y"+sinceNow(), "", 0)
	a.need(a.mc(a.root, "admin user add store app another-password"))
	if _, works := a.send(stolen, "GET /photos", ""); works {
		t.Error("the stolen key works again")
	}
}

func TestRevokeNamesWhatWasOpenedBeforeItsTime(t *testing.T) {
	t.Parallel()
	a := newAttack(t, 1, "consoleAdmin")
	thief, w, since := a.loot[0], a.operator(), sinceNow()
	a.need(a.query(thief, "iam", "CreateUser", "UserName", "mole"))
	a.need(a.send(thief, "PUT /photos/leak", "x", "X-Amz-Acl", "public-read"))
	w.ozone("admin revoke app -y"+sinceNow(), "", 0, "Warning", "user mole: delete", "such as leak")
	a.need(a.send(signer{}, "GET /photos/leak", ""))
	if out := w.ozone("admin revoke app -y"+since, "", 0, "user mole: delete"); strings.Contains(out, "Warning") {
		t.Error(out)
	}
}

func TestRevokeOfABackdoorNamesItsCreator(t *testing.T) {
	t.Parallel()
	a := newAttack(t, 1, "consoleAdmin")
	thief, since := a.loot[0], sinceNow()
	a.need(a.query(thief, "iam", "CreateUser", "UserName", "mole"))
	a.need(a.query(thief, "iam", "CreateAccessKey", "UserName", "mole"))
	a.operator().ozone("admin revoke mole -y"+since, "", 0, "mole got a secret from app")
}
