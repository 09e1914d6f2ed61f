package omclient

import (
	"net"
	"syscall"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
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
