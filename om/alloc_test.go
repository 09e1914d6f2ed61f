package om

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestAllocateWaitsForTheFirstDatanode(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	cfg.Blocks.AllocateWait = patience
	s := openServer(t, cfg)
	defer closeServer(t, s)
	done := make(chan error, 1)
	changed := s.view.Changed()
	go func() {
		_, err := s.Submit(testContext(t), allocate(1, "ONE"))
		done <- err
	}()
	select {
	case err := <-done:
		t.Fatalf("answered %v without a datanode", err)
	case <-time.After(20 * time.Millisecond): // give it the chance to be wrong
	}
	startNodes(t, s, 1)
	<-changed
	if err := <-done; err != nil {
		t.Errorf("after the first heartbeat: %v", err)
	}
}

func TestAllocateEndsWithItsContext(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	cfg.Blocks.AllocateWait = patience
	s := openServer(t, cfg)
	defer closeServer(t, s)
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Millisecond)
	defer cancel()
	if _, err := s.Submit(ctx, allocate(1, "ONE")); !errors.Is(err, ozerr.Timeout) {
		t.Errorf("got %v, want TIMEOUT", err)
	}
}

// No block id is leased twice, neither to concurrent callers nor after a restart.
func TestBlockIDsAreUnique(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	seen := map[string]bool{}
	for range 3 {
		s := openServer(t, cfg)
		startNodes(t, s, 3)
		var mu sync.Mutex
		var wg sync.WaitGroup
		for range 8 {
			wg.Go(func() {
				for _, l := range leaseBlocks(t, s, 50, "THREE") {
					mu.Lock()
					if id := fmt.Sprint(l.Id.Local); seen[id] {
						t.Errorf("block %s leased twice", id)
					} else {
						seen[id] = true
					}
					mu.Unlock()
				}
			})
		}
		wg.Wait()
		closeServer(t, s)
	}
}

// A writer that died in its first block leaves bytes but no block. They are freed only after the
// container is closed. Empty containers stay open. Found by chaos.TestSpaceComesBack.
func TestAbandonedBytesCloseTheirContainer(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	cfg.Blocks.OpenMax = time.Millisecond
	s := openServer(t, cfg)
	defer closeServer(t, s)
	nodes := startNodes(t, s, 1)
	id := leaseBlocks(t, s, 1, "ONE")[0].Id.Container
	report := &dnpb.ContainerReport{Id: id, State: dnpb.ContainerState_OPEN, FileBytes: 64}
	nodes[0].beat.Containers = append(nodes[0].beat.Containers, report)
	for range 20 { // each is a chance to be wrong
		nodes[0].heartbeat()
		time.Sleep(cfg.TaskInterval)
	}
	if st := containerInfo(t, s, id).State; st != dnpb.ContainerState_OPEN {
		t.Errorf("an empty container is %s", dnpb.ContainerState(st))
	}
	report.FileBytes = 1 << 20
	until(t, nodes, "the container is closed", func() bool {
		return containerInfo(t, s, id).State == dnpb.ContainerState_CLOSED
	})
}

func TestBadReplicaClosesItsContainerAtOnce(t *testing.T) {
	cfg, clk := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	defer closeServer(t, s)
	nodes := startNodes(t, s, 3)
	l := leaseBlocks(t, s, 1, "THREE")[0]
	report := &ompb.Request{Op: &ompb.Request_ReportBadReplica{ReportBadReplica: &ompb.ReportBadReplica{
		Block: l.Id, NodeId: "dn3", Reason: "broken", CloseContainer: true}}}
	submit(t, s, report)
	submit(t, s, report) // a second client, the same news
	if st := containerInfo(t, s, l.Id.Container).State; st == dnpb.ContainerState_OPEN {
		t.Error("the container is still open after om has answered the report")
	}
	for _, n := range leaseBlocks(t, s, 50, "THREE") {
		if n.Id.Container == l.Id.Container {
			t.Error("the container was leased again")
		}
	}
	// The failed node is dead, so the container is closed without it.
	clk.advance(time.Hour)
	until(t, nodes[:2], "the container is closed by the living", func() bool {
		return containerInfo(t, s, l.Id.Container).State == dnpb.ContainerState_CLOSED
	})
}

