package programs

import (
	"crypto/md5"
	"encoding/base64"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// Each release leaves an archive in testdata/golden, with the folders of killed stores, their backups, and the
// responses that the release gave. Never change or remove an archive: users have disks in its format.
//
//	go test ./integration/programs -run TestWriteGoldenData -golden.release=1.1.0
var goldenRelease = flag.String("golden.release", "", "write the golden data of this release")

const goldenPassword = "golden-backup-password"

// goldenLayouts has the data folders of each store. One folder has the files of a cluster's om and datanode. Four
// folders add labels, the journal and shards.
var goldenLayouts = map[string]string{"one-folder": "data", "four-disks": "disk{1...4}"}

// TestGoldenData opens the folders and restores the backups of every release.
func TestGoldenData(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	archives, err := filepath.Glob("testdata/golden/*.tar.gz")
	if err != nil {
		t.Fatalf("archives: got error %v, want none", err)
	}
	if len(archives) == 0 {
		t.Fatal("archives: got 0, want at least 1")
	}
	for _, archive := range archives {
		unpacked := t.TempDir()
		check(t, harness.RunProgram(t.Context(), "tar", "-xzf", archive, "-C", unpacked))
		for layout, folders := range goldenLayouts {
			t.Run(filepath.Base(archive)+"/"+layout, func(t *testing.T) {
				s := &goldenStore{T: t, dir: filepath.Join(unpacked, layout)}
				s.start(folders)
				s.wantRecordedResponses()
				s.send("PUT", "/later", "")
				s.send("PUT", "/later/new", goldenText(100_000))
				s.run.Kill()
				s.start(folders)
				s.wantRecordedResponses()
				s.ozone("admin", "check", "--read-data", "--om", s.run.OMAddress)
				check(t, s.run.Stop())

				s.ozone("backup", "restore", "./backup", "./restored")
				s.start("restored", "-D", "mini.backup.to="+s.dir+"/backup", "-D", "mini.backup.password="+goldenPassword)
				s.wantRecordedResponses()
			})
		}
	}
}

func TestWriteGoldenData(t *testing.T) {
	testenv.Long(t)
	if *goldenRelease == "" {
		t.Skip("no -golden.release")
	}
	archive, dir := "testdata/golden/"+*goldenRelease+".tar.gz", t.TempDir()
	if _, err := os.Stat(archive); err == nil {
		t.Fatalf("%s exists", archive)
	}
	for layout, folders := range goldenLayouts {
		s := &goldenStore{T: t, dir: filepath.Join(dir, layout)}
		s.start(folders)
		s.ozone("mc", "admin", "user", "add", "store", "app", "app-password")
		s.ozone("mc", "admin", "policy", "attach", "store", "consoleAdmin", "--user", "app")
		paths := s.writeObjects()
		check(t, s.run.Stop()) // the changes so far are now in tables, and later ones only in logs
		s.start(folders)
		responses := map[string]goldenResponse{}
		for _, path := range slices.Concat(paths, s.writeVersions(), s.writeHistory()) {
			responses[path] = s.get(path)
		}
		s.ozone("backup", "run", "--new", "./backup", "--om", s.run.OMAddress,
			"-D", "ozone.s3g.sse.key.file="+s.keys+"/sse.key")
		s.run.Kill()
		encoded, err := json.MarshalIndent(responses, "", " ")
		check(t, errors.Join(err, os.WriteFile(filepath.Join(s.dir, "responses.json"), encoded, 0o644)))
	}
	check(t, harness.RunProgram(t.Context(), "tar", "--sparse", "--hole-detection=raw", "-czf", archive, "-C", dir,
		"."))
}

// writeObjects writes objects of each layout. Like the next two methods, it returns the paths that show the result.
func (s *goldenStore) writeObjects() (paths []string) {
	s.send("PUT", "/plain", "")
	s.send("PUT", "/plain/empty", "")
	s.send("PUT", "/plain/small", "small", "X-Amz-Meta-Colour", "red", "X-Amz-Tagging", "a=b")
	s.send("PUT", "/plain/large", goldenText(40_000))
	s.send("PUT", "/plain/encrypted", "secret", "X-Amz-Server-Side-Encryption", "AES256")
	s.send("PUT", "/plain/copy", "", "X-Amz-Copy-Source", "/plain/large")
	s.send("PUT", "/plain/appended", "first")
	s.send("PUT", "/plain/appended", "second", "X-Amz-Write-Offset-Bytes", "5")
	id, err := s.s3.CreateUpload("/plain/parts")
	check(s.T, err)
	etag, err := s.s3.PutPart("/plain/parts", id, 1, []byte("part"))
	check(s.T, err)
	_, err = s.s3.Complete("/plain/parts", id, []string{etag})
	check(s.T, err)
	s.send("PUT", "/plain?policy", `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*",
		"Action":"s3:GetObject","Resource":"arn:aws:s3:::plain/public/*"}]}`)
	return []string{"/plain?list-type=2", "/plain?policy", "/plain/empty", "/plain/small", "/plain/small?tagging",
		"/plain/large", "/plain/encrypted", "/plain/copy", "/plain/appended", "/plain/parts?partNumber=1"}
}

func (s *goldenStore) writeVersions() (paths []string) {
	s.send("PUT", "/locked", "", "X-Amz-Bucket-Object-Lock-Enabled", "true")
	held := s.send("PUT", "/locked/key", "held", "X-Amz-Object-Lock-Legal-Hold", "ON",
		"X-Amz-Object-Lock-Mode", "COMPLIANCE", "X-Amz-Object-Lock-Retain-Until-Date", "2100-01-01T00:00:00Z")
	s.send("PUT", "/locked/key", "newer")
	s.send("DELETE", "/locked/key", "")
	return []string{"/locked?versions", "/locked?object-lock", "/locked/key?versionId=" + held.Get("X-Amz-Version-Id")}
}

func (s *goldenStore) writeHistory() (paths []string) {
	s.send("PUT", "/plain/deleted", "only in the snapshot")
	s.ozone("sh", "snapshot", "create", "s3v/plain", "before", "--om", s.run.OMAddress)
	s.send("DELETE", "/plain/deleted", "")
	return []string{"/plain/.snapshot/before/deleted"}
}

// goldenText returns text of at least this size that compresses well, and in which misplaced bytes show.
func goldenText(size int) string {
	var text strings.Builder
	for text.Len() < size {
		fmt.Fprintf(&text, "%100d", text.Len())
	}
	return text.String()
}

// goldenStore is a store in secure mode. Its S3 requests are signed by the IAM user "app".
type goldenStore struct {
	*testing.T
	dir  string
	keys string // the folder with the key files
	run  *harness.Store
	s3   *s3raw.Client
}

func (s *goldenStore) start(folders string, args ...string) {
	args = append(args, "-D", "ozone.security.enabled=true",
		"-D", "mini.s3g.root.access.key=admin", "-D", "mini.s3g.root.secret.key=admin-password")
	s.run = harness.StartServer(s.T, filepath.Join(s.dir, folders), args...)
	s.keys = filepath.Join(s.dir, strings.Replace(folders, "{1...4}", "1", 1))
	s.s3 = s3raw.New(s.run.Endpoint)
	s.s3.Sign = s3raw.SignAs("app", "app-password")
}

func (s *goldenStore) ozone(args ...string) {
	s.Helper()
	cmd := exec.CommandContext(s.Context(), filepath.Join(harness.Programs(s.T), "ozone"), args...)
	cmd.Dir = s.dir
	cmd.Env = []string{"HOME=" + s.TempDir(), "OZONE_BACKUP_PASSWORD=" + goldenPassword,
		"MC_HOST_store=" + strings.Replace(s.run.Endpoint, "//", "//admin:admin-password@", 1)}
	if slices.Contains(args, "--om") {
		cmd.Env = append(cmd.Env, "OZONE_ADMIN_KEY_FILE="+s.keys+"/admin.key")
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		s.Fatalf("ozone %v: %v\n%s", args, err, out)
	}
}

func (s *goldenStore) send(method, path, body string, headers ...string) http.Header {
	s.Helper()
	sum := md5.Sum([]byte(body))
	headers = append(headers, "Content-MD5", base64.StdEncoding.EncodeToString(sum[:]))
	resp := s.s3.Do(s.Context(), method, path, []byte(body), headers...)
	if resp.Err != nil {
		s.Fatalf("%v %v: got error %v, want none\n%s", method, path, resp.Err, resp.Body)
	}
	if resp.Status/100 != 2 {
		s.Fatalf("%v %v: got status %v, want 2xx\n%s", method, path, resp.Status, resp.Body)
	}
	return resp.Header
}

type goldenResponse struct {
	Header http.Header // those that come from stored metadata
	Body   string
}

func (s *goldenStore) get(path string) goldenResponse {
	s.Helper()
	resp := s.s3.Do(s.Context(), "GET", path, nil)
	if resp.Err != nil {
		s.Fatalf("GET %v: got error %v, want none\n%s", path, resp.Err, resp.Body)
	}
	if resp.Status/100 != 2 {
		s.Fatalf("GET %v: got status %v, want 2xx\n%s", path, resp.Status, resp.Body)
	}
	stored := regexp.MustCompile(`^(Etag|Last-Modified|X-Amz-(Meta|Version|Object-Lock|Server-Side|Mp|Tagging))`)
	maps.DeleteFunc(resp.Header, func(name string, _ []string) bool { return !stored.MatchString(name) })
	return goldenResponse{resp.Header, string(resp.Body)}
}

func (s *goldenStore) wantRecordedResponses() {
	s.Helper()
	var recorded map[string]goldenResponse
	encoded, err := os.ReadFile(filepath.Join(s.dir, "responses.json"))
	check(s.T, errors.Join(err, json.Unmarshal(encoded, &recorded)))
	for path, want := range recorded {
		if got := s.get(path); !reflect.DeepEqual(got, want) {
			s.Errorf("GET %s:\n got %v %.2000s\nwant %v %.2000s", path, got.Header, got.Body, want.Header, want.Body)
		}
	}
}
