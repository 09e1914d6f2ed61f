package withstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/ozonetest"
	"github.com/mini-ozone/mini-ozone/s3g"
	"github.com/mini-ozone/mini-ozone/standalone"
)

const crowdConnections = 128

// pausingStore delays om's answers while pause is locked: before a request is proved, and after a write is stored.
type pausingStore struct {
	*client.Client
	pause sync.RWMutex
	begun sync.Map // of the keys of uploads
}

func (s *pausingStore) GetBucket(ctx context.Context, ref client.BucketRef, owner string) (client.Bucket, error) {
	s.pause.RLock()
	defer s.pause.RUnlock()
	return s.Client.GetBucket(ctx, ref, owner)
}

func (s *pausingStore) IAM(ctx context.Context, after uint64) (client.IAMChanges, error) {
	s.pause.RLock()
	defer s.pause.RUnlock()
	return s.Client.IAM(ctx, after)
}

func (s *pausingStore) PutObject(ctx context.Context, ref client.KeyRef, body io.Reader,
	o client.PutOptions) (client.Object, error) {
	s.begun.Store(ref.Key, true)
	object, err := s.Client.PutObject(ctx, ref, body, o)
	s.pause.RLock()
	defer s.pause.RUnlock()
	return object, err
}

// crowdSite is a small gateway with a bucket that everybody may read and write.
type crowdSite struct {
	*s3g.Server
	store   *pausingStore
	content []byte // of the key "file"; uploads send a prefix
}

func newCrowdSite(t *testing.T) *crowdSite {
	cfg := s3g.DefaultConfig()
	cfg.HTTPAddress = "127.0.0.1:0"
	cfg.AdminAddress = "127.0.0.1:0"
	cfg.Secure = true
	cfg.PublicWebMetrics = true
	cfg.RootAccessKey = ozonetest.AccessKey
	cfg.RootSecretKey = ozonetest.SecretKey
	cfg.Memory = 96 << 20
	cfg.MaxConnections = crowdConnections
	store := &pausingStore{Client: standalone.ClientOf(ozonetest.Start(t, ozonetest.Secure()))}
	server, err := s3g.Open(t.Context(), cfg, store, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })
	s := &crowdSite{Server: server, store: store, content: bytes.Repeat([]byte("1,2,3;4"), 75_000)}
	const policy = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":"*",` +
		`"Action":["s3:GetObject","s3:PutObject"],"Resource":"arn:aws:s3:::crowd/*"}}`
	for _, v := range []*visitor{{}, {key: "?policy", upload: []byte(policy)}, {key: "file", upload: s.content}} {
		v.visitorKind = visitorKind{method: "PUT", isSigned: true}
		s.visit(v, func() {})
		if v.status/100 != 2 {
			t.Fatal(v)
		}
	}
	return s
}

type visitorKind struct {
	method   string
	isSigned bool
	size     int // of an upload
}

// visitor makes one request on a connection of its own, and does not retry.
type visitor struct {
	visitorKind
	key        string
	upload     []byte
	delay      time.Duration // for each 16 KiB
	keepsAlive bool

	status   int
	received []byte
	err      error
}

func (v *visitor) String() string {
	return fmt.Sprintf("%+v %s: status %d, %.150q, %v", v.visitorKind, v.key, v.status, v.received, v.err)
}

type pacedReader struct {
	io.Reader
	delay time.Duration
}

func (r pacedReader) Read(p []byte) (int, error) {
	const step = 16 << 10
	n, err := r.Reader.Read(p[:min(len(p), step)])
	time.Sleep(r.delay * time.Duration(n) / step)
	return n, err
}

