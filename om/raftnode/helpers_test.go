package raftnode

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/om/state"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/table/tabletest"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const patience = time.Minute

func testContext(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	t.Cleanup(cancel)
	return ctx
}

// oneConfig returns the configuration of a single node with small files.
func oneConfig(t testing.TB, dir string) Config {
	c := DefaultConfig()
	c.ID, c.Dir, c.Bootstrap = "om1", dir, true
	c.Peers = []Peer{{ID: "om1", RPCAddress: "om1:9862"}}
	c.SegmentBytes, c.MemTableSize = 4<<20, 4<<20
	c.Fatal = func(err error) { t.Errorf("fatal: %v", err) }
	return c
}

func openOne(t testing.TB, c Config) *Node {
	t.Helper()
	n, err := Open(c)
	if err != nil {
		t.Fatalf("open: %v", err)
	}
	if err := n.WaitLeader(testContext(t)); err != nil {
		t.Fatalf("no leader: %v", err)
	}
	if n.FeatureLevel() == 0 { // as the first leader of a new store does
		mustPropose(t, n, setLevel(ompb.FeatureLevel))
	}
	return n
}

func closeNode(t testing.TB, n *Node) {
	t.Helper()
	if err := n.Close(); err != nil {
		t.Errorf("close: %v", err)
	}
}

func createVolume(name string) *ompb.Request {
	return &ompb.Request{User: "u", Op: &ompb.Request_CreateVolume{CreateVolume: &ompb.CreateVolume{Volume: name}}}
}

func createBucket(volume, name string) *ompb.Request {
	return &ompb.Request{User: "u", Op: &ompb.Request_CreateBucket{CreateBucket: &ompb.CreateBucket{
		Volume: volume, Bucket: name, Replication: "ONE"}}}
}

func commitKey(volume, bucket, key string) *ompb.Request {
	return &ompb.Request{User: "u", Op: &ompb.Request_CommitKey{CommitKey: &ompb.CommitKey{
		Ref: &ompb.BucketRef{Volume: volume, Bucket: bucket}, Key: key, Etag: "d41d8cd98f00b204e9800998ecf8427e"}}}
}

func mustPropose(t testing.TB, n *Node, req *ompb.Request) *ompb.Response {
	t.Helper()
	resp, err := n.Propose(testContext(t), req)
	if err == nil {
		err = ozerr.FromProto(resp.Error)
	}
	if err != nil {
		t.Fatalf("propose %T: %v", req.Op, err)
	}
	return resp
}

// hasVolume reports whether a volume exists, with a linearizable read.
func hasVolume(t testing.TB, n *Node, name string) bool {
	t.Helper()
	if err := n.ReadIndex(testContext(t)); err != nil {
		t.Fatalf("read index: %v", err)
	}
	return hasVolumeNow(t, n, name)
}

func hasVolumeNow(t testing.TB, n *Node, name string) (has bool) {
	t.Helper()
	err := n.View(func(tx *table.Txn) error {
		resp := state.Read(tx, &ompb.Request{Op: &ompb.Request_GetVolume{GetVolume: &ompb.GetVolume{Volume: name}}})
		has = resp.Error == nil
		return nil
	})
	if err != nil {
		t.Fatalf("view: %v", err)
	}
	return has
}

func stateHash(t testing.TB, n *Node) (h [32]byte) {
	t.Helper()
	if err := n.View(func(tx *table.Txn) error { h = tabletest.Hash(tx); return nil }); err != nil {
		t.Fatalf("hash: %v", err)
	}
	return h
}

// copyDir copies a directory while its files are in use, which simulates a crash.
func copyDir(t testing.TB, from, to string) {
	t.Helper()
	err := filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(from, path)
		if err != nil {
			return err
		}
		target := filepath.Join(to, rel)
		if d.IsDir() {
			return os.MkdirAll(target, 0o755)
		}
		b, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return os.WriteFile(target, b, 0o644)
	})
	if err != nil {
		t.Fatalf("copy: %v", err)
	}
}

// cluster has three nodes with the default timeouts on a simulated network. Its tests run in simnet.Run.
type cluster struct {
	t      testing.TB
	net    *simnet.Network
	peers  []Peer
	dirs   map[string]string
	nodes  map[string]*Node
	change func(*Config)

	sequence uint64
}

