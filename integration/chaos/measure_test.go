package chaos

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
)

// The figures of issue 4 are bounds in the long form (-chaos.strict), on a machine that
// does nothing else. The short form prints them and allows for a busy machine.
var (
	strict    = flag.Bool("chaos.strict", false, "hold the measurements against the figures of reliability.md §4")
	lostBytes = flag.Int64("chaos.lost", 48<<20, "bytes of objects in TestDatanodeLost")
)

// bound returns the limit of a measurement: target in the long form, otherwise lenient.
func bound(target, lenient time.Duration) time.Duration {
	if *strict {
		return target
	}
	return lenient
}

// start starts a cluster for a measurement.
func start(t *testing.T, o harness.Options) (*harness.Store, *s3) {
	t.Helper()
	o.Bin = programs(t)
	o.Kind = harness.Separate
	c := harness.Start(t, o)
	s := newS3(c.Endpoints, 32)
	t.Cleanup(s.http.CloseIdleConnections)
	mustDo(t, s, request{method: http.MethodPut, path: "/" + bucket})
	return c, s
}

// mustDo repeats a request until it succeeds, because a cluster that has just started may return 503.
func mustDo(t *testing.T, s *s3, r request) s3raw.Response {
	t.Helper()
	var a s3raw.Response
	testenv.EventuallyWithin(t, time.Minute, r.method+" "+r.path, func() (any, bool) {
		a = s.do(t.Context(), 0, r)
		return a, a.OK()
	})
	return a
}

// stalls are the longest requests of a kind, and how many failed.
type stalls struct {
	mu                 sync.Mutex
	read, write        time.Duration
	reads, writes, bad int
	firstBad           string
}

func (l *stalls) note(write bool, took time.Duration, a s3raw.Response) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case !a.OK():
		l.bad++
		if l.firstBad == "" {
			l.firstBad = a.String()
		}
	case write:
		l.writes++
		l.write = max(l.write, took)
	default:
		l.reads++
		l.read = max(l.read, took)
	}
}

