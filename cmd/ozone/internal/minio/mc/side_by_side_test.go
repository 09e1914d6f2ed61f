package mc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

// interceptor handles a request in place of the store.
type interceptor func(w http.ResponseWriter, r *http.Request, store http.Handler)

// intercept gives the store "my" a second alias, whose requests go through handle.
func (c client) intercept(alias string, handle interceptor) {
	store := httputil.NewSingleHostReverseProxy(c.endpoint())
	store.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusConflict) }
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handle(w, r, store) }))
	c.Cleanup(proxy.Close)
	c.vars["MC_HOST_"+alias] = strings.Replace(proxy.URL, "http://", "http://user:password@", 1)
}

func (c client) endpoint() *url.URL {
	u, err := url.Parse(c.vars["MC_HOST_my"])
	if err != nil {
		c.Fatal(err)
	}
	u.User = nil
	return u
}

// send asks the store directly, without any code of mc.
func (c client) send(method, path, body string) (http.Header, string) {
	c.Helper()
	r, err := http.NewRequestWithContext(c.Context(), method, c.endpoint().String()+"/"+path, strings.NewReader(body))
	if err != nil {
		c.Error(err)
		return nil, ""
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		c.Error(err)
		return nil, ""
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode/100 != 2 {
		return nil, ""
	}
	return response.Header, string(content)
}

// create and read take "bucket/KEY", or a local path.
func (c client) create(path, content string) {
	c.Helper()
	if strings.HasPrefix(path, "bucket/") {
		c.send(http.MethodPut, path, content)
	} else if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o777), os.WriteFile(path, []byte(content), 0o666)); err != nil {
		c.Error(err)
	}
}

func (c client) read(path string) string {
	c.Helper()
	if strings.HasPrefix(path, "bucket/") {
		_, content := c.send(http.MethodGet, path, "")
		return content
	}
	content, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		c.Error(err)
	}
	return string(content)
}

func (c client) has(path, want string) {
	c.Helper()
	if got := c.read(path); got != want {
		c.Errorf("%s: got %q, want %q", path, got, want)
	}
}

func refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>refused</Message></Error>", code)
}

func isCopy(r *http.Request) bool { return r.Header.Get("X-Amz-Copy-Source") != "" }

// Requests fail before or after they have had their effect, and commands are interrupted. No file may get lost, and
// the exit code 0 means that all have arrived.
func TestRandomFailuresLoseNothing(t *testing.T) {
	testenv.Medium(t)
	c := withFiles(t)
	var mu sync.Mutex
	var faults *rand.Rand
	var oneIn int
	var interrupt func()
	var listingFailed bool
	faulty := func(w http.ResponseWriter, r *http.Request, store http.Handler) {
		mu.Lock()
		fault := faults.IntN(4 * oneIn)
		isListing := r.URL.Query().Has("list-type")
		if isListing && fault%8 == 0 { // they are few, so they fail more often
			fault = 0
		}
		isSourceListing := isListing && strings.Contains(r.URL.Query().Get("prefix"), "from")
		listingFailed = listingFailed || (isSourceListing && fault < 2)
		interrupt := interrupt
		mu.Unlock()
		switch fault {
		case 0:
			refuse(w, http.StatusForbidden, "AccessDenied")
		case 1:
			store.ServeHTTP(httptest.NewRecorder(), r)
			refuse(w, http.StatusConflict, "OperationAborted")
		case 2:
			interrupt()
			store.ServeHTTP(w, r)
		case 3:
			if isCopy(r) { // as AWS reports a copy that breaks off
				refuse(w, http.StatusOK, "InternalError")
				return
			}
			fallthrough
		default:
			store.ServeHTTP(w, r)
		}
	}
	c.intercept("one", faulty)
	c.intercept("two", faulty)

	const files = 48
	outcomes := map[string]int{}
	for round := range 90 {
		verb := []string{"cp -r", "mv -r", "mirror --remove"}[round%3]
		sides := [][2]string{{"", "one"}, {"one", ""}, {"one", "one"}, {"one", "two"}, {"", ""}}[round%5]
		var paths, arguments [2]string
		for i, name := range []string{"from", "to"} {
			paths[i] = fmt.Sprintf("./%s%d/", name, round)
			arguments[i] = paths[i]
			if sides[i] != "" {
				paths[i] = "bucket/" + paths[i][2:]
				arguments[i] = sides[i] + "/" + paths[i]
			}
		}
		from, to := paths[0], paths[1]
		name := func(i int) string { return fmt.Sprintf("%d/%d", i%5, i) }
		var filling sync.WaitGroup
		for i := range files {
			filling.Go(func() { c.create(from+name(i), name(i)) })
		}
		filling.Wait()
		c.create(to+"extra", "extra")

		ctx, cancel := context.WithCancel(t.Context())
		mu.Lock()
		faults = rand.New(rand.NewPCG(uint64(round), 0))
		oneIn = []int{10, 100}[round%2]
		interrupt = cancel
		listingFailed = false
		mu.Unlock()
		if sides == [2]string{} {
			time.AfterFunc(time.Duration(round)*300*time.Microsecond, cancel)
		}
		command := verb + " " + arguments[0] + " " + arguments[1]
		code := Main(ctx, strings.Fields(command), nil, io.Discard, io.Discard, func(name string) string { return c.vars[name] })
		cancel()
		outcomes[fmt.Sprint(verb, code)]++

		for i := range files {
			source, target := c.read(from+name(i)), c.read(to+name(i))
			hasArrived := target == name(i)
			hasMoved := verb == "mv -r" && source == "" && hasArrived
			isSafe := (source == name(i) || hasMoved) && (hasArrived || target == "")
			isDone := hasArrived && (hasMoved || verb != "mv -r")
			if !isSafe || (code == 0 && !isDone) {
				t.Errorf("%s: exit code %d; %s is %q in the source and %q in the target", command, code, name(i), source, target)
			}
		}
		mu.Lock()
		isRemoved := c.read(to+"extra") == ""
		mayRemove := verb == "mirror --remove" && !listingFailed
		if (isRemoved && !mayRemove) || (!isRemoved && mayRemove && code == 0) {
			t.Errorf("%s: exit code %d; listing failed: %v; extra file removed: %v", command, code, listingFailed, isRemoved)
		}
		mu.Unlock()
	}
	if len(outcomes) != 6 {
		t.Errorf("got the outcomes %v, want successes and failures of each command", outcomes)
	}
}

