package raftnode

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
)

// BenchmarkPropose measures commits of keys without blocks, including the fsync of the log.
func BenchmarkPropose(b *testing.B) {
	for _, callers := range []int{1, 32, 256} {
		b.Run(fmt.Sprintf("callers=%d", callers), func(b *testing.B) {
			n := openOne(b, oneConfig(b, b.TempDir()))
			defer closeNode(b, n)
			mustPropose(b, n, createVolume("vol"))
			mustPropose(b, n, createBucket("vol", "bucket"))
			before, cpu := n.Stats(), cpuTime(b)
			b.ResetTimer()
			parallel(b, callers, func(i int64) error {
				req := commitKey("vol", "bucket", fmt.Sprintf("key-%012d", i))
				req.ClientId, req.Sequence, req.AckedBelow = "bench", uint64(i)+1, uint64(max(i-1000, 0))
				resp, err := n.Propose(context.Background(), req)
				if err == nil {
					err = ozerr.FromProto(resp.Error)
				}
				return err
			})
			b.StopTimer()
			after := n.Stats()
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "op/s")
			b.ReportMetric(float64((cpuTime(b)-cpu).Microseconds())/float64(b.N), "cpu-us/op")
			b.ReportMetric(float64(b.N)/float64(after.Entries-before.Entries), "op/entry")
		})
	}
}

// BenchmarkReplicate measures commits in a group of three that is connected by TCP.
func BenchmarkReplicate(b *testing.B) {
	for _, callers := range []int{1, 32} {
		b.Run(fmt.Sprintf("callers=%d", callers), func(b *testing.B) {
			c := newRealCluster(b)
			c.propose(createVolume("vol"))
			n, cpu := c.propose(createBucket("vol", "bucket")), cpuTime(b)
			b.ResetTimer()
			parallel(b, callers, func(i int64) error {
				_, err := n.Change(context.Background(), commitKey("vol", "bucket", fmt.Sprintf("key-%012d", i)))
				return err
			})
			b.StopTimer()
			b.ReportMetric(float64((cpuTime(b)-cpu).Microseconds())/float64(b.N), "cpu-us/op")
		})
	}
}

// BenchmarkReadIndex measures ReadIndex.
func BenchmarkReadIndex(b *testing.B) {
	for _, callers := range []int{1, 32} {
		b.Run(fmt.Sprintf("voters=1/callers=%d", callers), func(b *testing.B) {
			n := openOne(b, oneConfig(b, b.TempDir()))
			defer closeNode(b, n)
			b.ResetTimer()
			parallel(b, callers, func(int64) error { return n.ReadIndex(context.Background()) })
		})
		b.Run(fmt.Sprintf("voters=3/callers=%d", callers), func(b *testing.B) {
			n := newRealCluster(b).leader()
			b.ResetTimer()
			parallel(b, callers, func(int64) error { return n.ReadIndex(context.Background()) })
		})
	}
}

// newRealCluster returns a cluster on real disks, and on TCP over the loopback interface. Its timeouts are long,
// because the callers and three voters share the machine.
func newRealCluster(b *testing.B) *cluster {
	dir := b.TempDir()
	c := unstarted(b, func(c *Config) {
		c.Network, c.Dir = new(rpc.TCP), filepath.Join(dir, c.ID)
		c.HeartbeatTimeout, c.ElectionTimeout, c.LeaseTimeout = 5*time.Second, 5*time.Second, 5*time.Second
	})
	for i := range c.peers {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			b.Fatal(err)
		}
		c.peers[i].RaftAddress = l.Addr().String()
		_ = l.Close() // only its port was needed
	}
	c.startAll()
	return c
}

func parallel(b *testing.B, callers int, f func(i int64) error) {
	var next atomic.Int64
	var wg sync.WaitGroup
	for range callers {
		wg.Go(func() {
			for i := next.Add(1) - 1; i < int64(b.N); i = next.Add(1) - 1 {
				if err := f(i); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
}

// cpuTime returns the user and system time of this process.
func cpuTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
