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

	"github.com/minio/minio-go/v7/pkg/sse"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/security/authorities"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g/replication"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// Only what the server trusts counts: the caller of Register does not know the authority in either case.
func TestServerTestsANewTarget(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	to := ozone(t).create(true)
	private := httptest.NewTLSServer(httputil.NewSingleHostReverseProxy(must(url.Parse(to.url))(t)))
	t.Cleanup(private.Close)

	store := standalone.ClientOf(ozone(t).create(true).store)
	address := client.TargetAddress{URL: private.URL, Bucket: bucket, AccessKey: rootKey, Secret: rootSecret}
	_, err := replication.Register(t.Context(), store, client.S3Bucket(bucket), 0, address)
	stored := must(store.ListTargets(t.Context(), client.S3Bucket(bucket)))(t)
	if !strings.Contains(fmt.Sprint(err), "certs/CAs") {
		t.Errorf("with an unknown authority: error = %v, want it to contain certs/CAs", err)
	} else if len(stored) > 0 {
		t.Errorf("with an unknown authority: got the targets %v, want none", stored)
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

func TestNewTargetMustAcceptLocksAndEncryption(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	plain := ozone(t, ozonetest.Set("mini.s3g.kms.static", "false")).create(false)
	address := client.TargetAddress{URL: plain.url, Bucket: bucket, AccessKey: rootKey, Secret: rootSecret}
	encrypt := func(s *site) *site {
		check(t, s.s3.SetBucketEncryption(s.ctx, bucket, sse.NewConfigurationSSEKMS("")))
		return s
	}
	for want, from := range map[string]*site{
		"has object lock":        ozone(t).create(true),
		"has default encryption": encrypt(ozone(t).create(false)),
	} {
		_, err := replication.Register(t.Context(), standalone.ClientOf(from.store), client.S3Bucket(bucket), 0, address)
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("a source that %s: %v", want, err)
		}
		from.replicateTo(ozone(t).create(true).url)
	}

	// The key of an existing target can always be changed.
	from := ozone(t).create(false)
	from.replicateTo(plain.url)
	encrypt(from).replicateTo(plain.url)
}
