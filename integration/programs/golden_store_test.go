package programs

import (
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

const (
	goldenPassword = "golden-backup-password"

	// demoKey is the public key of SSE-S3 that the clusters in compose/ have by default.
	demoKey = "demo:YSBwdWJsaWMga2V5LCBmb3IgZGVtbyB1c2Ugb25seS4="
)

// goldenLayout is a kind of store: `ozone server` with its sse.key, or separate servers with sseKeys.
type goldenLayout struct {
	folders        string // of `ozone server`
	oms, datanodes int    // of separate servers, see harness.Options
	openMode       bool
}

// goldenLayouts has the stores of an archive, by the names of their folders. Four disks add labels, the journal and
// shards to the files of one folder.
var goldenLayouts = map[string]goldenLayout{
	"one-folder": {folders: "data"},
	"four-disks": {folders: "disk{1...4}"},
	"three-oms":  {oms: 3, datanodes: 3},
	"compose":    {datanodes: 1, openMode: true},
}

// sseKeys returns the setting with the keys of separate servers. Secure mode only decrypts with demoKey.
func (l goldenLayout) sseKeys() string {
	if l.openMode {
		return "ozone.s3g.sse.keys=" + demoKey
	}
	return "ozone.s3g.sse.keys=k1:" + strings.Repeat("k", 43) + "=," + demoKey
}

// goldenStore is a store in a folder of an archive. Its S3 requests are signed by the IAM user "app".
type goldenStore struct {
	*testing.T
	dir      string
	openMode bool
	keys     string // the folder with the key files
	run      *harness.Store
	s3       *s3raw.Client

	// proxy is the target of events. It also leads to the target of replication, whose address is stored: a port in it
	// would belong to somebody else when the archive is opened.
	proxy   *httptest.Server
	targets atomic.Pointer[goldenTargets] // nil: all are down
	events  sync.Map                      // has /BUCKET/KEY of each delivered event
}

// goldenTargets are the targets that answer. The store is its own target of replication.
type goldenTargets struct {
	prefix  string // of their paths
	gateway *url.URL
}

func newGoldenStore(t *testing.T, dir string, layout goldenLayout) *goldenStore {
	s := &goldenStore{T: t, dir: dir, openMode: layout.openMode}
	s.proxy = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch up := s.targets.Load(); {
		case up == nil || !strings.HasPrefix(r.URL.Path, up.prefix):
			w.WriteHeader(http.StatusServiceUnavailable)
		case r.Host != "replica.test":
			var event struct{ Key string }
			if err := json.NewDecoder(r.Body).Decode(&event); err == nil {
				s.events.Store("/"+event.Key, true)
			}
		default:
			httputil.NewSingleHostReverseProxy(up.gateway).ServeHTTP(w, r)
		}
	}))
	t.Cleanup(s.proxy.Close)
	return s
}

// bringUpTargets lets the requests for targets through whose path has this prefix.
func (s *goldenStore) bringUpTargets(prefix string) {
	gateway, err := url.Parse(s.run.Endpoint)
	check(s.T, err)
	s.targets.Store(&goldenTargets{prefix, gateway})
}

// start starts the store, with further settings in the form key=value.
func (s *goldenStore) start(layout goldenLayout, settings ...string) {
	s.Helper()
	settings = append(settings, fmt.Sprint("ozone.security.enabled=", !s.openMode),
		"mini.s3g.root.access.key=admin", "mini.s3g.root.secret.key=admin-password",
		"mini.om.notification.targets=hook=minio:webhook:"+s.proxy.URL+"/events",
		"ozone.om.open.mpu.expire.threshold=36500d")
	o := harness.Options{Env: func(string) []string { return []string{"HTTP_PROXY=" + s.proxy.URL, "NO_PROXY=none"} }}
	if layout.folders != "" {
		o.Folders = filepath.Join(s.dir, layout.folders)
		s.keys = strings.Replace(o.Folders, "{1...4}", "1", 1)
	} else {
		o.Kind, o.Dir, o.OMs, o.Datanodes = harness.Separate, s.dir, layout.oms, layout.datanodes
		s.keys = s.dir
		settings = append(settings, layout.sseKeys())
		if !s.openMode {
			settings = append(settings, "ozone.admin.key.file="+s.keys+"/admin.key",
				"ozone.om.s3.secret.key="+strings.Repeat("b", 64))
		}
	}
	for _, setting := range settings {
		o.Args = append(o.Args, "-D", setting)
	}
	s.run = harness.Start(s.T, o)
	s.s3 = s.clientOf("app")
	for _, datanode := range s.run.Datanodes { // each start has other ports
		testenv.Eventually(s.T, "om knows the address of "+datanode.Name, func() bool {
			return strings.Contains(s.admin("admin datanode list --json"), datanode.HTTP)
		})
	}
}

