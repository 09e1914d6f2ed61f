package s3g_test

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/s3g"
)

// switchedStore is a store that can stop responding.
type switchedStore struct {
	s3g.Store
	down atomic.Bool
}

func (s *switchedStore) ListBuckets(ctx context.Context, o client.ListBucketsOptions) ([]client.Bucket, bool, error) {
	if s.down.Load() {
		return nil, false, errors.New("om does not respond")
	}
	return nil, false, nil
}

func (s *switchedStore) ListTargets(context.Context, client.BucketRef) ([]client.Target, error) {
	return nil, nil
}

func (s *switchedStore) AnnounceGateway(context.Context, client.Announcement) (client.KeyTrial, error) {
	return client.KeyTrial{}, nil
}

func TestHealthOnS3Port(t *testing.T) {
	t.Parallel()
	store := &switchedStore{}
	store.down.Store(true)
	cfg := s3g.DefaultConfig()
	cfg.HTTPAddress, cfg.AdminAddress, cfg.ConsoleAddress = "127.0.0.1:0", "", "127.0.0.1:0"
	s, err := s3g.Open(t.Context(), cfg, store, zerolog.New(zerolog.NewTestWriter(t)))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close() }()
	status := func(addr, path string) int {
		resp, err := http.Get("http://" + addr + path)
		if err != nil {
			t.Fatal(err)
		}
		isS3Refusal := resp.StatusCode == http.StatusServiceUnavailable && addr == s.HTTPAddr()
		if isS3Refusal && resp.Header.Get("X-Amz-Retry-After") != "2000" {
			t.Errorf("%s: a 503 without x-amz-retry-after", path)
		}
		_ = resp.Body.Close()
		return resp.StatusCode
	}
	live := []string{"/healthz", "/minio/health/live"}
	ready := []string{"/readyz", "/minio/health/ready", "/minio/health/cluster", "/minio/health/cluster/read", "/minio/health/cluster?maintenance=true"}
	want := func(when string, paths []string, code int) {
		t.Helper()
		for _, path := range paths {
			if got := status(s.HTTPAddr(), path); got != code {
				t.Errorf("%s: %s is %d, want %d", when, path, got, code)
			}
		}
	}
	until := func(path string, code int) {
		t.Helper()
		testenv.Eventually(t, path+" changes", func() bool { return status(s.ConsoleAddr(), path) == code })
	}
	want("before om has responded", append(live, ready...), http.StatusServiceUnavailable)
	store.down.Store(false)
	until("/healthz", http.StatusOK)
	want("once om has responded", append(live, ready...), http.StatusOK)
	store.down.Store(true)
	until("/readyz", http.StatusServiceUnavailable)
	want("after om has stopped", live, http.StatusOK)
}

// A presigned URL reaches the object with the name of a health check.
func TestPresignedIsNoHealthCheck(t *testing.T) {
	_, url := serve(t, func(*s3g.Config) {})
	for query, want := range map[string]int{
		"": http.StatusOK,
		"?AWSAccessKeyId=a&Signature=x&Expires=4102444800": http.StatusNotFound,
	} {
		if status, _, body := ask(t, "GET", url+"/minio/health/live"+query, ""); status != want {
			t.Errorf("%q: %d %s", query, status, body)
		}
	}
}

func (*switchedStore) AwaitTargetNews(context.Context, uint64, time.Duration) (client.TargetNews, error) {
	return client.TargetNews{}, nil
}

func (*switchedStore) ReportProblems(context.Context, string, []problems.Found) error { return nil }

func (*switchedStore) Load() client.Load { return client.Load{} }

func (*switchedStore) IAM(context.Context, uint64) (client.IAMChanges, error) {
	return client.IAMChanges{}, nil
}
