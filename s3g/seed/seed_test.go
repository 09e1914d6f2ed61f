package seed_test

import (
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/standalone"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// write adds files whose content is their name. A name with a slash at its end is an empty folder.
func write(t *testing.T, dir string, names ...string) {
	t.Helper()
	for _, name := range names {
		check(t, os.MkdirAll(filepath.Dir(dir+"/"+name), 0o755))
		if !strings.HasSuffix(name, "/") {
			check(t, os.WriteFile(dir+"/"+name, []byte(name), 0o644))
		}
	}
}

// describe returns the mode, size and date of everything in a folder.
func describe(t *testing.T, dir string) map[string]string {
	found := map[string]string{}
	check(t, filepath.Walk(dir, func(name string, info fs.FileInfo, err error) error {
		if err == nil {
			found[name] = fmt.Sprint(info.Mode(), info.Size(), info.ModTime())
		}
		return err
	}))
	return found
}

func wantStatus(t *testing.T, s3 *s3raw.Client, method, path string, want int) {
	t.Helper()
	if err := s3.Do(t.Context(), method, path, nil).Expect(want); err != nil {
		t.Errorf("%s %s: %v", method, path, err)
	}
}

func wantKeys(t *testing.T, s3 *s3raw.Client, bucket string, want ...string) {
	t.Helper()
	page, err := s3.Do(t.Context(), http.MethodGet, "/"+bucket+"?list-type=2", nil).Page()
	check(t, err)
	var got []string
	for _, object := range page.Contents {
		got = append(got, object.Key)
	}
	if fmt.Sprintf("%q", got) != fmt.Sprintf("%q", want) {
		t.Errorf("keys of %s: got %q, want %q", bucket, got, want)
	}
}

func TestFilesBecomeObjects(t *testing.T) {
	for name, options := range map[string][]ozonetest.Option{"defaults": nil, "fixture": {ozonetest.Fixture()}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			write(t, dir, ".DS_Store", ".gitkeep", "empty/", "kept/.gitkeep", "site/index.html", "site/.DS_Store",
				"site/img/Cat 1+é.PNG", "site/img/.gitkeep", "site/.well-known/x", "site/nothing/")
			large := s3raw.RandomBytes(3<<20 + 1)
			check(t, os.WriteFile(dir+"/site/large.json", large, 0o644))
			check(t, os.WriteFile(dir+"/site/zero", nil, 0o644))
			check(t, os.Symlink("index.html", dir+"/site/link"))
			before := describe(t, dir)

			s3 := s3raw.New(ozonetest.Start(t, append(options, ozonetest.Seed(dir))...).Endpoint())
			s3.Sign = s3raw.SignAs(ozonetest.AccessKey, ozonetest.SecretKey)
			wantKeys(t, s3, "empty")
			wantKeys(t, s3, "kept")
			wantKeys(t, s3, "site", ".well-known/x", "img/Cat 1+é.PNG", "index.html", "large.json", "link", "zero")
			for path, want := range map[string]struct{ contentType, content string }{
				"index.html":               {"text/html; charset=utf-8", "site/index.html"},
				"img/Cat%201%2B%C3%A9.PNG": {"image/png", "site/img/Cat 1+é.PNG"},
				"large.json":               {"application/json", string(large)},
				"link":                     {"application/octet-stream", "site/index.html"},
				"zero":                     {"application/octet-stream", ""},
			} {
				got := s3.Do(t.Context(), http.MethodGet, "/site/"+path, nil)
				if string(got.Body) != want.content {
					t.Errorf("%s: got %.40q, want %.40q", path, got.Body, want.content)
				}
				if contentType := got.Header.Get("Content-Type"); contentType != want.contentType {
					t.Errorf("type of %s: got %s, want %s", path, contentType, want.contentType)
				}
				if sum := fmt.Sprintf("%x", md5.Sum([]byte(want.content))); got.ETag() != sum {
					t.Errorf("ETag of %s: got %s, want %s", path, got.ETag(), sum)
				}
			}
			if after := describe(t, dir); !maps.Equal(after, before) {
				t.Errorf("the folder: got %v, want %v", after, before)
			}
		})
	}
}

