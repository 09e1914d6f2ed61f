package overload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/bench/meter"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// clients sends requests and counts their results.
type clients struct {
	*meter.Load

	mu                  sync.Mutex
	done, failed, bytes int
	longest             time.Duration
	firstError          error
}

// count runs a request that transfers n bytes. It returns false if the server is gone.
func (c *clients) count(n int, request func() error) bool {
	began := time.Now()
	err := request()
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		c.failed, c.firstError = c.failed+1, cmp.Or(c.firstError, err)
	} else {
		c.done, c.bytes, c.longest = c.done+1, c.bytes+n, max(c.longest, time.Since(began))
	}
	return !errors.Is(err, syscall.ECONNREFUSED)
}

// uploads returns a load in which some callers store a number of objects between them.
func uploads(callers, objects, size int) func(context.Context, *clients) {
	return func(ctx context.Context, c *clients) {
		body := make([]byte, size)
		var next atomic.Int64
		var all sync.WaitGroup
		for range callers {
			all.Go(func() {
				for n := next.Add(1); n <= int64(objects) && ctx.Err() == nil; n = next.Add(1) {
					if !c.count(size, func() error { return c.Put(ctx, fmt.Sprintf("%d/%d", n%1000, n), body) }) {
						return
					}
				}
			})
		}
		all.Wait()
	}
}

// besideSlowDownloads measures the requests of the owner, while anonymous listeners stream a file.
func besideSlowDownloads(ctx context.Context, c *clients) {
	if err := c.Put(ctx, "episode", make([]byte, 30*mib)); err != nil {
		c.count(0, func() error { return err })
		return
	}
	listening, stop := context.WithTimeout(ctx, 30*time.Second)
	defer stop()
	var listeners sync.WaitGroup
	defer listeners.Wait()
	for range 1000 {
		listeners.Go(func() {
			if err := c.listen(listening); listening.Err() == nil {
				c.count(0, func() error { return err })
			}
		})
		ticks.Sleep(listening, 5*time.Millisecond)
	}
	for photo := make([]byte, 2*mib); ticks.Sleep(listening, 200*time.Millisecond); {
		c.count(len(photo), func() error { return c.Put(ctx, "photo", photo) })
		c.count(len(photo), func() error { return c.Get(ctx, "photo", int64(len(photo))) })
	}
}

// listen reads the episode at 32 KiB/s until ctx ends.
func (c *clients) listen(ctx context.Context) error {
	anonymous := s3raw.Client{Endpoint: c.Endpoint, HTTP: c.HTTP}
	resp, err := anonymous.Open(ctx, http.MethodGet, "episode", nil, 0)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	for err == nil && ticks.Sleep(ctx, time.Second) {
		_, err = io.CopyN(io.Discard, resp.Body, 32<<10)
	}
	return fmt.Errorf("a slow download with status %s: %w", resp.Status, err)
}
