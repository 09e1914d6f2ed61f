package root

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/ozonetest"
)

func TestRewrapFailsWhileObjectsKeepAKeyWithAnotherID(t *testing.T) {
	t.Parallel()
	a := &attack{T: t, dir: t.TempDir()}
	start := func(keys string) {
		a.store = ozonetest.Start(t, ozonetest.DataDir(a.dir), ozonetest.Set("mini.s3g.kms.static", "true"),
			ozonetest.Set("ozone.s3g.sse.keys", strings.ReplaceAll(keys, "=", strings.Repeat("A", 42)+"=")))
	}
	start("new:A=,old:B=")
	a.need(a.send(signer{}, "PUT /photos", ""))
	a.need(a.send(signer{}, "PUT /photos/a", "x", "X-Amz-Server-Side-Encryption", "aws:kms",
		"X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id", "old"))
	a.operator().ozone("admin rewrap", "", 255, "--keep old")
	a.operator().ozone("admin rewrap --keep old", "", 0)
	a.need("close the store", a.store.Close() == nil)
	start("new:A=,old:C=,old:B=")
	a.operator().ozone("admin rewrap", "", 0, "Rewrapped 1 data key")
}
