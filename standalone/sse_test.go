package standalone

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/discovery"
	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

// The cluster key is created only once, so objects that were encrypted before a restart can
// still be read.
func TestEncryptionKeySurvives(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "sse.key")
	for i := range 2 {
		c := start(t, Options{DataDir: dir})
		if i == 0 {
			do(t, http.MethodPut, c.Endpoint()+"/bucket", nil)
			req, err := http.NewRequestWithContext(t.Context(), http.MethodPut, c.Endpoint()+"/bucket/k", strings.NewReader("content"))
			if err != nil {
				t.Fatal(err)
			}
			req.Header.Set("x-amz-server-side-encryption", "AES256")
			resp, err := http.DefaultTransport.RoundTrip(req)
			if err != nil {
				t.Fatal(err)
			}
			if resp.StatusCode != http.StatusOK {
				t.Fatalf("status = %v, want %v", resp.StatusCode, http.StatusOK)
			}
			_ = resp.Body.Close()
			http.DefaultTransport.(*http.Transport).CloseIdleConnections()
		}
		if got := do(t, http.MethodGet, c.Endpoint()+"/bucket/k", nil); string(got) != "content" {
			t.Errorf("read %q", got)
		}
		if info, err := os.Stat(path); err != nil {
			t.Error(err)
		} else if info.Mode().Perm() != 0o600 {
			t.Errorf("mode = %o, want 600", info.Mode().Perm())
		}
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestStoreWithoutEncryptionKey(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	for name, o := range map[string]Options{
		"one folder":      {DataDir: t.TempDir()},
		"several folders": {DataDirs: []string{t.TempDir() + "/a", t.TempDir() + "/b"}, Host: testHost()},
	} {
		// run starts the store, and returns its answer to an encrypted upload.
		run := func(o Options) string {
			c := start(t, o)
			do(t, http.MethodPut, c.Endpoint()+"/bucket", nil)
			s3 := s3raw.New(c.Endpoint())
			r := s3.Do(t.Context(), http.MethodPut, "/bucket/k", nil, "X-Amz-Server-Side-Encryption", "AES256")
			if err := errors.Join(r.Err, c.Close()); err != nil {
				t.Fatal(err)
			}
			return fmt.Sprint(r.Status, " ", string(r.Body))
		}
		o.NoNewSSEKey = true
		for range 2 {
			if got := run(o); !strings.HasPrefix(got, "501") || !strings.Contains(got, "openssl rand") {
				t.Errorf("%s: got %s, want 501 with the way to make a key", name, got)
			}
		}
		folder := append(o.DataDirs, o.DataDir)[0]
		if files, _ := filepath.Glob(folder + "/sse.key*"); len(files) > 0 {
			t.Errorf("%s: the store has made %v", name, files)
		}

		makingKey := o
		makingKey.NoNewSSEKey = false
		for _, o := range []Options{makingKey, o} { // a store that has a key keeps using it
			if got := run(o); got != "200 " {
				t.Errorf("%s, with a key: got %s, want 200", name, got)
			}
		}
	}
}

// If keys are configured, they are used, and no key file is created in the data directory.
func TestEncryptionKeysConfigured(t *testing.T) {
	settings := conf.Default()
	if err := settings.Set("ozone.s3g.sse.keys", "b:MTIzNDU2Nzg5MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTI=,a:MTIzNDU2Nzg5MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTM=", "test"); err != nil {
		t.Fatal(err)
	}
	c := start(t, Options{DataDir: t.TempDir(), Conf: settings})
	if _, err := os.Stat(filepath.Join(c.DataDir(), "sse.key")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a key was made: %v", err)
	}
	if err := settings.Set("ozone.s3g.sse.keys", "nonsense", "test"); err != nil {
		t.Fatal(err)
	}
	if _, err := Start(t.Context(), Options{DataDir: t.TempDir(), Conf: settings}); err == nil {
		t.Error("the store has started with malformed keys, want an error")
	}
}

func TestConfiguredEncryptionKeysMustIncludeThatOfTheStore(t *testing.T) {
	dir := t.TempDir()
	closed := start(t, Options{DataDir: dir}).Close()
	own, err := os.ReadFile(filepath.Join(dir, disks.SSEKey))
	if err := errors.Join(closed, err, os.Chmod(filepath.Join(dir, disks.SSEKey), 0o644)); err != nil {
		t.Fatal(err)
	}
	with := func(keys string) Options {
		return Options{DataDir: dir, Conf: set(t, map[string]string{"ozone.s3g.sse.keys": keys})}
	}
	const other = "b:MTIzNDU2Nzg5MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTI="
	if c, err := Start(t.Context(), with(other)); err == nil {
		t.Fatal("the store starts without its key", c.Close())
	} else if !strings.Contains(err.Error(), "the configured keys lack") {
		t.Fatal(err)
	}
	start(t, with(other+","+string(own)))
}

// A key that is missing is replaced only if the operator says so, because objects may need it.
func TestEncryptionKeyIsMissing(t *testing.T) {
	dir := t.TempDir()
	key, moved := filepath.Join(dir, disks.SSEKey), filepath.Join(t.TempDir(), disks.SSEKey)
	if err := errors.Join(start(t, Options{DataDir: dir}).Close(), os.Rename(key, moved)); err != nil {
		t.Fatal(err)
	}
	if c, err := Start(t.Context(), Options{DataDir: dir}); err == nil {
		t.Fatal("the store starts without its key", c.Close())
	} else if !strings.Contains(err.Error(), key+" is missing") || exists(key) {
		t.Fatal(err)
	}
	c := start(t, Options{DataDir: dir, Conf: set(t, map[string]string{"ozone.s3g.sse.key.file": moved})})
	if err := errors.Join(c.Close(), os.Remove(filepath.Join(dir, disks.SSEKeyNeeded))); err != nil {
		t.Fatal(err)
	}
	start(t, Options{DataDir: dir})
	if !exists(key) {
		t.Error("there is no new key")
	}
}

func TestEncryptionKeyIsDamaged(t *testing.T) {
	dir := t.TempDir()
	if err := start(t, Options{DataDir: dir}).Close(); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, disks.SSEKey)
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	text[0] ^= 1
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	if c, err := Start(t.Context(), Options{DataDir: dir}); err == nil {
		t.Fatal("the store starts with a damaged key", c.Close())
	} else if !strings.Contains(err.Error(), path+": sse: line 1 is damaged") {
		t.Fatal(err)
	}
}

