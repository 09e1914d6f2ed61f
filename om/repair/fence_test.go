package repair

import (
	"slices"
	"testing"
	"time"
)

// TestAnEmptyContainerIsForgotten: but not while a replica may return, which nobody would delete then.
func TestAnEmptyContainerIsForgotten(t *testing.T) {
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
	if c.pass(time.Hour); !c.log[id].GetFenced() || slices.Contains(c.log[id].Nodes, away.node.Id) {
		t.Fatalf("while a datanode is away:\n%s", c.describe())
	}
	away.power(true)
	c.until("it is forgotten", func() bool { return c.log[id] == nil })
	if c.pass(time.Minute); away.replicas[id] != nil || c.repl.UnknownContainers() != 0 || c.log[kept] == nil ||
		c.repl.damage.check(id) != nil || c.repl.resultCache.dirty[id] {
		t.Error(c.describe())
	}
}

func TestShardsOfARetiredContainerAreErased(t *testing.T) {
	c := encoded(t, "abcd", rs22, 1)
	delete(c.log, 1)
	c.listed[1], c.retired = 0, []uint64{1}
	c.elect()
	if c.pass(time.Minute); c.view.IsHeld(1) || c.repl.UnknownContainers() != 0 {
		t.Errorf("orders %v, %d unknown containers", c.given, c.repl.UnknownContainers())
	}
}

func TestAnEmptyContainerKeepsNoDeadDatanode(t *testing.T) {
	c := newCluster(t, "abcd", 1)
	c.cfg.FenceAfter, c.cfg.Scheme = 24*time.Hour, "none"
	id, kept := c.write("THREE"), c.write("THREE")
	c.listed[id] = 0
	for _, d := range c.disks {
		delete(d.replicas, id)
	}
	dead := c.member(id, 0)
	dead.power(false)
	if c.pass(time.Hour); slices.Contains(c.log[id].GetNodes(), dead.node.Id) || c.log[kept].Fenced {
		t.Error(c.describe())
	}
}
