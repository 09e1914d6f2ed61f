package mc

import (
	"bytes"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// client runs commands with a configuration of its own.
type client struct {
	*testing.T
	vars map[string]string
}

func newClient(t *testing.T) client {
	return client{t, map[string]string{"HOME": t.TempDir()}}
}

// run runs a command line and returns its output and its exit code. Words are separated by
// spaces.
func (c client) run(in, command string) (out, errs string, code int) {
	var o, e bytes.Buffer
	code = Main(c.Context(), strings.Fields(command), strings.NewReader(in), &o, &e, func(name string) string { return c.vars[name] })
	return o.String(), e.String(), code
}

// must runs a command that has to succeed.
func (c client) must(command string) string {
	c.Helper()
	out, errs, code := c.run("", command)
	if code != 0 {
		c.Fatalf("mc %v: exit code: got %v, want 0\n%v", command, code, errs)
	}
	if errs != "" {
		c.Fatalf("mc %v: stderr: got %q, want none", command, errs)
	}
	return out
}

// fails runs a command that has to fail with one line that contains want.
func (c client) fails(command, want string) {
	c.Helper()
	out, errs, code := c.run("", command)
	if code != 1 {
		c.Errorf("mc %s: got the exit code %d, want 1; the output is %q", command, code, out)
	}
	if !strings.Contains(errs, want) {
		c.Errorf("mc %s: got the error %q, want %q", command, errs, want)
	}
	if strings.Count(errs, "\n") != 1 {
		c.Errorf("mc %s: got the error %q, want one line", command, errs)
	}
}

func (c client) contains(command string, want ...string) {
	c.Helper()
	out := c.must(command)
	for _, w := range want {
		if !strings.Contains(out, w) {
			c.Errorf("mc %s: %q is not in %q", command, w, out)
		}
	}
}

func TestInitScript(t *testing.T) {
	endpoint := ozonetest.Start(t, ozonetest.Set("ozone.s3g.bucket.recreate.conflict", "true")).Endpoint()
	c := newClient(t)
	c.must("alias set my " + endpoint + " user password")
	c.contains("alias list", endpoint, "user", "http://localhost:9000")
	c.must("mb -p my/bucket my/other --region eu-west-1")
	c.must("mb --ignore-existing my/bucket")
	c.fails("mb my/bucket", "BucketAlreadyOwnedByYou")
	c.contains("ls my", "bucket/", "other/")
	c.must("mb my/third/in my/third/out/") // the second time, the bucket exists
	c.contains("ls my/third", "in/", "out/")
	c.must("rb --force my/third")

	for _, word := range []string{"download", "upload", "private"} {
		c.must("anonymous set " + word + " my/bucket")
		c.contains("anonymous get my/bucket", "`"+word+"`")
	}
	c.must("policy public my/bucket")
	c.contains("policy get my/bucket", "`public`")
	c.contains("anonymous get-json my/bucket", "s3:GetObject")

	c.must("version enable my/bucket")
	c.contains("version info my/bucket", "enabled")
	c.must("tag set my/bucket a=1&b=2")
	c.contains("tag list my/bucket", "a : 1\nb : 2\n")
	c.must("tag remove my/bucket")
	c.must("ilm rule add --expire-days 7 my/bucket/logs/")
	c.must("ilm add --noncurrent-expire-days 3 my/bucket")
	c.contains("ilm ls my/bucket", `prefix="logs/" expire-days=7`, "noncurrent-expire-days=3")
	c.must("ilm rule rm --id rule-1 my/bucket")
	if out := c.must("ilm rule ls my/bucket"); strings.Contains(out, "logs/") {
		t.Errorf("the rule is still there: %s", out)
	}
	c.fails("rb --force my/bucket/logs", "not a bucket")
	c.must("rb --force my/bucket my/other")
	c.fails("stat my/bucket", "does not exist")
	c.fails("cp mc.go s3://bucket/", "ALIAS/BUCKET")
	c.must("alias rm my")
	c.fails("ls my", `no alias "my"`)
}

// Clients trust the certificates in ~/.mc/certs/CAs.
func TestAuthorities(t *testing.T) {
	store := httptest.NewTLSServer(http.NotFoundHandler())
	defer store.Close()
	c := newClient(t)
	c.vars["MC_HOST_my"] = store.URL
	for _, command := range []string{"ls my", "ready my", "admin info my"} {
		c.fails(command, "unknown authority; to trust the certificate, copy it to ~/.mc/certs/CAs")
	}
	folder := filepath.Join(c.vars["HOME"], ".mc", "certs", "CAs")
	if err := os.MkdirAll(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: store.Certificate().Raw})
	if err := os.WriteFile(filepath.Join(folder, "public.crt"), certificate, 0o600); err != nil {
		t.Fatal(err)
	}
	for command, want := range map[string]string{"ls my": "does not exist", "ready my": "404", "admin info my": "404"} {
		c.fails(command, want)
	}
}

