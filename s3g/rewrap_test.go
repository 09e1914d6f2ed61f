package s3g_test

import (
	"fmt"
	"net/http"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g/encryption"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// rekeyedStore is a store that is restarted with other encryption keys.
type rekeyedStore struct {
	*ozonetest.Cluster
	t   *testing.T
	dir string
}

func startWithKeys(t *testing.T, keys ...string) *rekeyedStore {
	s := &rekeyedStore{t: t, dir: t.TempDir()}
	s.restart(keys...)
	return s
}

// restart takes keys such as "id:A", whose last letter stands for all digits.
func (s *rekeyedStore) restart(keys ...string) {
	if s.Cluster != nil {
		s.check(s.Close())
	}
	text := strings.Join(keys, strings.Repeat("A", 42)+"=,") + strings.Repeat("A", 42) + "="
	s.Cluster = ozonetest.Start(s.t, ozonetest.DataDir(s.dir), ozonetest.Set("ozone.s3g.sse.keys", text),
		ozonetest.Set("mini.s3g.kms.static", "true"))
}

func (s *rekeyedStore) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *rekeyedStore) must(method, path, body string, header ...string) (http.Header, string) {
	s.t.Helper()
	status, h, answer := ask(s.t, method, s.Endpoint()+path, body, header...)
	if status >= 300 {
		s.t.Fatalf("%s %s: %d %s", method, path, status, answer)
	}
	return h, answer
}

// beginUpload returns the path of a new upload.
func (s *rekeyedStore) beginUpload(path string, header ...string) string {
	_, answer := s.must("POST", path+"?uploads", "", header...)
	return path + "?uploadId=" + regexp.MustCompile("<UploadId>(.*?)<").FindStringSubmatch(answer)[1]
}

// seen returns all that a client gets for these paths.
func (s *rekeyedStore) seen(paths []string) (all string) {
	for _, path := range paths {
		h, body := s.must("GET", path, "")
		for _, name := range []string{"Date", "X-Amz-Request-Id", "X-Amz-Id-2"} {
			h.Del(name)
		}
		all += fmt.Sprintln(path, h, body)
	}
	return all
}

func (s *rekeyedStore) rewrap() (uint64, error) {
	c := standalone.ClientOf(s.Cluster)
	uses, err := c.CountKeyUses(s.t.Context())
	s.check(err)
	rewrapped, _, err := c.Rewrap(s.t.Context(), uses, func(uint64) {})
	return rewrapped, err
}

func (s *rekeyedStore) awaitNote(pattern string) {
	testenv.EventuallyWithin(s.t, time.Minute, "the status says "+pattern, func() (any, bool) {
		status, _ := standalone.ClientOf(s.Cluster).Status(s.t.Context())
		return status.Notes, regexp.MustCompile(pattern).MatchString(fmt.Sprint(status.Notes))
	})
}

func TestRewrapChangesNothingThatClientsSee(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	s, aes := startWithKeys(t, "old:A", "tenant:B"), []string{sseName, "AES256"}
	s.must("PUT", "/plain", "")
	s.must("PUT", "/plain/kms", "named", sseName, "aws:kms", sseName+"-aws-kms-key-id", "tenant", sseName+"-context", "e30=")
	s.must("PUT", "/plain/deleted", "past", aes...)
	for offset := range 70 { // so many parts have rows of their own
		s.must("PUT", "/plain/log", "x", sseName, "AES256", "x-amz-write-offset-bytes", fmt.Sprint(offset))
	}
	_, err := standalone.ClientOf(s.Cluster).CreateSnapshot(t.Context(), client.BucketRef{Bucket: "plain"}, "monday", client.PointInTime{})
	s.check(err)
	s.must("PUT", "/fork", "", "x-amz-fork-source", "plain")
	s.must("DELETE", "/plain/deleted", "")
	s.must("PUT", "/locked", "", "x-amz-bucket-object-lock-enabled", "true")
	first, _ := s.must("PUT", "/locked/a", "", sseName, "AES256", "x-amz-meta-a", "b", "x-amz-tagging", "c=d",
		"x-amz-acl", "public-read", "x-amz-object-lock-mode", "COMPLIANCE", "x-amz-checksum-crc32", "AAAAAA==",
		"x-amz-object-lock-retain-until-date", "2099-01-01T00:00:00Z")
	s.must("PUT", "/locked/a", "second", aes...)
	upload := s.beginUpload("/plain/upload", aes...)
	part, _ := s.must("PUT", upload+"&partNumber=1", "part")
	version := "/locked/a?versionId=" + first.Get("x-amz-version-id")
	paths := []string{"/plain/kms", "/plain/log", "/plain/.snapshot/monday/deleted", "/fork/deleted", "/locked/a",
		version, version + "&acl", version + "&tagging", "/locked?versions", "/plain", upload}
	before := s.seen(paths)

	s.restart("new:C", "tenant:D", "old:A", "tenant:B")
	_, err = s.rewrap()
	s.check(err)
	s.awaitNote(`Key old \S+ \S+ is needed by no object`)
	s.restart("new:C", "tenant:D")
	if after := s.seen(paths); after != before {
		t.Errorf("before:\n%s\nafter:\n%s", before, after)
	}
	s.must("POST", upload, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+part.Get("ETag")+
		"</ETag></Part></CompleteMultipartUpload>")
	if _, content := s.must("GET", "/plain/upload", ""); content != "part" {
		t.Errorf("the upload has become %q", content)
	}
}

func TestRewrapFailsWhileAnOldKeyIsNeeded(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	s := startWithKeys(t, "lost:A")
	s.must("PUT", "/bucket", "")
	s.must("PUT", "/bucket/a", "a", sseName, "AES256")
	s.restart("old:B")
	s.must("PUT", "/bucket/b", "b", sseName, "AES256")
	s.restart("new:C", "old:B")
	s.awaitNote(`Key old \S+ \S+ is needed by 1 object`)
	if n, err := s.rewrap(); n != 1 {
		t.Errorf("with a lost key: keys rewrapped = %v, want 1", n)
	} else if !strings.Contains(fmt.Sprint(err), `key "lost"`) {
		t.Errorf("with a lost key: error = %v, want it to contain %q", err, `key "lost"`)
	}
	gatewayWithKeys(t, s.Cluster, encryption.MasterKeys{})
	testenv.EventuallyWithin(t, time.Minute, "a gateway without the key prevents a rewrap", func() (any, bool) {
		_, err := s.rewrap()
		return err, strings.Contains(fmt.Sprint(err), "differ in their encryption keys")
	})
}

func TestRefusedPlainTextIsNotWritten(t *testing.T) {
	t.Parallel()
	s, text := startWithKeys(t, "main:A"), strings.Repeat("plain text ", 1000)
	s.must("PUT", "/bucket", "")
	upload := s.beginUpload("/bucket/a")
	s.must("PUT", "/bucket?encryption", "<ServerSideEncryptionConfiguration>"+byKMS+"</ServerSideEncryptionConfiguration>")
	if status, _, answer := ask(t, "PUT", s.Endpoint()+upload+"&partNumber=1", text); status != 400 {
		t.Errorf("the part: %d %s", status, answer)
	}
	s.check(s.Close())
	if files, _ := exec.CommandContext(t.Context(), "grep", "-rl", text[:100], s.dir).Output(); len(files) > 0 {
		t.Errorf("the plain text is in %s", files)
	}
}
