package accesslog

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"
)

func testRecord(bucket string) *Record {
	return &Record{
		Bucket: bucket, Time: time.Date(2026, 2, 6, 0, 0, 38, 0, time.UTC), RemoteIP: "192.0.2.3", Requester: "alice", RequestID: "3E57427F3EXAMPLE",
		Operation: Operation("GET", "", true, false), Key: "2026/my \"photo\".jpg", Request: "GET /b/2026/my%20%22photo%22.jpg?x=\" HTTP/1.1", Status: 200,
		Sent: 100, ObjectSize: 2048, Total: 70 * time.Millisecond, TurnAround: 10 * time.Millisecond, UserAgent: "a\" 500 \"b\n", VersionID: "v1",
		SignatureVersion: "SigV4", CipherSuite: "ECDHE-RSA-AES128-GCM-SHA256", Authentication: "AuthHeader", Host: "s3.example.com", TLSVersion: "TLSv1.2",
	}
}

func TestLine(t *testing.T) {
	const want = `b [06/Feb/2026:00:00:38 +0000] 192.0.2.3 alice 3E57427F3EXAMPLE REST.GET.OBJECT 2026/my%20%22photo%22.jpg ` +
		`"GET /b/2026/my%20%22photo%22.jpg?x=%22 HTTP/1.1" 200 - 100 2048 70 10 "-" "a%22 500 %22b%0A" v1 3E57427F3EXAMPLE SigV4 ` +
		`ECDHE-RSA-AES128-GCM-SHA256 AuthHeader s3.example.com TLSv1.2 - - -` + "\n"
	if got := string(testRecord("b").appendTo(nil)); got != want {
		t.Errorf("got  %swant %s", got, want)
	}
}

func TestOperation(t *testing.T) {
	for _, tc := range []struct {
		method, sub    string
		object, isCopy bool
		want           string
	}{
		{"GET", "", true, false, "REST.GET.OBJECT"}, {"PUT", "", true, true, "REST.COPY.OBJECT"}, {"PUT", "uploadId", true, false, "REST.PUT.PART"},
		{"PUT", "uploadId", true, true, "REST.COPY.PART"}, {"POST", "uploads", true, false, "REST.POST.UPLOADS"}, {"POST", "uploadId", true, false, "REST.POST.UPLOAD"},
		{"GET", "tagging", true, false, "REST.GET.OBJECT_TAGGING"}, {"GET", "tagging", false, false, "REST.GET.TAGGING"}, {"GET", "acl", true, false, "REST.GET.ACL"},
		{"GET", "list-type", false, false, "REST.GET.BUCKET"}, {"HEAD", "", false, false, "REST.HEAD.BUCKET"}, {"POST", "", false, false, "REST.POST.OBJECT"},
		{"POST", "delete", false, false, "REST.POST.MULTI_OBJECT_DELETE"}, {"GET", "policy", false, false, "REST.GET.BUCKETPOLICY"},
		{"PUT", "logging", false, false, "REST.PUT.LOGGING_STATUS"}, {"GET", "versions", false, false, "REST.GET.BUCKETVERSIONS"},
		{"PUT", "legal-hold", true, false, "REST.PUT.LEGAL_HOLD"}, {"OPTIONS", "", true, false, "REST.OPTIONS.PREFLIGHT"},
	} {
		if got := Operation(tc.method, tc.sub, tc.object, tc.isCopy); got != tc.want {
			t.Errorf("%s ?%s: %s, want %s", tc.method, tc.sub, got, tc.want)
		}
	}
}

func TestKey(t *testing.T) {
	day, now := time.Date(2026, 2, 6, 0, 0, 0, 0, time.UTC), time.Date(2026, 2, 7, 1, 2, 3, 0, time.UTC)
	partitioned := Target{Prefix: "logs/", Partitioned: true, Account: "000000000000", Region: "us-east-1"}
	byDelivery := partitioned
	byDelivery.ByDelivery = true
	for want, target := range map[string]Target{
		"logs-2026-02-07-01-02-03-":                                     {Prefix: "logs-"},
		"logs/000000000000/us-east-1/b/2026/02/06/2026-02-06-00-00-00-": partitioned,
		"logs/000000000000/us-east-1/b/2026/02/07/2026-02-07-01-02-03-": byDelivery,
	} {
		switch got := target.key("b", day, now); {
		case !strings.HasPrefix(got, want):
			t.Errorf("got %q, want the prefix %q", got, want)
		case len(got) != len(want)+16:
			t.Errorf("got %q, want %q and an id of 16 characters", got, want)
		case got == target.key("b", day, now):
			t.Errorf("got the key %q twice, want different ones", got)
		}
	}
}

// shelf is a target that can refuse objects.
type shelf struct {
	mu      sync.Mutex
	refuse  bool
	objects []string
	asked   int
	lost    float64       // lines
	stored  chan struct{} // gets a value for each object, unless nil
}

