package s3g_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/conformance"
	"github.com/mini-ozone/mini-ozone/s3g"
)

// The console's Overview and the Grafana dashboard both take their response times from this histogram.
func TestStreamsAreNoResponseTimes(t *testing.T) {
	cfg := s3g.DefaultConfig()
	cfg.HTTPAddress = "127.0.0.1:0"
	cfg.AdminAddress = "127.0.0.1:0"
	s, err := s3g.Open(t.Context(), cfg, newStore(t), zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	defer http.DefaultClient.CloseIdleConnections()
	url := "http://" + s.HTTPAddr()
	ask(t, "PUT", url+"/bucket", "")
	ask(t, "PUT", url+"/bucket/key", "data", "Content-Type", "text/event-stream")
	for _, path := range []string{
		"/bucket?events=s3:ObjectCreated:*", "/minio/admin/v3/trace", "/minio/admin/v3/info", "/bucket/key",
	} {
		r, err := http.NewRequestWithContext(t.Context(), "GET", url+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		conformance.Signer{AccessKey: "any", Secret: "secret", NoRegion: true}.Header(r, conformance.SHA256(""))
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		if response.StatusCode != 200 {
			t.Fatalf("%s: status = %d, want 200", path, response.StatusCode)
		}
	}
	var metrics string
	testenv.Eventually(t, "the requests have ended", func() bool {
		_, _, metrics = ask(t, "GET", "http://"+s.AdminAddr()+"/metrics", "")
		return strings.Contains(metrics, "ozone_s3g_requests_in_flight 0\n")
	})
	_, _, metrics = ask(t, "GET", "http://"+s.AdminAddr()+"/metrics", "")
	for _, want := range []string{`"ListenBucketNotification"} 0`, `"MinIOAdmin"} 1`, `"GetObject"} 1`} {
		if want = "ozone_s3g_request_seconds_count{operation=" + want; !strings.Contains(metrics, want+"\n") {
			t.Errorf("the metrics lack %s", want)
		}
	}
}
