package standalone

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Users, secrets and the admin key survive a restart. Calls to om need this key.
func TestSecureRestart(t *testing.T) {
	dir := t.TempDir()
	o := Options{DataDir: dir, Conf: set(t, map[string]string{"ozone.security.enabled": "true"})}
	c := start(t, o)
	if want := filepath.Join(dir, "admin.key"); !c.Secure() {
		t.Fatal("the store is not secure")
	} else if got := c.AdminKeyFile(); got != want {
		t.Fatalf("admin key file = %q, want %q", got, want)
	}
	secret, err := c.Client().NewSecret(t.Context(), "alice")
	if err != nil {
		t.Fatal(err)
	}
	key, err := keyfile.Load(c.AdminKeyFile())
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	c = start(t, o)
	if got, err := c.Client().Credential(t.Context(), "alice"); err != nil {
		t.Error(err)
	} else if got.Secret != secret {
		t.Errorf("secret = %q, want %q", got.Secret, secret)
	}
	for _, caller := range []struct {
		key  []byte
		want error
	}{{key, nil}, {nil, ozerr.AdminKeyRefused}} {
		om, err := omclient.New([]string{c.OMAddress()}, omclient.Options{RPC: rpc.ClientOptions{Key: caller.key}})
		if err != nil {
			t.Fatal(err)
		}
		_, err = om.Submit(t.Context(), &ompb.Request{Op: &ompb.Request_ListNodes{ListNodes: &ompb.ListNodes{}}})
		if !errors.Is(err, caller.want) {
			t.Errorf("%v, want %v", err, caller.want)
		}
		_ = om.Close()
	}
	resp, err := http.Get(c.Endpoint() + "/")
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	if resp.StatusCode != http.StatusForbidden {
		t.Errorf("anonymous gets %d", resp.StatusCode)
	}
}

// TestSecureRestore restores a backup in secure mode. Without the key for S3 secrets, om refuses
// to start. With the key, the secrets and the objects can be used again.
func TestSecureRestore(t *testing.T) {
	testenv.Medium(t)
	dir, backups := t.TempDir(), t.TempDir()
	o := Options{DataDir: dir, Conf: set(t, map[string]string{"ozone.security.enabled": "true"})}
	c := start(t, o)
	secret, err := c.Client().NewSecret(t.Context(), "alice")
	if err != nil {
		t.Fatal(err)
	}
	bucket := client.S3Bucket("bucket")
	if _, err := c.Client().CreateBucket(t.Context(), client.CreateBucketOptions{Volume: "s3v", Bucket: "bucket", S3: true}); err != nil {
		t.Fatal(err)
	}
	put := func(key string) {
		t.Helper()
		if _, err := c.Client().PutObject(t.Context(), client.KeyRef{BucketRef: bucket, Key: key}, strings.NewReader(key), client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	put("old")
	backUp(t, c, backups)
	put("later")
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	restore(t, backups, dir)
	spare, elsewhere := filepath.Join(dir, "secret.key.copy"), filepath.Join(dir, "elsewhere")
	if err := os.Rename(spare, elsewhere); err != nil {
		t.Fatal(err)
	}
	if c, err := Start(t.Context(), o); err == nil {
		t.Fatal("om starts without the key", c.Close())
	} else if !strings.Contains(err.Error(), "put the old secret.key there") {
		t.Errorf("without the key: %v", err)
	}
	// The spare copy is enough.
	if err := os.Rename(elsewhere, spare); err != nil {
		t.Fatal(err)
	}
	c = start(t, o)
	if got, err := c.Client().Credential(t.Context(), "alice"); err != nil {
		t.Error(err)
	} else if got.Secret != secret {
		t.Errorf("secret = %q, want %q", got.Secret, secret)
	}
	put("new")
	for _, key := range []string{"old", "new"} {
		if err := stored(t.Context(), c, client.KeyRef{BucketRef: bucket, Key: key}, []byte(key)); err != nil {
			t.Error(err)
		}
	}
	mustPassCheck(t, c)
}
