package store_test

import (
	"bytes"
	"cmp"
	"flag"
	"maps"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/crc32c"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

var powerStates = flag.Int("power.states", 0, "disks after a power loss that TestPowerLossStates looks at; 0: the usual number")

// TestPowerLossStates runs random histories. Before disk operations it copies the disk as a
// power loss would leave it (vfstest.Mem.Crash: unsynced bytes are torn by sectors, and names
// are lost unless their directory was synced). The datanode must start from each copy. It must
// have every block whose commit was acknowledged, byte for byte, no deleted block, and nothing
// that was never written. Some copies lose power again during recovery.
//
// In TestHistories a history continues after a power loss. Here one history has many power
// losses, each in its own copy. -power.states sets their number; use 100000 for a long run.
func TestPowerLossStates(t *testing.T) {
	testenv.Medium(t)
	began, states, histories := time.Now(), 0, 0
	wanted := cmp.Or(*powerStates, testenv.Cases(5000))
	for states < wanted && !t.Failed() {
		rapid.Check(t, func(rt *rapid.T) {
			if states >= wanted {
				return
			}
			p := &powerHistory{model: newModel(rt)}
			p.rng = rand.New(rand.NewPCG(rapid.Uint64().Draw(rt, "power"), 2))
			defer func() { _ = p.set.Close(ctx) }()
			ops := []func(){p.write, p.write, p.write, p.begin, p.begin, p.finish, p.finish, p.remove, p.remove, p.maintain, p.closeOne, p.restart}
			for range rapid.IntRange(5, 25).Draw(rt, "steps") {
				p.during(ops[rapid.IntRange(0, len(ops)-1).Draw(rt, "op")])
			}
			states += p.states
			histories++
		})
	}
	t.Logf("%d states after a power loss in %d histories, %s", states, histories, time.Since(began).Round(time.Millisecond))
}

// powerHistory is a history whose disk is checked as if the power had failed.
type powerHistory struct {
	*model
	rng    *rand.Rand // under mu while an operation runs
	mu     sync.Mutex
	images []*vfstest.Mem
	states int // images that were checked
}

// facts is what was certain in the model at some time.
type facts struct {
	live   map[name][]byte
	dead   map[name]bool
	closed map[uint64]bool
}

func (p *powerHistory) facts() facts {
	return facts{maps.Clone(p.live), maps.Clone(p.dead), maps.Clone(p.closed)}
}

// during runs an operation, and checks the disks that a power loss during it would leave.
func (p *powerHistory) during(op func()) {
	before := p.facts()
	mem := p.mem
	p.fault.SetHook(func(o vfstest.Op) error {
		if changes(o.Kind) {
			p.mu.Lock()
			defer p.mu.Unlock()
			if len(p.images) < 12 {
				image := mem.Crash(p.rng)
				if p.rng.IntN(4) == 0 {
					image = mem.Kill()
				}
				p.images = append(p.images, image)
			}
		}
		return nil
	})
	op()
	p.fault.SetHook(nil)
	p.mu.Lock()
	images := append(p.images, p.mem.Crash(p.rng)) // and one after the operation
	p.images = nil
	p.mu.Unlock()
	after := p.facts()
	for i, image := range images {
		if i == len(images)-1 {
			before = after // the whole operation was acknowledged
		}
		p.survives(image, before, after, p.rng.IntN(6) == 0)
	}
}

// changes reports whether an operation can change what a power loss leaves.
func changes(k vfstest.Kind) bool {
	switch k {
	case vfstest.OpCreate, vfstest.OpRename, vfstest.OpRemove, vfstest.OpMkdir, vfstest.OpSyncDir, vfstest.OpWrite, vfstest.OpSync, vfstest.OpTruncate, vfstest.OpPunch:
		return true
	}
	return false
}

// survives opens a disk after a power loss or a kill between before and after. With again, the
// power fails once more while the disk is opened, and once after blocks were added.
func (p *powerHistory) survives(image *vfstest.Mem, before, after facts, again bool) {
	p.states++
	fault := vfstest.NewFault(image, nil)
	var second *vfstest.Mem
	if again {
		at := p.rng.IntN(40)
		fault.SetHook(func(o vfstest.Op) error {
			p.mu.Lock()
			defer p.mu.Unlock()
			if second == nil && o.N >= at && changes(o.Kind) {
				second = image.Crash(p.rng)
			}
			return nil
		})
	}
	set, err := openMemAt(fault, func() time.Time { return p.now })
	if err != nil {
		p.t.Fatalf("open after a power loss: %v", err)
	}
	fault.SetHook(nil)
	served := p.holds(set, before, after)
	var third *vfstest.Mem
	more, most := facts{served, before.dead, before.closed}, after
	if again {
		more, most = p.grow(set, more, after)
		third = image.Crash(p.rng)
	}
	if err := set.Close(ctx); err != nil {
		p.t.Fatalf("close after a power loss: %v", err)
	}
	if second != nil {
		p.survives(second, before, after, false)
	}
	if third != nil {
		p.survives(third, more, most, false)
	}
}

// grow writes a block to some containers, if they accept it, and adds it to the facts (to
// before's own map). In the others, the last blocks are durable only because they were synced at
// startup.
func (p *powerHistory) grow(set *store.Set, before, after facts) (facts, facts) {
	after.live = maps.Clone(after.live)
	for c := range uint64(3) {
		if p.rng.IntN(2) == 0 {
			continue
		}
		n := name{c + 1, 1 << 40}
		data := bytesFor(n.container, 1+p.rng.IntN(5000))
		if err := set.Write(ctx, commitReq(n.id(), 0, data, data), data); err == nil {
			before.live[n], after.live[n] = data, data
		} else if !expected(err) {
			p.t.Fatalf("write after a power loss: %v", err)
		}
	}
	return before, after
}

// holds checks which blocks a set has against those that it must, may and must not have. It
// returns the blocks that were read. No later power loss may remove these.
func (p *powerHistory) holds(set *store.Set, before, after facts) map[name][]byte {
	listed, served := map[name]bool{}, map[name][]byte{}
	reports, _, _ := set.Reports(0)
	for _, r := range reports {
		if r.State == dnpb.ContainerState_UNHEALTHY {
			p.t.Fatalf("container %v after a power loss: got %v, want a healthy state", r.Id, r.State)
		}
		if before.closed[r.Id] && r.State != dnpb.ContainerState_CLOSED {
			p.t.Fatalf("container %v after a power loss: state: got %v, want %v",
				r.Id, r.State, dnpb.ContainerState_CLOSED)
		}
		resp, err := set.List(ctx, &dnpb.ListBlocksRequest{Container: r.Id, Limit: 1000})
		if err != nil {
			p.t.Fatalf("list: %v", err)
		}
		for _, b := range resp.Blocks {
			listed[name{r.Id, b.Local}] = true
		}
	}
	for n := range before.live {
		if !listed[n] && !after.dead[n] {
			p.t.Fatalf("%v was acknowledged and is lost", n)
		}
	}
	for n := range listed {
		data, known := before.live[n]
		if !known {
			data, known = after.live[n]
		}
		if !known {
			p.t.Fatalf("%v is visible, want only blocks that were live (deleted: %v)", n, before.dead[n])
		}
		if before.dead[n] {
			p.t.Fatalf("%v is visible, want it to stay deleted", n)
		}
		p.whole(set, n, data)
		served[n] = data
	}
	return served
}

func (p *powerHistory) whole(set *store.Set, n name, data []byte) {
	got, err := verified(set, n.id(), 0, uint64(len(data)), uint64(crc32c.Sum(data)))
	if err != nil {
		p.t.Fatalf("%v after a power loss: got error %v, want none", n, err)
	}
	if !bytes.Equal(got, data) {
		p.t.Fatalf("%v after a power loss: got %d bytes that differ from the %d wanted", n, len(got), len(data))
	}
}
