package s3g

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/s3g/frontend"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// health records whether the store behind the gateway responds. The zero value is healthy.
type health struct {
	mu       sync.Mutex
	err      error // of the last check
	starting bool  // no check has succeeded yet
}

func startingHealth() *health {
	return &health{err: errors.New("the metadata server has not responded yet"), starting: true}
}

// check asks the store for a bucket and records whether it responds.
func (h *health) check(ctx context.Context, store storage.Buckets) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	_, _, err := store.ListBuckets(ctx, client.ListBucketsOptions{Limit: 1})
	h.mu.Lock()
	defer h.mu.Unlock()
	h.err = err
	if err == nil {
		h.starting = false
	}
}

// awaitStart checks the store until it responds for the first time, or ctx is done.
func (h *health) awaitStart(ctx context.Context, store storage.Buckets) {
	h.check(ctx, store)
	for h.state().starting && ticks.Sleep(ctx, 50*time.Millisecond) {
		h.check(ctx, store)
	}
}

// healthState is a copy of the fields of health.
type healthState struct {
	err      error
	starting bool
}

func (h *health) state() healthState {
	h.mu.Lock()
	defer h.mu.Unlock()
	return healthState{err: h.err, starting: h.starting}
}

// healthPaths are the paths on the S3 port that report the health of the gateway, as on MinIO and
// in Kubernetes. The value is true if the path is about the store too, and false if it is only
// about this process.
var healthPaths = map[string]bool{
	"/healthz":                   false,
	"/readyz":                    true,
	"/minio/health/live":         false,
	"/minio/health/ready":        true,
	"/minio/health/cluster":      true,
	"/minio/health/cluster/read": true,
}

// serveHealth responds to health checks and reports whether r is one. Health checks are unsigned;
// signed requests reach buckets and objects with these names. Health checks do not wait for a slot,
// so that an overloaded gateway is not restarted.
//
// The status is 200, or 503 if the gateway cannot serve requests. A process whose store has
// stopped responding is still alive. As on MinIO, the check of the cluster also fails if the store is read-only.
// With ?maintenance=true, its status is 412 if the cluster cannot do without this machine.
func (g *gateway) serveHealth(w http.ResponseWriter, r *http.Request) bool {
	checksStore, ok := healthPaths[r.URL.Path]
	if !ok || !g.isUnsignedServiceRead(r) {
		return false
	}
	state := g.health.state()
	if state.err != nil {
		w.Header()["X-Minio-Server-Status"] = []string{"offline"}
	}
	readOnly := r.URL.Path == "/minio/health/cluster" && g.isReadOnly()
	storeIsDown := checksStore && state.err != nil
	asksToStop := checksStore && r.URL.Query().Get("maintenance") == "true"
	switch {
	case state.starting, storeIsDown, readOnly:
		frontend.SetRetryAfter(w.Header())
		w.WriteHeader(http.StatusServiceUnavailable)
	case asksToStop && !g.mayStop():
		w.WriteHeader(http.StatusPreconditionFailed)
	}
	return true
}

// isUnsignedServiceRead reports whether r is an unsigned GET or HEAD whose host name contains no bucket.
func (g *gateway) isUnsignedServiceRead(r *http.Request) bool {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return false
	}
	if r.Header["Authorization"] != nil || request.Presigned(r) {
		return false
	}
	host := g.cfg.Proxies.Client(r).Host
	return request.WebsiteBucket(host) == "" && request.VirtualBucket(r.Context(), host, g.cfg.Domains) == ""
}

func (g *gateway) isReadOnly() bool { return g.cfg.ReadOnly != nil && g.cfg.ReadOnly() }

func (g *gateway) mayStop() bool { return g.cfg.MayStop == nil || g.cfg.MayStop() }
