package om

import (
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestSubmitRefusesWhatIsNotForClients(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	defer closeServer(t, s)
	tests := []struct {
		req  *ompb.Request
		want ozerr.Code
	}{
		{&ompb.Request{}, ozerr.InvalidRequest},
		{&ompb.Request{Op: &ompb.Request_ReserveIds{ReserveIds: &ompb.ReserveIDs{Kind: "block", Count: 1}}}, ozerr.PermissionDenied},
		{&ompb.Request{Op: &ompb.Request_InitCluster{InitCluster: &ompb.InitCluster{ClusterId: "mine"}}}, ozerr.PermissionDenied},
		{&ompb.Request{Op: &ompb.Request_RegisterNode{}}, ozerr.PermissionDenied},
		{&ompb.Request{Op: &ompb.Request_GetVolume{GetVolume: &ompb.GetVolume{Volume: "none"}}}, ozerr.VolumeNotFound},
		{&ompb.Request{Op: &ompb.Request_DeleteVolume{DeleteVolume: &ompb.DeleteVolume{Volume: "none"}}}, ozerr.VolumeNotFound},
	}
	for _, tt := range tests {
		if resp, err := s.Submit(testContext(t), tt.req); !errors.Is(err, tt.want) {
			t.Errorf("%v: %v, %v; want %s", tt.req, resp, err, tt.want)
		}
	}
}

func TestBucketGetsTheServersReplication(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	cfg.Blocks.Replication = 1
	s := openServer(t, cfg)
	defer closeServer(t, s)
	req := &ompb.Request{User: "u", Op: &ompb.Request_CreateBucket{CreateBucket: &ompb.CreateBucket{Volume: "s3u", Bucket: "bucket", S3: true}}}
	if got := submit(t, s, req).GetBucket().GetReplication(); got != "ONE" {
		t.Errorf("replication %q", got)
	}
	if got := req.GetCreateBucket().Replication; got != "" {
		t.Errorf("the caller's request was changed: got the replication %q, want none", got)
	}
}

func TestRegistration(t *testing.T) {
	cfg, clk := testConfig(t, t.TempDir())
	cfg.Placement.RackFile = filepath.Join(t.TempDir(), "racks")
	if err := os.WriteFile(cfg.Placement.RackFile, []byte("elsewhere /r2"), 0o600); err != nil {
		t.Fatal(err)
	}
	s := openServer(t, cfg)
	nodes := startNodes(t, s, 2)
	cluster := nodes[0].beat.ClusterId
	if cluster == "" {
		t.Fatal("no cluster id in the response")
	}
	foreign := newNode(t, s, "dn9")
	foreign.beat.ClusterId = "CID-other"
	response, err := s.Heartbeat(testContext(t), foreign.beat)
	if err != nil {
		t.Errorf("the heartbeat of a node of another cluster: got %v, want no error", err)
	} else if !proto.Equal(response, &dnpb.HeartbeatResponse{ClusterId: cluster}) {
		t.Errorf("a node of another cluster gets %v, want only the cluster's id %s", response, cluster)
	}
	if err := s.node.View(func(tx *table.Txn) error {
		if table.Nodes.Has(tx, []byte("dn9")) {
			t.Error("a node of another cluster is registered")
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Heartbeat(testContext(t), &dnpb.Heartbeat{}); !errors.Is(err, ozerr.InvalidArgument) {
		t.Errorf("a nameless node: %v", err)
	}
	nodes[1].beat.Node = &commonpb.Node{Id: "dn2", Host: "dn2", Address: "elsewhere:9859"}
	nodes[1].heartbeat()
	closeServer(t, s)

	s = openServer(t, cfg)
	defer closeServer(t, s)
	list := func() []*ompb.NodeInfo {
		return submit(t, s, &ompb.Request{Op: &ompb.Request_ListNodes{ListNodes: &ompb.ListNodes{}}}).GetNodes().GetNodes()
	}
	got := list()
	if len(got) != 2 {
		t.Fatalf("after the restart: got %v, want 2 datanodes", got)
	}
	if got[1].Node.Address != "elsewhere:9859" {
		t.Errorf("after the restart: got the address %q, want elsewhere:9859", got[1].Node.Address)
	}
	if got[1].Node.Rack != "/r2" {
		t.Errorf("after the restart: got the rack %q, want /r2", got[1].Node.Rack)
	}
	if got[0].Health != "STALE" {
		t.Errorf("after the restart: the datanode is %s, want STALE", got[0].Health)
	}
	if got[0].LastHeartbeatNs != 0 {
		t.Errorf("after the restart: got a heartbeat at %d, want none", got[0].LastHeartbeatNs)
	}
	nodes[0].s = s
	if response := nodes[0].heartbeat(); response.ClusterId != cluster {
		t.Errorf("the cluster id after the restart: got %v, want %v", response.ClusterId, cluster)
	} else if !response.Leader {
		t.Errorf("after the restart: got %v, want the response of a leader", response)
	}
	got = list()
	if got[0].Health != "HEALTHY" {
		t.Errorf("after a heartbeat: the datanode is %s, want HEALTHY", got[0].Health)
	}
	if got[0].Capacity != 10<<30 {
		t.Errorf("after a heartbeat: got the capacity %d, want 10 GiB", got[0].Capacity)
	}
	if got[0].Version != "test" {
		t.Errorf("after a heartbeat: got the version %q, want test", got[0].Version)
	}
	clk.advance(3 * time.Minute)
	got = list()
	if got[0].Health != "DEAD" {
		t.Errorf("the first node after three silent minutes: got %q, want %q", got[0].Health, "DEAD")
	}
	if got[1].Health != "DEAD" {
		t.Errorf("the second node after three silent minutes: got %q, want %q", got[1].Health, "DEAD")
	}
}

func TestLocationsHaveHealthyNodesFirst(t *testing.T) {
	cfg, clk := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	defer closeServer(t, s)
	nodes := startNodes(t, s, 3)
	ref := makeBucket(t, s)
	l := leaseBlocks(t, s, 1, "THREE")[0]
	commit(t, s, ref, "key", l, 10)
	for _, alive := range nodes {
		clk.advance(time.Minute)
		alive.heartbeat()
		resp := submit(t, s, &ompb.Request{Op: &ompb.Request_GetKey{GetKey: &ompb.GetKey{Ref: ref, Key: "key"}}})
		at := resp.GetKey().GetLocations()[l.Id.Container].GetNodes()
		if len(at) != 3 {
			t.Errorf("got the locations %v, want three", at)
		} else if at[0].Id != alive.beat.Node.Id {
			t.Errorf("the first location is %s, want %s, which is alive", at[0].Id, alive.beat.Node.Id)
		}
	}
}

func deletedRows(t *testing.T, s *Server) (n int) {
	t.Helper()
	err := s.node.View(func(tx *table.Txn) error {
		for range table.Deleted.Scan(tx, nil, nil) {
			n++
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func deleteKey(t *testing.T, s *Server, ref *ompb.BucketRef, key string) {
	t.Helper()
	submit(t, s, &ompb.Request{User: "u", Op: &ompb.Request_DeleteKeys{DeleteKeys: &ompb.DeleteKeys{
		Ref: ref, Keys: []*ompb.KeyToDelete{{Key: key}}}}})
}

func TestDeletedBlocksAreSwept(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	defer closeServer(t, s)
	nodes := startNodes(t, s, 3)
	ref := makeBucket(t, s)
	ls := leaseBlocks(t, s, 2, "THREE")
	commit(t, s, ref, "gone", ls[0], 10)
	commit(t, s, ref, "kept", ls[1], 10)
	nodes[2].lazy = true
	deleteKey(t, s, ref, "gone")
	until(t, nodes, "every node has the order", func() bool {
		return len(nodes[0].taken) > 0 && len(nodes[1].taken) > 0 && len(nodes[2].taken) > 0
	})
	for _, n := range nodes {
		blocks := n.taken[0].GetDeleteBlocks().GetBlocks()
		if len(n.taken) != 1 {
			t.Errorf("%s got the orders %v, want one", n.beat.Node.Id, n.taken)
		}
		if len(blocks) != 1 {
			t.Errorf("%s is to delete %v, want one block", n.beat.Node.Id, blocks)
		} else if blocks[0].Local != ls[0].Id.Local {
			t.Errorf("%s is to delete %v, want %v", n.beat.Node.Id, blocks[0], ls[0].Id)
		}
	}
	if rows := deletedRows(t, s); rows != 1 {
		t.Errorf("got %d rows, want 1: the row must stay while a replica may be there", rows)
	}
	nodes[2].beat.DoneOrders = []uint64{nodes[2].taken[0].Id}
	until(t, nodes, "the row is forgotten", func() bool { return deletedRows(t, s) == 0 })
}

// The limit bounds a batch, not the rate: the run at the beginning of a term goes on until no block is left.
func TestBacklogOfFreedBlocksWaitsForNoInterval(t *testing.T) {
	const keys, each = 5, 2
	cfg, _ := testConfig(t, t.TempDir())
	cfg.Blocks.DeleteGrace, cfg.Blocks.DeleteInterval, cfg.Blocks.DeleteLimit = time.Hour, time.Hour, 3
	s := openServer(t, cfg)
	node, ref := startNodes(t, s, 1)[0], makeBucket(t, s)
	for range keys {
		key := &ompb.CommitKey{Ref: ref, Key: "gone", Size: each, Etag: "d41d8cd98f00b204e9800998ecf8427e"}
		for len(key.Blocks) < each {
			key.Blocks = append(key.Blocks, &commonpb.Block{Id: leaseBlocks(t, s, 1, "ONE")[0].Id, BlockLength: 1, Length: 1})
		}
		submit(t, s, ompb.New(key))
		deleteKey(t, s, ref, "gone")
	}
	closeServer(t, s)

	cfg.Blocks.DeleteGrace = 0
	node.s = openServer(t, cfg)
	defer closeServer(t, node.s)
	until(t, []*fakeNode{node}, "all blocks are deleted", func() bool {
		ordered := 0
		for _, o := range node.taken {
			ordered += len(o.GetDeleteBlocks().GetBlocks())
		}
		return ordered == keys*each
	})
}

// Orders are kept in memory only. The next leader sends them again with other ids.
func TestSweepGoesOnAfterARestart(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	nodes := startNodes(t, s, 1)
	ref := makeBucket(t, s)
	commit(t, s, ref, "gone", leaseBlocks(t, s, 1, "ONE")[0], 10)
	nodes[0].lazy = true
	deleteKey(t, s, ref, "gone")
	until(t, nodes, "the order is out", func() bool { return len(nodes[0].taken) > 0 })
	old := nodes[0].taken[0].Id
	closeServer(t, s)
	s = openServer(t, cfg)
	defer closeServer(t, s)
	nodes[0].s = s
	until(t, nodes, "it is out again", func() bool { return len(nodes[0].taken) > 1 })
	if nodes[0].taken[1].Id == old {
		t.Error("an order id was used twice")
	}
	nodes[0].beat.DoneOrders = []uint64{old, nodes[0].taken[1].Id}
	until(t, nodes, "the row is forgotten", func() bool { return deletedRows(t, s) == 0 })
}

func TestExpiredUploadsAreAborted(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	cfg.Lifecycle.UploadExpiry, cfg.Lifecycle.UploadInterval = time.Nanosecond, 5*time.Millisecond
	s := openServer(t, cfg)
	defer closeServer(t, s)
	ref := makeBucket(t, s)
	for range 3 {
		submit(t, s, &ompb.Request{User: "u", Op: &ompb.Request_CreateUpload{CreateUpload: &ompb.CreateUpload{Ref: ref, Key: "key"}}})
	}
	until(t, nil, "no upload is left", func() bool {
		list := submit(t, s, &ompb.Request{Op: &ompb.Request_ListUploads{ListUploads: &ompb.ListUploads{Ref: ref}}})
		return len(list.GetUploads().GetUploads()) == 0
	})
}

func TestOverTheNetwork(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	cfg.Address, cfg.HTTPAddress = "127.0.0.1:0", "127.0.0.1:0"
	s := openServer(t, cfg)
	defer closeServer(t, s)
	c := rpc.NewClient(s.RPCAddr(), rpc.ClientOptions{})
	defer c.Close()
	var roles ompb.Response
	err := c.Call(testContext(t), "om.Submit", &ompb.Request{Op: &ompb.Request_GetRoles{GetRoles: &ompb.GetRoles{}}}, &roles)
	if err != nil {
		t.Fatal(err)
	}
	oms := roles.GetRoles().GetRoles()
	if len(oms) != 1 {
		t.Fatalf("got the roles %v, want one", oms)
	}
	if oms[0].Role != "LEADER" {
		t.Errorf("got the role %s, want LEADER", oms[0].Role)
	}
	if oms[0].Address != s.RPCAddr() {
		t.Errorf("got the address %s, want %s", oms[0].Address, s.RPCAddr())
	}
	err = c.Call(testContext(t), "om.Submit", &ompb.Request{Op: &ompb.Request_GetVolume{GetVolume: &ompb.GetVolume{Volume: "none"}}}, &roles)
	if !errors.Is(err, ozerr.VolumeNotFound) {
		t.Errorf("an error over the network: %v", err)
	}
	var response dnpb.HeartbeatResponse
	beat := newNode(t, s, `<script>alert("x")</script>`).beat
	if err := c.Call(testContext(t), "om.Heartbeat", beat, &response); err != nil {
		t.Errorf("heartbeat: got %v, want no error", err)
	} else if response.ClusterId == "" {
		t.Errorf("heartbeat: got %v, want a cluster id", &response)
	}
	leaseBlocks(t, s, 1, "ONE")
	client := &http.Client{Timeout: patience}
	defer client.CloseIdleConnections()
	pages := []struct{ path, want string }{
		{"/", response.ClusterId}, {"/", "HEALTHY"}, {"/", "OPEN"}, {"/healthz", "ok"}, {"/readyz", "ready"},
		{"/metrics", `ozone_om_requests_total{code="VOLUME_NOT_FOUND",op="get_volume"} 1`},
		{"/metrics", `ozone_om_datanodes{health="HEALTHY"} 1`},
	}
	for _, p := range pages {
		resp, err := client.Get("http://" + s.HTTPAddr() + p.path)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil {
			t.Fatalf("%s: %v", p.path, err)
		}
		if resp.StatusCode != http.StatusOK {
			t.Errorf("%s: got the status %d, want 200", p.path, resp.StatusCode)
		}
		if !strings.Contains(string(body), p.want) {
			t.Errorf("%s: got %.500q, want %q in it", p.path, body, p.want)
		}
		if p.path == "/" {
			if strings.Contains(string(body), "<script>") {
				t.Error("a node's name is not escaped")
			}
			csp := resp.Header.Get("Content-Security-Policy")
			if !strings.Contains(csp, "default-src 'none'") {
				t.Errorf("the policy: got %q, want %q in it", csp, "default-src 'none'")
			}
			if strings.Contains(csp, "unsafe") {
				t.Errorf("the policy: got %q, want no %q in it", csp, "unsafe")
			}
		}
	}
}

func TestValidate(t *testing.T) {
	tests := []struct {
		name   string
		change func(*Config)
		want   string
	}{
		{"no directory", func(c *Config) { c.Dir = "" }, "ozone.metadata.dirs"},
		{"keys go before their tokens", func(c *Config) { c.Tokens.TokenKeyExpiry = c.Tokens.TokenKeyRotation }, "hdds.secret.key.expiry.duration"},
		{"sizes", func(c *Config) { c.Blocks.BlockSize = c.Blocks.ContainerSize + 1 }, "ozone.scm.block.size"},
		{"ages", func(c *Config) { c.Placement.DeadAfter = c.Placement.StaleAfter - 1 }, "ozone.scm.dead.node.interval"},
	}
	for _, tt := range tests {
		c := DefaultConfig()
		c.Dir = "x"
		if err := c.Validate(); err != nil {
			t.Fatal(err)
		}
		tt.change(&c)
		if err := c.Validate(); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q in it", tt.name, err, tt.want)
		}
	}
}

// An om that is configured to be alone refuses others, because it could not reach them.
func TestSingleOMRefusesOthers(t *testing.T) {
	cfg, _ := testConfig(t, t.TempDir())
	s := openServer(t, cfg)
	defer closeServer(t, s)
	wantError(t, s, &ompb.Request{Op: &ompb.Request_JoinGroup{JoinGroup: &ompb.JoinGroup{
		Id: "om2", RaftAddress: "127.0.0.1:1", RpcAddress: "127.0.0.1:2"}}}, ozerr.InvalidArgument)
}
