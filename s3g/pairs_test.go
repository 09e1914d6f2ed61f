package s3g_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/clienttest"
	"github.com/mini-ozone/mini-ozone/internal/client/dnclient"
	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/security/adminkey"
	"github.com/mini-ozone/mini-ozone/internal/security/passwordkey"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/internal/testenv/failcall"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/om/lifecycle"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/raftnode/nodetest"
	"github.com/mini-ozone/mini-ozone/om/state"
	omtable "github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/truetime"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse"
	"github.com/mini-ozone/mini-ozone/s3g/encryption/sse/ssetest"
	"github.com/mini-ozone/mini-ozone/s3g/minio/admin"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

// TestEveryPair checks that two concurrent requests at two gateways end as if one had come after the other. It needs no
// model. It runs a pair in both orders, and then one request before each call that the other one makes to om. The
// responses and the final state must be those of one of the two orders.
func TestEveryPair(t *testing.T) {
	testenv.Medium(t)
	t.Setenv(passwordkey.CheapInTests, "true")
	for _, scene := range pairScenes() {
		t.Run(scene.name, func(t *testing.T) {
			t.Parallel()
			samples := scene.samples
			if testenv.Race {
				samples = slices.DeleteFunc(slices.Clone(samples), func(s sample) bool { return !s.short })
			}
			if len(samples) == 0 {
				return
			}
			s := newStage(t, scene)
			for i, one := range samples {
				for _, other := range samples[i:] {
					s.checkPair([2]sample{one, other})
				}
				if !s.succeeded[one.name] {
					t.Errorf("%s never succeeds, so it tests nothing", one.name)
				}
			}
			t.Logf("%d plays", s.plays)
		})
	}
}

func TestEveryWriteHasASample(t *testing.T) {
	t.Setenv(passwordkey.CheapInTests, "true")
	gateway, err := s3g.Handler(s3g.DefaultConfig(), nil, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	covered := map[string]bool{
		// These change nothing.
		"DownloadArchive": true, "RedeemSignIn": true, "replication/diff": true, "import-iam-dry-run": true,
		// This starts a procedure of the machine, and does not go through the gateway's client of om.
		"ChangeDisks": true,
	}
	for _, scene := range pairScenes() {
		for _, sample := range scene.samples {
			if sample.do == lifecycleRound {
				continue
			}
			r := sample.request(t, strings.NewReplacer("$b", "bucket"))
			operation, err := s3g.OperationOf(gateway, r)
			if err != nil {
				t.Fatalf("%s: %v", sample.name, err)
			}
			covered[operation] = true
			covered[strings.TrimPrefix(r.URL.Path, adminAPI)] = true
		}
	}
	writes := s3g.WritingOperations()
	for path, method := range admin.Operations() {
		if method != "GET" {
			writes = append(writes, path)
		}
	}
	for _, operation := range writes {
		if !covered[operation] {
			t.Errorf("%s needs a sample in pair_samples_test.go", operation)
		}
	}
}

// A sample is a request. In its texts, $b is a name that is new in each play, and $n is 1 or 2, so that the two requests
// of a pair differ. $n is 0 in the setup.
type sample struct {
	name      string
	do        string // method and URL, or lifecycleRound
	header    []string
	body      string
	zippedAs  string // the body is sent as the file of this name in a zip file
	encrypted bool   // the body is encrypted as in MinIO's admin API
	user      string // "": root
	short     bool   // the race detector sees the pairs of these samples

	// A request of the setup can define a variable, as the first group of the pattern in its response.
	defines, pattern string
}

// A scene is a state, and the requests that can get in each other's way there.
type scene struct {
	name     string
	setup    []sample // before each play
	samples  []sample
	observe  []string // the URLs that show the final state
	cleanup  []sample // requests after each play, which may fail
	synonyms []string // pairs of texts that mean the same in an outcome

	hasLifecycle bool // the scene runs on a bareOM, in open mode
	hasTargets   bool // $remote is another store, with the buckets target0 to target2
	hasVault     bool // the gateways use Vault, which has the key k

	// These are for TestEveryFailedCall.
	reads       []sample // further requests that change nothing
	mustSucceed bool     // each sample succeeds directly after the setup
}

const (
	adminAPI       = "/minio/admin/v3/"
	pairPassword   = "password-of-all"
	lifecycleRound = "a round of lifecycle"
	anonymousUser  = "anonymous"
)

func (s sample) request(t *testing.T, variables *strings.Replacer) *http.Request {
	body := []byte(variables.Replace(s.body))
	var err error
	if s.encrypted {
		body, err = api.Encrypt(pairPassword, body)
	} else if s.zippedAs != "" {
		body, err = api.Zip([]api.Document{{Name: variables.Replace(s.zippedAs), Content: body}})
	}
	if err != nil {
		t.Fatal(err)
	}
	method, path, _ := strings.Cut(variables.Replace(s.do), " ")
	r := httptest.NewRequestWithContext(t.Context(), method, "http://localhost"+path, bytes.NewReader(body))
	r.Header.Set("Content-Length", strconv.Itoa(len(body)))
	for pair := range slices.Chunk(s.header, 2) {
		r.Header.Set(pair[0], variables.Replace(pair[1]))
	}
	if s.user == anonymousUser {
		return r
	}
	if len(body) > 0 {
		digest := md5.Sum(body)
		r.Header.Set("Content-MD5", base64.StdEncoding.EncodeToString(digest[:]))
	}
	signer := conformance.Signer{AccessKey: cmp.Or(s.user, "root"), Secret: pairPassword}
	signer.NoRegion = strings.HasPrefix(path, adminAPI)
	if strings.HasPrefix(path, "/?Action=") {
		signer.Service = "iam"
	}
	signer.Header(r, conformance.SHA256(string(body)))
	return r
}

// An interruption travels in the context of a request, and runs another request before one of its calls to om.
type interruption struct {
	at  int // the number of that call; 0: none
	run func()

	mu                sync.Mutex
	calls             int
	encryptionChanged bool // om has refused content that was not encrypted as the bucket now demands
}

type interruptionKey struct{}

func (i *interruption) beforeCall() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.calls++
	if i.calls == i.at {
		i.run()
	}
}