func TestRestartAddsOnlyNewFiles(t *testing.T) {
	t.Parallel()
	dir, data := t.TempDir(), t.TempDir()
	var store *ozonetest.Cluster
	restart := func() *s3raw.Client {
		if store != nil {
			check(t, store.Close())
		}
		store = ozonetest.Start(t, ozonetest.DataDir(data), ozonetest.Seed(dir))
		return s3raw.New(store.Endpoint())
	}
	write(t, dir, "docs/changed", "docs/deleted", "docs/replaced", "docs/withdrawn", "gone/file", "unused/")
	s3 := restart()
	for _, path := range []string{"/docs/deleted", "/gone/file", "/gone", "/unused"} {
		wantStatus(t, s3, http.MethodDelete, path, http.StatusNoContent)
	}
	for _, path := range []string{"/docs/replaced", "/docs/taken"} {
		s3.MustPut(t, path, []byte("by the application"))
	}
	s3.MustPut(t, "/theirs", nil)
	s3.MustPut(t, "/docs?encryption", []byte("<ServerSideEncryptionConfiguration><Rule>"+
		"<ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault>"+
		"</Rule></ServerSideEncryptionConfiguration>"))

	write(t, dir, "docs/new", "docs/taken", "theirs/")
	check(t, os.WriteFile(dir+"/docs/changed", []byte("other content"), 0o644))
	check(t, os.Remove(dir+"/docs/withdrawn"))
	s3 = restart()
	wantKeys(t, s3, "docs", "changed", "new", "replaced", "taken", "withdrawn")
	for key, want := range map[string]string{
		"changed": "docs/changed", "new": "docs/new", "replaced": "by the application", "taken": "by the application",
	} {
		s3.MustGet(t, "/docs/"+key, []byte(want))
	}
	added := s3.Do(t.Context(), http.MethodHead, "/docs/new", nil)
	if got := added.Header.Get("X-Amz-Server-Side-Encryption"); got != "AES256" {
		t.Errorf("encryption of a new file: got %q, want the bucket's AES256", got)
	}
	wantStatus(t, s3, http.MethodHead, "/gone", http.StatusNotFound)
	wantStatus(t, s3, http.MethodHead, "/unused", http.StatusNotFound)

	t.Log("what the application had first counts as seeded, and a new file gets its bucket")
	wantStatus(t, s3, http.MethodDelete, "/docs/taken", http.StatusNoContent)
	wantStatus(t, s3, http.MethodDelete, "/theirs", http.StatusNoContent)
	write(t, dir, "gone/later")
	s3 = restart()
	wantStatus(t, s3, http.MethodHead, "/docs/taken", http.StatusNotFound)
	wantStatus(t, s3, http.MethodHead, "/theirs", http.StatusNotFound)
	wantKeys(t, s3, "gone", "later")
}

func start(ctx context.Context, t *testing.T, dir, data string) (*standalone.Cluster, error) {
	settings := conf.Default()
	check(t, settings.Set("mini.s3g.seed.dir", dir, "test"))
	return standalone.Start(ctx, standalone.Options{DataDir: data, Conf: settings, Log: zerolog.Nop()})
}

func TestBadEntryStopsTheStartAndIsNamed(t *testing.T) {
	for name, c := range map[string]struct {
		add  func(dir string) error
		want string
	}{
		"no folder":   {os.RemoveAll, "no such file or directory"},
		"capitals":    {func(d string) error { return os.Mkdir(d+"/Photos", 0o755) }, `Photos" needs the name of a bucket`},
		"no bucket":   {func(d string) error { return os.WriteFile(d+"/a.txt", nil, 0o644) }, `a.txt" is in no bucket`},
		"dead link":   {func(d string) error { return os.Symlink("nothing", d+"/docs/dead") }, "docs/dead: no such file"},
		"folder link": {func(d string) error { return os.Symlink(".", d+"/docs/loop") }, `loop" is a symbolic link`},
		"pipe":        {func(d string) error { return syscall.Mkfifo(d+"/docs/pipe", 0o644) }, `pipe" is neither a file`},
		"unreadable":  {func(d string) error { return os.Symlink("/proc/self/mem", d+"/docs/mem") }, "docs/mem"},
		"a key too long": {func(d string) error {
			deep := d + "/docs" + strings.Repeat("/"+strings.Repeat("x", 200), 4)
			return errors.Join(os.MkdirAll(deep, 0o755), os.WriteFile(deep+"/"+strings.Repeat("y", 250), nil, 0o644))
		}, `yyy": `},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			write(t, dir, "docs/file")
			if err := c.add(dir); errors.Is(err, syscall.ENAMETOOLONG) {
				t.Skip("this system has no such paths")
			}
			store, err := start(t.Context(), t, dir, testenv.FastTempDir(t))
			if err == nil {
				check(t, store.Close())
			}
			if !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("got the error %v, want one with %q", err, c.want)
			}
		})
	}
}

