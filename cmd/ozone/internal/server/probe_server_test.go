package server

import (
	"net/http/httptest"
	"testing"
)

func TestProbeServerSaysWhenToRetry(t *testing.T) {
	w := httptest.NewRecorder()
	new(probeServer).ServeHTTP(w, httptest.NewRequest("GET", "/bucket/key", nil))
	if got := w.Header().Get("X-Amz-Retry-After"); got != "2000" {
		t.Errorf("x-amz-retry-after = %q, want 2000", got)
	}
}
