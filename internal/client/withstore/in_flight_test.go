package withstore

import (
	"io"
	"math/rand/v2"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// An upload far beyond a quota must end early, whichever quota it is, and must not count afterwards.
func TestUploadsInFlightObeyQuotas(t *testing.T) {
	const mib = 1 << 20
	f := &fixture{t: t, Client: standalone.ClientOf(ozonetest.Start(t)), ctx: client.WithCaller(t.Context(), "suite")}
	f.bucket = f.newBucket("limited")
	for _, scope := range []client.UsageScope{{Bucket: client.S3Bucket(f.bucket)}, {Volume: "s3suite"}, {User: "suite"}} {
		_, err := f.SetQuota(f.ctx, scope, client.QuotaChange{Bytes: new(uint64(10 * mib))})
		f.must(err)
		body := &io.LimitedReader{R: rand.NewChaCha8([32]byte{}), N: 200 * mib}
		_, err = f.PutObject(f.ctx, f.ref("endless"), body, client.PutOptions{})
		f.wants(err, ozerr.QuotaExceeded)
		if read := 200 - body.N/mib; read < 64+20 || read > 128 {
			t.Errorf("%+v: the upload ended after %d MiB, want 84 to 128", scope, read)
		}
		_, err = f.SetQuota(f.ctx, scope, client.QuotaChange{Bytes: new(uint64(0))})
		f.must(err)
	}
}