func (s *shelf) find(_ context.Context, bucket string) (*Target, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked++
	if bucket == "without" {
		return nil, nil
	}
	return &Target{Owner: "owner", Put: func(_ context.Context, _ string, content []byte) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.refuse {
			return errors.New("refused")
		}
		s.objects = append(s.objects, string(content))
		if s.stored != nil {
			s.stored <- struct{}{}
		}
		return nil
	}}, nil
}

const maxMemory = 64 << 20

func newLog(s *shelf, interval time.Duration) *Log {
	return New(s.find, interval, maxMemory, func(n float64) { s.lost += n }, zerolog.Nop())
}

// Lines that cannot be stored are kept and stored later, with those that came since. Buckets without a
// log cost nothing after the first request.
func TestDelivery(t *testing.T) {
	s := &shelf{refuse: true}
	l := newLog(s, time.Hour)
	l.Add(testRecord("b"))
	l.Add(testRecord("without"))
	l.deliver(t.Context(), false)
	switch {
	case l.Wants("without"):
		t.Error("l.Wants(without) = true, want false")
	case !l.Wants("b"):
		t.Error("l.Wants(b) = false, want true")
	case len(l.batches) != 1:
		t.Errorf("len(l.batches) = %v, want 1", len(l.batches))
	}
	l.Changed("without")
	if !l.Wants("without") {
		t.Error("after Changed, the bucket is still cached as having no log")
	}
	asked := s.asked
	l.deliver(t.Context(), false)
	if s.asked != asked {
		t.Errorf("got %d lookups of the target before the lines are due, want none", s.asked-asked)
	}
	l.Flush(t.Context())
	l.Add(testRecord("b"))
	s.refuse = false
	l.Flush(t.Context())
	switch {
	case len(s.objects) != 1:
		t.Errorf("len(s.objects) = %v, want 1", len(s.objects))
	case strings.Count(s.objects[0], "owner b [") != 2:
		t.Errorf("got the log %q, want two lines", s.objects[0])
	case l.size != 0:
		t.Errorf("l.size = %v, want 0", l.size)
	case len(l.batches) != 0:
		t.Errorf("len(l.batches) = %v, want 0", len(l.batches))
	}
}

func TestRun(t *testing.T) {
	s := &shelf{stored: make(chan struct{}, 1)}
	l := newLog(s, 10*time.Millisecond)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { l.Run(ctx) })
	defer running.Wait()
	defer cancel()
	l.Add(testRecord("b"))
	select {
	case <-s.stored:
	case <-time.After(time.Minute):
		t.Error("Run has stored no log object within a minute")
	}
}

// A target that accepts nothing cannot fill the memory.
func TestMemory(t *testing.T) {
	s := &shelf{refuse: true}
	l := newLog(s, time.Hour)
	r := testRecord("b")
	r.UserAgent = strings.Repeat("x", 1<<20)
	for range 2 * maxMemory >> 20 {
		l.Add(r)
	}
	l.Add(testRecord("another"))
	switch {
	case l.size > maxMemory+2<<20:
		t.Errorf("l.size = %v, want at most %v", l.size, maxMemory+2<<20)
	case s.lost < 60:
		t.Errorf("s.lost = %v, want at least 60", s.lost)
	case len(l.batches) != 1:
		t.Errorf("len(l.batches) = %v, want 1", len(l.batches))
	}
}

// The gateway stops after om has stored an object, but before its response has arrived.
func TestStopStoresNoLineTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		running, stop := context.WithCancel(t.Context())
		stored := 0
		put := func(ctx context.Context, _ string, _ []byte) error {
			stored++
			stop()
			time.Sleep(time.Second)
			return ctx.Err()
		}
		find := func(context.Context, string) (*Target, error) { return &Target{Put: put}, nil }
		l := New(find, time.Minute, maxMemory, func(float64) {}, zerolog.Nop())
		l.Add(testRecord("b"))
		l.Run(running)
		l.Flush(t.Context())
		if stored != 1 {
			t.Errorf("the line was stored %d times", stored)
		}
	})
}

func TestUndeliveredLinesAreProblems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLog(&shelf{refuse: true}, time.Hour)
		l.Add(testRecord("b"))
		l.Flush(t.Context())
		time.Sleep(retryTime)
		l.Flush(t.Context())
		if got := l.Deliveries.Problems("s3g"); len(got) != 1 || got[0].Kind != "delivery-failing" {
			t.Errorf("with a target that refuses: got %v, want delivery-failing", got)
		}
		l.find = func(context.Context, string) (*Target, error) { return nil, errNoTarget }
		l.Flush(t.Context())
		if got := l.Deliveries.Problems("s3g"); len(got) != 1 || got[0].Kind != "records-dropped" {
			t.Errorf("with a target that is gone: got %v, want records-dropped", got)
		}
	})
}
