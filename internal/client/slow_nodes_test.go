package client

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/outlier"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// A move ends a block early or sends its bytes again, so it must gain something.
func TestUploadMovesOnlyToALeaseWithFewerSlowNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(5, 3, 2)
		c, end := w.client()
		defer end()
		slow := []string{w.nodes[0].node.Id, w.nodes[1].node.Id}
		for _, id := range slow {
			defer c.Outliers().Begin(outlier.Source{Node: id, Kind: outlier.Writes}).End(0, false)
		}
		for second := 0; second < 60 && len(c.Outliers().Slow()) < len(slow); second++ {
			c.Outliers().Begin(outlier.Source{Node: w.nodes[4].node.Id, Kind: outlier.Writes}).End(1<<20, true)
			synctest.Sleep(time.Second)
		}
		if got := c.Outliers().Slow(); !slices.Equal(got, slow) {
			t.Fatalf("slow nodes: got %v, want %v", got, slow)
		}

		replicas := func(slowOnes int) (nodes []*commonpb.Node) {
			for _, n := range w.nodes[len(slow)-slowOnes:][:3] {
				nodes = append(nodes, n.node)
			}
			return nodes
		}
		upload := &writer{c: c}
		for slowNow := range 3 {
			for slowNext := range 3 {
				c.leases.queues[upload.kind] = &leaseQueue{ready: []lease{{
					replicas: replicas(slowNext), startBy: time.Now().Add(time.Hour), slowNodesConsidered: slow,
				}}}
				got := upload.hasQuickerLease(t.Context(), &lease{replicas: replicas(slowNow)})
				if want := slowNext < slowNow; got != want {
					t.Errorf("moves from %d slow nodes to %d: got %v, want %v", slowNow, slowNext, got, want)
				}
			}
		}
	})
}
