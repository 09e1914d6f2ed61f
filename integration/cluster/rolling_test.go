package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// TestRollingRestart restarts every process of a cluster, one after the other, as in an upgrade, while
// clients put and get. No request may fail. The clients know both gateways. Like a load balancer, they
// use the other one when a connection is refused or closed, but not after a response.
func TestRollingRestart(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	c := harness.Start(t, harness.Options{Kind: harness.Separate, OMs: 3, Gateways: 2, Datanodes: 4})
	l := &rollingLoad{t: t, endpoints: c.Endpoints, http: &http.Client{Timeout: s3raw.Timeout}}
	l.via(0).MustPut(t, "/rolling", nil)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var workers sync.WaitGroup
	for w := range 4 {
		workers.Go(func() { l.run(ctx, w) })
	}
	for _, p := range c.All() {
		before := l.count()
		began := time.Now()
		if err := p.Stop(); err != nil {
			t.Errorf("%s: %v", p.Name, err)
		}
		stopped := time.Since(began)
		p.MustStart(t)
		t.Logf("%s: stopped in %v, ready after %v, %d requests meanwhile", p.Name, stopped, time.Since(began), l.count()-before)
		l.progress(50)
	}
	cancel()
	workers.Wait()
	requests, longest, rerouted := l.figures()
	t.Logf("%d requests, the longest took %v, %d went to the other gateway", requests, longest, rerouted)
}

// rollingLoad is a load by clients that know two gateways.
type rollingLoad struct {
	t         *testing.T
	endpoints []string
	http      *http.Client
	sign      s3raw.Signer

	mu       sync.Mutex
	requests int
	rerouted int
	longest  time.Duration
	stored   map[string][]byte // last acknowledged content of each object
}

func (l *rollingLoad) via(i int) *s3raw.Client {
	return &s3raw.Client{Endpoint: l.endpoints[i%len(l.endpoints)], HTTP: l.http, Sign: l.sign}
}

func (l *rollingLoad) run(ctx context.Context, worker int) {
	for i := 0; ctx.Err() == nil; i++ {
		name := fmt.Sprintf("/rolling/%d-%d", worker, i%50)
		body := bytes.Repeat(fmt.Appendf(nil, "%d-%d.", worker, i), 1+1000*(i%3))
		if status, _ := l.do(worker+i, func(s3 *s3raw.Client) (int, []byte, error) {
			status, err := s3.Put(name, body)
			return status, nil, err
		}); status != http.StatusOK {
			l.t.Errorf("PUT %s: status %d", name, status)
		}
		l.acknowledged(name, body)
		status, got := l.do(worker+i+1, func(s3 *s3raw.Client) (int, []byte, error) { return s3.Get(name) })
		if status != http.StatusOK {
			l.t.Errorf("GET %v: status: got %v, want %v", name, status, http.StatusOK)
		} else if !bytes.Equal(got, body) {
			l.t.Errorf("GET %v: got %d bytes that differ from the %d wanted", name, len(got), len(body))
		}
	}
}

func (l *rollingLoad) acknowledged(name string, body []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stored == nil {
		l.stored = map[string][]byte{}
	}
	l.stored[name] = body
}

// do sends a request to one gateway, and if there is no connection to it, to the other one. The status
// is 0 if neither responds.
func (l *rollingLoad) do(first int, request func(*s3raw.Client) (int, []byte, error)) (int, []byte) {
	began := time.Now()
	rerouted := 0
	for {
		status, body, err := request(l.via(first + rerouted))
		if err != nil && reroutable(err) && rerouted < 20 {
			rerouted++
			continue
		}
		if err != nil {
			l.t.Errorf("%v", err)
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		l.requests, l.rerouted, l.longest = l.requests+1, l.rerouted+rerouted, max(l.longest, time.Since(began))
		return status, body
	}
}

// reroutable reports whether a request may be sent to another gateway: the first one did not process
// it, or closed an idle connection.
func reroutable(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) || errors.Is(err, io.EOF) ||
		errors.Is(err, net.ErrClosed) || // by our side, which saw the end of it first
		strings.Contains(err.Error(), "server closed idle connection") // net/http keeps the error to itself, and repeats no PUT
}

func (l *rollingLoad) count() int {
	requests, _, _ := l.figures()
	return requests
}

func (l *rollingLoad) figures() (requests int, longest time.Duration, rerouted int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.requests, l.longest, l.rerouted
}

// progress waits until n more requests are answered.
func (l *rollingLoad) progress(n int) {
	l.t.Helper()
	want := l.count() + n
	testenv.EventuallyWithin(l.t, s3raw.Timeout, "more requests are answered", func() (any, bool) {
		return nil, l.count() >= want
	})
}