// visit makes the request of v, and calls answered before it reads the body of the response.
func (s *crowdSite) visit(v *visitor, answered func()) {
	r, _ := http.NewRequest(v.method, "http://"+s.HTTPAddr()+"/crowd/"+v.key, nil) // the URL is valid
	if len(v.upload) > 0 {
		r.Body = io.NopCloser(pacedReader{bytes.NewReader(v.upload), v.delay})
		r.ContentLength = int64(len(v.upload))
	}
	if v.isSigned {
		conformance.Signer{AccessKey: ozonetest.AccessKey, Secret: ozonetest.SecretKey}.Header(r, "UNSIGNED-PAYLOAD")
	}
	r.Header.Set("Origin", "http://localhost") // the proof then waits for om, which has the CORS rules
	browser := &http.Client{Transport: &http.Transport{DisableKeepAlives: !v.keepsAlive}, Timeout: 3 * time.Minute}
	defer browser.CloseIdleConnections()
	response, err := browser.Do(r)
	answered()
	v.err = err
	if err == nil {
		defer response.Body.Close()
		v.status = response.StatusCode
		v.received, v.err = io.ReadAll(pacedReader{response.Body, v.delay})
	}
}

func (s *crowdSite) awaitNoConnections(t *testing.T) {
	testenv.Eventually(t, "the crowd has left", func() bool {
		return metric(t, s.Server, "ozone_s3g_connections 0") && metric(t, s.Server, "ozone_s3g_requests_in_flight 0")
	})
}

// runCrowd sends n visitors, most of them of one kind, while om pauses once.
func (s *crowdSite) runCrowd(t *testing.T, random *rand.Rand, n int, usual visitorKind, pauseAfter time.Duration) {
	var running sync.WaitGroup
	running.Go(func() {
		time.Sleep(pauseAfter)
		s.store.pause.Lock()
		defer s.store.pause.Unlock()
		time.Sleep(700 * time.Millisecond)
	})
	crowd := make([]*visitor, n)
	for i := range crowd {
		v := &visitor{visitorKind: usual, key: "file", keepsAlive: random.IntN(2) == 0}
		if random.IntN(5) == 0 {
			v.visitorKind = randomKind(random)
		}
		if v.method == "PUT" {
			v.key = fmt.Sprint(random.Uint64())
			v.upload = s.content[:v.size]
		}
		v.delay = time.Duration(random.IntN(20)) * time.Millisecond
		crowd[i] = v
		arrival := time.Duration(random.IntN(n)) * time.Millisecond
		running.Go(func() {
			time.Sleep(arrival)
			s.visit(v, func() {})
		})
	}
	running.Wait()
	s.awaitNoConnections(t)
	for _, v := range crowd {
		if err := s.judge(v, n > crowdConnections); err != nil {
			t.Errorf("one of %d: %v: %v", n, err, v)
			return
		}
	}
}

func (s *crowdSite) judge(v *visitor, isOverLimit bool) error {
	_, uploadHasBegun := s.store.begun.Load(v.key)
	wasProved := v.isSigned && (v.status == http.StatusOK || v.method == "PUT" && uploadHasBegun)
	hasFinished := v.status == http.StatusOK && v.err == nil
	if !hasFinished && (wasProved || !isOverLimit) {
		return errors.New("the transfer has not finished")
	}
	if v.method == "GET" {
		if hasFinished && !bytes.Equal(v.received, s.content) {
			return errors.New("the download has other bytes")
		}
		return nil
	}
	stored := &visitor{method: "GET", isSigned: true, key: v.key}
	s.visit(stored, func() {})
	if hasFinished && !bytes.Equal(stored.received, v.upload) {
		return errors.New("the upload is not stored")
	}
	if bytes.Contains(v.received, []byte("SlowDown")) && stored.status != http.StatusNotFound {
		return errors.New("the upload is stored despite SlowDown")
	}
	return nil
}

func randomKind(random *rand.Rand) visitorKind {
	return visitorKind{[]string{"GET", "PUT"}[random.IntN(2)], random.IntN(2) == 0, 1 << random.IntN(19)}
}

const largestWelcomeCrowd = crowdConnections * 3 / 4 // the share of one user