type interruptedOM struct{ client.Submitter }

func (o interruptedOM) Submit(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	i, ok := ctx.Value(interruptionKey{}).(*interruption)
	if !ok {
		return o.Submitter.Submit(ctx, req)
	}
	i.beforeCall()
	resp, err := o.Submitter.Submit(ctx, req)
	if errors.Is(cmp.Or(err, ozerr.FromProto(resp.GetError())), ozerr.EncryptionRequired) {
		i.encryptionChanged = true
	}
	return resp, err
}

// bareOM is om's state machine without background tasks, so that the test decides when lifecycle runs. It has no
// datanodes, and so only empty objects.
type bareOM struct{ node *raftnode.Node }

func (o bareOM) Submit(ctx context.Context, req *ompb.Request) (resp *ompb.Response, err error) {
	if create := req.GetCreateBucket(); create != nil {
		create.Replication = "ONE"
	}
	if req.Operation().GetKind() == ompb.Operation_CHANGE {
		return o.node.Change(ctx, req)
	}
	err = o.node.View(func(tx *omtable.Txn) error {
		resp = state.Read(tx, req)
		return tx.Err()
	})
	return resp, err
}

// nextYear is a clock by which every lifecycle rule is due.
type nextYear struct{}

func (nextYear) Now() truetime.Reading { return truetime.Certain(time.Now().AddDate(1, 0, 0)) }
func (nextYear) Good() bool            { return true }

// A stage is a store with two gateways, on which one scene is played again and again.
type stage struct {
	scene
	t         *testing.T
	gateways  [2]http.Handler
	node      *raftnode.Node // with hasLifecycle
	variables map[string]string
	plays     int
	succeeded map[string]bool // by the name of a sample
	calls     failcall.Calls  // of the gateways to om, the datanodes, Vault and $remote
}

