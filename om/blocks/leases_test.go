package blocks

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/ids"
	"github.com/mini-ozone/mini-ozone/om/raftnode/nodetest"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// managerOf returns a Manager with healthy datanodes. The first letter of a name is its machine. Two are a mirror.
func managerOf(names string) *Manager {
	fleetConfig := fleet.DefaultConfig()
	fleetConfig.Mirror = true
	now := time.Now()
	view := fleet.NewView(fleetConfig, func() time.Time { return now })
	nodes := fleet.NewRegistry(view)
	log := agreeable()
	m := &Manager{cfg: DefaultConfig(), view: view, nodes: nodes}
	m.cfg.AllocateWait = 0
	m.alloc = newAllocator(&m.cfg, view, nodes, ids.New("block", 7, log), log)
	for name := range strings.FieldsSeq(names) {
		nodes.Put(&ompb.NodeInfo{Node: &commonpb.Node{Id: name, Host: name[:1], Address: name[:1] + ":" + name[1:]}})
		m.reportFree(name, 1<<39)
	}
	return m
}

func (m *Manager) reportFree(node string, bytes uint64) {
	m.view.Heartbeat(&dnpb.Heartbeat{Node: m.nodes.Get(node).Node, Capacity: 1 << 40, Remaining: bytes})
}

// openOn adds the open container 99, with a replica on each of the datanodes.
func (m *Manager) openOn(nodes string) *ompb.ContainerInfo {
	c := &ompb.ContainerInfo{Id: 99, Replication: "THREE", Nodes: strings.Fields(nodes)}
	c.CreatedNs = time.Now().UnixNano()
	m.alloc.add(c)
	return c
}

func (m *Manager) fill(container uint64) {
	full := &commonpb.Block{Id: &commonpb.BlockID{Container: container}, Length: m.cfg.ContainerSize}
	m.Committed(ompb.New(&ompb.CommitKey{Blocks: []*commonpb.Block{{}, full}}))
}

func TestWhichContainerGetsNoLease(t *testing.T) {
	t.Parallel()
	type situation struct {
		*Manager
		container *ompb.ContainerInfo
		req       *ompb.AllocateBlocks
	}
	for _, c := range []struct {
		name   string
		alter  func(situation)
		usable bool
	}{
		{"a good one", func(situation) {}, true},
		{"excluded", func(s situation) { s.req.ExcludeContainers = []uint64{1, 99} }, false},
		{"its last datanode has failed", func(s situation) { s.req.ExcludeNodes = []string{"c1"} }, false},
		{"another datanode has failed", func(s situation) { s.req.ExcludeNodes = []string{"a2"} }, true},
		{"the machine of a datanode is unreachable", func(s situation) {
			s.req.ExcludeNodes = []string{"a2"}
			s.req.UnreachableNodes = []string{"a2"}
		}, false},
		{"another machine is unreachable", func(s situation) {
			s.req.ExcludeNodes = []string{"d1"}
			s.req.UnreachableNodes = []string{"d1"}
		}, true},
		{"full", func(s situation) { s.fill(99) }, false},
		{"on a full datanode", func(s situation) { s.reportFree("c1", 0) }, false},
		{"for one replica", func(s situation) { s.container.Replication = "ONE" }, false},
		{"for another scheme", func(s situation) { s.container.Scheme = "none" }, false},
		{"for a fixed scheme", func(s situation) { s.container.FixedScheme = true }, false},
		{"on one datanode", func(s situation) { s.container.Nodes = []string{"a1"} }, false},
		{"on one machine", func(s situation) {
			s.cfg.AcrossMachines = true
			s.container.Nodes = []string{"a1", "a2", "a3"}
		}, false},
	} {
		m := managerOf("a1 a2 a3 b1 c1 d1")
		s := situation{m, m.openOn("a1 b1 c1"), &ompb.AllocateBlocks{Replication: "THREE"}}
		c.alter(s)
		req, err := m.parse(s.req)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(m.alloc.usable(req)) > 0; got != c.usable {
			t.Errorf("%s: usable: got %t, want %t", c.name, got, c.usable)
		}
	}
}