// clientOf returns a client of an access key, whose secret is its name with "-password".
func (s *goldenStore) clientOf(user string) *s3raw.Client {
	client := s3raw.New(s.run.Endpoint)
	if user != "anonymous" {
		client.Sign = s3raw.SignAs(user, user+"-password")
	}
	return client
}

// ozone runs a command that does not talk to om.
func (s *goldenStore) ozone(args ...string) string {
	s.Helper()
	cmd := exec.CommandContext(s.Context(), filepath.Join(harness.Programs(s.T), "ozone"), args...)
	cmd.Dir = s.dir
	cmd.Env = []string{"HOME=" + s.TempDir(), "OZONE_BACKUP_PASSWORD=" + goldenPassword, "HTTP_PROXY=" + s.proxy.URL,
		"MC_HOST_store=" + strings.Replace(s.run.Endpoint, "//", "//admin:admin-password@", 1)}
	out, err := cmd.CombinedOutput()
	if err != nil {
		s.Fatalf("ozone %v: %v\n%s", args, err, out)
	}
	return string(out)
}

// admin runs a command that talks to om. Spaces separate its words.
func (s *goldenStore) admin(command string) string {
	s.Helper()
	settings := slices.Clone(s.run.Settings)
	if !s.openMode {
		settings = append(settings, "ozone.admin.key.file="+s.keys+"/admin.key")
	}
	args := strings.Fields(command)
	for _, setting := range settings {
		args = append(args, "-D", setting)
	}
	return s.ozone(args...)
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

// iam sends a request of the IAM API, which must succeed.
func (s *goldenStore) iam(parameters url.Values) {
	s.Helper()
	parameters.Set("Version", "2010-05-08")
	body, client := []byte(parameters.Encode()), s3raw.New(s.run.Endpoint)
	client.Sign = func(req *http.Request) error {
		keys := aws.Credentials{AccessKeyID: "admin", SecretAccessKey: "admin-password"}
		hash := fmt.Sprintf("%x", sha256.Sum256(body))
		return v4.NewSigner().SignHTTP(req.Context(), keys, req, hash, "iam", "us-east-1", time.Now())
	}
	resp := client.Do(s.Context(), "POST", "/", body, "Content-Type", "application/x-www-form-urlencoded")
	check(s.T, resp.Expect(http.StatusOK))
}

type goldenResponse struct {
	Header  http.Header // those that come from stored metadata
	Body    string
	Refusal string `json:",omitempty"` // the code of a 403, which has neither of the others
}

// get sends a GET. The request is a path, which "app" asks for, or an access key and a path.
func (s *goldenStore) get(request string) goldenResponse {
	s.Helper()
	client, path := s.s3, request
	if user, rest, ok := strings.Cut(request, " "); ok {
		client, path = s.clientOf(user), rest
	}
	if strings.Contains(path, "/.snapshot/") {
		path += "?x-ozone-history" // as the console does
	}
	resp := client.Do(s.Context(), "GET", path, nil)
	if resp.Err != nil {
		s.Fatalf("GET %v: got error %v, want none\n%s", request, resp.Err, resp.Body)
	}
	if resp.Status == http.StatusForbidden && client != s.s3 {
		return goldenResponse{Refusal: resp.Code()}
	}
	if resp.Status/100 != 2 {
		s.Fatalf("GET %v: got status %v, want 2xx\n%s", request, resp.Status, resp.Body)
	}
	stored := regexp.MustCompile(`^(Etag|Last-Modified|X-Amz-(Meta|Version|Object-Lock|Server-Side|Mp|Tagging))`)
	maps.DeleteFunc(resp.Header, func(name string, _ []string) bool { return !stored.MatchString(name) })
	if path, _, _ := strings.Cut(request, "?"); strings.Count(path, "/") == 1 {
		resp.Header.Del("Etag") // that of a bucket's setting is computed, and not stored
	}
	return goldenResponse{Header: resp.Header, Body: string(resp.Body)}
}
