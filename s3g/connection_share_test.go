package s3g

import (
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/connlimit"
	"github.com/mini-ozone/mini-ozone/s3g/frontend"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// Otherwise strangers could lock a user out for good, by opening connections while his signatures are being checked.
func TestRequestOnAReplacedConnectionUsesNoneOfItsUsersShare(t *testing.T) {
	const share = 3 // of four connections
	g := &gateway{admission: frontend.NewAdmission(frontend.Config{Memory: 1 << 30, MaxConnections: 4})}
	g.cfg.Secure = true
	claim := func(isReplaced bool) error {
		connections := connlimit.NewConnections(1, nil)
		conn, stranger := net.Pipe()
		ctx := connections.Add(t.Context(), conn)
		connections.Changed(conn, http.StateActive)
		if isReplaced {
			connections.Add(t.Context(), stranger)
		}
		r := &request.Request{Request: httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil)}
		r.Caller = &iam.Caller{}
		_, err := g.claimConnection(r) // an accepted request keeps running
		return err
	}

	if err := claim(true); !errors.Is(err, s3err.SlowDown) {
		t.Fatalf("request on a replaced connection: got error %v, want %v", err, s3err.SlowDown)
	}
	for i := range share {
		if err := claim(false); err != nil {
			t.Fatalf("request %d of a share of %d: got error %v, want none", i+1, share, err)
		}
	}
	if err := claim(false); !errors.Is(err, s3err.SlowDown) {
		t.Errorf("request beyond the share: got error %v, want %v", err, s3err.SlowDown)
	}
}