// A write is refused rather than stored with too little redundancy.
func TestLeasesWithFewDatanodes(t *testing.T) {
	t.Parallel()
	type request = ompb.AllocateBlocks
	acrossMachines := func(cfg *Config) { cfg.AcrossMachines = true }
	threeAcks := func(cfg *Config) { cfg.MinReplicas = 3 }
	oneCopy := func(cfg *Config) { cfg.Replication = 1 }
	defaults := func(*Config) {}
	threeForOneKey := &request{Replication: "THREE", Scheme: "none", FixedScheme: true}
	for _, c := range []struct {
		name        string
		nodes, full string
		configure   func(*Config)
		req         *request
		wantAcks    uint32
		want        ozerr.Code
	}{
		{"a majority", "a1 b1 c1", "", defaults, &request{}, 2, ""},
		{"the most blocks", "a1 b1 c1", "", defaults, &request{Count: maxLeases}, 2, ""},
		{"too many blocks", "a1 b1 c1", "", defaults, &request{Count: maxLeases + 1}, 0, ozerr.InvalidArgument},
		{"one is full", "a1 b1 c1", "c1", defaults, &request{}, 0, ozerr.DiskFull},
		{"one has failed", "a1 b1 c1", "", defaults, &request{ExcludeNodes: []string{"a1"}}, 2, ""},
		{"two have failed", "a1 b1 c1", "", defaults,
			&request{ExcludeNodes: []string{"a1", "b1"}}, 0, ozerr.Unavailable},
		{"all are required", "a1 b1 c1", "", threeAcks, &request{}, 3, ""},
		{"all are required, and one has failed", "a1 b1 c1", "", threeAcks,
			&request{ExcludeNodes: []string{"a1"}}, 0, ozerr.Unavailable},
		{"all are required, and the cluster is too small", "a1", "", threeAcks,
			&request{Replication: "ONE", Scheme: "rs-2-2-1024k"}, 0, ozerr.TooFewDatanodes},
		{"THREE for one key, on two datanodes", "a1 b1", "", oneCopy, threeForOneKey, 0, ozerr.TooFewDatanodes},
		{"THREE for one key, on three datanodes", "a1 b1 c1", "", oneCopy, threeForOneKey, 2, ""},
		{"THREE for one key, on a mirror", "a1 a2", "", defaults, threeForOneKey, 2, ""},
		{"a bucket that has THREE, on two datanodes", "a1 b1", "", oneCopy,
			&request{Replication: "THREE", Scheme: "none"}, 2, ""},
		{"a mirror", "a1 a2", "", defaults, &request{}, 2, ""},
		{"a mirror with a failed disk", "a1 a2", "", defaults, &request{ExcludeNodes: []string{"a2"}}, 1, ""},
		{"a mirror with a full disk", "a1 a2", "a2", defaults,
			&request{ExcludeNodes: []string{"a2"}, ExcludesFullNodes: true}, 0, ozerr.Unavailable},
		{"a small block of an encoded bucket", "a1 b1 c1", "", defaults,
			&request{Replication: "ONE", Scheme: "rs-2-2-1024k", Small: true}, 2, ""},
		{"too few with space for the parity", "a1 b1 c1 d1", "c1 d1", defaults,
			&request{Scheme: "rs-2-2-1024k"}, 0, ozerr.DiskFull},
		{"two replicas share a machine", "a1 a2 b1", "", acrossMachines, &request{}, 3, ""},
		{"the second machine is full", "a1 a2 a3 b1", "b1", acrossMachines, &request{}, 0, ozerr.DiskFull},
		{"the second machine has failed", "a1 a2 a3 b1", "", acrossMachines,
			&request{ExcludeNodes: []string{"b1"}}, 0, ozerr.Unavailable},
	} {
		m := managerOf(c.nodes)
		c.configure(&m.cfg)
		for node := range strings.FieldsSeq(c.full) {
			m.reportFree(node, 0)
		}
		leases, err := m.Allocate(t.Context(), c.req)
		if got := ozerr.CodeOf(err); got != c.want {
			t.Errorf("%s: got %v, want %q", c.name, err, c.want)
		}
		if c.name == "two have failed" && !errors.Is(err, ozerr.DatanodesDown) {
			t.Errorf("%s: got %#v, want the reason %s", c.name, err, ozerr.DatanodesDown)
		}
		if err != nil && m.OpenContainers() > 0 {
			t.Errorf("%s: the refused request has opened %d containers, want none", c.name, m.OpenContainers())
		}
		for _, lease := range leases.GetLeases() {
			if lease.MinReplicas != c.wantAcks {
				t.Fatalf("%s: got %d acknowledgements, want %d", c.name, lease.MinReplicas, c.wantAcks)
			}
		}
	}
}

