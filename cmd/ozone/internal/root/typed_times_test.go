package root

import (
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/standalone"
)

func TestDateIsATimeUnlessASnapshotHasThatName(t *testing.T) {
	t.Parallel()
	w := &compromise{t, standalone.ClientOf(ozonetest.Start(t)), client.S3Bucket("photos")}
	w.ozone("sh bucket create s3v/photos", "", 0)
	w.ozone("sh snapshot create s3v/photos 2200-01-01", "", 0)
	for _, command := range []string{
		"sh snapshot diff s3v/photos ", "sh snapshot diff s3v/photos 2200-01-01 ", "undo photos --dry-run --at ",
		"sh snapshot create s3v/photos copy --at ", "sh bucket fork s3v/photos s3v/fork --at ",
	} {
		w.ozone(command+"2200-01-02", "", 2, "in the future")
		w.ozone(command+"2200-01-01", "", 0)
	}
	w.ozone("sh bucket undelete s3v/gone --at 2200-01-02", "", 2, "in the future")
	w.ozone("undo photos --dry-run --at 2020-01-01", "", 0, "after 2020-01-01 00:00:00")
	w.ozone("sh snapshot lock s3v/photos copy 7d", "", 2, "use a date")
	w.ozone("sh snapshot lock s3v/photos copy "+time.Now().AddDate(0, 0, 2).Format(time.DateOnly), "", 0)
	w.ozone("admin revoke app --since 2020-01-01T10:05XYZ", "", 2, "XYZ is not the local zone")
	w.ozone("admin locks release app --until 2020-01-01T10:05XYZ", "", 2, "XYZ is not the local zone")
}

func TestRevokePrintsAReleaseForANameWithADash(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "readwrite")
	a.need(a.mc(a.root, "admin user add -- store -rf thiefs-secret"))
	a.need(a.mc(a.root, "admin policy attach store readwrite --user=-rf"))
	a.need(a.send(a.root, "PUT /vault", "", "X-Amz-Bucket-Object-Lock-Enabled", "true"))
	a.need(a.send(a.root, "PUT /vault/junk", "x"))
	since := sinceNow()
	thief := signer{AccessKey: "-rf", Secret: "thiefs-secret"}
	a.need(a.send(thief, "PUT /vault/junk?legal-hold", "<LegalHold><Status>ON</Status></LegalHold>"))

	w := a.operator()
	w.ref.Bucket = "vault"
	a.runPrinted(w.ozone("admin revoke -y"+since+" -- -rf", "", 255, "locks release"))
	w.wantLocks("junk", 0, false)
}
