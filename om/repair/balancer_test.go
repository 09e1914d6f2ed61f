package repair

import (
	"math"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// farthest returns the largest difference between the use of a datanode and the mean, as a fraction
// of its capacity.
func (s *simulation) farthest() (most float64) {
	mean := 0.0
	for _, n := range s.nodes {
		mean += float64(n.used()) / simCapacity / float64(len(s.nodes))
	}
	for _, n := range s.nodes {
		most = max(most, math.Abs(float64(n.used())/simCapacity-mean))
	}
	return most
}

// crowd puts containers of three replicas, of 40 bytes each, on the first three datanodes.
func (s *simulation) crowd(containers int) {
	for id := range uint64(containers) {
		id += 100
		s.blocks[id] = map[uint64]bool{1: true, 2: true, 3: true, 4: true}
		info := &ompb.ContainerInfo{Id: id, State: dnpb.ContainerState_CLOSED, Replication: "THREE",
			CreatedNs: s.now.UnixNano(), ModifiedNs: s.now.UnixNano()}
		for _, n := range s.nodes[:3] {
			n.replicas[id] = &simReplica{state: dnpb.ContainerState_CLOSED, blocks: map[uint64]bool{1: true, 2: true, 3: true, 4: true}}
			info.Nodes = append(info.Nodes, n.id)
		}
		s.log[id] = info
	}
}

// settle lets no order fail until all datanodes have reported and no repair is needed.
func (s *simulation) settle() {
	s.calm = true
	defer func() { s.calm = false }()
	for i := range 2000 {
		s.tick()
		if i >= 10 && s.converged() == "" && s.repl.idle() {
			return
		}
	}
	if why := s.converged(); why != "" {
		s.Fatalf("it does not settle: %s", why)
	}
}

// TestBalancerConverges: some datanodes are full and others are empty. Although orders fail, the
// balancer brings all of them within the threshold, and then stops. No container has fewer complete
// replicas in the meantime, which setReplicas and deleteReplica check.
func TestBalancerConverges(t *testing.T) {
	testenv.Long(t)
	testenv.WithoutRace(t)
	rapid.Check(t, func(rt *rapid.T) {
		s := newSimulation(rt)
		s.repl.cfg.BalancerInterval = maxRetryDelay + time.Minute // long enough to retry failed orders, as by default
		s.repl.cfg.BalancerThreshold = 100                        // no automatic start on nearly full datanodes
		s.crowd(rapid.IntRange(5, 18).Draw(rt, "crowd"))
		// No datanode can be exactly at one of these thresholds, where rounding would decide.
		threshold := rapid.SampledFrom([]float64{0.060001, 0.100001, 0.200001}).Draw(rt, "threshold")
		s.settle() // a repair after the balancer's end, such as a move to another rack, would change the use again
		before := s.farthest()
		err := s.repl.Control(&ompb.ControlReplication{Action: ompb.ControlReplication_START_BALANCER,
			Balancer: &ompb.Balancer{Threshold: threshold, MaxBytes: rapid.SampledFrom([]uint64{80, 1 << 30}).Draw(rt, "bytes")}})
		if err != nil {
			rt.Fatal(err)
		}
		b := s.repl.Status().Balancer
		for range 10_000 {
			s.tick()
			s.enough()
			if b = s.repl.Status().Balancer; !b.Running {
				break
			}
		}
		if b.Running {
			rt.Fatalf("it does not end: %v, farthest %.2f, before %.2f", b, s.farthest(), before)
		}
		s.settle() // until the old replicas are deleted
		// Orphaned blocks, which are deleted after the balancer's check, take less than a container.
		const container = 40.0 / simCapacity
		if after := s.farthest(); after > threshold+container {
			rt.Fatalf("it ended (%s) at %.3f from the mean, the threshold is %.2f, before it was %.3f", b.Stopped, after, threshold, before)
		}
		if before <= threshold && b.MovedContainers > 0 {
			rt.Fatalf("it moved %d containers though all were within the threshold", b.MovedContainers)
		}
		moved := b.MovedContainers
		for range 100 {
			s.tick()
		}
		if now := s.repl.Status().Balancer.MovedContainers; now != moved {
			rt.Fatalf("it went on after its end: %d containers, then %d", moved, now)
		}
	})
}

// TestBalancerStartedWithinARound: a round that began before the balancer was started has not
// looked for containers to move. The balancer must not stop because it found none.
func TestBalancerStartedWithinARound(t *testing.T) {
	testenv.Medium(t)
	rapid.Check(t, func(rt *rapid.T) {
		s := newSimulation(rt)
		s.repl.cfg.BalancerThreshold = 100 // otherwise the balancer starts by itself if a datanode is nearly full
		s.crowd(18)
		for range 10 {
			s.tick()
		}
		const threshold = 0.1
		far := s.farthest() > threshold
		s.audit.within = func() error {
			return s.repl.Control(&ompb.ControlReplication{Action: ompb.ControlReplication_START_BALANCER,
				Balancer: &ompb.Balancer{Threshold: threshold}})
		}
		if err := s.repl.round(t.Context(), s.now); err != nil {
			rt.Fatal(err)
		}
		if b := s.repl.Status().Balancer; far && !b.Running {
			rt.Fatalf("it ended at once: %v, farthest %.2f", b, s.farthest())
		}
	})
}

// enough checks that each container has as many complete replicas as wanted.
func (s *simulation) enough() {
	for id, info := range s.log {
		if n := s.wholes(info, ""); len(s.blocks[id]) > 0 && n < s.factor(info) {
			s.Fatalf("container %d has %d whole replicas: %v", id, n, info.Nodes)
		}
	}
}

// In a cluster that balances by itself, the administrator's stop holds until a datanode is added.
func TestStoppedBalancerStaysStopped(t *testing.T) {
	testenv.Medium(t)
	c := newCluster(t, "abc", 1)
	c.cfg.AlwaysBalance, c.cfg.Scheme, c.cfg.BalancerMaxBytes = true, "none", 20*blockBytes
	for range 40 {
		c.write("THREE")
	}
	runs := func() bool { return c.repl.Status().Balancer.Running }
	c.addDisk("d")
	c.until("the balancer starts", runs)
	if err := c.repl.Control(&ompb.ControlReplication{Action: ompb.ControlReplication_STOP_BALANCER}); err != nil {
		t.Fatal(err)
	}
	c.pass(time.Hour)
	if runs() {
		t.Fatal("the balancer has started again")
	}
	c.addDisk("e")
	c.until("the balancer starts for the new datanode", runs)
}
