package client

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"

	"pgregory.net/rapid"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

var powerLosses = flag.Int("power.losses", 0, "power losses in TestHistoriesWithPowerLoss; 0: the usual number")

// storeNode is a datanode with a real container store on a disk in memory.
type storeNode struct {
	p    *powerWorld
	node *commonpb.Node
	mem  *vfstest.Mem

	set    *store.Set
	fault  *vfstest.Fault
	failed *vfstest.Mem // disk after a power loss; the node is down
}

// powerWorld has a fake om that loses no data, and real container stores whose power fails
// before a chosen disk operation.
type powerWorld struct {
	*world
	nodes []*storeNode

	mu      sync.Mutex
	rng     *rand.Rand
	ops     int // disk operations until the power fails; 0: it does not fail
	victims []*storeNode
	losses  int
}

func newPowerWorld(seed uint64, nodes int) (*powerWorld, error) {
	p := &powerWorld{world: newWorld(nodes, 3, 2), rng: rand.New(rand.NewPCG(seed, 3))}
	p.blockSize = 600 << 10 // blocks of three chunks
	p.holds = func(n *commonpb.Node, b *commonpb.Block) bool { return p.store(n).holds(b) }
	for _, fake := range p.world.nodes {
		n := &storeNode{p: p, node: fake.node, mem: vfstest.NewMem(0)}
		p.nodes = append(p.nodes, n)
		if err := n.start(); err != nil {
			return nil, err
		}
	}
	return p, nil
}

func (p *powerWorld) store(n *commonpb.Node) *storeNode {
	for _, s := range p.nodes {
		if s.node.Id == n.GetId() {
			return s
		}
	}
	panic("unknown node " + n.GetId())
}

// Node implements Nodes.
func (p *powerWorld) Node(n *commonpb.Node) Blocks { return p.store(n) }

// cutSoon plans a power loss of the victims before the n-th disk operation from now, counted
// over all nodes.
func (p *powerWorld) cutSoon(n int, victims []*storeNode) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ops, p.victims = n, victims
}

// tick counts a disk operation, and causes the power loss if it is due.
func (p *powerWorld) tick(vfstest.Op) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ops == 0 {
		return nil
	}
	if p.ops--; p.ops == 0 {
		for _, v := range p.victims {
			if v.failed == nil {
				v.failed = v.mem.Crash(p.rng)
				p.losses++
			}
		}
	}
	return nil
}

func (n *storeNode) start() (err error) {
	n.fault = vfstest.NewFault(n.mem, n.p.tick)
	opt := store.DefaultOptions()
	opt.MinFree = 0
	n.set, err = store.Open([]store.Disk{{Dir: "/d", FS: n.fault}}, opt)
	return err
}

func (n *storeNode) down() bool {
	n.p.mu.Lock()
	defer n.p.mu.Unlock()
	return n.failed != nil
}

var errPower = ozerr.New(ozerr.Unavailable, "no power")

// Write implements Blocks. What happens after the power failure is not reported.
func (n *storeNode) Write(ctx context.Context, req *dnpb.WriteRequest, data []byte) error {
	if n.down() {
		return errPower
	}
	err := n.set.Write(ctx, req, data)
	if n.down() {
		return errPower
	}
	return err
}

// Read implements Blocks.
func (n *storeNode) Read(ctx context.Context, req *dnpb.ReadRequest, _ []byte) (*dnpb.ReadResponse, []byte, error) {
	if n.down() {
		return nil, nil, errPower
	}
	resp, payload, err := readStore(ctx, n.set, req)
	if n.down() {
		return nil, nil, errPower
	}
	return resp, payload, err
}

// holds reports whether a commit of b may count this node: it has the block, or its power has
// failed. In the latter case, mustHaveAll checks the block later.
func (n *storeNode) holds(b *commonpb.Block) bool {
	if n.down() {
		return true
	}
	resp, payload, err := readStore(context.Background(), n.set, &dnpb.ReadRequest{Block: b.Id, Length: b.BlockLength, WantChecksums: true})
	return err == nil && resp.BlockLength == b.BlockLength && crc32c.Sum(payload) == b.Crc32C
}

// restart starts the nodes that are down, with the bytes that their disks have kept.
func (p *powerWorld) restart() error {
	p.cutSoon(0, nil)
	for _, n := range p.nodes {
		if !n.down() {
			continue
		}
		if err := n.set.Close(context.Background()); err != nil {
			return fmt.Errorf("%s: close: %w", n.node.Id, err)
		}
		p.mu.Lock()
		n.mem, n.failed = n.failed, nil
		p.mu.Unlock()
		if err := n.start(); err != nil {
			return fmt.Errorf("%s: open after a power loss: %w", n.node.Id, err)
		}
	}
	return nil
}

func (p *powerWorld) close() error {
	p.cutSoon(0, nil)
	var errs []error
	for _, n := range p.nodes {
		errs = append(errs, n.set.Close(context.Background()))
	}
	return errors.Join(errs...)
}

