package programs

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

var (
	connectionsIdle   = flag.Int("connections.idle", 2000, "idle connections that TestManyConnections holds; 10000 in the long form")
	connectionsActive = flag.Int("connections.active", 200, "clients that work at the same time; 2000 in the long form")
	connectionsFor    = flag.Duration("connections.for", 3*time.Second, "for how long they work")
)

// memoryOfOneIdle limits the memory of a gateway for one idle connection.
const memoryOfOneIdle = 40 << 10

// TestManyConnections measures the memory of a gateway with many idle connections while other clients
// work. Each idle connection has received a response. Then many clients work at once, and none may get an error.
func TestManyConnections(t *testing.T) {
	testenv.Long(t)
	c := harness.Start(t, harness.Options{Kind: harness.Separate, Datanodes: 1,
		Conf: map[string]string{"mini.memory": "2GB"}})
	s3 := s3raw.New(c.Endpoint)
	s3.MustPut(t, "/many", nil)
	s3.MustPut(t, "/many/k", []byte("value"))
	address := strings.TrimPrefix(c.Endpoint, "http://")

	work(t, address, 20, time.Second) // so that one-time allocations are not measured
	before := rss(t, c.S3G)
	idle := make([]net.Conn, *connectionsIdle)
	var wg sync.WaitGroup
	for w := range 20 {
		wg.Go(func() {
			for i := w; i < len(idle); i += 20 {
				conn, err := net.Dial("tcp", address)
				if err != nil {
					t.Error(err)
					return
				}
				idle[i] = conn
				if status, err := ask(conn, bufio.NewReader(conn)); err != nil {
					t.Errorf("connection %v: got error %v, want none", i, err)
					return
				} else if status != http.StatusOK {
					t.Errorf("connection %v: status: got %v, want %v", i, status, http.StatusOK)
					return
				}
			}
		})
	}
	wg.Wait()
	defer func() {
		for _, conn := range idle {
			if conn != nil {
				_ = conn.Close()
			}
		}
	}()
	held := rss(t, c.S3G)
	each := max(0, held-before) / int64(len(idle))
	t.Logf("%d idle connections: %d KiB each (%d to %d MiB)", len(idle), each>>10, before>>20, held>>20)
	if each > memoryOfOneIdle {
		t.Errorf("an idle connection costs %d bytes", each)
	}
	f := work(t, address, *connectionsActive, *connectionsFor)
	t.Logf("%d clients: %s; memory %d MiB", *connectionsActive, f, rss(t, c.S3G)>>20)
	if f.ok == 0 {
		t.Errorf("under overload: successful requests: got 0, want at least 1\n%v", f.String())
	}
	if f.slowed+f.other > 0 {
		t.Errorf("under overload: slowed or failed requests: got %v, want 0\n%v", f.slowed+f.other, f.String())
	}
	for i, conn := range idle {
		if i%(len(idle)/20+1) != 0 {
			continue
		}
		if status, err := ask(conn, bufio.NewReader(conn)); err != nil {
			t.Errorf("idle connection %v was lost: got error %v, want none", i, err)
		} else if status != http.StatusOK {
			t.Errorf("idle connection %v was lost: status: got %v, want %v", i, status, http.StatusOK)
		}
	}
}

// figures are the results of working clients.
type figures struct {
	ok, slowed, other int64
	times             []time.Duration // of the answers 200
	took              time.Duration
}

func (f figures) String() string {
	if len(f.times) == 0 {
		return fmt.Sprintf("%d answered, %d SlowDown, %d other", f.ok, f.slowed, f.other)
	}
	at := func(q float64) time.Duration {
		return f.times[int(q*float64(len(f.times)-1))].Round(100 * time.Microsecond)
	}
	return fmt.Sprintf("%d answered (%.0f/s, p50 %v, p99 %v), %d SlowDown (%.1f %%), %d other", f.ok, float64(f.ok)/f.took.Seconds(),
		at(.5), at(.99), f.slowed, 100*float64(f.slowed)/float64(f.ok+f.slowed+f.other), f.other)
}

// work lets n clients read without pauses for the time d, each on its own connection.
func work(t *testing.T, address string, n int, d time.Duration) (f figures) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	var ok, slowed, other atomic.Int64
	var mu sync.Mutex
	var wg sync.WaitGroup
	start := time.Now()
	for range n {
		wg.Go(func() {
			conn, err := net.Dial("tcp", address)
			if err != nil {
				t.Error(err)
				return
			}
			defer conn.Close()
			r := bufio.NewReader(conn)
			var times []time.Duration
			for ctx.Err() == nil {
				began := time.Now()
				switch status, err := ask(conn, r); {
				case err == nil && status == http.StatusOK:
					ok.Add(1)
					times = append(times, time.Since(began))
				case err == nil && status == http.StatusServiceUnavailable:
					slowed.Add(1)
				default:
					other.Add(1)
					t.Logf("an answer: %d %v", status, err)
					return
				}
			}
			mu.Lock()
			defer mu.Unlock()
			f.times = append(f.times, times...)
		})
	}
	wg.Wait()
	f.ok, f.slowed, f.other, f.took = ok.Load(), slowed.Load(), other.Load(), time.Since(start)
	slices.Sort(f.times)
	return f
}

// ask sends a GET over a connection and reads the answer. A 503 must be a SlowDown that
// says when to come again.
func ask(conn net.Conn, r *bufio.Reader) (int, error) {
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	if _, err := io.WriteString(conn, "GET /many/k HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
		return 0, err
	}
	resp, err := http.ReadResponse(r, nil)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	switch {
	case err != nil:
		return 0, err
	case resp.StatusCode == http.StatusServiceUnavailable &&
		(!strings.Contains(string(body), "<Code>SlowDown</Code>") || resp.Header.Get("Retry-After") == ""):
		return 0, fmt.Errorf("a 503 that is no SlowDown: %s", body)
	case resp.StatusCode == http.StatusOK && string(body) != "value":
		return 0, fmt.Errorf("other bytes: %q", body)
	}
	return resp.StatusCode, nil
}

// rss returns the resident memory of a process in bytes.
func rss(t *testing.T, p *harness.Process) int64 {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID()))
	check(t, err)
	for line := range strings.Lines(string(text)) {
		var kib int64
		if n, _ := fmt.Sscanf(line, "VmRSS: %d kB", &kib); n == 1 {
			return kib << 10
		}
	}
	t.Fatalf("want VmRSS in the status of the process:\n%s", text)
	return 0
}
