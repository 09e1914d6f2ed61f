package blocks

import (
	"testing"
	"time"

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

func TestContainersCloseByDiskSizeAndDeadBytes(t *testing.T) {
	const large = 4 << 20 // all sizes are in MiB
	for name, c := range map[string]struct {
		disk, free, live, dead, blocks uint64
		closes                         bool
	}{
		"a hundredth of the disk":        {1000, 900, 10, 0, 10, false},
		"a fiftieth of the disk":         {1000, 900, 20, 0, 10, true},
		"half dead on a small disk":      {1000, 900, 4, 4, 10, true},
		"half dead on a large disk":      {large, large, 40, 40, 10, false},
		"others have filled the disk":    {large, 100, 400, 40, 10, true},
		"emptied":                        {large, large, 0, 40, 0, true},
		"large blocks":                   {large, large, 4000, 10, 1000, false},
		"small blocks outgrow the space": {large, large, 600, 0, 50_000, true},
	} {
		cfg := DefaultConfig()
		view, nodes := healthyNodes("a")
		size := (c.live + c.dead) << 20
		view.Heartbeat(&dnpb.Heartbeat{Node: view.Status("a").Node, Capacity: c.disk << 20, Remaining: c.free << 20,
			Containers: []*dnpb.ContainerReport{{
				Id: 1, UsedBytes: c.live << 20, DeadBytes: c.dead << 20, FileBytes: size, DiskBytes: size, Blocks: c.blocks,
			}}})
		a, now := newAllocator(&cfg, view, nodes, nil, nil), time.Now()
		a.add(&ompb.ContainerInfo{Id: 1, Replication: "ONE", Nodes: []string{"a"}, CreatedNs: now.UnixNano()})
		if closes := len(a.containersToClose(now)) > 0; closes != c.closes {
			t.Errorf("%s: closes is %v", name, closes)
		}
	}
}