func newStage(t *testing.T, scene scene) *stage {
	s := &stage{scene: scene, t: t, variables: map[string]string{}, succeeded: map[string]bool{}}
	cfg := s3g.DefaultConfig()
	var err error
	if cfg.ClusterKeys, err = sse.ParseKeyring([]byte("key:" + strings.Repeat("A", 43) + "=")); err != nil {
		t.Fatal(err)
	}
	if scene.hasVault {
		cfg.KMS = vaultBehind(t, &s.calls, ssetest.Vault(t, false, "k"))
	}
	var om client.Submitter
	var network rpc.ClientOptions
	if scene.hasLifecycle {
		s.node = nodetest.Open(t)
		om = bareOM{s.node}
	} else {
		dir := testenv.FastTempDir(t)
		cluster := ozonetest.Start(t, ozonetest.Secure(), publicACLs, ozonetest.DataDir(dir))
		if network.Key, err = adminkey.Read(filepath.Join(dir, "admin.key")); err != nil {
			t.Fatal(err)
		}
		oms, err := omclient.New([]string{cluster.OMAddress()}, omclient.Options{RPC: network})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = oms.Close() })
		om = oms
		cfg.Secure = true
		cfg.RootAccessKey = "root"
		cfg.RootSecretKey = pairPassword
	}
	for i := range s.gateways {
		nodes := dnclient.NewPool(dnclient.Options{RPC: network})
		store := clienttest.Behind(&s.calls, interruptedOM{om}, nodes)
		t.Cleanup(func() { _ = errors.Join(store.Close(), nodes.Close()) })
		if s.gateways[i], err = s3g.Handler(cfg, store, zerolog.Nop()); err != nil {
			t.Fatal(err)
		}
	}
	if cfg.Secure {
		s.prepare(restrictedUser())
	}
	if scene.hasTargets {
		remote := ozonetest.Start(t).Endpoint()
		s.variables["$remote"] = strings.TrimPrefix(s.calls.Proxy(t, remote), "http://")
		for n := range 3 {
			s3raw.New(remote).MustPut(t, fmt.Sprint("/target", n), nil)
		}
	}
	return s
}

// send sends a request in which $n is n. Request 2 goes to the second gateway, and all others go to the first.
func (s *stage) send(sample sample, n int, i *interruption) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	if sample.do == lifecycleRound {
		i.beforeCall() // stands for the reading of the page
		beforeDeletion := func(*ompb.Request) error {
			i.beforeCall()
			return nil
		}
		service := lifecycle.New(lifecycle.DefaultConfig(), zerolog.Nop(), nextYear{}, beforeDeletion,
			prometheus.NewRegistry())
		if err := service.Round(s.t.Context(), s.node); err != nil {
			s.t.Errorf("lifecycle: %v", err)
		}
		return w
	}
	replacements := []string{"$n", strconv.Itoa(n)}
	for name, value := range s.variables {
		replacements = append(replacements, name, value)
	}
	r := sample.request(s.t, strings.NewReplacer(replacements...))
	if i != nil {
		r = r.WithContext(context.WithValue(r.Context(), interruptionKey{}, i))
	}
	s.gateways[n/2].ServeHTTP(w, r)

	// This is the only refusal after which a client has to repeat its request.
	if w.Code == http.StatusServiceUnavailable && i != nil && i.encryptionChanged {
		return s.send(sample, n, nil)
	}
	return w
}

// prepare sends requests that must succeed.
func (s *stage) prepare(steps []sample) {
	for _, step := range steps {
		w := s.send(step, 0, nil)
		if w.Code >= 300 {
			s.t.Fatalf("setup: %s: %d %s", step.do, w.Code, w.Body)
		}
		if step.defines != "" {
			pattern := strings.ReplaceAll(step.pattern, "$b", s.variables["$b"])
			found := regexp.MustCompile(pattern).FindStringSubmatch(fmt.Sprint(w.Header(), w.Body))
			if found == nil {
				s.t.Fatalf("setup: %s: no %s in %s", step.do, step.pattern, w.Body)
			}
			s.variables[step.defines] = found[1]
		}
	}
}

