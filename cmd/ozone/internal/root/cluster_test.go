package root

import (
	"bufio"
	"bytes"
	"context"
	"crypto/md5"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// runNetwork runs a command line against a real cluster, over the network.
func runNetwork(t *testing.T, om string, args ...string) outcome {
	t.Helper()
	return runVariables(t, nil, append([]string{"--om", om}, args...))
}

// runVariables is runNetwork with environment variables.
func runVariables(t *testing.T, vars, args []string) outcome {
	t.Helper()
	var out, errs bytes.Buffer
	env := cli.Environment{In: strings.NewReader(""), Out: &out, Err: &errs, User: "alice", Vars: vars, Connect: cli.ConnectWithin(cli.OMBudget)}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	code := run(ctx, env, args)
	return outcome{out.String(), errs.String(), code}
}

// must runs a command that has to succeed and returns its output.
func must(t *testing.T, om string, args ...string) string {
	t.Helper()
	r := runNetwork(t, om, args...)
	if r.code != 0 {
		t.Fatalf("%s: %s", strings.Join(args, " "), r)
	}
	return r.out
}

// "bucket info" says whether S3 has enabled versioning.
func TestBucketInfoShowsVersioning(t *testing.T) {
	store := ozonetest.Start(t)
	must(t, store.OMAddress(), "sh", "bucket", "create", "s3v/photos")
	for _, state := range []string{"Enabled", "Suspended"} {
		change := client.BucketChange{Versioning: state}
		if _, err := standalone.ClientOf(store).SetBucket(t.Context(), client.BucketRef{Bucket: "photos"}, change, ""); err != nil {
			t.Fatal(err)
		}
		want := fmt.Sprintf(`"versioning" : %t`, state == "Enabled")
		if out := must(t, store.OMAddress(), "sh", "bucket", "info", "s3v/photos"); !strings.Contains(out, want) {
			t.Errorf("%s: want %s in %s", state, want, out)
		}
	}
}

// As in Hadoop, "-touch -c" does not create a file.
func TestTouchWithoutCreating(t *testing.T) {
	om := ozonetest.Start(t).OMAddress()
	must(t, om, "fs", "-mkdir", "-p", "/vol1/bucket1")
	must(t, om, "fs", "-touch", "-c", "/vol1/bucket1/absent")
	must(t, om, "fs", "-touch", "/vol1/bucket1/created")
	if out := must(t, om, "fs", "-ls", "-C", "/vol1/bucket1"); out != "/vol1/bucket1/created\n" {
		t.Errorf("the bucket has:\n%s", out)
	}
}

// TestShellOnACluster checks that the shell and S3 can read what the shell has written.
func TestShellOnACluster(t *testing.T) {
	testenv.Medium(t)
	store := ozonetest.Start(t, ozonetest.Set("ozone.scm.block.size", "4MB"))
	om := store.OMAddress()
	body := make([]byte, 9<<20+123)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(body)
	sum := md5.Sum(body)
	dir := t.TempDir()
	file, back := filepath.Join(dir, "in"), filepath.Join(dir, "out")
	if err := os.WriteFile(file, body, 0o666); err != nil {
		t.Fatal(err)
	}

	must(t, om, "sh", "volume", "create", "vol1")
	must(t, om, "sh", "bucket", "create", "vol1/bucket1")
	must(t, om, "sh", "key", "put", "vol1/bucket1/dir/big", file)
	must(t, om, "sh", "key", "get", "vol1/bucket1/dir/big", back)
	if got, err := os.ReadFile(back); err != nil {
		t.Errorf("the downloaded file: got error %v, want none", err)
	} else if !bytes.Equal(got, body) {
		t.Errorf("the downloaded file: got %d bytes that differ from the %d wanted", len(got), len(body))
	}
	if got := must(t, om, "sh", "key", "cat", "vol1/bucket1/dir/big"); got != string(body) {
		t.Errorf("cat gave %d bytes", len(got))
	}

	var info struct {
		DataSize          int64
		Metadata          map[string]string
		OzoneKeyLocations []struct {
			Length, KeyOffset int64
			Datanodes         []string
		}
	}
	if err := json.Unmarshal([]byte(must(t, om, "sh", "key", "info", "vol1/bucket1/dir/big")), &info); err != nil {
		t.Fatal(err)
	}
	var at int64
	for _, l := range info.OzoneKeyLocations {
		if l.KeyOffset != at {
			t.Errorf("location %+v: offset: got %v, want %v", l, l.KeyOffset, at)
		}
		if len(l.Datanodes) != 1 {
			t.Errorf("location %+v: datanodes: got %v, want 1", l, len(l.Datanodes))
		}
		at += l.Length
	}
	wantEqual(t, "bytes in all locations", at, int64(len(body)))
	wantEqual(t, "size", info.DataSize, at)
	wantEqual(t, "locations", len(info.OzoneKeyLocations), 3)
	if etag := info.Metadata["ETag"]; etag != hex.EncodeToString(sum[:]) {
		t.Errorf("ETag %s", etag)
	}

	resp, err := http.Get(store.Endpoint() + "/bucket1/dir/big")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	got, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, body) {
		t.Errorf("S3 answers %s with %d other bytes, want the %d stored ones", resp.Status, len(got), len(body))
	}
	wantEqual(t, "ETag in S3", resp.Header.Get("ETag"), `"`+hex.EncodeToString(sum[:])+`"`)

	if r := runNetwork(t, om, "sh", "key", "info", "vol1/bucket1/nope"); r.code != 255 {
		t.Errorf("a missing key: exit code: got %v, want 255\n%v", r.code, r)
	} else if !strings.HasPrefix(r.err, "KEY_NOT_FOUND ") {
		t.Errorf("a missing key: stderr: got %q, want it to start with %q", r.err, "KEY_NOT_FOUND ")
	}
	if r := runNetwork(t, om, "sh", "bucket", "path", "nope"); r.code != 255 {
		t.Errorf("a missing bucket: exit code: got %v, want 255\n%v", r.code, r)
	} else if !strings.HasPrefix(r.err, "BUCKET_NOT_FOUND ") {
		t.Errorf("a missing bucket: stderr: got %q, want it to start with %q", r.err, "BUCKET_NOT_FOUND ")
	}
	versioned := client.BucketRef{Volume: "vol1", Bucket: "bucket1"}
	if _, err := standalone.ClientOf(store).SetBucket(t.Context(), versioned, client.BucketChange{Versioning: "Enabled"}, ""); err != nil {
		t.Fatal(err)
	}
	must(t, om, "sh", "key", "put", "vol1/bucket1/dir/big", file)
	must(t, om, "sh", "key", "delete", "vol1/bucket1/dir/big") // leaves two versions and a marker
	must(t, om, "sh", "volume", "delete", "-r", "-y", "vol1")
	if list := must(t, om, "sh", "volume", "list"); list != "[]\n" {
		t.Error(list)
	}
}

