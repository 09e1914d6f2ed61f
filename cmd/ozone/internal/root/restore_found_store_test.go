package root

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
)

// restoreWithAdminKey restores objects without --endpoint, and without a valid S3 key.
func (d *badDay) restoreWithAdminKey(flags ...string) outcome {
	args := []string{"--om", d.store.OMAddress(), "-Dozone.admin.key.file=" + filepath.Join(d.dir, "admin.key"),
		"backup", "restore", d.repository, "--bucket", "photos"}
	return d.ozone(d.t.Context(), "nobody", append(args, flags...)...)
}

func (d *badDay) restartSecure(options ...ozonetest.Option) {
	if err := d.store.Close(); err != nil {
		d.t.Fatal(err)
	}
	d.store = ozonetest.Start(d.t, append(options, ozonetest.DataDir(d.dir), ozonetest.Secure())...)
}

func TestRestoreOfObjectsNeedsNoEndpoint(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	d := newBadDay(t, ozonetest.Secure())
	d.secrets["alice"] = d.store.Secret(t, "alice")
	d.put("/photos", "")
	d.put("/photos/a/plain", "meow")
	d.put("/photos/a/secret", "purr", sseHeader, "AES256")
	d.backUp()
	d.delete("/photos/a/plain", "/photos/a/secret")

	r := d.restoreWithAdminKey("--prefix", "a/")
	r.wantCode(t, 0)
	wantContains(t, r.out, "Restored 2 objects")
	d.wantContent("/photos/a/plain", "meow")
	d.wantContent("/photos/a/secret", "purr")
	wantEqual(t, "encryption", d.do(http.MethodHead, "/photos/a/secret", "").Header.Get(sseHeader), "AES256")

	r = d.restoreWithAdminKey("--into", "rescued")
	r.wantCode(t, 0)
	wantContains(t, r.out, "created bucket rescued: it is private, and belongs to the administrator")
	d.wantStatus("/rescued/a/plain", http.StatusForbidden)
}

func TestObjectsOfASecureStoreGoToNoOtherStoreByThemselves(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	d := newBadDay(t, ozonetest.Secure())
	d.secrets["alice"] = d.store.Secret(t, "alice")
	d.put("/photos", "")
	d.put("/photos/private", "meow")
	d.backUp()
	d.delete("/photos/private")

	other := newBadDay(t, ozonetest.Secure())
	other.repository = d.repository
	other.restoreWithAdminKey("--prefix", "").wantFailure(t, "INVALID_REQUEST nothing was restored")

	if err := d.store.Close(); err != nil {
		t.Fatal(err)
	}
	d.store = ozonetest.Start(t, ozonetest.DataDir(d.dir), ozonetest.Set("ozone.security.enabled", "false"))
	d.ozone(t.Context(), "alice", "--om", d.store.OMAddress(), "backup", "restore", d.repository, "--bucket", "photos",
		"--prefix", "").wantFailure(t, "INVALID_REQUEST nothing was restored")
	d.wantStatus("/photos/private", http.StatusNotFound)
}

// The keys of a restore point need not be those with which the store encrypts now.
func TestRestoreEncryptsOnlyAsTheStoreWould(t *testing.T) {
	testenv.Medium(t)
	const setting = "ozone.s3g.sse.keys"
	old, current := "old:"+strings.Repeat("A", 43)+"=", "new:"+strings.Repeat("B", 42)+"A="
	for name, c := range map[string]struct{ before, after string }{
		"another key": {old, current}, "the demo key": {sse.DemoKeyLine(), sse.DemoKeyLine()},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newBadDay(t, ozonetest.Set(setting, c.before))
			d.put("/photos", "")
			d.put("/photos/plain", "meow")
			d.put("/photos/secret", "purr", sseHeader, "AES256")
			d.ozone(t.Context(), "alice", "--om", d.store.OMAddress(), "-D"+setting+"="+c.before,
				"backup", "run", "--new", d.repository).wantCode(t, 0)
			d.delete("/photos/plain", "/photos/secret")
			must(t, d.store.OMAddress(), "sh", "bucket", "purge-history", "--all", "--yes")
			d.restartSecure(ozonetest.Set(setting, c.after))
			d.secrets["alice"] = d.store.Secret(t, "alice")

			r := d.restoreWithAdminKey("--prefix", "")
			r.wantFailure(t, "IMPORT_INCOMPLETE 1 object")
			wantContains(t, r.out, "Give it the store's OZONE_SSE_KEYS")
			d.wantContent("/photos/plain", "meow")
			d.wantStatus("/photos/secret", http.StatusNotFound)
			if c.after == current {
				d.restoreWithAdminKey("--prefix", "", "-D"+setting+"="+current).wantCode(t, 0)
				d.wantContent("/photos/secret", "purr")
			}
		})
	}
}

// A restore forgets the token keys, but not that the store has run in secure mode.
func TestRestoredSecureStoreKeepsItsOwners(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	d := newBadDay(t, ozonetest.Secure())
	for _, user := range []string{"alice", "bob"} {
		d.secrets[user] = d.store.Secret(t, user)
	}
	d.put("/photos", "", "X-Amz-Grant-Write", "id=bob", "X-Amz-Grant-Full-Control", "id=alice")
	d.as("bob").MustPut(t, "/photos/bobs", nil)
	d.backUp()
	d.dir = t.TempDir()
	d.ozone(t.Context(), "alice", "backup", "restore", d.repository, d.dir).wantCode(t, 0)
	d.restartSecure()
	d.wantStatus("/photos/bobs", http.StatusForbidden)
	d.as("bob").MustGet(t, "/photos/bobs", nil)
}
