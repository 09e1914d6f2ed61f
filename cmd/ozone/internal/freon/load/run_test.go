package load

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

var update = flag.Bool("update", false, "rewrite testdata")

func TestRunDoesEachOnce(t *testing.T) {
	var mu sync.Mutex
	seen := map[int64]int{}
	var last atomic.Int64
	o := Options{Tests: 1000, Threads: 7, Progress: func(done int64, _ time.Duration) { last.Store(done) }}
	r := Run(t.Context(), o, "x", func(_ context.Context, n int64) (int64, error) {
		mu.Lock()
		defer mu.Unlock()
		seen[n]++
		return 3, nil
	})
	switch {
	case r.Err != nil:
		t.Errorf("r.Err = %v, want nil", r.Err)
	case r.Successes() != 1000:
		t.Errorf("r.Successes() = %v, want 1000", r.Successes())
	case r.Failures != 0:
		t.Errorf("r.Failures = %v, want 0", r.Failures)
	case r.Bytes != 3000:
		t.Errorf("r.Bytes = %v, want 3000", r.Bytes)
	case len(seen) != 1000:
		t.Errorf("len(seen) = %v, want 1000", len(seen))
	case last.Load() != 1000:
		t.Errorf("progress = %v, want 1000", last.Load())
	}
}

func TestRunStopsAtAFailure(t *testing.T) {
	broken := errors.New("broken")
	task := func(ctx context.Context, n int64) (int64, error) {
		if n == 10 {
			return 0, broken
		}
		if n > 10 { // ends only when the failure of operation 10 cancels ctx
			<-ctx.Done()
			return 0, ctx.Err()
		}
		return 0, nil
	}
	r := Run(t.Context(), Options{Tests: 1 << 40, Threads: 4}, "x", task)
	switch {
	case !errors.Is(r.Err, broken):
		t.Errorf("got %v, want %v", r.Err, broken)
	case r.Failures != 1:
		t.Errorf("r.Failures = %v, want 1", r.Failures)
	case r.Successes() != 10:
		t.Errorf("r.Successes() = %v, want 10", r.Successes())
	}
}

func TestRunGoesOnAfterFailures(t *testing.T) {
	broken := errors.New("broken")
	r := Run(t.Context(), Options{Tests: 100, Threads: 4, FailAtEnd: true}, "x", func(_ context.Context, n int64) (int64, error) {
		if n%10 == 0 {
			return 0, broken
		}
		return 0, nil
	})
	switch {
	case !errors.Is(r.Err, broken):
		t.Errorf("got %v, want %v", r.Err, broken)
	case r.Failures != 10:
		t.Errorf("r.Failures = %v, want 10", r.Failures)
	case r.Successes() != 90:
		t.Errorf("r.Successes() = %v, want 90", r.Successes())
	}
}

func TestRunEnds(t *testing.T) {
	wait := func(ctx context.Context, _ int64) (int64, error) {
		select {
		case <-ctx.Done():
			return 0, ctx.Err()
		case <-time.After(time.Millisecond):
			return 0, nil
		}
	}
	t.Run("with the time", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			r := Run(t.Context(), Options{Tests: 1, Duration: 50 * time.Millisecond, Threads: 2}, "x", wait)
			switch {
			case r.Err != nil:
				t.Errorf("r.Err = %v, want nil", r.Err)
			case r.Successes() != 100:
				t.Errorf("r.Successes() = %v, want 100", r.Successes())
			case r.Elapsed != 50*time.Millisecond:
				t.Errorf("r.Elapsed = %v, want %v", r.Elapsed, 50*time.Millisecond)
			}
		})
	})
	t.Run("when interrupted", func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		r := Run(ctx, Options{Tests: 1 << 40, Threads: 2}, "x", func(ctx context.Context, n int64) (int64, error) {
			if n == 5 {
				cancel()
			}
			return wait(ctx, n)
		})
		if !errors.Is(r.Err, context.Canceled) {
			t.Errorf("the run: got error %v, want %v", r.Err, context.Canceled)
		}
		if r.Failures != 0 {
			t.Errorf("failures: got %v, want 0", r.Failures)
		}
	})
}

func TestRandomPrefix(t *testing.T) {
	a, b := RandomPrefix(), RandomPrefix()
	switch {
	case a == b:
		t.Errorf("got the prefix %q twice, want different ones", a)
	case len(a) != 10:
		t.Errorf("len(a) = %v, want 10", len(a))
	case a[0] != 'f':
		t.Errorf("got the prefix %q, want one that begins with f", a)
	}
}

// TestReportText compares with testdata/report.txt; scripts read its last lines.
func TestReportText(t *testing.T) {
	r := Report{Name: "ockg", Failures: 2, Bytes: 10 << 20, Elapsed: 4600 * time.Millisecond}
	for i := range 1000 {
		r.Latency.Add(time.Duration(i+1) * 100 * time.Microsecond)
	}
	var got bytes.Buffer
	if err := r.Print(&got); err != nil {
		t.Fatal(err)
	}
	compare(t, "testdata/report.txt", got.Bytes())
}

func compare(t *testing.T, file string, got []byte) {
	t.Helper()
	if *update {
		if err := os.WriteFile(file, got, 0o666); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Errorf("%v: got error %v, want none", file, err)
	} else if !bytes.Equal(got, want) {
		t.Errorf("%v: got\n%s\nwant\n%s", file, got, want)
	}
}
