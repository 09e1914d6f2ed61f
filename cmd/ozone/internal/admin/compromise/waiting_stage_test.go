// A request can wait between any two of its steps, and its sender can lose a right meanwhile. The waiting_*_test.go
// files hold each request to IAM and STS at each step in turn. They are in this package because a Plan is one of the
// ways to take a right away.

package compromise_test

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"net/url"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/admin/compromise"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/client/dnclient"
	"github.com/mini-ozone/mini-ozone/internal/client/omclient"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/security/adminkey"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

const (
	password = "password-of-all"
	account  = "arn:aws:iam::000000000000:"
)

// A stage is a secure store with the entities of the function setup. Root has a gateway of its own.
type stage struct {
	t           *testing.T
	store       *client.Client
	config      s3g.Config
	rootGateway http.Handler
	provider    *conformance.Provider
	variables   map[string]string
}

func newStage(t *testing.T) *stage {
	dir := testenv.FastTempDir(t)
	cluster := ozonetest.Start(t, ozonetest.Secure(), ozonetest.DataDir(dir))
	key, err := adminkey.Read(filepath.Join(dir, "admin.key"))
	if err != nil {
		t.Fatal(err)
	}
	network := rpc.ClientOptions{Key: key}
	oms, err := omclient.New([]string{cluster.OMAddress()}, omclient.Options{RPC: network})
	if err != nil {
		t.Fatal(err)
	}
	nodes := dnclient.NewPool(dnclient.Options{RPC: network})
	s := &stage{
		t: t, store: client.New(holdingOM{oms}, nodes, client.DefaultConfig()), config: s3g.DefaultConfig(),
		provider: conformance.NewProvider(t),
	}
	t.Cleanup(func() { _ = errors.Join(s.store.Close(), nodes.Close(), oms.Close()) })

	s.config.Secure = true
	s.config.AdminKey = key
	s.config.RootAccessKey = "root"
	s.config.RootSecretKey = password
	s.config.SingleSignOn.ConfigURL = s.provider.URL + "/.well-known/openid-configuration"
	s.config.SingleSignOn.ClientID = "store"
	s.rootGateway = s.newGateway()

	s.variables = map[string]string{
		"$:": account, "$url": s.provider.URL,
		"$provider": account + "oidc-provider/" + strings.TrimPrefix(s.provider.URL, "http://"),
		"$token":    s.provider.Token("k1", map[string]any{"preferred_username": "pat", "policy": "manage"}),
	}
	s.asRoot(setup()...)
	s.must(conformance.Signer{}, signIn)          // the store now knows the person pat
	for _, user := range []string{"app", "ann"} { // a password is listed as the first access key
		listed := s.must(s.root(), "ListAccessKeys UserName="+user)
		s.variables["$passwordOf-"+user] = element(listed, "AccessKeyId")
	}
	return s
}

func (s *stage) newGateway() http.Handler {
	gateway, err := s3g.Handler(s.config, s.store, zerolog.Nop())
	if err != nil {
		s.t.Fatal(err)
	}
	return gateway
}

func (s *stage) root() conformance.Signer {
	return conformance.Signer{AccessKey: "root", Secret: password}
}

// expand replaces the variables in a text.
func (s *stage) expand(text string) string {
	for name, value := range s.variables {
		text = strings.ReplaceAll(text, name, value)
	}
	return text
}

// request builds a request from a text, which has one of three forms:
//
//	Action NAME=VALUE …       IAM or STS
//	METHOD PATH [BODY]        MinIO's admin API; the body of an import is FILE=CONTENT …
//	GET /                     S3
func (s *stage) request(sender conformance.Signer, text string) *http.Request {
	words := strings.Fields(s.expand(text))
	var r *http.Request
	var body []byte
	switch isQuery := words[0] != strings.ToUpper(words[0]); {
	case isQuery:
		form := url.Values{"Action": {words[0]}}
		for _, word := range words[1:] {
			name, value, _ := strings.Cut(word, "=")
			form.Set(name, value)
		}
		sender.Service = "iam"
		r = httptest.NewRequest(http.MethodPost, "http://localhost/?"+form.Encode(), nil)
	case words[1] == "/":
		r = httptest.NewRequest(words[0], "http://localhost/", nil)
	default:
		body = s.adminBody(sender, words[1], words[2:])
		sender.NoRegion = true
		r = httptest.NewRequest(words[0], "http://localhost/minio/admin/v3/"+words[1], bytes.NewReader(body))
	}
	r.Header.Set("Content-Length", strconv.Itoa(len(body)))
	if sender.AccessKey != "" {
		sender.Header(r, conformance.SHA256(string(body)))
	}
	return r
}

