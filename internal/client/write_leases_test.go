package client

import (
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The disks of a stopping machine fail one after another, also while the client asks om for leases.
func TestLeasesAvoidANodeThatFailsDuringTheRequest(t *testing.T) {
	w := newWorld(5, 3, 2)
	c, end := w.client()
	defer end()
	c.health.nodeFailed(w.nodes[2].node.Id)
	w.omFault = func(*ompb.Request) error {
		c.health.nodeFailed(w.nodes[3].node.Id)
		return nil
	}
	wantLeaseOnWorkingNodes(t, c)
}

// A write has few attempts, and must not spend them all on the leases that the client accepted during an election.
func TestLeasesOnAFailedNodeAreDroppedWhenItFailsAgain(t *testing.T) {
	w := newWorld(5, 3, 2)
	c, end := w.client()
	defer end()
	stopped := w.nodes[0].node
	c.leases.queues[blockKind{}] = &leaseQueue{batch: firstBatch, ready: []lease{{
		id: &commonpb.BlockID{Container: 100}, replicas: []*commonpb.Node{stopped},
		startBy: time.Now().Add(time.Hour), mayUseFailedNodes: true,
	}}}
	failure := replicaError{node: stopped, err: ozerr.New(ozerr.Unavailable, "connection refused")}
	c.blame(t.Context(), &commonpb.BlockID{Container: 101}, failure)
	wantLeaseOnWorkingNodes(t, c)
}

func wantLeaseOnWorkingNodes(t *testing.T, c *Client) {
	t.Helper()
	l, err := c.leases.take(t.Context(), blockKind{})
	if err != nil {
		t.Errorf("taking a lease: got %v, want no error", err)
	} else if slices.ContainsFunc(l.replicas, c.health.hasFailed) {
		t.Errorf("got a lease on %v, want only working nodes", l.replicas)
	}
}
