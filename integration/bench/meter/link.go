package meter

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
)

const linkRate = 100e6 // bytes a second

// Link is a proxy with the delay and the rate of a line to another site.
type Link struct {
	*httptest.Server
	Requests atomic.Int64
}

// NewLink returns a link of 100 MB/s to a URL. It adds roundTrip to each request. The caller closes the link.
func NewLink(to string, roundTrip time.Duration) (*Link, error) {
	target, err := url.Parse(to)
	if err != nil {
		return nil, err
	}
	l, limit := &Link{}, rate.NewLimiter(linkRate, 1<<20)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport = &http.Transport{MaxIdleConnsPerHost: 64}
	proxy.ModifyResponse = func(r *http.Response) error {
		r.Body = limited{r.Body, limit}
		return nil
	}
	l.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		l.Requests.Add(1)
		time.Sleep(roundTrip)
		r.Body = limited{r.Body, limit}
		proxy.ServeHTTP(w, r)
	}))
	return l, nil
}

type limited struct {
	io.ReadCloser
	limit *rate.Limiter
}

func (l limited) Read(b []byte) (int, error) {
	n, err := l.ReadCloser.Read(b[:min(len(b), l.limit.Burst())])
	_ = l.limit.WaitN(context.Background(), n) // fails only for more than the burst
	return n, err
}