func newCluster(t testing.TB, change func(*Config)) *cluster {
	c := unstarted(t, change)
	c.startAll()
	return c
}

func unstarted(t testing.TB, change func(*Config)) *cluster {
	t.TempDir() // so that the directories of the test are removed after its servers have stopped
	c := &cluster{t: t, net: simnet.New(), dirs: map[string]string{}, nodes: map[string]*Node{}, change: change}
	for i := range 3 {
		id := fmt.Sprintf("om%d", i+1)
		c.peers = append(c.peers, Peer{ID: id, RaftAddress: id + ":9872", RPCAddress: id + ":9862"})
		c.dirs[id] = filepath.Join(testenv.FastTempDir(t), id)
	}
	t.Cleanup(func() {
		for id := range c.nodes {
			c.stop(id)
		}
	})
	return c
}

func (c *cluster) startAll() {
	for _, p := range c.peers {
		c.start(p.ID, true)
	}
}

func (c *cluster) start(id string, bootstrap bool) {
	c.t.Helper()
	cfg := oneConfig(c.t, c.dirs[id])
	cfg.ID, cfg.Peers, cfg.Bootstrap = id, c.peers, bootstrap
	cfg.Network, cfg.Listen = c.net.Process(id), cfg.self().RaftAddress
	if c.change != nil {
		c.change(&cfg)
	}
	n, err := Open(cfg)
	if err != nil {
		c.t.Fatalf("open %s: %v", id, err)
	}
	c.nodes[id] = n
}

func (c *cluster) stop(id string) {
	c.t.Helper()
	closeNode(c.t, c.nodes[id])
	delete(c.nodes, id)
}

// leader waits until a node serves as leader.
func (c *cluster) leader() *Node {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(testContext(c.t), patience)
	defer cancel()
	found := make(chan *Node, len(c.nodes))
	for _, n := range c.nodes {
		go func() {
			for n.WaitLeader(ctx) == nil {
				if n.ReadIndex(ctx) == nil {
					found <- n
					return
				}
				time.Sleep(time.Millisecond) // lets the simulated clock go on
			}
			found <- nil
		}()
	}
	n := <-found
	cancel()
	for range len(c.nodes) - 1 {
		<-found
	}
	if n == nil {
		c.t.Fatal("no node has become the leader before the timeout")
	}
	return n
}

// propose sends a request until the leader answers it. Like a client, it repeats the client id and the
// sequence. It returns the node that answered.
func (c *cluster) propose(req *ompb.Request) *Node {
	c.t.Helper()
	c.sequence++
	req.ClientId, req.Sequence = "test", c.sequence
	for range 20 {
		n := c.leader()
		if n.FeatureLevel() == 0 { // as the first leader of a new store does
			if _, err := n.Propose(testContext(c.t), setLevel(ompb.FeatureLevel)); err != nil {
				continue
			}
		}
		resp, err := n.Propose(testContext(c.t), req)
		if errors.Is(err, ozerr.Unavailable) || errors.Is(err, ozerr.NotLeader) {
			continue
		}
		if err == nil {
			err = ozerr.FromProto(resp.Error)
		}
		if err != nil {
			c.t.Fatalf("propose %T: %v", req.Op, err)
		}
		return n
	}
	c.t.Fatalf("propose %T: no leader for long", req.Op)
	return nil
}

// caughtUp waits until the node has applied as many entries as the leader.
func (c *cluster) caughtUp(id string, leader *Node) {
	c.t.Helper()
	if err := c.nodes[id].fsm.applied.wait(testContext(c.t), leader.fsm.applied.get()); err != nil {
		c.t.Fatalf("%s does not catch up: at %d, leader at %d", id, c.nodes[id].fsm.applied.get(), leader.fsm.applied.get())
	}
}

// sameState checks that the node reaches the same state as the leader.
func (c *cluster) sameState(id string) {
	c.t.Helper()
	leader := c.leader()
	c.caughtUp(id, leader)
	if stateHash(c.t, c.nodes[id]) != stateHash(c.t, leader) {
		c.t.Errorf("%s has another state than the leader", id)
	}
}