func TestHonestCrowds(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	s := newCrowdSite(t)
	random := testenv.Rand(t)
	s.runCrowd(t, random, largestWelcomeCrowd, visitorKind{"PUT", true, 200_000}, 0)
	s.runCrowd(t, random, largestWelcomeCrowd, visitorKind{"PUT", false, 200_000}, 150*time.Millisecond)
	s.runCrowd(t, random, 3*crowdConnections, visitorKind{"PUT", false, 100}, 100*time.Millisecond)
}

func TestManyHonestCrowds(t *testing.T) {
	testenv.Long(t)
	s := newCrowdSite(t)
	random := testenv.Rand(t)
	for range 12 {
		for _, n := range []int{largestWelcomeCrowd, 2*crowdConnections + random.IntN(2*crowdConnections)} {
			s.runCrowd(t, random, n, randomKind(random), time.Duration(random.IntN(2*n))*time.Millisecond)
		}
	}
}

func TestNewcomersDoNotCutPublicDownloads(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	s := newCrowdSite(t)
	answered := make(chan struct{})
	allHaveArrived := make(chan struct{})
	var running sync.WaitGroup
	for i := range 2 * crowdConnections {
		running.Go(func() {
			v := &visitor{method: "GET", key: "file", keepsAlive: i%2 == 0}
			s.visit(v, func() {
				answered <- struct{}{}
				<-allHaveArrived
			})
			isRefused := i >= largestWelcomeCrowd && v.status == http.StatusServiceUnavailable
			if !isRefused && !bytes.Equal(v.received, s.content) {
				t.Errorf("download %d: status %d, %d bytes, %v", i, v.status, len(v.received), v.err)
			}
		})
		<-answered
	}
	close(allHaveArrived)
	running.Wait()
}

func TestStrangersWaitForOMWithoutMemory(t *testing.T) {
	t.Parallel()
	s := newCrowdSite(t)
	s.store.pause.Lock()
	defer s.store.pause.Unlock()
	body := "Action=AssumeRoleWithWebIdentity&x=" + strings.Repeat("x", 16_000)
	for range 20 {
		raw(t, s.HTTPAddr(), "POST / HTTP/1.1\r\nHost: x\r\nContent-Type: application/x-www-form-urlencoded\r\n"+
			fmt.Sprintf("Content-Length: %d\r\n\r\n%s", len(body), body))
	}
	testenv.Eventually(t, "they wait, and hold no memory that a sign-in needs", func() bool {
		return metric(t, s.Server, "ozone_s3g_requests_in_flight 20") &&
			metric(t, s.Server, `ozone_s3g_queue_used_bytes{datanode="",queue="request_memory"} 0`)
	})
}

func TestFixtureKeysAreKnownToWebPages(t *testing.T) {
	t.Parallel()
	url := "http://" + newCrowdSite(t).HTTPAddr() + "/crowd/file"
	if status, _, _ := ask(t, "GET", url, "", "Host", "rebound.evil.example", "Accept-Language", "en"); status != 403 {
		t.Errorf("a browser with a foreign host name: status = %d, want 403", status)
	}
}

func TestSilenceInALargeUpload(t *testing.T) {
	t.Parallel()
	const stall = time.Second
	s := listening(t, func(c *s3g.Config) { c.StallTimeout = stall })
	ask(t, "PUT", "http://"+s.HTTPAddr()+"/bucket", "")
	c := raw(t, s.HTTPAddr(), "PUT /bucket/k HTTP/1.1\r\nHost: x\r\nContent-Length: 9000000\r\n\r\n")
	_, _ = io.Copy(c, pacedReader{io.LimitReader(zeros{}, 1600<<10), stall / 400})
	silentSince := time.Now()
	_, _ = io.WriteString(c, "x")
	if _, _, body := answerOf(t, c); !strings.Contains(body, "<Code>RequestTimeout</Code>") {
		t.Errorf("body = %q, want RequestTimeout", body)
	}
	if silence := time.Since(silentSince); silence < stall {
		t.Errorf("the upload has ended after a silence of %v, want at least %v", silence, stall)
	}
}