// TestS3BucketPath checks that a bucket that was created through S3 is in the same volume as in Ozone.
func TestS3BucketPath(t *testing.T) {
	store := ozonetest.Start(t)
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodPut, store.Endpoint()+"/bucket1", nil)
	req.Header.Set("Authorization", "AWS ThisIsAKey:c2lnbmF0dXJl")
	req.Header.Set("Date", time.Now().UTC().Format(http.TimeFormat))
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatalf("PUT /bucket1: got error %v, want none", err)
	}
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("PUT /bucket1: status: got %v, want %v", resp.StatusCode, http.StatusOK)
	}
	resp.Body.Close()
	want := "Volume name for S3Bucket is : s3thisisakey\nOzone FileSystem Uri is : o3fs://bucket1.s3thisisakey\n"
	if got := must(t, store.OMAddress(), "sh", "bucket", "path", "bucket1"); got != want {
		t.Errorf("got %q", got)
	}
}

func TestAdminOnACluster(t *testing.T) {
	store := ozonetest.Start(t, ozonetest.Datanodes(3))
	om := store.OMAddress()
	must(t, om, "freon", "ockg", "-n", "5", "-r", "THREE")
	if out := must(t, om, "admin", "datanode", "list"); strings.Count(out, "Health State: HEALTHY") != 3 {
		t.Error(out)
	}
	if out := must(t, om, "admin", "safemode", "wait", "--min-datanodes", "3"); out != "SCM is out of safe mode.\n" {
		t.Error(out)
	}
	if out := must(t, om, "admin", "om", "roles"); !strings.Contains(out, " : LEADER (") {
		t.Error(out)
	}
	if out := must(t, om, "admin", "container", "report"); regexp.MustCompile(`(?m)^OPEN: [1-9]`).FindString(out) == "" {
		t.Error(out)
	}
	var list []containerFields
	if err := json.Unmarshal([]byte(must(t, om, "admin", "container", "list")), &list); err != nil {
		t.Fatal(err)
	}
	if len(list) == 0 {
		t.Fatal("got no containers, want at least one")
	}
	wantEqual(t, "datanodes of the first container", len(list[0].Datanodes), 3)
}

func TestFreonWritesTheCopiesThatAreAskedFor(t *testing.T) {
	om := ozonetest.Start(t, ozonetest.Datanodes(3)).OMAddress()
	for _, copies := range []string{"ONE", "THREE"} {
		must(t, om, "freon", "ockg", "-n", "1", "-p", copies, "-r", copies, "-s", "1MB")
		info := must(t, om, "sh", "key", "info", "/vol1/bucket1/"+copies+"/0")
		wantContains(t, info, `"replicationFactor" : "`+copies)
	}
}

