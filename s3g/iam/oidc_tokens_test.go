package iam

import (
	"context"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

type transport func(*http.Request) (*http.Response, error)

func (f transport) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// A browser that closes the sign-in page does not keep others from signing in.
func TestFetchOutlivesCaller(t *testing.T) {
	f := &fetcher{now: time.Now, known: map[string]*fetched{}}
	f.next = transport(func(r *http.Request) (*http.Response, error) {
		if err := r.Context().Err(); err != nil {
			return nil, err
		}
		return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader("{}"))}, nil
	})
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	for _, ctx := range []context.Context{gone, t.Context()} {
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://id.example.com/keys", nil)
		if err != nil {
			t.Fatal(err)
		}
		resp, err := f.RoundTrip(r)
		if ctx == gone {
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
	}
}

// Only a few requests wait for a provider that does not respond. The others fail at once, and so do
// all requests for a while after that.
func TestHangingProvider(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fetches := 0
		f := &fetcher{now: time.Now, known: map[string]*fetched{}}
		f.next = transport(func(r *http.Request) (*http.Response, error) {
			fetches++
			<-r.Context().Done()
			return nil, r.Context().Err()
		})
		var ended atomic.Int32
		var wg sync.WaitGroup
		fetch := func() {
			defer ended.Add(1)
			r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://id.example.com/keys", nil)
			if err != nil {
				t.Error(err)
				return
			}
			if resp, err := f.RoundTrip(r); err == nil {
				_ = resp.Body.Close()
				t.Errorf("got a response with the status %d, want an error", resp.StatusCode)
			}
		}
		for range 1000 {
			wg.Go(fetch)
		}
		synctest.Wait()
		if n := ended.Load(); n < 1000-maxFetchWaits {
			t.Errorf("%d requests wait", 1000-n)
		}
		wg.Wait()
		began := time.Now()
		fetch()
		if took := time.Since(began); took > 0 {
			t.Errorf("the last fetch took %v, want no wait", took)
		} else if fetches != 1 {
			t.Errorf("requests to the provider = %v, want 1", fetches)
		}
	})
}

func TestClaims(t *testing.T) {
	p := &Provider{Name: "id.example.com"}
	got := p.claimKeys(map[string]any{"sub": "carol", "SUB": "admin", "EMAIL": "admin@example.com"})
	if len(got) != 2 {
		t.Errorf("got the claims %v, want 2", got)
	} else if got["id.example.com:sub"][0] != "carol" {
		t.Errorf("sub = %q, want %q", got["id.example.com:sub"][0], "carol")
	}
	tags, err := tagsOf(map[string]any{
		tagsClaim:                          map[string]any{"principal_tags": map[string]any{"team": []any{"red"}}},
		tagsClaim + "/principal_tags/site": "north",
		"principal_tags":                   map[string]any{"x": "y"},
	})
	if want := []Tag{{"site", "north"}, {"team", "red"}}; err != nil {
		t.Error(err)
	} else if !slices.Equal(tags, want) {
		t.Errorf("got %+v, want %+v", tags, want)
	}
	if _, err := tagsOf(map[string]any{tagsClaim + "/principal_tags/team": []any{"red", "blue"}}); err == nil {
		t.Error("a tag with two values is accepted")
	}
}
