package standalone

import (
	"slices"
	"syscall"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

func TestNeededDiskIsLeavingWhereverItIsMounted(t *testing.T) {
	now := disks.Status{Former: []disks.Former{{Path: "/old", Nodes: []string{"node"}}},
		Disks: []disks.Info{{Path: "/moved", Trouble: syscall.EROFS, FoundNode: "node"}}}
	for state, want := range map[ompb.NodeState][]string{
		ompb.Decommissioning: {"/moved:leaving", "/old:leaving"},
		ompb.Decommissioned:  {"/moved:unused"},
	} {
		var got []string
		nodes := []client.NodeInfo{{ID: "node", OpState: string(state)}}
		for _, d := range showFormerDisksAsLeaving([]*ompb.StoreDisk{describeDisk(now.Disks[0], nodes)}, now, nodes) {
			got = append(got, d.Path+":"+d.State)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: %v", state, got)
		}
	}
}