// Each request waits until another one has come, which a serial loop never sends.
func TestFilesMoveSideBySide(t *testing.T) {
	c := withFiles(t)
	c.create("dir/second", "second")
	var awaited atomic.Value
	meeting := make(chan struct{})
	c.intercept("slow", func(w http.ResponseWriter, r *http.Request, store http.Handler) {
		if r.Method == awaited.Load() && strings.Count(strings.TrimSuffix(r.URL.Path, "/"), "/") > 1 {
			select {
			case meeting <- struct{}{}:
			case <-meeting:
			case <-time.After(10 * time.Second):
				t.Errorf("%s %s has stayed alone", r.Method, r.URL.Path)
			}
		}
		store.ServeHTTP(w, r)
	})
	for _, row := range [][2]string{
		{"PUT", "cp -r dir/ slow/bucket/a/"}, {"PUT", "cp dir/file dir/second slow/bucket/b/"},
		{"PUT", "mirror dir slow/bucket/c"}, {"GET", "mirror slow/bucket/c down"},
		{"PUT", "mv -r slow/bucket/a/ slow/bucket/d/"}, {"DELETE", "mirror --remove " + t.TempDir() + " slow/bucket/c"},
	} {
		awaited.Store(row[0])
		c.must(row[1])
	}
}

func TestTheStoreCopies(t *testing.T) {
	c := withFiles(t)
	var bodies, copies atomic.Int32
	c.intercept("one", func(w http.ResponseWriter, r *http.Request, store http.Handler) {
		switch {
		case isCopy(r):
			copies.Add(1)
		case r.Method == http.MethodPut:
			bodies.Add(1)
		}
		store.ServeHTTP(w, r)
	})
	c.vars["MC_HOST_same"] = c.vars["MC_HOST_one"]
	c.vars["MC_HOST_stranger"] = strings.Replace(c.vars["MC_HOST_one"], "user:", "stranger:", 1)
	c.must("cp --attr Content-Type=text/x;color=red --tags a=1 dir/file my/bucket/a+ü%20")
	for _, row := range []struct {
		command, key, properties string
		isOnServer               bool
	}{
		{"cp one/bucket/a+ü%20 same/bucket/b", "b", "text/x red 1", true},
		{"mv one/bucket/b one/bucket/c", "c", "text/x red 1", true},
		{"cp one/bucket/c one/bucket/c", "c", "text/x red 1", true},
		{"cp --attr color=blue one/bucket/c one/bucket/d", "d", "text/x blue 1", true},
		{"cp --attr Content-Type=text/y --tags b=2&c=3 one/bucket/c one/bucket/e", "e", "text/y red 2", true},
		{"cp one/bucket/c stranger/bucket/f", "f", "text/x red 1", false},
		{"cp my/bucket/c one/bucket/g", "g", "text/x red 1", false},
	} {
		c.must(row.command)
		if b, n := bodies.Swap(0), copies.Swap(0); b+n != 1 || (n == 1) != row.isOnServer {
			t.Errorf("%s: %d uploads and %d copies, want a copy: %v", row.command, b, n, row.isOnServer)
		}
		h, content := c.send(http.MethodGet, "bucket/"+row.key, "")
		got := h.Get("Content-Type") + " " + h.Get("X-Amz-Meta-Color") + " " + h.Get("X-Amz-Tagging-Count")
		if content != "content" || got != row.properties {
			t.Errorf("%s: got %q with %q, want the content with %q", row.command, content, got, row.properties)
		}
	}
}