type containerFields struct {
	ContainerID uint64
	State       string
	Datanodes   []string
}

// TestFreonOnACluster runs every generator.
func TestFreonOnACluster(t *testing.T) {
	testenv.Long(t)
	store := ozonetest.Start(t)
	om := store.OMAddress()
	s3 := []string{"-e", store.Endpoint()}
	for _, test := range []struct {
		args []string
		want string
	}{
		{[]string{"ockg", "-n", "50", "-p", "run", "-s", "12KB"}, "Successful executions: 50"},
		{[]string{"ockv", "-n", "50", "-p", "run"}, "Successful executions: 50"},
		{[]string{"ockr", "-n", "50", "-p", "run"}, "Successful executions: 50"},
		{[]string{"ommg", "-n", "50", "-p", "om"}, "Successful executions: 50"},
		{[]string{"ommg", "-n", "50", "-p", "om", "--operation", "read_key"}, "Successful executions: 50"},
		{[]string{"ommg", "-n", "9", "-p", "om", "--operation", "LIST_KEYS"}, "Failures: 0"},
		{[]string{"ommg", "-n", "9", "--operation", "INFO_BUCKET"}, "Failures: 0"},
		{[]string{"ommg", "-n", "9", "--operation", "INFO_VOLUME", "--duration", "20ms"}, "Failures: 0"},
		{append([]string{"s3bg", "-n", "9"}, s3...), "Successful executions: 9"},
		{append([]string{"s3kg", "-n", "50", "-b", "s3b", "--size", "0"}, s3...), "Successful executions: 50"},
		{append([]string{"s3kg", "-n", "2", "-b", "s3b", "--multi-part-upload", "--parts", "2", "-s", "5MB"}, s3...), "Successful executions: 2"},
		{[]string{"randomkeys", "--num-of-keys", "3", "--validate-writes"}, "Number of Keys added: 75"},
		{[]string{"rk", "--num-of-volumes", "1", "--num-of-buckets", "1", "--num-of-keys", "3", "--json"}, `"numOfKeys" : 3`},
	} {
		t.Run(strings.Join(test.args[:1], " "), func(t *testing.T) {
			if out := must(t, om, append([]string{"freon"}, test.args...)...); !strings.Contains(out, test.want) {
				t.Errorf("want %q in\n%s", test.want, out)
			}
		})
	}
	r := runNetwork(t, om, "freon", "ockv", "-n", "5", "-p", "run", "-f")
	r.wantFailure(t, "KEY_NOT_FOUND ")
	wantContains(t, r.out, "Failures: 5\n")
}

func TestFreonWritesToTheS3BucketOfItsName(t *testing.T) {
	store := ozonetest.Start(t)
	s3 := s3raw.New(store.Endpoint())
	s3.MustPut(t, "/load", nil)
	must(t, store.OMAddress(), "freon", "ockg", "-n", "1", "-v", "s3v", "-b", "load", "-p", "run", "-s", "0")
	s3.MustGet(t, "/load/run/0", nil)
}

// TestLocalRun starts, uses and interrupts a cluster twice on one directory.
func TestLocalRun(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	for round, method := range []string{http.MethodPut, http.MethodHead} {
		func() {
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()
			out, w := io.Pipe()
			code := make(chan int, 1)
			go func() {
				env := cli.Environment{In: strings.NewReader(""), Out: w, Err: os.Stderr, Home: "/nowhere"}
				code <- run(ctx, env, []string{"local", "run", "--data-dir", dir, "--s3g-port", "0", "--om-port", "0"})
				w.Close()
			}()
			lines := bufio.NewReader(out)
			text := readUntil(t, lines, "Ctrl-C stops it.")
			endpoint := regexp.MustCompile(`S3 endpoint +(http://\S+)`).FindStringSubmatch(text)
			if endpoint == nil {
				t.Fatalf("want an S3 endpoint in:\n%s", text)
			}
			wantContains(t, text, "OPEN MODE")
			wantContains(t, text, dir)
			wantContains(t, text, "aws --endpoint-url "+endpoint[1])
			req, _ := http.NewRequestWithContext(ctx, method, endpoint[1]+"/bucket1", nil)
			resp, err := http.DefaultClient.Do(req)
			if err != nil {
				t.Fatalf("round %v: got error %v, want none", round, err)
			}
			if resp.StatusCode != http.StatusOK {
				t.Fatalf("round %v: status: got %v, want %v", round, resp.StatusCode, http.StatusOK)
			}
			resp.Body.Close()
			interrupt()
			readUntil(t, lines, "Stopping.")
			_, _ = io.Copy(io.Discard, lines)
			if c := <-code; c != 0 {
				t.Errorf("exit code %d", c)
			}
		}()
	}
}

