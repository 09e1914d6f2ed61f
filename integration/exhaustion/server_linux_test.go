package exhaustion

import (
	"cmp"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// call is a request of an administrator, who may use every operation.
type call struct {
	method, path, body string
	headers            []string        // pairs of a name and a value
	service            string          // of the signature; "": s3
	keys               aws.Credentials // empty: root's
	unsigned           bool
	refusal            int    // the expected status, if the operation cannot succeed in this store
	meanwhile          func() // gives a stream something to send
}

func get(path string) call        { return call{method: "GET", path: path} }
func remove(path string) call     { return call{method: "DELETE", path: path} }
func put(path, body string) call  { return call{method: "PUT", path: path, body: body} }
func post(path, body string) call { return call{method: "POST", path: path, body: body} }

func (c call) with(headers ...string) call {
	c.headers = slices.Concat(c.headers, headers)
	return c
}

func (c call) digested() call {
	sum := md5.Sum([]byte(c.body))
	return c.with("Content-MD5", base64.StdEncoding.EncodeToString(sum[:]))
}

func (c call) anonymous() call {
	c.unsigned = true
	return c
}

func (c call) refused(status int) call {
	c.refusal = status
	return c
}

func (c call) expects(status int) bool {
	if c.refusal != 0 {
		return status == c.refusal
	}
	return status/100 == 2
}

func (c call) open(ctx context.Context, client *s3raw.Client) (*http.Response, error) {
	return client.Open(ctx, c.method, c.path, strings.NewReader(c.body), int64(len(c.body)), c.headers...)
}

// server is one process for many attacks, as one test sees it.
type server struct {
	*harness.Store
	t       *testing.T
	name    string // for the bucket, user or policy that only this test changes
	other   *s3raw.Client
	shared  map[string]string // see once
	replica string            // the URL of another store
}

// startStore starts a store with more settings, on folders as in harness.Options.
func startStore(t *testing.T, folders string, more map[string]string) *server {
	conf := map[string]string{"ozone.security.enabled": "true", "mini.memory": budget,
		"ozone.s3g.sse.keys": "key:" + strings.Repeat("A", 43) + "="}
	maps.Copy(conf, more)
	store := harness.Start(t, harness.Options{Conf: conf, Folders: folders})
	s := &server{Store: store, t: t, name: "other", shared: map[string]string{}}
	s.replica = harness.Start(t, harness.Options{}).Endpoint
	s.other = s3raw.New(s.Endpoint)
	s.must(s.iam("CreateUser"), s.iam("PutUserPolicy"))
	key := s.must(s.iam("CreateAccessKey"))
	s.other.Sign = s3raw.SignAs(element(key, "AccessKeyId"), element(key, "SecretAccessKey"))
	s.other.MustPut(t, "/other", nil)
	return s
}

// forTest returns the server for a subtest. After a failure the process starts again, for the next subtest.
func (s server) forTest(t *testing.T) *server {
	parent := s.t
	s.t = t
	s.name = fmt.Sprintf("n%.6x", sha256.Sum256([]byte(t.Name())))
	t.Cleanup(func() {
		if t.Failed() {
			s.Kill()
			s.check(s.Start(parent.Context()))
		}
	})
	return &s
}

func (s *server) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// client returns a client that signs c.
func (s *server) client(c call) *s3raw.Client {
	client := &s3raw.Client{Endpoint: s.Endpoint, HTTP: s.other.HTTP}
	if c.unsigned {
		return client
	}
	region := "us-east-1"
	if strings.HasPrefix(c.path, adminPath) {
		region = ""
	}
	hash := fmt.Sprintf("%x", sha256.Sum256([]byte(c.body)))
	keys := cmp.Or(c.keys, aws.Credentials{AccessKeyID: harness.RootUser, SecretAccessKey: harness.RootPassword})
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	client.Sign = func(r *http.Request) error {
		r.Header.Set(s3raw.PayloadHash, hash)
		return signer.SignHTTP(r.Context(), keys, r, hash, cmp.Or(c.service, "s3"), region, time.Now())
	}
	return client
}

// newAdministrator creates the user of this test with all rights, and returns its keys.
func (s *server) newAdministrator() aws.Credentials {
	const all = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"}]}`
	key := s.must(s.iam("CreateUser"), s.iam("PutUserPolicy", "PolicyDocument", all), s.iam("CreateAccessKey"))
	return aws.Credentials{AccessKeyID: element(key, "AccessKeyId"), SecretAccessKey: element(key, "SecretAccessKey")}
}

// slowDown matches the code of that error in the responses of S3, IAM and the admin API.
var slowDown = regexp.MustCompile(`Code(>|":")(SlowDown|Throttling)`)

// send sends a request that prepares an attack. The requests of the previous flood count towards root's share of the
// connections until the server has noticed that their clients are gone, so send repeats c after SlowDown, as SDKs do.
func (s *server) send(c call) (string, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	r := s3raw.Read(c.open(s.t.Context(), s.client(c)))
	for slowDown.Match(r.Body) && ticks.Sleep(ctx, 100*time.Millisecond) {
		r = s3raw.Read(c.open(s.t.Context(), s.client(c)))
	}
	if !c.expects(r.Status) {
		return "", fmt.Errorf("%s %.60s: %.200v %.300s", c.method, c.path, r, r.Body)
	}
	return string(r.Body), r.Err
}

// must sends calls, and returns the body of the last response.
func (s *server) must(calls ...call) (body string) {
	s.t.Helper()
	for _, c := range calls {
		var err error
		body, err = s.send(c)
		s.check(err)
	}
	return body
}

// many sends n calls, several at a time.
func (s *server) many(n int, numbered func(i int) call) {
	failures := make([]error, 8)
	var senders sync.WaitGroup
	for sender := range failures {
		senders.Go(func() {
			for i := sender; i < n && failures[sender] == nil; i += len(failures) {
				_, failures[sender] = s.send(numbered(i))
			}
		})
	}
	senders.Wait()
	s.check(cmp.Or(failures...))
}

// once creates what several attacks read, when the first of them needs it.
func (s *server) once(name string, create func() string) string {
	if _, ok := s.shared[name]; !ok {
		s.shared[name] = create()
	}
	return s.shared[name]
}

// gauge has the peak of a process's anonymous memory in bytes. The kernel can reclaim the pages of files.
type gauge struct{ peak atomic.Int64 }

// watch samples until ctx ends. Like a container, it kills a process that exceeds the limit, and then calls killed.
func (g *gauge) watch(ctx context.Context, p *harness.Process, killed func()) {
	for sample := time.Tick(2 * time.Millisecond); g.peak.Load() <= memoryLimit; {
		g.peak.Store(max(g.peak.Load(), harness.AnonymousMemory(p.PID())))
		select {
		case <-sample:
		case <-ctx.Done():
			return
		}
	}
	_ = p.Signal(syscall.SIGKILL) // the test fails in any case
	killed()
}

// element returns the text of the first XML element with that name.
func element(document, name string) string {
	_, rest, _ := strings.Cut(document, "<"+name+">")
	text, _, _ := strings.Cut(rest, "<")
	return text
}

// xml returns content within the nested elements of a path such as "Tagging/TagSet".
func xml(path string, content ...string) string {
	text := strings.Join(content, "")
	for _, name := range slices.Backward(strings.Split(path, "/")) {
		text = "<" + name + ">" + text + "</" + name + ">"
	}
	return text
}

// series returns n copies of a pattern, in which # is the number of the copy.
func series(n int, pattern, separator string) string {
	all := make([]string, n)
	for i := range all {
		all[i] = strings.ReplaceAll(pattern, "#", fmt.Sprint(i+1))
	}
	return strings.Join(all, separator)
}

func fill(n int) string { return strings.Repeat("x", n) }

// padded appends spaces to a document, up to size bytes.
func padded(document string, size int) string {
	return document + strings.Repeat(" ", size-len(document))
}

// always returns an attack that needs no preparation.
func always(c call) attack { return func(*server) call { return c } }