// Whatever becomes of the request for a copy, the target gets the very version that the move deletes.
func TestMoveAfterAFailedCopy(t *testing.T) {
	c := withFiles(t)
	for name, onCopy := range map[string]interceptor{
		"overwritten": func(w http.ResponseWriter, r *http.Request, store http.Handler) {
			c.create("bucket/source", "overwritten")
			store.ServeHTTP(w, r)
		},
		"forbidden":   func(w http.ResponseWriter, _ *http.Request, _ http.Handler) { refuse(w, 403, "AccessDenied") },
		"unsupported": func(w http.ResponseWriter, _ *http.Request, _ http.Handler) { refuse(w, 501, "NotImplemented") },
		"broken":      func(w http.ResponseWriter, _ *http.Request, _ http.Handler) { refuse(w, 200, "InternalError") },
	} {
		c.intercept("one", func(w http.ResponseWriter, r *http.Request, store http.Handler) {
			if isCopy(r) {
				onCopy(w, r, store)
			} else {
				store.ServeHTTP(w, r)
			}
		})
		c.create("bucket/source", strings.Replace(name, "overwritten", "old", 1))
		c.must("mv one/bucket/source one/bucket/target")
		c.has("bucket/target", name)
		c.has("bucket/source", "")
	}
}

// AWS copies at most 5 GiB in one request. The object here only claims to be larger.
func TestLargeCopyInParts(t *testing.T) {
	c := withFiles(t)
	const size = 5<<30 + 3
	c.must("cp --attr color=red --tags a=1 dir/file my/bucket/large")
	original, _ := c.send(http.MethodHead, "bucket/large", "")
	var mu sync.Mutex
	ranges := map[string]string{}
	var begun http.Header
	var completion []byte
	c.intercept("aws", func(w http.ResponseWriter, r *http.Request, store http.Handler) {
		mu.Lock()
		defer mu.Unlock()
		switch query := r.URL.Query(); {
		case r.Method == http.MethodHead && r.URL.Path == "/bucket/large":
			maps.Copy(w.Header(), original)
			w.Header().Set("Content-Length", fmt.Sprint(size))
		case isCopy(r) && r.Header.Get("X-Amz-Copy-Source-If-Match") != original.Get("ETag"):
			t.Errorf("%s has no condition on the source", r.URL)
		case query.Has("partNumber"):
			ranges[query.Get("partNumber")] = r.Header.Get("X-Amz-Copy-Source-Range")
			fmt.Fprint(w, "<CopyPartResult><ETag>part</ETag></CopyPartResult>")
		case isCopy(r):
			refuse(w, http.StatusBadRequest, "InvalidRequest")
		case query.Has("uploadId"):
			completion, _ = io.ReadAll(r.Body)
			fmt.Fprint(w, "<CompleteMultipartUploadResult><Bucket>bucket</Bucket></CompleteMultipartUploadResult>")
		case query.Has("uploads"):
			begun = r.Header
			fallthrough
		default:
			store.ServeHTTP(w, r)
		}
	})
	c.must("cp aws/bucket/large aws/bucket/copy")
	next := int64(0)
	for number := 1; number <= len(ranges); number++ {
		var first, last int64
		if _, err := fmt.Sscanf(ranges[fmt.Sprint(number)], "bytes=%d-%d", &first, &last); err != nil || first != next {
			t.Errorf("part %d begins at %d (%v), want %d", number, first, err, next)
		}
		next = last + 1
	}
	if named := bytes.Count(completion, []byte("<ETag>part</ETag>")); next != size || named != len(ranges) {
		t.Errorf("%d parts have %d bytes, and %d were completed; want %d bytes", len(ranges), next, named, size)
	}
	if begun.Get("X-Amz-Meta-Color") != "red" || begun.Get("X-Amz-Tagging") != "a=1" {
		t.Errorf("the upload began with %v, want the metadata and the tags", begun)
	}
}

