package standalone

import (
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
	"github.com/mini-ozone/mini-ozone/standalone/disks"
)

func TestNeededDiskIsLeavingWhereverItIsMounted(t *testing.T) {
	now := disks.Status{Former: []disks.Former{{Path: "/old", Nodes: []string{"node"}}},
		Disks: []disks.Info{{Member: disks.Member{Path: "/moved"}, Trouble: syscall.EROFS, FoundNode: "node"}}}
	for state, want := range map[ompb.NodeState][]string{
		ompb.Decommissioning: {"/moved:leaving", "/old:leaving"},
		ompb.Decommissioned:  {"/moved:unused"},
	} {
		var got []string
		nodes := []client.NodeInfo{{ID: "node", OpState: string(state)}}
		for _, d := range withNeededDisks([]*ompb.StoreDisk{describeDisk(now.Disks[0], nodes)}, now, nodes) {
			got = append(got, d.Path+":"+d.State)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: %v", state, got)
		}
	}
}

func TestStatusWarnsOfATightRemoval(t *testing.T) {
	stays := &ompb.StoreDisk{State: client.DiskOK, CapacityBytes: 1000, UsedBytes: 450, FreeBytes: 550}
	for stored, want := range map[uint64]bool{800: false, 900: true} {
		p := &ompb.Problem{Kind: "disks-leaving"}
		warnOfTightRemoval([]*ompb.Problem{p}, &ompb.ClusterStatus{ObjectBytes: stored, RoomWhenEmptyBytes: 1000,
			CapacityBytes: 3000, Disks: []*ompb.StoreDisk{stays, stays, stays, {State: client.DiskLeaving}}})
		if strings.Contains(p.Title, "too small") != want {
			t.Errorf("with %d bytes: %v", stored, p)
		}
	}
}
