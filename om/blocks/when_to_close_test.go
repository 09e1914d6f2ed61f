package blocks

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/om/ids"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestVeryManyTinyBlocksFillAContainer(t *testing.T) {
	for blocks, want := range map[uint64]bool{100_000: false, 200_000: true} {
		cfg, log := DefaultConfig(), agreeable()
		view, nodes := healthyNodes("a")
		n := view.Nodes()[0]
		view.Heartbeat(&dnpb.Heartbeat{Node: n.Node, Capacity: n.Capacity, Remaining: n.Remaining,
			Containers: []*dnpb.ContainerReport{{Id: 1, State: dnpb.ContainerState_OPEN, Blocks: blocks, UsedBytes: blocks}}})
		a := newAllocator(&cfg, view, nodes, ids.New("block", 1000, log), log)
		if full := a.isFull(&openContainer{info: &ompb.ContainerInfo{Id: 1, Nodes: []string{"a"}}}); full != want {
			t.Errorf("with %d blocks of one byte: full is %v, want %v", blocks, full, want)
		}
	}
}