func TestMoveKeepsAFileThatHasChanged(t *testing.T) {
	c := withFiles(t)
	past := time.Now().Add(-time.Hour)
	for name, change := range map[string]func() error{
		"rewritten": func() error { return os.WriteFile("dir/file", []byte("CHANGED"), 0o666) },
		"extended with its old date": func() error {
			return errors.Join(os.Truncate("dir/file", 100), os.Chtimes("dir/file", past, past))
		},
		"replaced with its old date": func() error {
			return errors.Join(os.WriteFile("new", []byte("CHANGED"), 0o666), os.Chtimes("new", past, past), os.Rename("new", "dir/file"))
		},
	} {
		c.intercept("one", func(w http.ResponseWriter, r *http.Request, store http.Handler) {
			store.ServeHTTP(w, r)
			if r.Method == http.MethodPut { // the response has not been flushed yet
				if err := change(); err != nil {
					t.Error(err)
				}
			}
		})
		c.create("dir/file", "content")
		if err := os.Chtimes("dir/file", past, past); err != nil {
			t.Fatal(err)
		}
		c.fails("mv -r dir one/bucket", "overwritten during the move")
		if got := c.read("dir/file"); got == "" || got == "content" {
			t.Errorf("%s: the file is %q, want the change", name, got)
		}
	}
}

func TestCopyNeverReplacesItsOwnSource(t *testing.T) {
	c := withFiles(t)
	for path, argument := range map[string]string{"./": "./", "bucket/": "my/bucket/"} {
		c.create(path+"a/a/x", "inner")
		c.create(path+"a/x", "outer")
		for _, verb := range []string{"cp -r", "mirror --overwrite"} {
			c.fails(verb+" "+argument+"a/ "+argument, "would be in the source")
			c.has(path+"a/x", "outer")
			c.has(path+"a/a/x", "inner")
		}
		for _, verb := range []string{"cp -r", "cp -r", "mirror --remove"} {
			c.must(verb + " " + argument + "a/ " + argument + "a/backup/")
			c.has(path+"a/backup/x", "outer")
			c.has(path+"a/backup/backup/x", "")
		}
	}
}

func TestManyFailuresAllCoverTheirPaths(t *testing.T) {
	failed := failedPaths{isExcluded: wildcards(), reasons: skippedFiles{}}
	for i := range maxReasons + 2 {
		failed.add(fmt.Sprint(i), os.ErrPermission)
	}
	if below := fmt.Sprint(maxReasons+1, "/a"); !failed.cover(below) || failed.cover("other") {
		t.Errorf("want %s to be covered, and no other name", below)
	}
	if text := failed.asError().Error(); !strings.HasSuffix(text, "and 2 more files were skipped") {
		t.Errorf("the error ends with %q, want the number of the other files", text[len(text)-50:])
	}
}

func TestStreamStagesFitTheLimits(t *testing.T) {
	var parts, total, inLittleMemory int64
	for _, s := range streamStages() {
		parts += int64(s.parts)
		total += int64(s.parts) * int64(s.partSize)
		if s.memory() <= 80<<20 {
			inLittleMemory = total
		}
	}
	if parts > 10_000 || total < 5<<40 || inLittleMemory < 250<<30 {
		t.Errorf("%d parts hold %d GiB, %d of them in little memory", parts, total>>30, inLittleMemory>>30)
	}
}