var hasEncryptedBody = regexp.MustCompile(`^(add-user|(add|update)-service-account|idp/)`)

func (s *stage) adminBody(sender conformance.Signer, path string, words []string) []byte {
	body := []byte(strings.Join(words, " "))
	var err error
	switch {
	case hasEncryptedBody.MatchString(path):
		body, err = api.Encrypt(sender.Secret, body)
	case strings.HasPrefix(path, "import-"):
		var files []api.Document
		for _, word := range words {
			name, content, _ := strings.Cut(word, "=")
			files = append(files, api.Document{Name: "iam-assets/" + name + ".json", Content: []byte(content)})
		}
		body, err = api.Zip(files)
	}
	if err != nil {
		s.t.Error(err)
	}
	return body
}

// send sends a request to a gateway. h may be nil.
func (s *stage) send(gateway http.Handler, sender conformance.Signer, text string, h *hold) *httptest.ResponseRecorder {
	ctx := s.t.Context()
	if h != nil {
		ctx = context.WithValue(ctx, holdKey{}, h)
		ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GetConn: func(address string) {
			if strings.HasSuffix(s.provider.URL, address) {
				h.reach()
			}
		}})
	}
	w := httptest.NewRecorder()
	gateway.ServeHTTP(w, s.request(sender, text).WithContext(ctx))
	return w
}

// must sends a request that must succeed to root's gateway, and returns the body of the response.
func (s *stage) must(sender conformance.Signer, text string) string {
	w := s.send(s.rootGateway, sender, text, nil)
	if w.Code >= 300 {
		s.t.Fatalf("%s: got %d %s, want success", text, w.Code, w.Body)
	}
	return w.Body.String()
}

// asRoot performs steps. A step is a request that must succeed, "try REQUEST", or "revoke NAME", which does what
// "ozone admin revoke" does.
func (s *stage) asRoot(steps ...string) {
	for _, step := range steps {
		switch first, rest, _ := strings.Cut(step, " "); first {
		case "try":
			s.send(s.rootGateway, s.root(), rest, nil)
		case "revoke":
			s.revoke(rest)
		default:
			s.must(s.root(), step)
		}
	}
}

func (s *stage) revoke(name string) {
	now := time.Now()
	plan, err := compromise.NewPlan(s.t.Context(), s.store, name, now, now)
	if err != nil {
		s.t.Fatal(err)
	}
	if refused, err := plan.CarryOut(s.t.Context(), s.store); err != nil || len(refused) > 0 {
		s.t.Fatalf("revoke %s: got %v and the refusals %q, want none", name, err, refused)
	}
}

// signer returns the credentials with an access key, or those of a new session of the role job for "session".
func (s *stage) signer(accessKey string) conformance.Signer {
	if accessKey == "session" {
		return sessionIn(s.must(s.signer("app"), "AssumeRole RoleArn=$:role/job RoleSessionName=first"))
	}
	return conformance.Signer{AccessKey: accessKey, Secret: password}
}

func sessionIn(response string) conformance.Signer {
	return conformance.Signer{
		AccessKey: element(response, "AccessKeyId"), Secret: element(response, "SecretAccessKey"),
		Token: element(response, "SessionToken"),
	}
}

func element(document, name string) string {
	_, rest, _ := strings.Cut(document, "<"+name+">")
	value, _, _ := strings.Cut(rest, "<")
	return value
}

// A hold travels in the context of a request, and calls meanwhile at one of the request's steps. There is a step before
// the first call to om, after each such call, and before each call to the identity provider.
type hold struct {
	at        int // the number of the step, from 1
	meanwhile func()

	mu         sync.Mutex
	steps      int
	laterCalls []*ompb.Request // to om, after meanwhile
}

type holdKey struct{}

func (h *hold) reach() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.steps++
	if h.steps == h.at {
		h.meanwhile()
	}
}

func (h *hold) happened() bool { return h.steps >= h.at }

type holdingOM struct{ client.Submitter }

func (o holdingOM) Submit(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
	h, ok := ctx.Value(holdKey{}).(*hold)
	if !ok {
		return o.Submitter.Submit(ctx, req)
	}
	if h.steps == 0 {
		h.reach()
	}
	if h.happened() {
		h.laterCalls = append(h.laterCalls, req)
	}
	defer h.reach()
	return o.Submitter.Submit(ctx, req)
}
