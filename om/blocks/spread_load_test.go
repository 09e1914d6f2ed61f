package blocks

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/om/ids"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// leasesOn returns many leases for a writer that finds the datanode with the name "slow" slow.
func leasesOn(t *testing.T, names, scheme string) []*ompb.BlockLease {
	cfg, log := DefaultConfig(), agreeable()
	view, nodes := healthyNodes(strings.Fields(names)...)
	for _, n := range view.Nodes() {
		disk := &dnpb.Disk{Remaining: n.Remaining}
		if n.ID == "slow" {
			disk.Remaining = n.Capacity // the emptiest disk would be preferred
		}
		view.Heartbeat(&dnpb.Heartbeat{Node: n.Node, Capacity: n.Capacity, Remaining: disk.Remaining,
			Disks: []*dnpb.Disk{disk}})
	}
	m := &Manager{cfg: cfg, view: view, nodes: nodes,
		alloc: newAllocator(&cfg, view, nodes, ids.New("block", 1000, log), log)}
	leases, err := m.Allocate(t.Context(), &ompb.AllocateBlocks{Count: 100, Replication: "THREE", Scheme: scheme,
		SlowNodes: []string{"slow"}})
	if err != nil {
		t.Fatal(err)
	}
	return leases.Leases
}

func TestSlowDiskIsAvoidedOnlyWithFullRedundancy(t *testing.T) {
	for _, c := range []struct {
		names, scheme string
		holders       int
		used          bool
	}{
		{"slow b c", "none", 3, true},
		{"slow b c d", "none", 3, false},
		{"slow b c d", "rs-2-2-1024k", 3, false},
		{"slow b c", "rs-2-2-1024k", 3, true},
		{"slow b c d", "rs-2-3-1024k", 4, true},
		{"slow b c d e", "rs-2-2-1024k", 4, false},
		{"slow b c d e", "rs-3-2-1024k", 4, false},
	} {
		for _, l := range leasesOn(t, c.names, c.scheme) {
			used := false
			for _, n := range l.Replicas {
				used = used || n.Id == "slow"
			}
			if used != c.used {
				t.Fatalf("%+v: the slow node is used: got %v, want %v", c, used, c.used)
			}
			if len(l.Replicas) != c.holders {
				t.Fatalf("%+v: got the replicas %v, want %d", c, l.Replicas, c.holders)
			}
		}
	}
}

func TestEveryDiskGetsDataShards(t *testing.T) {
	for names, scheme := range map[string]string{"a b c d": "rs-2-2-1024k", "a b c d e f": "rs-4-2-1024k"} {
		read := map[string]bool{}
		for _, l := range leasesOn(t, names, scheme) {
			for _, n := range l.Replicas[:l.Encoding.Data] {
				read[n.Id] = true
			}
		}
		if len(read) != len(strings.Fields(names)) {
			t.Errorf("%s on %s: data shards are only on %v", scheme, names, read)
		}
	}
}
