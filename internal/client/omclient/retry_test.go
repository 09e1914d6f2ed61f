package omclient

import (
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestOnlyAFailedDialProvesThatNothingWasSent(t *testing.T) {
	for _, code := range []ozerr.Code{ozerr.Unavailable, ozerr.Timeout} {
		for op, want := range map[string]bool{"dial": true, "write": false, "read": false} {
			err := &ozerr.Error{Code: code, Err: &net.OpError{Op: op, Err: syscall.ECONNRESET}}
			if got := wantsRetry(err, false); got != want {
				t.Errorf("after %s in %s, a request that must not be applied twice is repeated: %t", code, op, got)
			}
		}
	}
}

// Below level 4, om ignores the premises on which a gateway has authorized a change.
func TestGroupThatWasNeverFinalizedIsRefused(t *testing.T) {
	for level, isRefused := range map[uint32]bool{0: true, 3: true, 4: true, 5: false, 6: false} {
		om := startOM(t, func(*ompb.Request) (*ompb.Response, error) { return &ompb.Response{FeatureLevel: level}, nil })
		c, err := New([]string{om.addr}, Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		for _, read := range []*ompb.Request{
			ompb.New(&ompb.GetBucket{}), ompb.New(&ompb.GetKey{}), ompb.New(&ompb.ListBuckets{}),
		} {
			_, err := c.Submit(t.Context(), read)
			if got := err != nil && strings.Contains(err.Error(), "ozone admin om finalize"); got != isRefused {
				t.Errorf("%T at level %d: got %v, want a refusal: %t", read.Op, level, err, isRefused)
			}
		}
		if _, err := c.Submit(t.Context(), ompb.New(&ompb.GetRoles{})); err != nil {
			t.Errorf("the roles at level %d: got %v, want no error", level, err)
		}
	}
}
