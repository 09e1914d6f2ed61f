// Package meter has what the benchmarks share: loads of S3 requests, the stores to compare, and what processes use.
package meter

import (
	"bytes"
	"context"
	"crypto/md5"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// Small and Large are the sizes of the measured objects.
const (
	Small = 4 << 10
	Large = 64 << 20
)

// Load is a closed loop of callers against one HTTP server.
type Load struct {
	s3raw.Client // its endpoint is the URL of a bucket, to which keys are appended
	Callers      int
}

// NewLoad returns a load of n callers with a connection each.
func NewLoad(url string, n int) *Load {
	transport := &http.Transport{
		MaxIdleConnsPerHost: n, DisableCompression: true, ReadBufferSize: 64 << 10, WriteBufferSize: 64 << 10}
	return &Load{s3raw.Client{Endpoint: url, HTTP: &http.Client{Transport: transport}}, n}
}

// Rate calls do for the time d, each time with another number, and returns the calls per second. It
// stops at the first error.
func (l *Load) Rate(ctx context.Context, d time.Duration, do func(ctx context.Context, n int64) error) (float64, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var done, next atomic.Int64
	var wg sync.WaitGroup
	start := time.Now()
	for range l.Callers {
		wg.Go(func() {
			for time.Since(start) < d && ctx.Err() == nil {
				if err := do(ctx, next.Add(1)); err != nil {
					cancel(err)
					return
				}
				done.Add(1)
			}
		})
	}
	wg.Wait()
	if err := context.Cause(ctx); err != nil {
		return 0, err
	}
	return float64(done.Load()) / time.Since(start).Seconds(), nil
}

// Put stores body under a key and checks for 200. The headers are pairs of a name and a value.
func (l *Load) Put(ctx context.Context, key string, body []byte, headers ...string) error {
	return l.send(ctx, http.MethodPut, key, body, 0, headers...)
}

// Delete deletes a key and checks for 204.
func (l *Load) Delete(ctx context.Context, key string) error {
	return l.send(ctx, http.MethodDelete, key, nil, 0)
}

// Get reads a key, or the range or part that the request names, and checks the status and the length.
func (l *Load) Get(ctx context.Context, key string, size int64, headers ...string) error {
	return l.send(ctx, http.MethodGet, key, nil, size, headers...)
}

// Post sends a form, and checks the status and the length of the response.
func (l *Load) Post(ctx context.Context, key string, form []byte, size int64) error {
	return l.send(ctx, http.MethodPost, key, form, size)
}

// send discards the body of the response, which must have at least size bytes.
func (l *Load) send(ctx context.Context, method, key string, body []byte, size int64, headers ...string) error {
	resp, err := l.Open(ctx, method, key, bytes.NewReader(body), int64(len(body)), headers...)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	n, err := io.Copy(io.Discard, resp.Body)
	if err != nil {
		return err
	}
	want := http.StatusOK
	if method == http.MethodDelete {
		want = http.StatusNoContent
	} else if resp.Header.Get("Content-Range") != "" {
		want = http.StatusPartialContent
	}
	if resp.StatusCode != want || n < size {
		return fmt.Errorf("%s %s: %s, %d bytes", method, l.Endpoint+key, resp.Status, n)
	}
	return nil
}

// MD5 returns how fast one core hashes Large bytes, in MB/s.
func MD5(body []byte) float64 {
	start := time.Now()
	md5.Sum(body)
	return float64(len(body)) / 1e6 / time.Since(start).Seconds()
}

// Median returns the median.
func Median(v []float64) float64 {
	s := slices.Clone(v)
	slices.Sort(s)
	return s[len(s)/2]
}

// RelativeTo returns the median ratio to the values of the same round.
func RelativeTo(first, v []float64) float64 {
	ratios := make([]float64, len(v))
	for i := range v {
		ratios[i] = v[i] / first[i]
	}
	return Median(ratios)
}
