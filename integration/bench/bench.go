// Package bench generates S3 requests and starts the servers to measure, for the commands below it.
package bench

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

	"github.com/minio/minio-go/v7/pkg/signer"
)

// Small and Large are the sizes of the measured objects.
const (
	Small = 4 << 10
	Large = 64 << 20
)

// Load is a closed loop of callers against one HTTP server.
type Load struct {
	URL     string // bucket URL, keys are appended
	Callers int
	Client  *http.Client
	Signed  bool // requests have a signature of the stores' root key, which does not cover the body
}

// NewLoad returns a load of n callers with a connection each.
func NewLoad(url string, n int) *Load {
	return &Load{URL: url, Callers: n, Client: &http.Client{Transport: &http.Transport{
		MaxIdleConnsPerHost: n, DisableCompression: true, ReadBufferSize: 64 << 10, WriteBufferSize: 64 << 10}}}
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

// Put stores body under a key and checks for 200.
func (l *Load) Put(ctx context.Context, key string, body []byte) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, l.URL+key, bytes.NewReader(body))
	if err != nil {
		return err
	}
	return l.do(req, 0)
}

// Delete deletes a key and checks for 204.
func (l *Load) Delete(ctx context.Context, key string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodDelete, l.URL+key, nil)
	if err != nil {
		return err
	}
	return l.do(req, 0)
}

// Get reads a key whole and checks the status and the length.
func (l *Load) Get(ctx context.Context, key string, size int64) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, l.URL+key, nil)
	if err != nil {
		return err
	}
	return l.do(req, size)
}

func (l *Load) do(req *http.Request, size int64) error {
	if l.Signed {
		req.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
		req = signer.SignV4(*req, AccessKey, SecretKey, "", region)
	}
	resp, err := l.Client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	n, err := io.Copy(io.Discard, resp.Body)
	if err != nil {
		return err
	}
	want := http.StatusOK
	if req.Method == http.MethodDelete {
		want = http.StatusNoContent
	}
	if resp.StatusCode != want || n < size {
		return fmt.Errorf("%s %s: %s, %d bytes", req.Method, req.URL, resp.Status, n)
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