// readUntil reads lines up to one that begins with last.
func readUntil(t *testing.T, r *bufio.Reader, last string) string {
	t.Helper()
	var text strings.Builder
	for {
		line, err := r.ReadString('\n')
		text.WriteString(line)
		if strings.HasPrefix(line, last) {
			return text.String()
		}
		if err != nil {
			t.Fatalf("%v after\n%s", err, text.String())
		}
	}
}

// TestLocalRunRefuses checks that a port or directory in use gives an error of one line.
func TestLocalRunRefuses(t *testing.T) {
	dir := t.TempDir()
	_ = ozonetest.Start(t, ozonetest.DataDir(dir))
	for want, args := range map[string][]string{
		"DIRECTORY_IN_USE ":        {"--data-dir", dir, "--s3g-port", "0", "--om-port", "0"},
		"command line --log-level": {"--ephemeral", "--log-level", "loud"},
		"--data-dir is required":   {},
	} {
		r := runWith(nil, "", append([]string{"local", "run"}, args...)...)
		if r.code == 0 {
			t.Errorf("%v: exit code: got 0, want a failure\n%v", args, r)
		}
		if !strings.HasPrefix(r.err, want) {
			t.Errorf("%v: stderr: got %q, want it to start with %q", args, r.err, want)
		}
	}
}

// TestSilentOM checks that a command fails if om accepts connections and never responds.
func TestSilentOM(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close() // the kernel completes connections that the test never accepts
	var out, stderr bytes.Buffer
	env := cli.Environment{Out: &out, Err: &stderr, Connect: cli.ConnectWithin(300 * time.Millisecond)}
	began := time.Now()
	code := run(t.Context(), env, []string{"sh", "volume", "list", "--om", l.Addr().String()})
	if took := time.Since(began); took > 3*time.Second {
		t.Errorf("the command took %s, want at most 3s", took)
	}
	wantEqual(t, "exit code", code, 255)
	wantEqual(t, "output", out.String(), "")
	wantCount(t, stderr.String(), "\n", 1)
	if word, _, _ := strings.Cut(stderr.String(), " "); word != "UNAVAILABLE" && word != "TIMEOUT" {
		t.Error(stderr.String())
	}
}

// TestDebugOnACluster shows a key as datanode and om have stored it.
func TestDebugOnACluster(t *testing.T) {
	testenv.Medium(t)
	dir := t.TempDir()
	store := ozonetest.Start(t, ozonetest.DataDir(dir))
	om, file, backups := store.OMAddress(), filepath.Join(t.TempDir(), "in"), t.TempDir()
	if err := os.WriteFile(file, []byte("content"), 0o666); err != nil {
		t.Fatal(err)
	}
	must(t, om, "sh", "volume", "create", "vol1")
	must(t, om, "sh", "bucket", "create", "vol1/bucket1")
	must(t, om, "sh", "key", "put", "vol1/bucket1/dir/key", file)
	var block struct {
		ContainerID uint64
		LocalID     string
		Length      int64
	}
	if err := json.Unmarshal([]byte(must(t, om, "debug", "key", "vol1/bucket1/dir/key")), &block); err != nil {
		t.Fatalf("decoding the block: got error %v, want none", err)
	} else if block.Length != 7 {
		t.Fatalf("length of the block: got %v, want 7", block.Length)
	}
	records := must(t, om, "debug", "container", dir, strconv.FormatUint(block.ContainerID, 10))
	if want := fmt.Sprintf(`"localID":%q,"length":7,"blockLength":7}`, block.LocalID); !strings.Contains(records, want) {
		t.Errorf("%s is not in\n%s", want, records)
	}
	must(t, om, "admin", "om", "backup", backups)
	for name, want := range map[string]string{
		"volumes": `"key":"vol1"`, "buckets": `"key":"vol1/bucket1"`, "keys": `"etag":"9a0364b9e99bb480dd25e1f0284c8555"`, "containers": `"replication":"ONE"`,
	} {
		if rows := must(t, om, "debug", "om", backups, name); !strings.Contains(strings.ReplaceAll(rows, `": "`, `":"`), want) {
			t.Errorf("%s: %s is not in\n%s", name, want, rows)
		}
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	if rows := must(t, om, "debug", "om", filepath.Join(dir, "om"), "buckets"); !strings.Contains(rows, "vol1/bucket1") {
		t.Errorf("of the stopped om: %s", rows)
	}
}
