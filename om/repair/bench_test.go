package repair

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/ids"
	"github.com/mini-ozone/mini-ozone/om/raftnode/nodetest"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// simulatedFleet is a Manager with real tables, and datanodes in ten racks that only send heartbeats.
type simulatedFleet struct {
	*Manager
	at    time.Time
	beats []*dnpb.Heartbeat // the full reports
}

// newSimulatedFleet returns a fleet with healthy containers of 4.5 GiB. They are closed and fenced, and no check of
// them is due.
func newSimulatedFleet(t testing.TB, datanodes, containers int, scheme ompb.Scheme) *simulatedFleet {
	f, node, cfg := &simulatedFleet{at: time.Unix(1_700_000_000, 0)}, nodetest.Open(t), DefaultConfig()
	cfg.CheckInterval = 100 * 365 * 24 * time.Hour
	now := func() time.Time { return f.at }
	view := fleet.NewView(fleet.DefaultConfig(), now)
	f.Manager = New(cfg, zerolog.Nop(), node, view, fleet.NewRegistry(view),
		fleet.NewOrders(ids.New("order", 10_000, node.Change)), nil, func(uint64, []string, []string) {})
	f.now = now
	each := func(n int, request func(i int) *ompb.Request) {
		var g errgroup.Group
		g.SetLimit(512)
		for i := range n {
			req := request(i)
			g.Go(func() error { _, err := node.Change(t.Context(), req); return err })
		}
		if err := g.Wait(); err != nil {
			t.Fatal(err)
		}
	}
	each(1, func(int) *ompb.Request {
		return ompb.New(&ompb.InitCluster{ClusterId: "c", FeatureLevel: ompb.FeatureLevel})
	})
	each(datanodes, func(i int) *ompb.Request {
		id := fmt.Sprintf("%036d", i)
		dn := &commonpb.Node{Id: id, Host: id, Address: id + ":9859", Rack: fmt.Sprint("/r", i%10)}
		f.nodes.Put(&ompb.NodeInfo{Node: dn})
		f.beats = append(f.beats, &dnpb.Heartbeat{Node: dn, Capacity: 1 << 48, Remaining: 1 << 47, FullReport: true})
		return ompb.New(&ompb.RegisterNode{Node: dn})
	})
	random := rand.New(rand.NewPCG(1, 2))
	each(containers, func(int) *ompb.Request {
		op := &ompb.CreateContainer{Replication: "THREE", Encoding: scheme.Encoding()}
		for _, rack := range random.Perm(min(datanodes, 10))[:max(scheme.Shards(), 3)] {
			op.Nodes = append(op.Nodes, f.beats[rack+10*random.IntN(max(datanodes/10, 1))].Node.Id)
		}
		return ompb.New(op)
	})
	each(containers, func(i int) *ompb.Request {
		return ompb.New(&ompb.SetContainerState{Container: uint64(i + 1), State: dnpb.ContainerState_CLOSED})
	})
	each(containers, func(i int) *ompb.Request {
		return ompb.New(&ompb.FenceContainers{Containers: []uint64{uint64(i + 1)}})
	})
	f.reportAll(t, scheme)
	return f
}

func (f *simulatedFleet) reportAll(t testing.TB, scheme ompb.Scheme) {
	beats := map[string]*dnpb.Heartbeat{}
	for _, hb := range f.beats {
		beats[hb.Node.Id] = hb
	}
	err := f.loadContainers(func(info *ompb.ContainerInfo, _ func() bool) {
		for i, id := range info.Nodes {
			r := &dnpb.ContainerReport{Id: info.Id, State: info.State, Blocks: 4608, Content: 7,
				UsedBytes: 4608 << 20 / uint64(max(scheme.Data, 1)), Shard: uint32(scheme.Shard(i))}
			if hb := beats[id]; r.Shard == 0 {
				hb.Containers = append(hb.Containers, r)
			} else {
				hb.Shards = append(hb.Shards, r)
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, hb := range f.beats {
		f.view.Heartbeat(hb)
	}
}

// runRound lets time pass, and makes a round after a heartbeat of each datanode.
func (f *simulatedFleet) runRound(t testing.TB, after time.Duration) {
	f.at = f.at.Add(after)
	for _, hb := range f.beats {
		f.view.Heartbeat(&dnpb.Heartbeat{Node: hb.Node, Capacity: hb.Capacity, Remaining: hb.Remaining})
	}
	if err := f.Run(t.Context(), f.at, 0); err != nil {
		t.Fatal(err)
	}
}

// BenchmarkRound measures rounds at their usual interval. 207,000 containers are a petabyte.
func BenchmarkRound(b *testing.B) {
	for _, size := range []struct {
		datanodes, containers int
		scheme                ompb.Scheme
	}{
		{100, 207_000, ompb.Scheme{}},
		{100, 207_000, ompb.Scheme{Data: 6, Parity: 3}},
		{1000, 1_000_000, ompb.Scheme{}},
	} {
		b.Run(fmt.Sprintf("datanodes=%d,containers=%d,%v", size.datanodes, size.containers, size.scheme), func(b *testing.B) {
			f := newSimulatedFleet(b, size.datanodes, size.containers, size.scheme)
			f.runRound(b, 0)
			if r := f.Status(); r.ByHealth[string(evaluation.Healthy)] != uint64(size.containers) {
				b.Fatal(r)
			}
			f.benchmark(b)
		})
	}
}

// reportCPU returns a function that reports the processor time since, which a busy machine distorts less.
func reportCPU(b *testing.B) func() {
	used := func() float64 {
		var u syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
			b.Fatal(err)
		}
		return float64(u.Utime.Nano()+u.Stime.Nano()) / 1e6
	}
	runtime.GC()
	before := used()
	return func() { b.ReportMetric((used()-before)/float64(b.N), "cpu-ms/op") }
}

func (f *simulatedFleet) benchmark(b *testing.B) {
	b.Run("unchanged", func(b *testing.B) {
		done := reportCPU(b)
		for b.Loop() {
			f.runRound(b, f.cfg.Interval)
		}
		done()
		var heap runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&heap)
		b.ReportMetric(float64(heap.HeapAlloc>>20), "heap-MiB")
	})
	b.Run("all", func(b *testing.B) { // as after a change of a datanode's health
		defer reportCPU(b)()
		for b.Loop() {
			f.resultCache = nil
			f.runRound(b, f.cfg.Interval)
		}
	})
}
