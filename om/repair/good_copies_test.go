package repair

import (
	"maps"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/safety"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// copies lets the datanodes report, and returns the result of Copies.
func (c *cluster) copies() []safety.Group {
	fresh := map[string]bool{}
	for _, d := range c.disks {
		d.heartbeat()
		fresh[d.node.Id] = d.up
		c.repl.ReportCompared(d.node.Id, d.up)
	}
	c.audit.skip = true
	seen := c.audit.seen // the next round must still find the changed rows
	c.audit.seen = maps.Clone(seen)
	defer func() { c.audit.skip, c.audit.seen = false, seen }()
	groups, err := c.repl.Copies(fresh, 2)
	if err != nil {
		c.Fatal(err)
	}
	return groups
}

// goodCopies counts those of the only container.
func (c *cluster) goodCopies() (n int) {
	for _, one := range c.copies()[0].Copies {
		if one.Condition == safety.Good {
			n++
		}
	}
	return n
}

func cleanReplicas(t *testing.T) *cluster {
	c := newCluster(t, "abc", 1)
	c.setScheme("none")
	c.write("THREE")
	c.settle("none")
	c.pass(time.Minute)
	return c
}

// A replica lacks a block that the others have. It does not count from the first moment until its repair.
func TestIncompleteReplicaDoesNotCount(t *testing.T) {
	testenv.Medium(t)
	for name, event := range map[string]func(*cluster){
		"a failed write":           func(c *cluster) { c.repl.ReportFailedWrite(1) },
		"a new leader":             (*cluster).elect,
		"a report of the datanode": func(c *cluster) { c.repl.ReportIncomplete(1) },
	} {
		c := cleanReplicas(t)
		short := c.member(1, 0).replicas[1]
		short.blocks &^= 2
		for event(c); short.blocks != twelveBlocks; c.tick() {
			if c.goodCopies() > 2 {
				t.Fatalf("after %s, a block has two copies, but the count is %v", name, c.copies())
			}
		}
		c.until("three good copies after "+name, func() bool { return c.goodCopies() == 3 })
	}
}

// All replicas lack a block. When one has regained the block, the other two still agree with each other.
func TestCopiesOfAnIncompleteReplicaDoNotCount(t *testing.T) {
	testenv.Medium(t)
	c := cleanReplicas(t)
	first, second, third := c.member(1, 0), c.member(1, 1), c.member(1, 2)
	for _, d := range []*disk{first, second, third} {
		d.replicas[1].blocks &^= 2
	}
	c.repl.ReportIncomplete(1)
	c.pass(time.Minute)
	first.replicas[1].blocks = twelveBlocks
	c.repl.missing.recordRepair(1, nil, nil) // as after a repair from the backup
	if c.goodCopies() > 1 {
		t.Errorf("a block has one copy, but the count is %v", c.copies())
	}
	c.until("three good copies", func() bool { return c.goodCopies() == 3 })
}

func TestReplicaWithABadBlockDoesNotCount(t *testing.T) {
	testenv.Medium(t)
	c := cleanReplicas(t)
	c.repl.ReportBadBlock(c.member(1, 0).node.Id, &commonpb.BlockID{Container: 1, Local: 1})
	waiting := c.goodCopies()
	if waiting != 2 {
		t.Errorf("got %d good copies before the repair, want 2", waiting)
	}
	if err := c.repl.round(t.Context(), c.now); err != nil {
		t.Fatal(err)
	}
	if got := c.goodCopies(); got != 2 {
		t.Errorf("got %d good copies during the repair, want 2", got)
	}
	c.until("three good copies", func() bool { return c.goodCopies() == 3 })
}

func TestCopiesStayGoodAfterDeletions(t *testing.T) {
	testenv.Medium(t)
	c := cleanReplicas(t)
	c.listed[1] &^= 2
	c.member(1, 0).replicas[1].blocks &^= 2
	if c.goodCopies() != 3 {
		t.Error(c.copies())
	}
}

func TestOpenContainerWithTooFewMembers(t *testing.T) {
	testenv.Medium(t)
	c := newCluster(t, "abc", 1)
	info := c.log[c.write("THREE")]
	info.State, info.Nodes = dnpb.ContainerState_OPEN, info.Nodes[:2]
	if got := c.goodCopies(); got != 2 {
		t.Errorf("good copies: got %v, want 2", got)
	} else if got := c.copies()[0].Wanted; got != 3 {
		t.Errorf("wanted copies: got %v, want 3", got)
	}
}

func TestManyBadBlocksAreAllRemembered(t *testing.T) {
	testenv.Medium(t)
	c := cleanReplicas(t)
	at := replicaKey{1, c.member(1, 0).node.Id}
	for local := range uint64(5000) {
		c.repl.ReportBadBlock(at.node, &commonpb.BlockID{Container: 1, Local: 1 + local})
	}
	if err := c.repl.round(t.Context(), c.now); err != nil {
		t.Error(err)
	} else if len(c.repl.storedBad.rows[at]) != 5000 {
		t.Errorf("stored bad blocks: got %v, want 5000", len(c.repl.storedBad.rows[at]))
	}
	c.until("the row is deleted", func() bool { return len(c.repl.storedBad.rows) == 0 })
}

func TestRebuildWaitsForBadBlocks(t *testing.T) {
	testenv.Medium(t)
	c := cleanReplicas(t)
	node := c.member(1, 0).node.Id
	c.repl.ReportCompared(node, true)
	rebuilt := func() bool { return c.repl.RebuildWaitsFor(node) == "" }
	c.until("nothing has to be rebuilt", rebuilt)
	c.repl.ReportBadBlock(c.member(1, 1).node.Id, &commonpb.BlockID{Container: 1, Local: 1})
	if rebuilt() {
		t.Error("the next datanode may go although a replica is damaged")
	}
	c.until("the block is repaired", rebuilt)
}

func TestCopiesCountAgainSoonAfterALostBlockIsPurged(t *testing.T) {
	testenv.Medium(t)
	c := cleanReplicas(t)
	for i := range 3 {
		c.member(1, i).replicas[1].blocks &^= 2
	}
	c.repl.ReportIncomplete(1)
	c.pass(time.Minute)
	if c.goodCopies() != 0 {
		t.Errorf("a block is lost, but the count is %v", c.copies())
	}
	c.free(1, 2)
	c.pass(5 * time.Minute)
	if c.goodCopies() != 3 {
		t.Errorf("nothing needs the block, but the count is %v", c.copies())
	}
}
