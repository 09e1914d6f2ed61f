package repair

import (
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestAnEmptyContainerIsForgotten: but not while a replica may return, which nobody would delete then.
func TestAnEmptyContainerIsForgotten(t *testing.T) {
	testenv.Medium(t)
	c := newCluster(t, "abcd", 1)
	c.cfg.FenceAfter, c.cfg.Scheme = 10*time.Minute, "none"
	id, kept := c.write("THREE"), c.write("THREE")
	away := c.member(id, 0)
	away.power(false)
	c.elect() // this leader never learns what the datanode has
	c.listed[id] = 0
	for _, d := range c.disks {
		if d != away {
			delete(d.replicas, id)
		}
	}
	c.pass(time.Hour)
	if !c.log[id].GetFenced() {
		t.Fatalf("while a datanode is away: the container is unfenced, want it fenced\n%s", c.describe())
	}
	if slices.Contains(c.log[id].Nodes, away.node.Id) {
		t.Fatalf("while a datanode is away: members: got %q, want it without %q\n%s",
			c.log[id].Nodes, away.node.Id, c.describe())
	}
	away.power(true)
	c.until("it is forgotten", func() bool { return c.log[id] == nil })
	c.pass(time.Minute)
	if away.replicas[id] != nil {
		t.Errorf("the returned datanode has its replica, want it erased\n%s", c.describe())
	}
	if got := c.repl.UnknownContainers(); got != 0 {
		t.Errorf("got %d unknown containers, want none", got)
	}
	if c.log[kept] == nil {
		t.Errorf("container %d is forgotten too, want it kept", kept)
	}
	if got := c.repl.damage.pendingCheck(id); got != nil {
		t.Errorf("the forgotten container has the check %+v, want none", got)
	}
	if c.repl.resultCache.uncached[id] {
		t.Errorf("the forgotten container %d is dirty, want it out of the cache", id)
	}
}

func TestShardsOfARetiredContainerAreErased(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "abcd", rs22, 1)
	delete(c.log, 1)
	c.listed[1], c.retired = 0, []uint64{1}
	c.elect()
	c.pass(time.Minute)
	if c.view.IsHeld(1) {
		t.Errorf("the retired container is still held after the orders %v, want it deleted", c.given)
	} else if got := c.repl.UnknownContainers(); got != 0 {
		t.Errorf("unknown containers: got %v, want 0", got)
	}
}

// writeEmpty returns a closed container in which no block was written.
func (c *cluster) writeEmpty() uint64 {
	id := c.write("THREE")
	c.listed[id] = 0
	for _, d := range c.disks {
		delete(d.replicas, id)
	}
	return id
}

func TestAnEmptyContainerKeepsNoDeadDatanode(t *testing.T) {
	testenv.Medium(t)
	c := newCluster(t, "abcd", 1)
	c.cfg.FenceAfter, c.cfg.Scheme = 24*time.Hour, "none"
	id, kept := c.writeEmpty(), c.write("THREE")
	dead := c.member(id, 0)
	dead.power(false)
	c.pass(time.Hour)
	if slices.Contains(c.log[id].GetNodes(), dead.node.Id) {
		t.Errorf("members of the empty container: got %q, want it without %q\n%s",
			c.log[id].GetNodes(), dead.node.Id, c.describe())
	}
	if c.log[kept].Fenced {
		t.Errorf("the container with data is fenced, want it unfenced\n%s", c.describe())
	}
}

func TestAnEmptyContainerWaitsOnlyForDatanodesThatMayReturn(t *testing.T) {
	testenv.Medium(t)
	c := newCluster(t, "abcde", 1)
	c.cfg.FenceAfter, c.cfg.Scheme = 24*time.Hour, "none"
	id := c.writeEmpty()
	first, second := c.member(id, 0), c.member(id, 1)
	first.power(false)
	second.power(false)
	c.setState(first, ompb.Decommissioning)
	c.until("both datanodes are dead", func() bool { return c.view.Health(second.node.Id) == fleet.Dead })
	c.pass(time.Minute)
	if c.log[id].GetFenced() {
		t.Fatalf("the container was fenced while a member may be rebooting:\n%s", c.describe())
	}
	c.setState(second, ompb.Decommissioning)
	c.pass(time.Minute)
	for _, d := range []*disk{first, second} {
		if state := c.repl.nodes.State(d.node.Id); state != ompb.Decommissioned {
			t.Errorf("%s is %s:\n%s", d.node.Id, state, c.describe())
		}
	}
}
