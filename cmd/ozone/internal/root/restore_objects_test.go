package root

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
)

const (
	passwordFlag = "-Dmini.backup.password=a-long-password-for-tests"
	sseHeader    = "X-Amz-Server-Side-Encryption"
	rootSecret   = "the-secret-of-root"
)

// badDay is a store with the bucket photos of alice, and a backup of the store.
type badDay struct {
	t          testing.TB
	store      *ozonetest.Cluster
	dir        string
	repository string
	secrets    map[string]string // by access key
}

func newBadDay(t testing.TB, options ...ozonetest.Option) *badDay {
	d := &badDay{t: t, dir: t.TempDir(), repository: t.TempDir(), secrets: map[string]string{"alice": "any"}}
	d.store = ozonetest.Start(t, append(options, ozonetest.DataDir(d.dir))...)
	return d
}

// as returns a client with the key of a user.
func (d *badDay) as(user string) *s3raw.Client {
	s3 := s3raw.New(d.store.Endpoint())
	s3.Sign = s3raw.SignAs(user, d.secrets[user])
	return s3
}

// do sends a request of alice that has to succeed.
func (d *badDay) do(method, path, body string, headers ...string) s3raw.Response {
	d.t.Helper()
	sum := md5.Sum([]byte(body))
	if body != "" && method == http.MethodPut { // many documents need a digest
		headers = append(headers, "Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))
	}
	resp := d.as("alice").Do(d.t.Context(), method, path, []byte(body), headers...)
	if !resp.OK() {
		d.t.Fatalf("%s %s: %s", method, path, resp)
	}
	return resp
}

func (d *badDay) put(path, body string, headers ...string) s3raw.Response {
	d.t.Helper()
	return d.do(http.MethodPut, path, body, headers...)
}

// putParts uploads an object in parts with these numbers.
func (d *badDay) putParts(path string, parts map[int]string, headers ...string) {
	d.t.Helper()
	id, err := d.do(http.MethodPost, path+"?uploads", "", headers...).UploadID()
	if err != nil {
		d.t.Fatal(err)
	}
	list := "<CompleteMultipartUpload>"
	for number := range 10 {
		if content, ok := parts[number]; ok {
			part := d.put(fmt.Sprintf("%s?uploadId=%s&partNumber=%d", path, id, number), content)
			list += fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag>", number, part.ETag())
			if sum := part.Header.Get("X-Amz-Checksum-Sha256"); sum != "" {
				list += "<ChecksumSHA256>" + sum + "</ChecksumSHA256>"
			}
			list += "</Part>"
		}
	}
	d.do(http.MethodPost, path+"?uploadId="+id, list+"</CompleteMultipartUpload>")
}

func (d *badDay) delete(paths ...string) {
	d.t.Helper()
	for _, path := range paths {
		d.do(http.MethodDelete, path, "")
	}
}

func (d *badDay) setVersioning(status string) {
	d.put("/photos?versioning", "<VersioningConfiguration><Status>"+status+"</Status></VersioningConfiguration>")
}

func (d *badDay) wantContent(path, want string) {
	d.t.Helper()
	if got := string(d.do(http.MethodGet, path, "").Body); got != want {
		d.t.Errorf("%s: got %.40q, want %.40q", path, got, want)
	}
}

func (d *badDay) wantStatus(path string, want int) {
	d.t.Helper()
	if err := d.as("alice").Do(d.t.Context(), http.MethodGet, path, nil).Expect(want); err != nil {
		d.t.Errorf("GET %s: %v", path, err)
	}
}

// ozone runs a command with the S3 key of a user.
func (d *badDay) ozone(ctx context.Context, user string, args ...string) outcome {
	var out, errs bytes.Buffer
	env := cli.Environment{
		In: strings.NewReader(""), Out: &out, Err: &errs, Connect: cli.ConnectWithin(cli.OMBudget),
		Vars: []string{"AWS_ACCESS_KEY_ID=" + user, "AWS_SECRET_ACCESS_KEY=" + d.secrets[user]},
	}
	code := run(ctx, env, append([]string{passwordFlag}, args...))
	return outcome{out.String(), errs.String(), code}
}

func (d *badDay) backUp() {
	d.t.Helper()
	args := []string{"--om", d.store.OMAddress(), "backup", "run", "--new", d.repository,
		"-Dozone.s3g.sse.key.file=" + filepath.Join(d.dir, "sse.key")}
	adminKey := filepath.Join(d.dir, "admin.key")
	if _, err := os.Stat(adminKey); err == nil {
		args = append(args, "-Dozone.admin.key.file="+adminKey)
	}
	if r := d.ozone(d.t.Context(), "alice", args...); r.code != 0 {
		d.t.Fatalf("backup run: %s", r)
	}
}

func (d *badDay) restoreCommand(flags ...string) []string {
	return append([]string{"backup", "restore", d.repository, "--bucket", "photos", "-e", d.store.Endpoint()}, flags...)
}

func (d *badDay) restore(flags ...string) outcome { return d.restoreAs("alice", flags...) }

func (d *badDay) restoreAs(user string, flags ...string) outcome {
	return d.ozone(d.t.Context(), user, d.restoreCommand(flags...)...)
}

// proxyTo returns the address of a proxy that calls before with each request, and forwards it if the result is true.
func proxyTo(t testing.TB, endpoint string, before func(http.ResponseWriter, *http.Request) bool) string {
	target, err := url.Parse(endpoint)
	if err != nil {
		t.Fatal(err)
	}
	forward := httputil.NewSingleHostReverseProxy(target)
	forward.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) {
		w.WriteHeader(http.StatusBadGateway)
	}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if before(w, r) {
			forward.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(proxy.Close)
	return proxy.URL
}

// fullPart returns the content of the smallest part that need not be the last.
func fullPart() string { return string(s3raw.RandomBytes(5 << 20)) }

// seenByClients returns everything that a client learns about an object, except what each upload has anew.
func (d *badDay) seenByClients(path string) map[string]string {
	d.t.Helper()
	resp := d.do(http.MethodGet, path, "", "X-Amz-Checksum-Mode", "ENABLED")
	seen := map[string]string{
		"content": fmt.Sprintf("%x", md5.Sum(resp.Body)),
		"tags":    string(d.do(http.MethodGet, path+"?tagging", "").Body),
	}
	for _, name := range []string{"Date", "Last-Modified", "X-Amz-Request-Id", "X-Amz-Id-2", "X-Amz-Version-Id"} {
		resp.Header.Del(name)
	}
	if resp.Header.Get(sseHeader) == "aws:kms" { // as on AWS, such an ETag does not follow from the content
		resp.Header.Del("Etag")
	}
	for name, values := range resp.Header {
		seen[name] = strings.Join(values, ",")
	}
	return seen
}

func TestRestoredObjectsAreLikeTheOriginals(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	d := newBadDay(t, ozonetest.Set("mini.s3g.kms.static", "true"))
	d.put("/photos", "")
	d.put("/photos/a/appended", "one")
	d.put("/photos/a/appended", " two", "X-Amz-Write-Offset-Bytes", "3")
	d.setVersioning("Enabled")
	d.put("/photos/a/described", "older")
	d.put("/photos/a/described", "meow", "Content-Type", "image/jpeg", "Cache-Control", "no-cache", "Expires", "never",
		"Content-Encoding", "br", "X-Amz-Meta-Place", "caf\xe9", "X-Amz-Meta-Empty", "", "X-Amz-Tagging", "a=b%20c&d=",
		"X-Amz-Storage-Class", "STANDARD_IA", "X-Amz-Website-Redirect-Location", "/x")
	d.put("/photos/a/", "")
	d.put("/photos/a/../b%20%2B%3F%25%0A%C3%A9//", "odd")
	d.put("/photos/a/sse-s3", "secret", sseHeader, "AES256")
	d.put("/photos/a/sse-kms", "secret", sseHeader, "aws:kms", sseHeader+"-Context", "eyJhIjoiYiJ9")
	d.putParts("/photos/a/parts", map[int]string{1: fullPart(), 2: "end"}, sseHeader, "AES256", "X-Amz-Tagging", "a=b")
	d.putParts("/photos/a/composite", map[int]string{2: fullPart(), 7: "end"}, "X-Amz-Checksum-Algorithm", "SHA256")
	paths := []string{
		"a/described", "a/", "a/../b%20%2B%3F%25%0A%C3%A9//", "a/sse-s3", "a/sse-kms", "a/parts", "a/composite",
	}
	d.put("/photos/a/deleted-before", "gone")
	d.delete("/photos/a/deleted-before")
	d.put("/photos/beside", "not asked for")
	d.backUp()

	originals := map[string]map[string]string{}
	for _, path := range paths {
		originals[path] = d.seenByClients("/photos/" + path)
		d.delete("/photos/" + path)
	}
	d.delete("/photos/a/appended", "/photos/beside")

	for _, bucket := range []string{"photos", "rescued"} {
		r := d.restore("--prefix", "a/", "--into", bucket)
		r.wantCode(t, 0)
		wantMatch(t, r.out, `Restored 8 objects \(10 MiB\) of 20.* into bucket `+bucket+".\n$")
		saysCreated := strings.HasPrefix(r.out, "created bucket rescued: it is private, and belongs to alice\n")
		wantEqual(t, "the command says that it has created "+bucket, saysCreated, bucket == "rescued")
		for path, want := range originals {
			if got := d.seenByClients("/" + bucket + "/" + path); !maps.Equal(got, want) {
				t.Errorf("%s/%s:\n got %q\nwant %q", bucket, path, got, want)
			}
		}
		d.wantContent("/"+bucket+"/a/appended", "one two")
		d.wantStatus("/"+bucket+"/a/deleted-before", http.StatusNotFound)
		d.wantStatus("/"+bucket+"/beside", http.StatusNotFound)
	}

	versions := string(d.do(http.MethodGet, "/photos?versions", "").Body)
	r := d.restore("--prefix", "a/")
	r.wantCode(t, 0)
	wantMatch(t, r.out, `^Restored 0 objects .* 8 objects were there already.\n$`)
	wantEqual(t, "the versions after a repetition", string(d.do(http.MethodGet, "/photos?versions", "").Body), versions)
}

func TestRestoreReplacesNoObject(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	d := newBadDay(t, ozonetest.Set("mini.s3g.sse.c.over.http", "true"))
	d.put("/photos", "")
	for _, key := range []string{"content", "size", "tags", "type", "ransom", "hidden", "lost", "same", "marked"} {
		d.put("/photos/"+key, "old")
	}
	d.put("/photos/plain", "old", sseHeader, "AES256")
	d.put("/photos/customer", "old", customerKey()...)
	d.backUp()

	d.put("/photos/content", "new")
	d.put("/photos/size", "longer")
	d.put("/photos/tags", "old", "X-Amz-Tagging", "a=b")
	d.put("/photos/type", "old", "Content-Type", "text/plain")
	d.put("/photos/plain", "old")
	d.put("/photos/ransom", "old", customerKey()...)
	d.put("/photos/hidden", "newer")
	d.putParts("/photos/same", map[int]string{1: "old"}) // with another ETag
	d.delete("/photos/lost", "/photos/customer")
	d.setVersioning("Enabled")
	d.delete("/photos/hidden")
	d.setVersioning("Suspended")
	d.delete("/photos/marked")
	const others = "/photos?versions&prefix="
	untouched := map[string]string{}
	for _, prefix := range []string{"c", "h", "p", "r", "s", "t"} {
		untouched[prefix] = string(d.do(http.MethodGet, others+prefix, "").Body)
	}

	wantLines := []string{
		"differs content: content\n", "differs size: content\n", "differs tags: tags\n", "differs type: content-type\n",
		"differs plain: x-amz-server-side-encryption\n", "differs ransom: it is now encrypted with SSE-C\n",
		"differs hidden: versioning is suspended", "not restored customer: it is encrypted with SSE-C",
		" 1 object was there already.\n",
	}
	const verdict = "IMPORT_INCOMPLETE 1 object cannot be restored, as listed above. " +
		"7 objects in bucket photos would be replaced, which a restore never does. " +
		"To get the old content, name another bucket with --into"
	dry := d.restore("--prefix", "", "--dry-run")
	dry.wantFailure(t, verdict)
	wantContains(t, dry.out, "would restore lost: 3 B\n")
	wantContains(t, dry.out, "Would restore 2 objects (6 B)")
	d.wantStatus("/photos/lost", http.StatusNotFound)

	r := d.restore("--prefix", "")
	r.wantFailure(t, verdict)
	for _, line := range wantLines {
		wantContains(t, dry.out, line)
		wantContains(t, r.out, line)
	}
	d.wantContent("/photos/lost", "old")
	d.wantContent("/photos/marked", "old")
	for prefix, want := range untouched {
		wantEqual(t, "the versions", string(d.do(http.MethodGet, others+prefix, "").Body), want)
	}

	d.restore("--prefix", "content", "--into", "rescued").wantCode(t, 0) // the way out
	d.wantContent("/rescued/content", "old")
	r = d.restore("--prefix", "size", "--into", "rescued")
	wantContains(t, r.out, "existing bucket rescued: it belongs to alice")
}

// The metadata of an object still looks right after its bytes are lost.
func TestRestoreNoticesAnUnreadableObject(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	d := newBadDay(t)
	d.put("/photos", "")
	const content = "the only copy of these bytes"
	d.put("/photos/cat", content)
	d.backUp()
	damaged := 0
	err := filepath.WalkDir(filepath.Join(d.dir, "datanode-1"), func(path string, _ fs.DirEntry, err error) error {
		stored, _ := os.ReadFile(path) // folders have no content
		at := bytes.Index(stored, []byte(content))
		if err != nil || at < 0 {
			return err
		}
		damaged++
		file, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		_, err = file.WriteAt([]byte("rot"), int64(at))
		return errors.Join(err, file.Close())
	})
	if err != nil || damaged == 0 {
		t.Fatalf("damaged %d files: %v", damaged, err)
	}

	r := d.restore("--prefix", "cat")
	r.wantFailure(t, "IMPORT_INCOMPLETE 1 object in bucket photos would be replaced")
	wantContains(t, r.out, "differs cat: it cannot be read at present: ")
	d.restore("--prefix", "cat", "--into", "rescued").wantCode(t, 0)
	d.wantContent("/rescued/cat", content)
}

func TestRestoreOfObjectsFromADamagedBackup(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	d := newBadDay(t)
	d.put("/photos", "")
	d.put("/photos/cat", "meow")
	d.put("/photos/empty", "")
	d.backUp()
	if err := os.RemoveAll(filepath.Join(d.repository, "packs")); err != nil {
		t.Fatal(err)
	}

	wantContains(t, d.restore("--into", "rescued", "--dry-run").err, "Warning: the restore point lacks 1 blocks")
	r := d.restore("--into", "rescued")
	r.wantFailure(t, `IMPORT_INCOMPLETE 1 object cannot be restored, as listed above. "ozone backup verify" lists`)
	wantContains(t, r.out, "not restored cat: it cannot be read from the backup: its data or its key is damaged")
	d.wantStatus("/rescued/cat", http.StatusNotFound)
	d.wantContent("/rescued/empty", "")
}

// customerKey returns the headers of SSE-C.
func customerKey() []string {
	key := bytes.Repeat([]byte{7}, 32)
	sum := md5.Sum(key)
	return []string{
		sseHeader + "-Customer-Algorithm", "AES256",
		sseHeader + "-Customer-Key", base64.StdEncoding.EncodeToString(key),
		sseHeader + "-Customer-Key-Md5", base64.StdEncoding.EncodeToString(sum[:]),
	}
}

// completesObject reports whether a request of the restore makes an object visible.
func completesObject(r *http.Request) bool {
	inUpload := r.URL.Query().Has("uploadId")
	return r.Method == http.MethodPut && !inUpload || r.Method == http.MethodPost && inUpload
}

func TestRestoreKeepsWhatIsWrittenMeanwhile(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	d := newBadDay(t)
	d.put("/photos", "")
	d.put("/photos/whole", "old")
	d.putParts("/photos/parts", map[int]string{1: "old"})
	d.put("/photos/quiet", "x")
	d.backUp()
	d.delete("/photos/whole", "/photos/parts", "/photos/quiet")

	writesFirst := proxyTo(t, d.store.Endpoint(), func(_ http.ResponseWriter, r *http.Request) bool {
		if completesObject(r) && r.URL.Path != "/photos/quiet" {
			if resp := d.as("alice").Do(r.Context(), http.MethodPut, r.URL.Path, []byte("new")); !resp.OK() {
				t.Errorf("the client's PUT: %s", resp)
			}
		}
		return true
	})
	r := d.restore("--prefix", "", "-e", writesFirst)
	r.wantFailure(t, "IMPORT_INCOMPLETE 2 objects in bucket photos would be replaced")
	wantContains(t, r.out, "Restored 1 object (1 B)")
	d.wantContent("/photos/whole", "new")
	d.wantContent("/photos/parts", "new")
	wantCount(t, string(d.do(http.MethodGet, "/photos?uploads", "").Body), "<UploadId>", 0)
}

// While versioning is suspended, an upload replaces the version "null", even behind a delete marker.
func TestRestoreNoticesThatVersioningIsSuspendedMeanwhile(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	d := newBadDay(t)
	d.put("/photos", "")
	d.put("/photos/hidden", "old")
	d.backUp()
	d.put("/photos/hidden", "newer")
	d.setVersioning("Enabled")
	d.delete("/photos/hidden")

	suspends := proxyTo(t, d.store.Endpoint(), func(_ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == "/photos/hidden" {
			suspended := []byte("<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>")
			if resp := d.as("alice").Do(r.Context(), http.MethodPut, "/photos?versioning", suspended); !resp.OK() {
				t.Errorf("the owner's PUT: %s", resp)
			}
		}
		return true
	})
	r := d.restore("--prefix", "", "-e", suspends)
	d.wantContent("/photos/hidden?versionId=null", "newer")
	r.wantFailure(t, "IMPORT_INCOMPLETE 1 object in bucket photos would be replaced")
	wantContains(t, r.out, "differs hidden: versioning is suspended")

	d.setVersioning("Enabled")
	d.restore("--prefix", "").wantCode(t, 0)
	d.wantContent("/photos/hidden", "old")
	d.wantContent("/photos/hidden?versionId=null", "newer")
}

// The owner suspends versioning after the restore has looked, just before its last request about the object.
func TestRestoreKeepsTheNullVersionIfVersioningIsSuspendedDuringTheUpload(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	for _, inParts := range []bool{false, true} {
		d := newBadDay(t)
		d.put("/photos", "")
		if inParts {
			created := d.do(http.MethodPost, "/photos/hidden?uploads", "")
			upload := "/photos/hidden?uploadId=" + regexp.MustCompile("<UploadId>(.*)</UploadId>").FindStringSubmatch(string(created.Body))[1]
			etag := d.do(http.MethodPut, upload+"&partNumber=1", "old").Header.Get("ETag")
			d.do(http.MethodPost, upload, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+etag+
				"</ETag></Part></CompleteMultipartUpload>")
		} else {
			d.put("/photos/hidden", "old")
		}
		d.backUp()
		d.put("/photos/hidden", "newer")
		d.setVersioning("Enabled")
		d.delete("/photos/hidden")

		suspends := proxyTo(t, d.store.Endpoint(), func(_ http.ResponseWriter, r *http.Request) bool {
			if r.Header.Get("If-None-Match") != "" {
				suspended := []byte("<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>")
				if resp := d.as("alice").Do(r.Context(), http.MethodPut, "/photos?versioning", suspended); !resp.OK() {
					t.Errorf("the owner's PUT: %s", resp)
				}
			}
			return true
		})
		r := d.restore("--prefix", "", "-e", suspends)
		d.wantContent("/photos/hidden?versionId=null", "newer")
		wantContains(t, r.out, "differs hidden: versioning is suspended")
	}
}

func TestInterruptedRestoreIsRepeated(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	d := newBadDay(t)
	d.put("/photos", "")
	d.put("/photos/whole", "old")
	first := fullPart()
	d.putParts("/photos/parts", map[int]string{1: first, 2: "end"})
	d.backUp()
	d.delete("/photos/whole", "/photos/parts")

	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	interrupts := proxyTo(t, d.store.Endpoint(), func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Query().Get("partNumber") != "2" {
			return true
		}
		interrupt()
		w.WriteHeader(http.StatusServiceUnavailable)
		return false
	})
	r := d.ozone(ctx, "alice", d.restoreCommand("--prefix", "", "-e", interrupts)...)
	r.wantFailure(t, "CANCELED the restore was interrupted. Run the same command again")
	d.wantStatus("/photos/parts", http.StatusNotFound)
	wantCount(t, string(d.do(http.MethodGet, "/photos?uploads", "").Body), "<UploadId>", 0)

	// The repetition also gets over a failure of each kind of request.
	var seen sync.Map
	failsOnce := proxyTo(t, d.store.Endpoint(), func(w http.ResponseWriter, r *http.Request) bool {
		_, isRepeated := seen.LoadOrStore(r.Method+r.URL.Path+r.URL.Query().Get("partNumber"), true)
		if !isRepeated {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		return isRepeated
	})
	d.restore("--prefix", "", "-e", failsOnce).wantCode(t, 0)
	d.wantContent("/photos/whole", "old")
	d.wantContent("/photos/parts", first+"end")
}

func TestRestoreOfObjectsRefuses(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	d := newBadDay(t)
	d.put("/photos", "")
	d.put("/photos/cat", "meow", sseHeader, "AES256")
	d.backUp()
	d.delete("/photos/cat")

	d.restore("--prefix", "dog", "--into", "rescued").wantFailure(t, "KEY_NOT_FOUND the restore point of 20")
	d.restore("--into", "rescued", "--dry-run").wantCode(t, 0)
	d.restore("--into", "rescued", "-e", "").wantCode(t, 2)
	d.restore("--into", "").wantCode(t, 2)
	d.restore("--dry-run").wantCode(t, 2)
	d.ozone(t.Context(), "alice", "backup", "restore", d.repository, t.TempDir(), "--prefix", "cat").wantCode(t, 2)
	d.wantStatus("/rescued", http.StatusNotFound)

	r := d.restore()
	r.wantFailure(t, "INVALID_REQUEST nothing was changed, because bucket photos exists. Add --prefix")

	cannotEncrypt := proxyTo(t, d.store.Endpoint(), func(w http.ResponseWriter, r *http.Request) bool {
		if r.Header.Get(sseHeader) != "" {
			w.WriteHeader(http.StatusNotImplemented)
		}
		return r.Header.Get(sseHeader) == ""
	})
	d.restore("--prefix", "cat", "-e", cannotEncrypt).wantFailure(t, "IMPORT_INCOMPLETE 1 object cannot be restored")
	d.wantStatus("/photos/cat", http.StatusNotFound)
}

// secureBadDay has the users alice, bob and root.
func secureBadDay(t *testing.T) *badDay {
	d := newBadDay(t, ozonetest.Secure(), ozonetest.Set("mini.s3g.root.access.key", "root"),
		ozonetest.Set("mini.s3g.root.secret.key", rootSecret), ozonetest.Set("mini.om.bucket.public.acls", "true"))
	d.secrets = map[string]string{
		"root":  rootSecret,
		"alice": d.store.Secret(t, "alice"),
		"bob":   d.store.Secret(t, "bob"),
	}
	return d
}

func policyOf(statements ...string) string {
	return `{"Version":"2012-10-17","Statement":[` + strings.Join(statements, ",") + `]}`
}

func statement(effect, principal, action string) string {
	return fmt.Sprintf(`{"Effect":%q,"Principal":{"AWS":%q},"Action":%q,`+
		`"Resource":["arn:aws:s3:::photos","arn:aws:s3:::photos/*"]}`, effect, principal, action)
}

func TestOwnerReadsRestoredObjects(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	d := secureBadDay(t)
	d.put("/photos", "")
	d.put("/photos/cat", "meow")
	d.backUp()
	bobMayAll := statement("Allow", "arn:aws:iam:::user/bob", "s3:*")
	noACLs := statement("Deny", "*", "s3:PutObjectAcl")

	for _, c := range []struct{ name, user, policy, refusal string }{
		{"the owner, without ACLs", "alice", policyOf(noACLs), ""},
		{"root, without ACLs", "root", policyOf(noACLs), ""},
		{"a guest", "bob", policyOf(bobMayAll), ""},
		{"a guest, without ACLs", "bob", policyOf(bobMayAll, noACLs), "use the key of alice"},
		{"a stranger", "bob", policyOf(noACLs), "use the key of its owner"},
	} {
		d.delete("/photos/cat")
		d.put("/photos?policy", c.policy)
		r := d.restoreAs(c.user, "--prefix", "cat")
		if refused := r.code != 0; refused != (c.refusal != "") || !strings.Contains(r.err, c.refusal) {
			t.Fatalf("%s: got %s, want the refusal %q", c.name, r, c.refusal)
		}
		if c.refusal == "" {
			d.wantContent("/photos/cat", "meow")
		} else {
			d.wantStatus("/photos/cat", http.StatusNotFound)
		}
	}
}

func TestRestoreOfObjectsCopiesNoSetting(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	d := secureBadDay(t)
	settingsOf := func(bucket string) map[string]string {
		settings := map[string]string{}
		names := []string{"acl", "policy", "object-lock", "versioning", "lifecycle", "encryption", "tagging"}
		for _, name := range names {
			if resp := d.as("alice").Do(t.Context(), http.MethodGet, "/"+bucket+"?"+name, nil); resp.OK() {
				settings[name] = string(resp.Body)
			}
		}
		return settings
	}
	d.put("/photos", "", "X-Amz-Bucket-Object-Lock-Enabled", "true", "X-Amz-Acl", "public-read")
	d.put("/photos?policy", policyOf(statement("Allow", "*", "s3:GetObject")))
	d.put("/photos?lifecycle", "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>"+
		"<Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>")
	d.put("/photos/cat", "meow", "X-Amz-Acl", "public-read", "X-Amz-Object-Lock-Legal-Hold", "ON",
		"X-Amz-Object-Lock-Mode", "COMPLIANCE", "X-Amz-Object-Lock-Retain-Until-Date", "2099-01-01T00:00:00Z")
	d.backUp()
	d.delete("/photos/cat", "/photos?policy")
	d.put("/fresh", "")

	wantSettings := map[string]map[string]string{"photos": settingsOf("photos"), "rescued": settingsOf("fresh")}
	for bucket, want := range wantSettings {
		r := d.restore("--into", bucket)
		r.wantCode(t, 0)
		wantEqual(t, "the note", r.err, "Note: the old retention and legal holds of the objects are not restored.\n")
		if got := settingsOf(bucket); !maps.Equal(got, want) {
			t.Errorf("the settings of %s:\n got %q\nwant %q", bucket, got, want)
		}
		anonymous := s3raw.New(d.store.Endpoint()).Do(t.Context(), http.MethodGet, "/"+bucket+"/cat", nil)
		wantEqual(t, "the status of an anonymous GET", anonymous.Status, http.StatusForbidden)
		// A lock would refuse this deletion.
		id := d.do(http.MethodHead, "/"+bucket+"/cat", "").Header.Get("X-Amz-Version-Id")
		d.delete("/" + bucket + "/cat?versionId=" + cmp.Or(id, "null"))
	}
}

// Nobody looks for the keys of a new bucket first, and yet an object that a client writes there meanwhile stays.
func TestRestoreIntoANewBucketOnlyUploads(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	d := newBadDay(t)
	d.put("/photos", "")
	d.put("/photos/quiet", "old")
	d.put("/photos/raced", "old")
	d.backUp()

	var requests atomic.Int64
	proxy := proxyTo(t, d.store.Endpoint(), func(_ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path == "/rescued/quiet" {
			requests.Add(1)
		} else if r.URL.Path == "/rescued/raced" && completesObject(r) {
			if resp := d.as("alice").Do(r.Context(), http.MethodPut, r.URL.Path, []byte("new")); !resp.OK() {
				t.Errorf("the client's PUT: %s", resp)
			}
		}
		return true
	})
	d.restore("--into", "rescued", "-e", proxy).wantFailure(t, "IMPORT_INCOMPLETE 1 object in bucket rescued would be")
	d.wantContent("/rescued/quiet", "old")
	d.wantContent("/rescued/raced", "new")
	wantEqual(t, "requests for the quiet object", requests.Load(), 1)
}
