package blocks

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/ids"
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