// TestDatanodeStalls kills and freezes a datanode under load, and measures the longest read and the
// longest write. No request may fail.
func TestDatanodeStalls(t *testing.T) {
	testenv.Long(t)
	c, s := start(t, harness.Options{Datanodes: 5})
	body := writer{1, 1}.content(1)
	for len(body) < 1<<20 {
		body = append(body, body...)
	}
	body = body[:1<<20]
	for i := range 20 {
		mustDo(t, s, request{method: http.MethodPut, path: objectPath(fmt.Sprint("r", i)), body: body})
	}
	for _, what := range []string{"nothing", "killed", "frozen"} {
		t.Run(what, func(t *testing.T) {
			victim := c.Datanodes[testenv.Rand(t).IntN(len(c.Datanodes))]
			l := load(t, s, body, func() {
				var err error
				switch what {
				case "killed":
					victim.Kill()
				case "frozen":
					err = victim.Freeze()
				}
				if err != nil {
					t.Error(err)
				}
			})
			t.Logf("FIGURE datanode %s: longest of %d reads %v, longest of %d writes %v", what,
				l.reads, l.read.Round(time.Millisecond), l.writes, l.write.Round(time.Millisecond))
			if l.bad > 0 {
				t.Errorf("%d requests failed, the first with %s", l.bad, l.firstBad)
			}
			if limit := bound(time.Second, 9*time.Second); l.read > limit {
				t.Errorf("a read took %v, at most %v", l.read, limit)
			}
			var silence time.Duration // until a datanode counts as failed rather than slow, see docs/internals/overload.md
			if what == "frozen" {
				silence = 10 * time.Second
			}
			if limit := silence + bound(2*time.Second, 9*time.Second); l.write > limit {
				t.Errorf("a write took %v, at most %v", l.write, limit)
			}
			if l.reads == 0 {
				t.Error("no load: reads: got 0, want at least 1")
			}
			if l.writes == 0 {
				t.Error("no load: writes: got 0, want at least 1")
			}
			if victim.Running() {
				if err := victim.Thaw(); err != nil {
					t.Error(err)
				}
			} else if err := victim.Start(); err != nil {
				t.Error(err)
			}
			if err := c.WaitReady(t.Context()); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// load reads and writes for a few seconds. It calls fault after the first second.
func load(t *testing.T, s *s3, body []byte, fault func()) *stalls {
	t.Helper()
	l := &stalls{}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var wg sync.WaitGroup
	for i := range 6 {
		wg.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				r := request{method: http.MethodGet, path: objectPath(fmt.Sprint("r", n%20))}
				if i < 3 {
					size := []int{4096, 1 << 20}[n%2]
					r = request{method: http.MethodPut, path: objectPath(fmt.Sprint("w", i, n)), body: body[:size]}
				}
				began := time.Now()
				a := s.do(context.WithoutCancel(ctx), 0, r) // completes the last request
				l.note(i < 3, time.Since(began), a)
				time.Sleep(10 * time.Millisecond) // so that the machine is not the bottleneck
			}
		})
	}
	time.Sleep(time.Second) // the load before the fault
	fault()
	time.Sleep(5 * time.Second) // and after it
	stop()
	wg.Wait()
	return l
}

// TestDatanodeLost loses a datanode with its disk, and measures the time until every block has all its
// replicas again on the other datanodes.
func TestDatanodeLost(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	conf := map[string]string{"ozone.scm.block.size": "16MB", "ozone.scm.container.size": "64MB"}
	if !*strict { // otherwise with the defaults: the time includes that until a datanode counts as dead
		conf["ozone.scm.stale.node.interval"], conf["ozone.scm.dead.node.interval"] = "3s", "8s"
		conf["hdds.scm.replication.thread.interval"], conf["mini.om.replication.settle"] = "1s", "1s"
	}
	dir := t.TempDir()
	c, s := start(t, harness.Options{Dir: dir, Datanodes: 5, Conf: conf})
	st, err := newStorage(c.OMAddresses, rpc.ClientOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := st.close(); err != nil {
			t.Error(err)
		}
	}()
	body := make([]byte, 4<<20)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(body) // never fails
	var put int64
	for i := 0; put < *lostBytes; i++ {
		mustDo(t, s, request{method: http.MethodPut, path: objectPath(fmt.Sprint(i)), body: body})
		put += int64(len(body))
	}
	fullest(t, dir, c.Datanodes).Kill() // it has data to lose
	began := time.Now()
	limit := bound(10*time.Minute*time.Duration(1+put>>30/10), 4*time.Minute)
	testenv.EventuallyWithin(t, limit, "full redundancy", func() (any, bool) {
		why, err := st.redundant(t.Context())
		return []any{why, err}, err == nil && why == ""
	})
	took := time.Since(began)
	found, err := st.look(t.Context(), true)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("FIGURE datanode lost for good: %d MiB in %d blocks at full redundancy after %v", found.bytes>>20, found.blocks, took.Round(time.Millisecond))
	if why := found.complete(); why != "" {
		t.Errorf("got incomplete redundancy of %v blocks, want it complete: %v", found.blocks, why)
	} else if found.blocks == 0 {
		t.Error("blocks: got 0, want at least 1")
	}
}

// fullest returns the datanode with the most container logs below dir.
func fullest(t *testing.T, dir string, nodes []*harness.Process) *harness.Process {
	t.Helper()
	best, most := nodes[0], 0
	for _, n := range nodes {
		logs, err := filepath.Glob(filepath.Join(dir, n.Name, "containers", "*.log"))
		if err != nil {
			t.Fatal(err)
		}
		if len(logs) > most {
			best, most = n, len(logs)
		}
	}
	if most == 0 {
		t.Fatal("no datanode has a container")
	}
	return best
}