func TestObjects(t *testing.T) {
	endpoint := ozonetest.Start(t).Endpoint()
	c := newClient(t)
	c.vars["MC_HOST_env"] = strings.Replace(endpoint, "http://", "http://user:pass/w@rd@", 1)
	c.must("mb env/bucket")
	if _, errs, code := c.run("from a pipe", "pipe --attr Content-Type=text/x;Color=red --tags a=b env/bucket/piped"); code != 0 {
		t.Fatal(errs)
	}
	if out := c.must("cat env/bucket/piped"); out != "from a pipe" {
		t.Errorf("%q", out)
	}
	c.contains("stat env/bucket/piped", "11 B", "text/x", "Color: red")
	c.contains("tag list env/bucket/piped", "a : b")

	dir := t.TempDir()
	for _, name := range []string{"top.txt", "in/deep.txt"} {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, "src", name)), 0o777); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, "src", name), []byte(name), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	c.must("cp " + dir + "/src/top.txt env/bucket/renamed.txt")
	c.must("cp " + dir + "/src/top.txt " + dir + "/src/in/deep.txt env/bucket/two")
	c.must("cp -r " + dir + "/src env/bucket")
	c.must("cp -r " + dir + "/src/ env/bucket/contents/")
	c.must("cp env/bucket/piped env/bucket/copy")
	c.contains("stat env/bucket/copy", "Color: red")
	out := c.must("ls -r env/bucket")
	for _, key := range []string{"renamed.txt", "two/top.txt", "two/deep.txt", "src/top.txt", "src/in/deep.txt", "contents/in/deep.txt"} {
		if !strings.Contains(out, " "+key+"\n") {
			t.Errorf("%s is not in\n%s", key, out)
		}
	}
	c.must("cp -r env/bucket/src/ " + dir + "/back")
	if b, err := os.ReadFile(dir + "/back/in/deep.txt"); err != nil {
		t.Errorf("the downloaded file: got error %v, want none", err)
	} else if string(b) != "in/deep.txt" {
		t.Errorf("the downloaded file: got %q, want %q", b, "in/deep.txt")
	}

	c.must("rm env/bucket/piped")
	c.fails("rm env/bucket/piped", "NoSuchKey")
	c.fails("rm -r env/bucket/two", "--force")
	c.must("rm -r --force env/bucket/two")
	if out := c.must("ls env/bucket/two/"); out != "" {
		t.Errorf("deleted objects are listed: %s", out)
	}
	link := c.must("share download --expire 1h env/bucket/copy")
	_, link, _ = strings.Cut(link, "Share: ")
	resp, err := http.Get(strings.TrimSpace(link))
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Error(resp.Status)
	}
}

// TestMove checks that the new object is like the old one, and that the old one is deleted unless both
// are the same.
func TestMove(t *testing.T) {
	endpoint := ozonetest.Start(t).Endpoint()
	c := newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(endpoint, "http://", "http://user:password@", 1)
	c.vars["MC_HOST_also"] = strings.Replace(c.vars["MC_HOST_my"], "127.0.0.1", "localhost", 1)
	c.must("mb my/bucket")
	if _, errs, code := c.run("content", "pipe --attr Content-Encoding=zstd;Color=red --tags a=b my/bucket/in/old"); code != 0 {
		t.Fatal(errs)
	}
	c.fails("mv my/bucket/in/old my/bucket/in/old", "the same")
	c.fails("mv my/bucket/in/old also/bucket/in/", "the same")
	c.must("mv my/bucket/in/old my/bucket/new")
	c.fails("cat my/bucket/in/old", "NoSuchKey")
	c.contains("stat my/bucket/new", "Color: red")
	c.contains("tag list my/bucket/new", "a : b")
	resp, err := http.Get(endpoint + "/bucket/new")
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	if got := resp.Header.Get("Content-Encoding"); got != "zstd" {
		t.Errorf("the new object has the encoding %q", got)
	}

	file := filepath.Join(t.TempDir(), "file")
	c.must("mv my/bucket/new " + file)
	c.fails("mv "+file+" "+filepath.Dir(file), "the same")
	if b, err := os.ReadFile(file); err != nil {
		t.Errorf("the moved file: got error %v, want none", err)
	} else if string(b) != "content" {
		t.Errorf("the moved file: got %q, want %q", b, "content")
	}
}