// Only closed containers are copied, moved or encoded, so one that is less safe than it could be must close.
func TestContainerThatCouldBeSaferIsClosed(t *testing.T) {
	t.Parallel()
	nothing := func(*Manager) {}
	threeParityShards := func(m *Manager) { m.cfg.Scheme = "rs-6-3-1024k" }
	for _, c := range []struct {
		name          string
		nodes, holder string
		alter         func(*Manager)
		want          bool
	}{
		{"three replicas on three machines", "a1 b1 c1", "a1 b1 c1", nothing, false},
		{"a third replica is possible", "a1 b1 c1", "a1 b1", nothing, true},
		{"no third replica is possible", "a1 b1 c1", "a1 b1", func(m *Manager) { m.reportFree("c1", 0) }, false},
		{"a third machine is possible", "a1 a2 b1 c1", "a1 a2 b1", nothing, true},
		{"no third machine is possible", "a1 a2 b1", "a1 a2 b1", nothing, false},
		{"more parity is possible", "a1 b1 c1 d1", "a1 b1 c1", threeParityShards, true},
		{"no more parity is possible", "a1 b1 c1", "a1 b1 c1", threeParityShards, false},
		{"a datanode leaves", "a1 b1 c1", "a1 b1 c1",
			func(m *Manager) { m.nodes.SetState("c1", ompb.Decommissioning, 0) }, true},
		{"old, with data", "a1 b1 c1", "a1 b1 c1", func(m *Manager) {
			m.cfg.OpenMax = 0
			m.view.Heartbeat(&dnpb.Heartbeat{Node: m.nodes.Get("a1").Node, Capacity: 1 << 40, Remaining: 1 << 39,
				FullReport: true, Containers: []*dnpb.ContainerReport{{Id: 99, Blocks: 1}}})
		}, true},
		{"old, without data", "a1 b1 c1", "a1 b1 c1", func(m *Manager) { m.cfg.OpenMax = 0 }, false},
	} {
		m := managerOf(c.nodes)
		created := time.Unix(0, m.openOn(c.holder).CreatedNs)
		c.alter(m)
		if got := slices.Contains(m.alloc.containersToClose(created), 99); got != c.want {
			t.Errorf("%s: closed: got %t, want %t", c.name, got, c.want)
		}
	}
}

// A container that the log has not marked as closing must not be forgotten, or it would never close.
func TestContainerStaysOpenIfTheLogRefusesToCloseIt(t *testing.T) {
	t.Parallel()
	m := managerOf("a1")
	m.node = nodetest.Open(t) // knows no container
	m.closer = newCloser(m.view, m.nodes, fleet.NewOrders(nil), nil)
	m.openOn("a1")
	if err := m.CloseContainer(t.Context(), 99); !errors.Is(err, ozerr.ContainerNotFound) {
		t.Errorf("got %v, want %v", err, ozerr.ContainerNotFound)
	}
	if got := m.OpenContainers(); got != 1 {
		t.Errorf("got %d open containers, want 1", got)
	}
	if err := m.CloseContainer(t.Context(), 1); err != nil {
		t.Errorf("a container that is not open: got %v, want no error", err)
	}
}