// The command line finds the good copy of the admin key, whichever copy is damaged.
func TestAdminKeyIsDamaged(t *testing.T) {
	t.Parallel()
	running := []string{t.TempDir()}
	c := start(t, Options{DataDirs: []string{filepath.Join(t.TempDir(), "a"), filepath.Join(t.TempDir(), "b")},
		Host: testHost(), Announce: running, Conf: set(t, map[string]string{"ozone.security.enabled": "true"})})
	good, err := os.ReadFile(c.AdminKeyFile())
	if err != nil {
		t.Fatal(err)
	}
	for _, dir := range c.Folders() {
		for _, content := range [][]byte{keyfile.New(), good} {
			if err := os.WriteFile(c.adminKeyIn(dir), content, 0o600); err != nil {
				t.Fatal(err)
			}
			stores := discovery.Find(running)
			if len(stores) != 1 {
				t.Fatalf("found %+v", stores)
			}
			if found, err := os.ReadFile(stores[0].AdminKey); err != nil {
				t.Error(err)
			} else if string(found) != string(good) {
				t.Errorf("%s has %q, want the good copy %q", stores[0].AdminKey, found, good)
			}
		}
	}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// TestKeysOfAnyDisk: the disk that the start prefers loses its keys after it was examined.
func TestKeysOfAnyDisk(t *testing.T) {
	t.Parallel()
	c := start(t, Options{DataDirs: []string{filepath.Join(t.TempDir(), "a"), filepath.Join(t.TempDir(), "b")},
		Host: testHost(), Conf: set(t, map[string]string{"ozone.security.enabled": "true"})})
	for _, name := range []string{disks.AdminKey, disks.SSEKey} {
		if err := os.Remove(filepath.Join(c.DataDir(), name)); err != nil {
			t.Fatal(err)
		}
		if _, err := c.gatewayConfig(c.layout.(*severalDisks).keyFolders()...); err != nil {
			t.Errorf("without %s: %v", name, err)
		}
	}
}
