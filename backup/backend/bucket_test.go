package backend

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

// governedBucket has a long lock in GOVERNANCE mode on every file, and refuses to change it without a bypass.
type governedBucket struct{ bypassStatus int }

func (b governedBucket) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	switch {
	case r.URL.Query().Has("location"):
		fmt.Fprint(w, "<LocationConstraint/>")
	case r.Method == http.MethodGet:
		fmt.Fprint(w, "<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>2999-01-01T00:00:00Z</RetainUntilDate></Retention>")
	case r.Header.Get("X-Amz-Bypass-Governance-Retention") != "":
		w.WriteHeader(b.bypassStatus)
	default:
		w.WriteHeader(http.StatusForbidden)
	}
	return w.Result(), nil
}

func TestGovernanceLockSufficesOnlyIfTheBypassIsRefused(t *testing.T) {
	for status, wantError := range map[int]bool{200: false, 400: false, 403: false, 501: false, 503: true} {
		b, err := openBucket(Options{Address: "http://key:secret@host/bucket", Transport: governedBucket{status}})
		must(t, err)
		err = b.lock(t.Context(), version{name: "file", id: "1"}, time.Now().Add(time.Hour))
		if (err != nil) != wantError {
			t.Errorf("status %d for the bypass: got error %v, want an error: %v", status, err, wantError)
		}
	}
}