func TestDataFolderInTheSeedIsRefused(t *testing.T) {
	dir := t.TempDir()
	link := t.TempDir() + "/link"
	check(t, os.Symlink(dir, link))
	before := describe(t, dir)
	if _, err := start(t.Context(), t, link, dir+"/data"); !strings.Contains(fmt.Sprint(err), "is in the seed folder") {
		t.Errorf("got the error %v, want a refusal", err)
	}
	if after := describe(t, dir); !maps.Equal(after, before) {
		t.Errorf("the folder: got %v, want %v", after, before)
	}
}

func TestRestartCompletesAnInterruptedSeed(t *testing.T) {
	t.Parallel()
	dir, data := t.TempDir(), t.TempDir()
	write(t, dir, "docs/a", "docs/b", "docs/y", "later/z")
	check(t, os.Symlink("nothing", dir+"/docs/m"))
	if _, err := start(t.Context(), t, dir, data); err == nil {
		t.Fatal("the store has started with a dead link in its seed")
	}

	withoutSeed := ozonetest.Start(t, ozonetest.DataDir(data))
	s3 := s3raw.New(withoutSeed.Endpoint())
	wantKeys(t, s3, "docs", "a", "b")
	wantStatus(t, s3, http.MethodDelete, "/docs/a", http.StatusNoContent)
	check(t, withoutSeed.Close())

	check(t, os.Remove(dir+"/docs/m"))
	s3 = s3raw.New(ozonetest.Start(t, ozonetest.DataDir(data), ozonetest.Seed(dir)).Endpoint())
	wantKeys(t, s3, "docs", "b", "y")
	wantKeys(t, s3, "later", "z")
}

// runGateway starts a further gateway of a store with a seed, and stops it.
func runGateway(t *testing.T, dir string, store s3g.Store) {
	settings := conf.Default()
	check(t, settings.SetDefaults(map[string]string{
		"mini.s3g.seed.dir": dir, "ozone.s3g.http-address": "127.0.0.1:0", "ozone.s3g.webadmin.http-address": "",
	}))
	cfg, err := s3g.FromConf(settings)
	check(t, err)
	gateway, err := s3g.Open(t.Context(), cfg, store, zerolog.Nop())
	check(t, err)
	check(t, gateway.Close())
}

// starting refuses the first upload after it has read the body, like a cluster that lacks some of its datanodes.
type starting struct {
	s3g.Store
	hasRefused bool
}

func (s *starting) PutObject(ctx context.Context, ref client.KeyRef, body io.Reader,
	o client.PutOptions) (client.Object, error) {
	if s.hasRefused {
		return s.Store.PutObject(ctx, ref, body, o)
	}
	s.hasRefused = true
	_, _ = io.Copy(io.Discard, body)
	return client.Object{}, ozerr.New(ozerr.TooFewDatanodes, "replication THREE needs 3 datanodes")
}

func TestSeedWaitsForDatanodes(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write(t, dir, "docs/file")
	store := ozonetest.Start(t)
	runGateway(t, dir, &starting{Store: standalone.ClientOf(store)})
	s3raw.New(store.Endpoint()).MustGet(t, "/docs/file", []byte("docs/file"))
}

// forgetful lists nothing as seeded, like a gateway that has asked just before another one did the work.
type forgetful struct{ s3g.Store }

func (forgetful) ListSeeded(context.Context, func(string)) error { return nil }

func TestSecondGatewayBringsNothingBack(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write(t, dir, "docs/deleted", "unused/")
	store := ozonetest.Start(t, ozonetest.Seed(dir))
	s3 := s3raw.New(store.Endpoint())
	wantStatus(t, s3, http.MethodDelete, "/docs/deleted", http.StatusNoContent)
	wantStatus(t, s3, http.MethodDelete, "/unused", http.StatusNoContent)

	runGateway(t, dir, forgetful{standalone.ClientOf(store)})
	wantKeys(t, s3, "docs")
	wantStatus(t, s3, http.MethodHead, "/unused", http.StatusNotFound)
}
