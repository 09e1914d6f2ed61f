// A store, a proxy or a link may not take as many transfers as a command starts.

package mc

import (
	"errors"
	"net"
	"net/http"
	"sync/atomic"
	"syscall"

	"github.com/minio/minio-go/v7"

	"github.com/mini-ozone/mini-ozone/internal/transfer"
)

// asksForFewer reports whether a status is one with which stores and proxies limit their clients.
func asksForFewer(status int) bool {
	return status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable
}

// markOverload returns err as a transfer.Overload if fewer transfers at a time might have avoided it.
func markOverload(err error) error {
	response, _ := errors.AsType[minio.ErrorResponse](err)
	network, isNetwork := errors.AsType[net.Error](err)
	isCongested := (isNetwork && network.Timeout()) || errors.Is(err, syscall.ECONNRESET)
	if asksForFewer(response.StatusCode) || isCongested || errors.Is(err, syscall.EMFILE) {
		return transfer.Overload{Err: err}
	}
	return err
}

// narrowing makes the running transfers fewer as soon as one request is turned away, long before minio-go's attempts
// are used up. That also leaves room for the listing.
type narrowing struct {
	http.RoundTripper
	group *atomic.Pointer[transfer.Group]
}

func (t narrowing) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := t.RoundTripper.RoundTrip(r)
	if g := t.group.Load(); g != nil && err == nil && asksForFewer(response.StatusCode) {
		g.Narrow()
	}
	return response, err
}
