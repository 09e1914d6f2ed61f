package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// probeTimeout limits a health check.
const probeTimeout = 3 * time.Second

// Probe requests /readyz from the server with its web pages at addr (host:port). It returns nil
// if the server is ready. Container images have no curl, so the program itself does this.
func Probe(ctx context.Context, addr string) error {
	_, err := askReady(ctx, addr, "/readyz", probeTimeout)
	return err
}

const (
	watchQuery     = "watch"
	wasReadyHeader = "X-Was-Ready" // the previous request with watchQuery found the server ready
	watchEvery     = 3 * time.Second
	watchTimeout   = 20 * time.Second // for one request, on a busy machine
)

// Watch is a health check for containers that keeps running for period while the server stays ready. That makes
// checks rare: starting one costs a container engine far more than an idle server needs. A change is still reported at
// once. Watch returns an error as soon as the server is not ready, and nil if it has just become ready.
func Watch(ctx context.Context, addr string, period time.Duration) error {
	end := time.Now().Add(period)
	for {
		header, err := askReady(ctx, addr, "/readyz?"+watchQuery, watchTimeout)
		if err != nil {
			return err
		}
		// The server sends this header if it was also ready at the previous check.
		justBecameReady := header.Get(wasReadyHeader) == ""
		if justBecameReady || !time.Now().Before(end) {
			return nil
		}
		if !ticks.Sleep(ctx, min(watchEvery, time.Until(end))) {
			return ctx.Err()
		}
	}
}

// askReady returns the header of the response if the server is ready.
func askReady(ctx context.Context, addr, path string, timeout time.Duration) (http.Header, error) {
	if addr == "" {
		return nil, errors.New("no health page: its address is empty")
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+path, nil)
	if err != nil {
		return nil, err
	}
	transport := &http.Transport{DisableKeepAlives: true} // and no proxy
	resp, err := (&http.Client{Transport: transport}).Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, 1<<10))
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", resp.Status, strings.TrimSpace(string(text)))
	}
	return resp.Header, nil
}