// powerStep is one step of a history: an operation of the client, a planned power loss, or a restart.
type powerStep struct {
	What    string
	Key     int
	Size    int
	In      int  // disk operations until the power fails
	Victims uint // bit set of nodes
}

func drawPowerSteps(t *rapid.T) []powerStep {
	return rapid.SliceOfN(rapid.Custom(func(t *rapid.T) powerStep {
		return powerStep{
			What: rapid.SampledFrom([]string{"put", "put", "put", "get", "cut", "cut", "restart"}).Draw(t, "what"),
			Key:  rapid.IntRange(0, 3).Draw(t, "key"),
			Size: rapid.SampledFrom([]int{0, 1, 5000, 262_144, 262_145, 700_000, 1_400_000}).Draw(t, "size"),
			In:   rapid.IntRange(1, 60).Draw(t, "in"),
			// One node, two, or all at once.
			Victims: rapid.SampledFrom([]uint{1, 2, 4, 3, 6, 15, 15, 15}).Draw(t, "victims"),
		}
	}), 4, 25).Draw(t, "steps")
}

func (p *powerWorld) victimsOf(bits uint) (out []*storeNode) {
	for i, n := range p.nodes {
		if bits>>i&1 == 1 {
			out = append(out, n)
		}
	}
	return out
}

// play runs the steps and returns the first violation of the client's guarantees.
func (p *powerWorld) play(c *Client, steps []powerStep) error {
	have := map[int][]byte{}
	for i, s := range steps {
		var err error
		switch s.What {
		case "put":
			data := make([]byte, s.Size)
			_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(data) // never fails
			_, err = c.PutObject(context.Background(), keyNamed(fmt.Sprint(s.Key)), bytes.NewReader(data), PutOptions{})
			if err == nil {
				have[s.Key] = data
			} else if errors.Is(err, ozerr.Unavailable) {
				err = nil // nodes are down; the key has not changed
			}
		case "get":
			err = p.mayHave(c, s.Key, have)
		case "cut":
			p.cutSoon(s.In, p.victimsOf(s.Victims))
		case "restart":
			if err = p.restart(); err == nil {
				err = p.mustHaveAll(c, have)
			}
		}
		if err != nil {
			return fmt.Errorf("step %d, %s: %w", i, s.What, err)
		}
	}
	if err := p.restart(); err != nil {
		return err
	}
	return p.mustHaveAll(c, have)
}

// mayHave reads a key while nodes may be down. The read may fail, but must not return wrong bytes.
func (p *powerWorld) mayHave(c *Client, key int, have map[int][]byte) error {
	got, err := get(c, fmt.Sprint(key), 0, -1)
	want, stored := have[key]
	switch {
	case err == nil && (!stored || !bytes.Equal(got, want)):
		return fmt.Errorf("key %d: %d bytes that are not those stored", key, len(got))
	case err == nil || !stored && errors.Is(err, ozerr.KeyNotFound) || errors.Is(err, ozerr.Unavailable):
		return nil
	}
	return err
}

// mustHaveAll reads all keys while all nodes are up, through the client and from each replica
// that acknowledged the write.
func (p *powerWorld) mustHaveAll(c *Client, have map[int][]byte) error {
	for key, want := range have {
		got, err := get(c, fmt.Sprint(key), 0, -1)
		if err != nil || !bytes.Equal(got, want) {
			return fmt.Errorf("key %d: %d bytes, want %d, %w", key, len(got), len(want), err)
		}
	}
	p.world.mu.Lock()
	defer p.world.mu.Unlock()
	for _, k := range p.keys {
		if err := p.checkBlocks(k.Blocks, k.Size); err != nil {
			return fmt.Errorf("after a power loss: %w", err)
		}
	}
	return nil
}

// TestHistoriesWithPowerLoss: acknowledged objects survive power losses of any nodes, even of
// all at once, before any disk operation, on all replicas that acknowledged the write. Use
// -power.losses=20000 for a long run.
func TestHistoriesWithPowerLoss(t *testing.T) {
	testenv.Medium(t)
	losses, histories := 0, 0
	wanted := cmp.Or(*powerLosses, testenv.Cases(200))
	for losses < wanted && !t.Failed() {
		rapid.Check(t, func(rt *rapid.T) {
			if losses >= wanted {
				return
			}
			steps, seed := drawPowerSteps(rt), rapid.Uint64().Draw(rt, "seed")
			var err error
			synctest.Test(t, func(*testing.T) {
				var p *powerWorld
				if p, err = newPowerWorld(seed, 4); err != nil {
					return
				}
				p.ended = make(chan struct{})
				cfg := DefaultConfig()
				cfg.ChunkSize = 256 << 10
				c := New(p, p, cfg)
				err = p.play(c, steps)
				close(p.ended)
				err = errors.Join(err, c.Close(), p.close())
				losses += p.losses
				histories++
			})
			if err != nil {
				rt.Fatal(err)
			}
		})
	}
	t.Logf("%d power losses of nodes in %d histories", losses, histories)
}
