package programs

import (
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	otlp "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// traceCollector receives the traces of processes.
type traceCollector struct {
	*httptest.Server
	mu      sync.Mutex
	spans   map[string]*otlp.Span // by id
	service map[string]string     // of each span
}

func newTraceCollector(t *testing.T) *traceCollector {
	t.Helper()
	c := &traceCollector{spans: map[string]*otlp.Span{}, service: map[string]string{}}
	c.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var doc otlp.TracesData
		body, err := io.ReadAll(r.Body)
		if err == nil {
			err = proto.Unmarshal(body, &doc)
		}
		if err != nil {
			t.Errorf("read the traces: %v", err)
		}
		if r.URL.Path != "/v1/traces" {
			t.Errorf("got the path %s, want /v1/traces", r.URL.Path)
		}
		if got := r.Header.Get("Authorization"); got != "Bearer secret" {
			t.Errorf("got the authorization %q, want Bearer secret", got)
		}
		c.add(&doc)
	}))
	t.Cleanup(c.Close)
	return c
}

func (c *traceCollector) add(doc *otlp.TracesData) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, process := range doc.ResourceSpans {
		name := ""
		for _, a := range process.Resource.Attributes {
			if a.Key == "service.name" {
				name = a.Value.GetStringValue()
			}
		}
		for _, scope := range process.ScopeSpans {
			for _, s := range scope.Spans {
				c.spans[string(s.SpanId)], c.service[string(s.SpanId)] = s, name
			}
		}
	}
}

// paths returns the spans of a trace, each with the service and the names of all spans above it.
func (c *traceCollector) paths(trace string) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	set := map[string]bool{}
	for id, s := range c.spans {
		if string(s.TraceId) != trace {
			continue
		}
		var names []string
		for ; s != nil; s = c.spans[string(s.ParentSpanId)] {
			names = append(names, s.Name)
		}
		slices.Reverse(names)
		set[c.service[id]+": "+strings.Join(names, " > ")] = true
	}
	return slices.Sorted(maps.Keys(set))
}

// TestTraces follows a PUT and a GET through the processes of a cluster.
func TestTraces(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	collector := newTraceCollector(t)
	c := harness.Start(t, harness.Options{Kind: harness.Separate, Datanodes: 1, Env: func(string) []string {
		return []string{"OTEL_EXPORTER_OTLP_ENDPOINT=" + collector.URL, "OTEL_EXPORTER_OTLP_HEADERS=authorization=Bearer%20secret"}
	}})
	s3 := s3raw.New(c.Endpoint)
	s3.MustPut(t, "/bucket1", nil)
	want := map[string][]string{
		http.MethodPut: {
			"s3g: PutObject", "s3g: PutObject > dn.Write", "datanode: PutObject > dn.Write > datanode write",
			"datanode: PutObject > dn.Write > datanode write > disk write", "datanode: PutObject > dn.Write > datanode write > disk sync",
			"om: PutObject > om.Submit > om commit_key", "om: PutObject > om.Submit > om commit_key > raft commit",
		},
		http.MethodGet: {"s3g: GetObject", "om: GetObject > om.Submit > om get_key", "datanode: GetObject > dn.Read > datanode read"},
	}
	for i, method := range []string{http.MethodPut, http.MethodGet} {
		id := strings.Repeat(string(rune('1'+i)), 32)
		resp := s3.Do(t.Context(), method, "/bucket1/key1", []byte("hello"), "Traceparent", "00-"+id+"-b7ad6b7169203331-01")
		if resp.Err != nil {
			t.Fatalf("%s: got %v (status %d), want no error", method, resp.Err, resp.Status)
		}
		if resp.Status != http.StatusOK {
			t.Fatalf("%s: got the status %d, want 200", method, resp.Status)
		}
	}
	for _, p := range slices.Backward(c.All()) { // sends the last spans
		check(t, p.Stop())
	}
	for i, method := range []string{http.MethodPut, http.MethodGet} {
		got := collector.paths(strings.Repeat(string(rune(0x11*(i+1))), 16))
		for _, path := range want[method] {
			if !slices.Contains(got, path) {
				t.Errorf("%s: no span %q in\n%s", method, path, strings.Join(got, "\n"))
			}
		}
	}
}