// A replica with blocks that are still being written reports CLOSING, and does not report the order as
// done. The container is not closed, and the order is repeated, until all replicas are CLOSED.
func TestClosingWaitsForEveryReplica(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	defer closeServer(t, s)
	nodes := startNodes(t, s, 3)
	l := leaseBlocks(t, s, 1, "THREE")[0]
	id := l.Id.Container
	for _, n := range nodes {
		n.lazy = true
		n.report(id, dnpb.ContainerState_OPEN, 950)
	}
	until(t, nodes, "every node has the order", func() bool {
		return !slices.ContainsFunc(nodes, func(n *fakeNode) bool { return len(n.taken) == 0 })
	})
	if again := s.currentTerm().orders.Pending("dn1", time.Now().Add(time.Hour), 8); len(again) != 1 {
		t.Errorf("later the orders %v are pending, want one to be repeated", again)
	} else if again[0].Id != nodes[0].taken[0].Id {
		t.Errorf("the id of the repeated order: got %v, want %v", again[0].Id, nodes[0].taken[0].Id)
	}
	for i, n := range nodes {
		n.report(id, dnpb.ContainerState_CLOSING, 0)
		for range 3 { // rounds of the closer
			n.heartbeat()
			if err := s.currentTerm().blocks.CloseDueContainers(testContext(t)); err != nil {
				t.Fatal(err)
			}
			if st := containerInfo(t, s, id).State; st != dnpb.ContainerState_CLOSING {
				t.Fatalf("state %d while %d replicas are closed", st, i)
			}
		}
		n.report(id, dnpb.ContainerState_CLOSED, 0)
		n.heartbeat() // its report is enough: the order may never be answered
	}
	until(t, nodes, "the container is closed", func() bool {
		return containerInfo(t, s, id).State == dnpb.ContainerState_CLOSED
	})
}

// A client continues to exclude containers long after they are closed. It must still get the usual
// number of open containers, or all of its load would go to one.
func TestAvoidingClosedContainersIsNoTrouble(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	defer closeServer(t, s)
	startNodes(t, s, 6)
	var avoided []uint64
	for _, l := range leaseBlocks(t, s, 200, "THREE") {
		if !slices.Contains(avoided, l.Id.Container) {
			avoided = append(avoided, l.Id.Container)
			submit(t, s, &ompb.Request{Op: &ompb.Request_ReportBadReplica{ReportBadReplica: &ompb.ReportBadReplica{
				Block: l.Id, CloseContainer: true}}})
		}
	}
	req := allocate(1, "THREE")
	req.GetAllocateBlocks().ExcludeContainers = avoided
	submit(t, s, req)
	if n := s.currentTerm().blocks.OpenContainers(); n != 2 {
		t.Errorf("%d open containers on six nodes, want 2", n)
	}
}

// After a restart, om continues to close containers, and continues to use the open ones.
func TestContainersSurviveARestart(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	nodes := startNodes(t, s, 3)
	ls := leaseBlocks(t, s, 50, "THREE")
	closing := ls[0].Id.Container
	submit(t, s, &ompb.Request{Op: &ompb.Request_ReportBadReplica{ReportBadReplica: &ompb.ReportBadReplica{
		Block: ls[0].Id, CloseContainer: true}}})
	open := map[uint64]bool{}
	for _, l := range leaseBlocks(t, s, 50, "THREE") {
		open[l.Id.Container] = true
	}
	closeServer(t, s)
	s = openServer(t, cfg)
	defer closeServer(t, s)
	for _, n := range nodes {
		n.s = s
		n.heartbeat()
	}
	for _, l := range leaseBlocks(t, s, 50, "THREE") {
		if !open[l.Id.Container] {
			t.Errorf("container %d is new; %v were open", l.Id.Container, open)
		}
	}
	until(t, nodes, "the container is closed", func() bool {
		return containerInfo(t, s, closing).State == dnpb.ContainerState_CLOSED
	})
}

// Repairs recognise a replacement disk by the time of its registration, also before the next election.
func TestLeaderKnowsWhenADatanodeRegistered(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	defer closeServer(t, s)
	startNodes(t, s, 1)
	if n := s.currentTerm().nodes.Get("dn1"); n.GetRegisteredNs() == 0 {
		t.Errorf("the leader has %v", n)
	}
}
