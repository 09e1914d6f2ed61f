package blocks

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/ids"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// A writer waits for space only after DiskFull. Any other error would fail its write at once.
func TestDatanodeFillsWhileAContainerIsCreated(t *testing.T) {
	cfg, view := DefaultConfig(), fleet.NewView(fleet.DefaultConfig(), nil)
	nodes := fleet.NewRegistry(view)
	dn := &commonpb.Node{Id: "dn1", Host: "dn1", Address: "dn1:9859"}
	nodes.Put(&ompb.NodeInfo{Node: dn})
	report := func(remaining uint64) {
		view.Heartbeat(&dnpb.Heartbeat{Node: dn, Capacity: 1 << 40, Remaining: remaining})
	}
	report(1 << 39)
	created := 0
	a := newAllocator(&cfg, view, nodes, nil, func(context.Context, *ompb.Request) (*ompb.Response, error) {
		created++
		report(0)
		c := &ompb.ContainerInfo{Id: 1, Replication: "ONE", Nodes: []string{"dn1"}}
		return &ompb.Response{Result: &ompb.Response_Container{Container: c}}, nil
	})
	_, err := a.lease(t.Context(), allocRequest{count: 1, replication: "ONE", wantedReplicas: 1, minReplicas: 1})
	if !errors.Is(err, ozerr.DiskFull) {
		t.Errorf("lease: got %v, want %v", err, ozerr.DiskFull)
	}
	if created != 1 {
		t.Errorf("created containers: got %v, want 1", created)
	}
}

// healthyNodes returns datanodes with space, each on a machine of its own.
func healthyNodes(names ...string) (*fleet.View, *fleet.Registry) {
	now := time.Now()
	view := fleet.NewView(fleet.DefaultConfig(), func() time.Time { return now })
	nodes := fleet.NewRegistry(view)
	for _, name := range names {
		dn := &commonpb.Node{Id: name, Host: name, Address: name + ":9859"}
		nodes.Put(&ompb.NodeInfo{Node: dn})
		view.Heartbeat(&dnpb.Heartbeat{Node: dn, Capacity: 1 << 40, Remaining: 1 << 39})
	}
	return view, nodes
}

// agreeable returns a log that creates every container and reserves every id.
func agreeable() proposeFunc {
	next := uint64(0)
	return func(_ context.Context, req *ompb.Request) (*ompb.Response, error) {
		next++
		if c := req.GetCreateContainer(); c != nil {
			return &ompb.Response{Result: &ompb.Response_Container{Container: &ompb.ContainerInfo{Id: next,
				Replication: c.Replication, Nodes: c.Nodes, Scheme: c.Scheme, FixedScheme: c.FixedScheme,
				Encoding: c.Encoding}}}, nil
		}
		reserved := &ompb.IDRange{First: next, End: next + req.GetReserveIds().GetCount()}
		next = reserved.End
		return &ompb.Response{Result: &ompb.Response_Ids{Ids: reserved}}, nil
	}
}

// TestEveryLeaseSurvivesALoss: whatever the scheme is and however many datanodes have failed, a write is acknowledged
// only with a replica or a piece to spare. Its container has the full parity, as far as datanodes are left.
func TestEveryLeaseSurvivesALoss(t *testing.T) {
	cfg, names, log := DefaultConfig(), strings.Fields("a b c d e f g h i"), agreeable()
	view, nodes := healthyNodes(names...)
	m := &Manager{cfg: cfg, view: view, nodes: nodes, alloc: newAllocator(&cfg, view, nodes, ids.New("block", 7, log), log)}
	leased := map[uint64]bool{}
	for scheme, parity := range map[string]int{"none": 2, "rs-2-2-1024k": 2, "rs-4-2-1024k": 2, "rs-6-3-1024k": 3} {
		for working := 2; working <= len(names); working++ {
			for _, small := range []bool{false, true} {
				req := &ompb.AllocateBlocks{Count: 3, Replication: "THREE", Scheme: scheme, Small: small,
					ExcludeNodes: names[working:]}
				leases, err := m.Allocate(t.Context(), req)
				if err != nil {
					t.Fatalf("%v: %v", req, err)
				}
				for _, l := range leases.Leases {
					needed, holders := max(int(l.Encoding.GetData()), 1), map[string]bool{}
					for _, n := range l.Replicas {
						if !slices.Contains(req.ExcludeNodes, n.Id) {
							holders[n.Id] = true
						}
					}
					if int(l.MinReplicas) <= needed {
						t.Errorf("%v: got %d acknowledgements, want more than %d", req, l.MinReplicas, needed)
					}
					if got, want := len(holders)-needed, min(parity, working-1); got < want {
						t.Errorf("%v: the lease %v survives %d losses, want %d", req, l, got, want)
					}
					if leased[l.Id.Local] {
						t.Errorf("%v: got block %d again, want a new one", req, l.Id.Local)
					}
					leased[l.Id.Local] = true
				}
			}
		}
	}
}

func TestLeasesFollowADatanodeThatMoves(t *testing.T) {
	cfg := DefaultConfig()
	log := agreeable()
	view, nodes := healthyNodes("a")
	a := newAllocator(&cfg, view, nodes, ids.New("block", 7, log), log)
	for _, address := range []string{"a:9859", "elsewhere:9859"} {
		nodes.Put(&ompb.NodeInfo{Node: &commonpb.Node{Id: "a", Host: "a", Address: address}})
		got, err := a.lease(t.Context(), allocRequest{count: 1, replication: "ONE", wantedReplicas: 1, minReplicas: 1})
		if err != nil {
			t.Fatal(err)
		}
		if lease := got.Leases[0]; lease.Replicas[0].Address != address {
			t.Errorf("got the lease %v, want it at %s", lease, address)
		}
	}
}