// play sends pair[first], and the other request before call number at, or else afterwards. It returns the two responses
// followed by the final state, and the number of calls that pair[first] has made.
func (s *stage) play(pair [2]sample, first, at int) (outcome []string, calls int) {
	s.plays++
	s.variables["$b"] = fmt.Sprintf("play%06d", s.plays)
	s.prepare(s.setup)

	outcome = make([]string, 2)
	run := func(which int, i *interruption) {
		w := s.send(pair[which], which+1, i)
		if w.Code < 300 {
			s.succeeded[pair[which].name] = true
		}
		outcome[which] = pair[which].name + ": " + summaryOf(w)
	}
	second := sync.OnceFunc(func() { run(1-first, new(interruption)) })
	i := &interruption{at: at, run: second}
	run(first, i)
	second()

	for _, url := range s.observe {
		w := s.send(sample{do: "GET " + url, header: []string{"X-Amz-Tagging-Directive", "ACCESS"}}, 0, nil)
		outcome = append(outcome, url+": "+summaryOf(w)+" "+contentOf(w))
	}
	for _, request := range s.cleanup {
		s.send(request, 0, nil)
	}
	for line := range outcome {
		for words := range slices.Chunk(s.synonyms, 2) {
			outcome[line] = strings.ReplaceAll(outcome[line], words[0], words[1])
		}
	}
	return outcome, i.calls
}

var (
	errorCodes = regexp.MustCompile(`<Code>\w+|"Code":"\w+`)
	// accidental matches what differs from play to play: names, dates, ids, and the snapshots of a schedule.
	accidental = regexp.MustCompile(`play\d+|20[2-7]\d-\d\d-\d\dT[\d:.]+|replication::\d+|[0-9a-f]{40}|` +
		`"OthersSum":"\w+"|` + // of the other files of an export, which are compared, but have such dates
		`<(ETag|ID|UploadId|NextUploadIdMarker)>[^<]*|<VersionId>[^<]{5,}|"DefaultWindow".*`)
)

// summaryOf returns the status of a response, its error codes, and the headers that describe an object.
func summaryOf(w *httptest.ResponseRecorder) string {
	summary := fmt.Sprint(w.Code, errorCodes.FindAllString(w.Body.String(), -1))
	for _, name := range []string{
		"tagging", "meta-m", "server-side-encryption", "delete-marker", "object-lock-mode", "object-lock-legal-hold",
	} {
		if value := w.Header().Get("x-amz-" + name); value != "" {
			summary += " " + name + "=" + value
		}
	}
	return summary
}

// contentOf returns the body of a successful response, without its accidental parts.
func contentOf(w *httptest.ResponseRecorder) string {
	if w.Code != http.StatusOK {
		return ""
	}
	content := w.Body.String()
	if files, err := api.Unzip(w.Body.Bytes()); err == nil {
		content = fmt.Sprintf("%s", files)
	}
	return accidental.ReplaceAllString(content, "_")
}

func (s *stage) checkPair(pair [2]sample) {
	var orders [2][]string
	var calls [2]int
	for first := range pair {
		orders[first], calls[first] = s.play(pair, first, 0)
	}
	for first := range pair {
		interrupted := pair[first].name
		other := pair[1-first].name
		isMirrorImage := first == 1 && interrupted == other
		if isMirrorImage || differsHarmlessly(interrupted, other) {
			continue
		}
		for at := 2; at <= calls[first]; at++ { // before call 1 is the other order
			got, _ := s.play(pair, first, at)
			if slices.Equal(got, orders[0]) || slices.Equal(got, orders[1]) {
				continue
			}
			var differences strings.Builder
			for i := range got {
				if got[i] != orders[0][i] || got[i] != orders[1][i] {
					fmt.Fprintf(&differences, "\ngot  %s\nwant %s\nor   %s", got[i], orders[first][i], orders[1-first][i])
				}
			}
			s.t.Errorf("no order explains %s with %s before call %d:%s", interrupted, other, at, &differences)
			break
		}
	}
}