// TestPipes copies from a pipe, whose size is not known, and to it. It stays a pipe.
func TestPipes(t *testing.T) {
	endpoint := ozonetest.Start(t).Endpoint()
	c := newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(endpoint, "http://", "http://user:password@", 1)
	c.must("mb my/bucket")
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	written := make(chan error, 1)
	go func() { written <- os.WriteFile(pipe, []byte("content"), 0) }()
	c.must("cp " + pipe + " my/bucket/key")
	if err := <-written; err != nil {
		t.Error(err)
	}
	if out := c.must("cat my/bucket/key"); out != "content" {
		t.Errorf("the object has %q", out)
	}
	read := make(chan string, 1)
	go func() {
		b, _ := os.ReadFile(pipe) // what is missing is reported below
		read <- string(b)
	}()
	c.must("cp my/bucket/key " + pipe)
	info, err := os.Lstat(pipe)
	if err != nil {
		t.Fatalf("the pipe: got error %v, want none", err)
	}
	if info.Mode().IsRegular() {
		t.Fatalf("the pipe has been replaced: got mode %v, want a pipe", info.Mode())
	}
	if got := <-read; got != "content" {
		t.Errorf("the pipe had %q", got)
	}
}

func TestMirror(t *testing.T) {
	endpoint := ozonetest.Start(t).Endpoint()
	c := newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(endpoint, "http://", "http://user:password@", 1)
	dir := t.TempDir()
	write := func(name, content string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	write("a", "1")
	write("b", "1")
	c.must("mb my/bucket")
	c.must("mirror " + dir + " my/bucket")
	if out := c.must("mirror " + dir + " my/bucket"); out != "" {
		t.Errorf("copied again: %s", out)
	}
	write("a", "longer")
	c.fails("mirror "+dir+" my/bucket", "1 files differ")
	if err := os.Remove(filepath.Join(dir, "b")); err != nil {
		t.Fatal(err)
	}
	c.fails("mirror --remove "+dir+"/nope my/bucket", "no such file")
	c.fails("mirror --remove my/bucket/nope "+dir, "no objects")
	c.fails("cp -r "+dir+"/nope my/bucket", "no such file")
	c.must("mirror --overwrite --remove " + dir + " my/bucket")
	if out := c.must("cat my/bucket/a"); out != "longer" {
		t.Errorf("%q", out)
	}
	c.fails("cat my/bucket/b", "NoSuchKey")
}

// TestMoveFolder moves everything below a prefix, but not into itself.
func TestMoveFolder(t *testing.T) {
	c := newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(ozonetest.Start(t).Endpoint(), "http://", "http://user:password@", 1)
	c.must("mb my/bucket")
	for _, key := range []string{"in/a", "in/deep/b", "other"} {
		if _, errs, code := c.run(key, "pipe my/bucket/"+key); code != 0 {
			t.Fatal(errs)
		}
	}
	c.fails("mv my/bucket/in/ my/bucket/out/", "--recursive")
	c.fails("mv -r my/bucket/in/ my/bucket/in/more/", "the target is in the source")
	c.must("mv --recursive my/bucket/in/ my/bucket/out/")
	if out := c.must("find my/bucket"); out != "my/bucket/other\nmy/bucket/out/a\nmy/bucket/out/deep/b\n" {
		t.Errorf("%q", out)
	}
	dir := t.TempDir()
	c.must("mv -r my/bucket/out/ " + dir + "/back")
	c.fails("mv -r "+dir+"/back/ "+dir+"/back/in", "the target is in the source")
	if b, err := os.ReadFile(dir + "/back/deep/b"); err != nil {
		t.Errorf("the moved file: got error %v, want none", err)
	} else if string(b) != "in/deep/b" {
		t.Errorf("the moved file: got %q, want %q", b, "in/deep/b")
	}
	if out := c.must("ls -r my/bucket/out/"); out != "" {
		t.Errorf("still there: %s", out)
	}
}

// TestEvent adds notifications as scripts for MinIO do.
func TestEvent(t *testing.T) {
	file := filepath.Join(t.TempDir(), "events")
	c := newClient(t)
	endpoint := ozonetest.Start(t, ozonetest.Set("mini.om.notification.targets", "A=minio:file:"+file)).Endpoint()
	c.vars["MC_HOST_my"] = strings.Replace(endpoint, "http://", "http://user:password@", 1)
	c.must("mb my/bucket")
	const arn = "arn:minio:sqs::A:webhook"
	c.fails("event add my/bucket arn:minio:sqs::unknown:webhook", "arn:minio:sqs::unknown:webhook")
	c.fails("event add my/bucket "+arn+" --event post", "none of put")
	c.must("event add my/bucket " + arn + " --event put,delete --prefix in/")
	c.must("event add my/bucket " + arn + " --event put,delete --prefix in/ --ignore-existing")
	c.fails("event add my/bucket "+arn+" --event put,delete --prefix in/", "already")
	c.contains("event list my/bucket", arn, "s3:ObjectCreated:*,s3:ObjectRemoved:*", `prefix="in/"`)
	c.contains("--json event list my/bucket", `"prefix":"in/"`)
	c.fails("event remove my/bucket", "--force")
	c.must("event remove my/bucket " + arn)
	c.must("event add my/bucket " + arn)
	c.must("event remove --force my/bucket")
	if out := c.must("event ls my/bucket"); out != "" {
		t.Errorf("still there: %s", out)
	}
}

// TestLocks protects objects and versions from deletion.
func TestLocks(t *testing.T) {
	c := newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(ozonetest.Start(t).Endpoint(), "http://", "http://user:password@", 1)
	c.must("mb --with-lock my/bucket")
	for _, key := range []string{"in/a", "in/b"} {
		if _, errs, code := c.run(key, "pipe my/bucket/"+key); code != 0 {
			t.Fatal(errs)
		}
	}
	c.contains("retention info my/bucket/in/a", "no retention")
	c.must("retention set --recursive governance 30d my/bucket/in/")
	c.contains("retention info my/bucket/in/b", "GOVERNANCE until")
	c.must("retention clear my/bucket/in/b")
	c.contains("retention info my/bucket/in/b", "no retention")
	c.must("retention set --default compliance 1y my/bucket")
	c.contains("retention info --default my/bucket", "COMPLIANCE 1 YEARS")
	c.must("retention clear --default my/bucket")
	c.contains("retention info --default my/bucket", "no default retention")
	c.fails("retention set governance soon my/bucket/in/a", "not a period")
	c.fails("retention set forever 1d my/bucket/in/a", "neither governance nor compliance")

	c.contains("legalhold info my/bucket/in/b", "OFF")
	c.must("legalhold set my/bucket/in/b")
	c.contains("legalhold info my/bucket/in/b", "ON")
	c.must("legalhold clear my/bucket/in/b")
	c.contains("legalhold info my/bucket/in/b", "OFF")
}

func TestFind(t *testing.T) {
	c := newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(ozonetest.Start(t).Endpoint(), "http://", "http://user:password@", 1)
	c.must("mb my/bucket")
	for key, content := range map[string]string{"in/a.log": "", "in/b.txt": "text", "c.log": "longer text"} {
		if _, errs, code := c.run(content, "pipe my/bucket/"+key); code != 0 {
			t.Fatal(errs)
		}
	}
	for flags, want := range map[string]string{
		"": "c.log in/a.log in/b.txt", "--name *.log": "c.log in/a.log", "--larger 4": "c.log", "--smaller 4": "in/a.log",
		"--older-than 1d": "", "--newer-than 1d --name *.txt": "in/b.txt",
	} {
		out := strings.ReplaceAll(c.must("find my/bucket "+flags), "my/bucket/", "")
		if got := strings.Join(strings.Fields(out), " "); got != want {
			t.Errorf("%s: %q, want %q", flags, got, want)
		}
	}
	find := []string{"find", "my/bucket/", "--path", "my/*/in/*", "--larger", "1", "--exec",
		"mc mv {} my/bucket/moved/{base}"}
	var errs bytes.Buffer
	if code := Main(t.Context(), find, strings.NewReader(""), io.Discard, &errs,
		func(name string) string { return c.vars[name] }); code != 0 {
		t.Error(errs.String())
	}
	if out := c.must("find my/bucket --regex (in|moved)/[ab]"); out != "my/bucket/in/a.log\nmy/bucket/moved/b.txt\n" {
		t.Errorf("after --exec: %s", out)
	}
	c.fails("find my/bucket --name [", "--name")
	c.fails("find my/bucket --older-than old", "not an age")
}

// TestJSON checks the documents that scripts read.
func TestJSON(t *testing.T) {
	c := newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(ozonetest.Start(t).Endpoint(), "http://", "http://user:password@", 1)
	c.contains("mb --json my/bucket", `"status":"success"`)
	if _, errs, code := c.run("text", "pipe --json my/bucket/in/key"); code != 0 {
		t.Fatal(errs)
	}
	c.contains("--json ls my", `"key":"bucket/"`, `"type":"folder"`)
	c.contains("ls --json my/bucket", `"key":"in/"`, `"type":"folder"`)
	c.contains("ls --json my/bucket/in/", `"key":"key"`, `"size":4`, `"type":"file"`)
	c.contains("stat --json my/bucket/in/key", `"name":"in/key"`, `"metadata":{"Content-Type"`)
	c.contains("du --json my/bucket", `"objects":1`)
	c.contains("admin info --json my", `"mode":"online"`)
	c.contains("version info --json my/bucket", `"versioning":{"status":""}`)
	out, _, code := c.run("", "--json stat my/bucket/nope")
	if code != 1 {
		t.Errorf("stat of a missing key: got the exit code %d, want 1", code)
	}
	for _, want := range []string{`"status":"error"`, "NoSuchKey"} {
		if !strings.Contains(out, want) {
			t.Errorf("stat of a missing key: got %s, want it to contain %s", out, want)
		}
	}
	if out, _, code := c.run("", "--json tree my/bucket"); code != 1 {
		t.Errorf("--json tree: exit code: got %v, want 1\n%v", code, out)
	} else if !strings.Contains(out, "has no --json") {
		t.Errorf("--json tree: output: got %q, want it to contain %q", out, "has no --json")
	}
}

func TestHealth(t *testing.T) {
	endpoint := ozonetest.Start(t).Endpoint()
	c := newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(endpoint, "http://", "http://user:password@", 1)
	c.vars["MC_HOST_down"] = "http://user:password@127.0.0.1:1"
	c.contains("ready my", "is ready")
	c.contains("ping -c 1 my", "1: my time=")
	c.contains("admin info my", "online", "0 buckets")
	c.fails("ping -c 1 down", "does not answer")
	c.fails("alias set down http://127.0.0.1:1 user password", "does not answer")
}

// Scripts wait with "mc ready" until the store has started.
func TestReadyWaits(t *testing.T) {
	var requests atomic.Int32
	store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		switch requests.Add(1) {
		case 1:
			panic(http.ErrAbortHandler)
		case 2:
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer store.Close()
	c := newClient(t)
	c.vars["MC_HOST_my"] = store.URL
	c.contains("ready my", "is ready")
	if n := requests.Load(); n != 3 {
		t.Errorf("%d requests, want 3", n)
	}
}

func TestUnsupported(t *testing.T) {
	c := newClient(t)
	c.fails("heal my", "mc heal: unknown command")
	c.fails("admin logs my", "mc admin logs: the servers write their logs")
	c.fails("ls --zip my", "unknown flag: --zip; \"mc ls --help\" lists")
	c.fails("du --rewind 7d my", "ozone undo")
	c.fails("mb", "requires at least 1 arg")
}

// Scripts create buckets as folders in the volume of a server. A misspelled alias is still an error.
func TestMakeFolder(t *testing.T) {
	c := newClient(t)
	t.Chdir(t.TempDir())
	c.must("mb -p uploads ./second/")
	c.fails("mb -p locl/photos", `no alias "locl"`)
	if entries, err := os.ReadDir("."); err != nil {
		t.Errorf("ReadDir: got error %v, want none", err)
	} else if len(entries) != 2 {
		t.Errorf("folders: got %v, want 2", entries)
	}
}
