package root

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/minio/mc"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/s3g"
)

func (a *attack) awaitOutput(command, text string) {
	testenv.EventuallyWithin(a.T, time.Minute, text, func() (any, bool) {
		r := runWith(a.operator().c, "", strings.Fields(command)...)
		return r.out + r.err, strings.Contains(r.out, text)
	})
}

func TestRevokeOfRootSparesWhatTheNewPasswordHasDone(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "root")
	revoke := "admin revoke admin -y" + sinceNow()
	a.need(a.query(a.root, "iam", "CreateUser", "UserName", "mole"))
	a.changePassword("second-password")
	a.awaitOutput(revoke+" --dry-run", "is trusted")
	a.need(a.mc(a.root, "admin user add store honest honest-secret"))
	a.need(a.mc(a.root, "admin user svcacct add store admin --access-key honest-key --secret-key honest-secret"))
	a.need(a.send(a.root, "PUT /photos/honest", "x", "X-Amz-Acl", "public-read"))
	a.Log(a.operator().ozone(revoke, "", 0, "user mole: disable"))
	for _, key := range []string{"honest", "honest-key"} {
		a.need(a.query(signer{AccessKey: key, Secret: "honest-secret"}, "sts", "GetCallerIdentity"))
	}
}

func TestRevokeOfRootSuspectsItUntilTheLastGatewayHasTheNewPassword(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "root")
	revoke := "admin revoke admin --dry-run" + sinceNow()
	a.changePassword("second-password")
	a.awaitOutput(revoke, "is trusted")

	cfg := s3g.DefaultConfig()
	cfg.HTTPAddress, cfg.AdminAddress = "127.0.0.1:0", ""
	cfg.Secure, cfg.RootAccessKey, cfg.RootSecretKey = true, "admin", "first-password"
	forgotten, err := s3g.Open(t.Context(), cfg, a.operator().c, zerolog.Nop())
	a.operator().must(nil, err)
	stop := sync.OnceFunc(func() { _ = forgotten.Close() })
	defer stop()
	a.awaitOutput(revoke, "the root password is not new")
	var out strings.Builder
	vars := map[string]string{"MC_HOST_store": "http://admin:first-password@" + forgotten.HTTPAddr(), "HOME": t.TempDir()}
	code := mc.Main(t.Context(), strings.Fields("admin user add store mole thiefs-secret"), nil, &out, &out,
		func(name string) string { return vars[name] })
	a.need(out.String(), code == 0)
	stop()

	a.awaitOutput(revoke, "is trusted")
	a.need(a.query(a.root, "iam", "CreateUser", "UserName", "honest"))
	list := a.operator().ozone(revoke, "", 0, "user mole: disable")
	a.need(list, !strings.Contains(list, "honest"))
}

func TestRevokeOfRootSparesTheLocksOfTheNewPassword(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "root")
	hold := func(key string) {
		a.need(a.send(a.root, "PUT /"+key+"?legal-hold", "<LegalHold><Status>ON</Status></LegalHold>"))
	}
	a.need(a.send(a.root, "PUT /vault", "", "X-Amz-Bucket-Object-Lock-Enabled", "true"))
	a.need(a.send(a.root, "PUT /vault/junk", "x"))
	a.need(a.send(a.root, "PUT /vault/honest", "x"))
	since := sinceNow()
	revoke := "admin revoke admin -y" + since
	hold("vault/junk")
	a.changePassword("second-password")
	a.awaitOutput(revoke+" --dry-run", "is trusted")
	hold("vault/honest")

	w := a.operator()
	w.ref.Bucket = "vault"
	w.ozone("admin locks release admin -y --until 2020-01-01T00:00:00Z"+since, "", 2, "--until needs")
	a.runPrinted(w.ozone(revoke, "", 255, "locks release"))
	w.wantLocks("junk", 0, false)
	w.wantLocks("honest", 0, true)
	w.ozone(revoke, "", 0)
}

func TestRevokeOfRootUnderItsFormerName(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	a := newAttack(t, 1, "root")
	revoke := "admin revoke admin -y --locked-out" + sinceNow()
	a.need(a.query(a.root, "iam", "CreateUser", "UserName", "early"))
	a.root.AccessKey = "chief"
	a.changePassword("first-password") // only the name is new
	a.need(a.query(a.root, "iam", "CreateUser", "UserName", "late"))
	a.operator().ozone(revoke, "", 255, "user late: disable", "the root password is not new")
}
