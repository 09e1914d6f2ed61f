package replication_test

import (
	"encoding/pem"
	"fmt"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/security/authorities"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g/replication"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// Only what the server trusts counts: the caller of Register does not know the authority in either case.
func TestServerTestsANewTarget(t *testing.T) {
	t.Parallel()
	to := ozone(t).create(true)
	private := httptest.NewTLSServer(httputil.NewSingleHostReverseProxy(must(url.Parse(to.url))(t)))
	t.Cleanup(private.Close)

	store := standalone.ClientOf(ozone(t).create(true).store)
	address := client.TargetAddress{URL: private.URL, Bucket: bucket, AccessKey: rootKey, Secret: rootSecret}
	_, err := replication.Register(t.Context(), store, client.S3Bucket(bucket), 0, address)
	stored := must(store.ListTargets(t.Context(), client.S3Bucket(bucket)))(t)
	if !strings.Contains(fmt.Sprint(err), "certs/CAs") || len(stored) > 0 {
		t.Errorf("with an unknown authority: %v, and the targets %v", err, stored)
	}

	folder := t.TempDir()
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: private.Certificate().Raw})
	check(t, os.WriteFile(filepath.Join(folder, "target.crt"), certificate, 0o600))
	from := ozone(t, ozonetest.Set(authorities.Setting, folder)).create(true)
	from.replicateTo(private.URL)
	from.put("key", "content")
	from.settle(0)
	if got := to.versions(""); len(got) != 1 {
		t.Errorf("the target has %v", got)
	}
}
