package root

import (
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func TestRevokeKeepsTheSnapshotsThatTheThiefHasDeleted(t *testing.T) {
	testenv.Medium(t)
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
	a.closeAll("admin revoke app -y"+since, "the deleted snapshot year-end")
	snapshots, err := w.c.ListSnapshots(t.Context(), w.ref)
	a.need("list both snapshots", err == nil && len(snapshots) == 2)
	for _, s := range snapshots {
		if s.Expires.IsZero() != (s.Name == "kept-year-end") {
			t.Errorf("snapshot %s expires at %v", s.Name, s.Expires)
		}
	}
	w.ozone("admin check", "", 0)
}

func TestRevokeKeepsTheForksOfTheThief(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "consoleAdmin")
	w, since := a.operator(), sinceNow()
	forks := map[string]signer{"stolen": a.loot[0], "honest": a.root}
	for name, s := range forks {
		a.need(a.send(s, "PUT /"+name, "", "X-Amz-Fork-Source", "photos", "X-Amz-Fork-Expires", "3600"))
	}
	a.closeAll("admin revoke app -y"+since, "bucket stolen: the fork expires")
	for name := range forks {
		snapshots, err := w.c.ListSnapshots(t.Context(), client.S3Bucket(name))
		w.must(snapshots, err)
		if (len(snapshots) > 0) != (name == "stolen") {
			t.Errorf("fork %s is kept by the snapshots %v", name, snapshots)
		}
	}
}

// A small quota evicts history, and a single copy is lost with its disk.
func TestRevokeListsQuotaAndRedundancy(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "consoleAdmin")
	thief := a.loot[0]
	a.need(a.send(a.root, "PUT /photos?ozone-quota", `{"QuotaBytes":1000000}`))
	describe := func() string {
		return a.need(a.send(a.root, "GET /photos?ozone-quota", "")) +
			a.need(a.send(a.root, "GET /photos?ozone-replication", ""))
	}
	before, since := describe(), sinceNow()
	a.need(a.send(thief, "PUT /photos?ozone-quota", `{"QuotaBytes":1,"QuotaObjects":1}`))
	a.need(a.send(thief, "PUT /photos?ozone-replication", `{"Replication":"ONE","Scheme":"none"}`))
	a.closeAll("admin revoke app -y"+since, "changed quota", "changed redundancy")
	if after := describe(); after != before {
		t.Errorf("before the compromise: %s\nafter the revocation: %s", before, after)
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

func TestRevokeListsUnfinishedUploads(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "readwrite")
	a.operator().enableLocks("alice")
	since := sinceNow()
	a.beginUpload(a.root, "honest", "X-Amz-Acl", "public-read")
	a.beginUpload(a.loot[0], "plain")
	a.beginUpload(a.loot[0], "public", "X-Amz-Acl", "public-read")
	a.beginUpload(a.loot[0], "locked", "X-Amz-Object-Lock-Legal-Hold", "ON")
	a.closeAll("admin revoke app -y" + since)
	a.wantElements(a.need(a.send(a.root, "GET /photos?uploads", "")), "Key", "honest", "plain")
}

func TestRevokeNamesCopiesAndWhatAnUndoCanReopen(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "readwrite")
	a.need(a.send(a.root, "PUT /letters", ""))
	thief, w, revoke := a.loot[0], a.operator(), "admin revoke app -y"+sinceNow()
	a.need(a.send(thief, "PUT /forgotten/copy", "", "X-Amz-Copy-Source", "/photos/a"))
	a.need(a.send(thief, "PUT /letters/leak", "x", "X-Amz-Acl", "public-read"))
	w.ozone("sh snapshot create /s3v/letters open", "", 0)
	a.need(a.send(thief, "DELETE /letters/leak", ""))
	out := w.ozone(revoke, "", 0, "forgotten: the key may have written", "letters: an undo can bring back 1 version")
	a.need(out, !strings.Contains(out, "closed"))
	w.ozone("undo letters --at open --yes", "", 0)
	w.ozone(revoke, "", 255, "leak grants READ to AllUsers")
}

// beginUpload uploads the first part of a key in the bucket photos.
func (a *attack) beginUpload(s signer, key string, headers ...string) {
	begun := a.need(a.send(s, "POST /photos/"+key+"?uploads", "", headers...))
	upload := "/photos/" + key + "?uploadId=" + elements(begun, "UploadId")[0]
	a.need(a.send(s, "PUT "+upload+"&partNumber=1", "x"))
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
	a.need(a.send(thief, "PUT /letters/private?acl", "", "X-Amz-Acl", "public-read"))
	a.need(a.send(thief, "DELETE /letters/private", ""))
	a.need(a.send(thief, "DELETE /letters", ""))
	w.ozone("admin revoke app -y"+since, "", 0, "deleted bucket letters")
	a.need(a.send(a.root, "PUT /letters", "", "X-Amz-Object-Ownership", "BucketOwnerEnforced")) // as the guide says
	w.ozone("sh bucket undelete /s3v/letters --merge", "yes\n", 0)
	a.need(a.send(a.root, "GET /letters/private", ""))
	if _, public := a.send(signer{}, "GET /letters/private", ""); public {
		t.Error("the restored object is public")
	}
}

func TestNewPasswordAfterARevocationRevivesNoKey(t *testing.T) {
	t.Parallel()
	a := newAttack(t, 1, "readwrite")
	stolen := credentialsIn(a.need(a.query(a.root, "iam", "CreateAccessKey", "UserName", "app")))
	a.need(a.send(stolen, "GET /photos", ""))
	a.operator().ozone("admin revoke app -y"+sinceNow(), "", 0)
	a.need(a.mc(a.root, "admin user add store app another-password"))
	a.need(a.mc(a.root, "admin user enable store app"))
	if _, works := a.send(stolen, "GET /photos", ""); works {
		t.Error("the stolen key works again")
	}
}

func TestRevokeNamesWhatWasOpenedBeforeItsTime(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "consoleAdmin")
	thief, w, since := a.loot[0], a.operator(), sinceNow()
	a.need(a.query(thief, "iam", "CreateUser", "UserName", "mole"))
	a.need(a.send(thief, "PUT /photos/leak", "x", "X-Amz-Acl", "public-read"))
	out := w.ozone("admin revoke app -y"+sinceNow(), "", 0, "changes from before --since are in effect too (2)")
	a.need(out, !strings.Contains(out, "closed"))
	w.ozone("admin revoke app --dry-run"+since, "", 0, "user mole: disable", "leak grants READ")
}

func TestRevokeOfABackdoorNamesItsCreator(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "consoleAdmin")
	thief, since := a.loot[0], sinceNow()
	a.need(a.query(thief, "iam", "CreateUser", "UserName", "mole"))
	a.need(a.query(thief, "iam", "CreateAccessKey", "UserName", "mole"))
	a.operator().ozone("admin revoke mole -y"+since, "", 0, "mole got a secret from app")
}

func TestRevokeNamesTheAdminKeyAsTheSourceOfASecret(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "readwrite")
	since := sinceNow()
	a.store.Secret(t, "ann")
	a.operator().ozone("admin revoke ann --dry-run"+since, "", 0, "ann got a secret from the admin key at")
}
