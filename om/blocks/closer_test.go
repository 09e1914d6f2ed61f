package blocks

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/ids"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A closed container is copied and converted, so no member may take blocks any more.
func TestAContainerIsClosedOnlyAfterAllItsReplicas(t *testing.T) {
	for _, order := range []string{"a b c", "c a b", "b c a"} {
		view, nodes := healthyNodes("a", "b", "c")
		orders, closed := fleet.NewOrders(ids.New("order", 10, agreeable())), false
		c := newCloser(view, nodes, orders, func(context.Context, *ompb.Request) (*ompb.Response, error) {
			closed = true
			return nil, nil
		})
		c.add(&ompb.ContainerInfo{Id: 1, Nodes: []string{"a", "b", "c"}})
		for node := range strings.FieldsSeq(order) {
			if err := c.step(t.Context()); err != nil {
				t.Fatalf("the step before the replica on %s is closed: got %v, want no error", node, err)
			}
			if closed {
				t.Fatalf("the container is closed before the replica on %s", node)
			}
			for _, o := range orders.Pending(node, time.Now(), 8) {
				orders.Done(node, []uint64{o.Id})
			}
		}
		if err := c.step(t.Context()); err != nil {
			t.Errorf("the last step: got %v, want no error", err)
		} else if !closed {
			t.Error("the container stays open, want it closed")
		}
	}
}

// A read-only disk never carries out the order. Its containers could then neither be repaired nor leave the disk.
func TestClosingDoesNotWaitForAFailedDisk(t *testing.T) {
	view, nodes := healthyNodes("a", "b")
	orders, closed := fleet.NewOrders(ids.New("order", 10, agreeable())), false
	c := newCloser(view, nodes, orders, func(context.Context, *ompb.Request) (*ompb.Response, error) {
		closed = true
		return nil, nil
	})
	c.add(&ompb.ContainerInfo{Id: 1, Nodes: []string{"a", "b"}})
	c.closing[1].closed["a"] = true
	for _, allFailed := range []bool{false, true} {
		disks := []*dnpb.Disk{{Failed: true}, {Failed: allFailed}}
		view.Heartbeat(&dnpb.Heartbeat{Node: nodes.Get("b").Node, Disks: disks})
		if err := c.step(t.Context()); err != nil {
			t.Errorf("all disks failed: %t: got %v, want no error", allFailed, err)
		} else if closed != allFailed {
			t.Errorf("all disks failed: %t; closed: got %v, want %v", allFailed, closed, allFailed)
		}
	}
}

// The container is on a and b, and c is no member.
func TestWhichReplicasClosingWaitsFor(t *testing.T) {
	t.Parallel()
	const (
		open   = dnpb.ContainerState_OPEN
		closed = dnpb.ContainerState_CLOSED
	)
	type reports = map[string]dnpb.ContainerState // of the living datanodes; the others are dead
	for _, c := range []struct {
		name    string
		living  reports
		removed string
		want    []string
	}{
		{"both are open", reports{"a": open, "b": open}, "", []string{"a", "b"}},
		{"one is still closing", reports{"a": closed, "b": dnpb.ContainerState_CLOSING}, "", []string{"b"}},
		{"one is damaged", reports{"a": open, "b": dnpb.ContainerState_UNHEALTHY}, "", []string{"a"}},
		{"one is quasi-closed", reports{"a": dnpb.ContainerState_QUASI_CLOSED, "b": closed}, "", nil},
		{"one is removed", reports{"a": open, "b": open}, "b", []string{"a"}},
		{"one is dead, and one open", reports{"b": open}, "", []string{"b"}},
		{"one is dead, and one closed", reports{"b": closed}, "", nil},
		{"both are dead", reports{}, "", []string{"a", "b"}},
		{"both are dead, and one is back under a new id", reports{"c": closed}, "", nil},
	} {
		now := time.Now()
		view := fleet.NewView(fleet.DefaultConfig(), func() time.Time { return now })
		nodes := fleet.NewRegistry(view)
		report := func(node string, state dnpb.ContainerState) {
			view.Heartbeat(&dnpb.Heartbeat{Node: &commonpb.Node{Id: node}, FullReport: true,
				Containers: []*dnpb.ContainerReport{{Id: 1, State: state}}})
		}
		for _, node := range []string{"a", "b"} {
			nodes.Put(&ompb.NodeInfo{Node: &commonpb.Node{Id: node}})
			report(node, open)
		}
		now = now.Add(fleet.DefaultConfig().DeadAfter)
		for node, state := range c.living {
			report(node, state)
		}
		nodes.Remove(c.removed)
		closer := newCloser(view, nodes, nil, nil)
		closer.add(&ompb.ContainerInfo{Id: 1, Nodes: []string{"a", "b"}})
		if got := closer.stillOpen(closer.closing[1]); !slices.Equal(got, c.want) {
			t.Errorf("%s: it waits for %v, want %v", c.name, got, c.want)
		}
	}
}

// A new leader goes on closing a container, and tries again whatever the log has refused.
func TestClosingOutlastsALeaderAndAFailedLog(t *testing.T) {
	t.Parallel()
	view, nodes := healthyNodes("a")
	var refusal error
	reserve := agreeable()
	log := func(ctx context.Context, req *ompb.Request) (*ompb.Response, error) {
		if refusal != nil {
			return nil, refusal
		}
		return reserve(ctx, req)
	}
	orders := fleet.NewOrders(ids.New("order", 1, log))
	m := &Manager{alloc: newAllocator(nil, view, nodes, nil, log), closer: newCloser(view, nodes, orders, log)}
	m.Load(&ompb.ContainerInfo{Id: 1, Nodes: []string{"a"}, State: dnpb.ContainerState_CLOSING})
	m.Load(&ompb.ContainerInfo{Id: 2, Nodes: []string{"a"}, State: dnpb.ContainerState_CLOSED})
	m.Load(&ompb.ContainerInfo{Id: 3, Nodes: []string{"a"}, State: dnpb.ContainerState_OPEN})
	if got := m.OpenContainers(); got != 1 {
		t.Errorf("got %d containers that take blocks, want only the open one", got)
	}
	for _, c := range []struct {
		name        string
		refusal     error
		wantClosing int
	}{
		{"the order is refused", errors.New("no majority"), 1},
		{"the order is given", nil, 1},
		{"the new state is refused", errors.New("no majority"), 1},
		{"the new state is logged", nil, 0},
	} {
		refusal = c.refusal
		if err := m.closer.step(t.Context()); !errors.Is(err, c.refusal) {
			t.Errorf("%s: got %v, want %v", c.name, err, c.refusal)
		}
		if got := len(m.closer.list()); got != c.wantClosing {
			t.Errorf("%s: got %d closing containers, want %d", c.name, got, c.wantClosing)
		}
		for _, o := range orders.Pending("a", time.Now(), 8) {
			orders.Done("a", []uint64{o.Id})
		}
	}
}
