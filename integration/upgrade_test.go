package integration

import (
	"context"
	"flag"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/minio/minio-go/v7/pkg/signer"
)

// "make upgrade" builds the previous release and sets this flag. TestGoldenData upgrades the data of one server.
var upgradeFrom = flag.String("upgrade.from", "", "directory with the programs of the previous release")

// TestUpgradeUnderLoad follows docs/upgrade.md with a secure cluster: up, back, up again, and finalize. No request
// may fail.
func TestUpgradeUnderLoad(t *testing.T) {
	if *upgradeFrom == "" {
		t.Skip("no -upgrade.from")
	}
	bin, adminKey := filepath.Join(t.TempDir(), "bin"), filepath.Join(t.TempDir(), "admin.key")
	check(t, os.Symlink(*upgradeFrom, bin))
	check(t, os.WriteFile(adminKey, []byte(strings.Repeat("a", 64)), 0o600))
	c := Start(t, Options{Bin: bin, OMs: 3, Gateways: 2, Datanodes: 4, Conf: map[string]string{
		"ozone.security.enabled": "true", "ozone.admin.key.file": adminKey, "ozone.om.s3.secret.key": strings.Repeat("b", 64),
		"mini.s3g.root.access.key": "admin", "mini.s3g.root.secret.key": "admin-password",
	}})
	admin := operatorOf(t, c)
	user := signingTransport{"alice", secretOf(t, admin.run("s3 getsecret -u alice"))}
	l := &rollingLoad{t: t, endpoints: c.Endpoints, http: &http.Client{Timeout: requestTimeout, Transport: user}}
	mustPut(t, l.via(0), "/rolling", nil)
	large := []byte(goldenText(5 << 20))
	mustPut(t, l.via(0), "/rolling/large", large)

	ctx, cancel := context.WithCancel(t.Context())
	var workers sync.WaitGroup
	defer workers.Wait()
	defer cancel()
	for w := range 4 {
		workers.Go(func() { l.run(ctx, w) })
	}
	for _, version := range []string{programs(t), *upgradeFrom, programs(t)} {
		check(t, os.Remove(bin))
		check(t, os.Symlink(version, bin))
		for _, p := range c.All() {
			check(t, p.Stop())
			start(t, p)
			l.progress(50)
			mustGet(t, l.via(0), "/rolling/large", large)
		}
	}
	admin.await("the upgrade is finalized", func() bool { _, err := admin.try("admin om finalize"); return err == nil })
	l.progress(200)
	cancel()
	workers.Wait()
	objects(l.stored).verify(t, l.via(1))
	admin.awaitPassedCheck()
	requests, longest, _ := l.figures()
	t.Logf("%d requests, the longest took %v", requests, longest)
}

// signingTransport signs the requests of plainS3.
type signingTransport struct{ accessKey, secretKey string }

func (s signingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	return http.DefaultTransport.RoundTrip(signer.SignV4(*r, s.accessKey, s.secretKey, "", "us-east-1"))
}