func TestStreamsOfEveryLength(t *testing.T) {
	testenv.Medium(t)
	c := withFiles(t)
	s := session{getenv: func(name string) string { return c.vars[name] }}
	bucket, err := s.target("my/bucket")
	if err != nil {
		t.Fatal(err)
	}
	const mib = 1 << 20
	stages := []stage{{3, 5 * mib, 2}, {2, 6 * mib, 1}}
	all := make([]byte, 27*mib+1)
	_, _ = rand.NewChaCha8([32]byte{}).Read(all)
	for _, size := range []int{0, 1, 5 * mib, 5*mib + 1, 15 * mib, 15*mib + 1, 27 * mib, 27*mib + 1} {
		for _, end := range []error{io.EOF, io.ErrUnexpectedEOF} {
			c.create("bucket/stream", "old")
			content := io.MultiReader(bytes.NewReader(all[:size]), iotest.ErrReader(end))
			_, err := bucket.putStream(t.Context(), "stream", content, stages, minio.PutObjectOptions{})
			want := "old"
			isWhole := end == io.EOF && size <= 27*mib
			if isWhole {
				want = string(all[:size])
			}
			if got := c.read("bucket/stream"); got != want || (err == nil) != isWhole {
				t.Errorf("%d bytes, then %v: got %d bytes and the error %v, want %d bytes", size, end, len(got), err, len(want))
			}
		}
	}
	if uploads := c.must("ls --incomplete my/bucket"); uploads != "" {
		t.Errorf("unfinished uploads are left:\n%s", uploads)
	}
}

// The store takes only a few requests at a time, as with a limit in MinIO or in a proxy.
func TestStoreThatLimitsItsClients(t *testing.T) {
	testenv.Long(t)
	c := withFiles(t)
	var running atomic.Int32
	c.intercept("small", func(w http.ResponseWriter, r *http.Request, store http.Handler) {
		defer running.Add(-1)
		if running.Add(1) > 2 {
			refuse(w, http.StatusTooManyRequests, "TooManyRequests")
			return
		}
		time.Sleep(100 * time.Millisecond)
		store.ServeHTTP(w, r)
	})
	for i := range 50 {
		c.create(fmt.Sprint("dir/", i), "content")
	}
	c.must("mirror dir small/bucket")
	if got := strings.Count(c.must("find my/bucket"), "\n"); got != 51 {
		t.Errorf("got %d objects, want 51", got)
	}
}

func TestMoveTakesLinksBeforeTheirFiles(t *testing.T) {
	c := withFiles(t)
	if err := errors.Join(os.Symlink("file", "dir/b"), os.Symlink("b", "dir/a"), os.Symlink("b", "dir/z")); err != nil {
		t.Fatal(err)
	}
	c.must("mv -r dir/ my/bucket")
	for _, name := range []string{"a", "b", "file", "z"} {
		c.has("bucket/"+name, "content")
	}
	if left, err := os.ReadDir("dir"); err != nil || len(left) > 0 {
		t.Errorf("the folder has %v (%v), want nothing", left, err)
	}
}

// Scripts repeat a command that has failed.
func TestRepeatedMoveNeverJoinsTwoObjects(t *testing.T) {
	c := withFiles(t)
	if err := errors.Join(os.Mkdir("dir/lib", 0o777), os.Symlink("lib", "dir/lib64")); err != nil {
		t.Fatal(err)
	}
	for i, keys := range [][2]string{{"a//b", "a/b"}, {"lib/x", "lib64/x"}} {
		folder := fmt.Sprintf("bucket/%d/", i)
		c.create(folder+keys[0], "first")
		c.create(folder+keys[1], "second")
		for range 2 {
			c.fails("mv -r my/"+folder+" dir", "would both be the file")
		}
		c.has(folder+keys[0], "first")
		c.has(folder+keys[1], "second")
	}
}

func TestMoveFromAFolderThatWasEnteredThroughALink(t *testing.T) {
	c := withFiles(t)
	if err := errors.Join(os.Mkdir("dir/project", 0o777), os.Symlink("dir/project", "project")); err != nil {
		t.Fatal(err)
	}
	t.Chdir(os.Getenv("PWD") + "/project")
	c.create("bucket/key", "content")
	c.must("mv -r my/bucket ../out/")
	c.has("../out/key", "content")
	c.has("bucket/key", "")
}

func TestMirrorGoesOnAfterAKeyThatIsAlwaysTurnedAway(t *testing.T) {
	testenv.Long(t)
	c := withFiles(t)
	c.intercept("one", func(w http.ResponseWriter, r *http.Request, store http.Handler) {
		if r.URL.Path == "/bucket/0" {
			refuse(w, http.StatusTooManyRequests, "TooManyRequests")
			return
		}
		time.Sleep(100 * time.Millisecond)
		store.ServeHTTP(w, r)
	})
	for i := range 150 {
		c.create(fmt.Sprint("dir/", i), "content")
	}
	c.fails("mirror dir one/bucket", "skipped: 0;")
	if got := strings.Count(c.must("find my/bucket"), "\n"); got != 150 {
		t.Errorf("got %d objects, want all 150 others", got)
	}
}
