package repair

import (
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestContainersThatNoObjectNeeds: all objects of a container were overwritten, so its missing replicas are not a
// problem for the operator.
func TestContainersThatNoObjectNeeds(t *testing.T) {
	report := newTally(&survey{})
	for _, listed := range []bool{true, true, false} {
		c := evaluation.Container{Info: &ompb.ContainerInfo{Id: 1}, Listed: listed}
		report.add(&survey{Manager: &Manager{view: fleet.NewView(fleet.DefaultConfig(), nil)}}, &c, evaluation.Verdict{Health: evaluation.UnderReplicated})
	}
	if n := report.ByHealth[string(evaluation.UnderReplicated)]; n != 3 || report.Unlisted != 1 {
		t.Errorf("%d containers with too few replicas, and no object needs %d of them", n, report.Unlisted)
	}
}

// TestReplacedWhileFreedBlocksWait: the blocks of an encoded container are freed, and datanodes keep them for the grace
// period. No rebuild copies them, so the lost shard stays lost. That must not look like a rebuild that goes on.
func TestReplacedWhileFreedBlocksWait(t *testing.T) {
	c := encoded(t, "abcdef", rs42, 1)
	lost := c.member(1, 0)
	lost.power(false)
	c.until("a dead datanode", func() bool { return c.repl.last.Load().dead[lost.node.Id] })
	if c.repl.Replaced(lost.node.Id) {
		t.Fatal("the datanode counts as replaced, although objects lack its shard")
	}
	c.listed[1] = 0
	c.pass(time.Minute)
	if r := c.report(); r.Unlisted != 1 || !c.repl.Replaced(lost.node.Id) {
		t.Errorf("no object needs the datanode, but it does not count as replaced: %v", r)
	}
}

// TestDoubtAfterFailedWrite: a replica lacks a block that the others have, and no datanode knows it.
func TestDoubtAfterFailedWrite(t *testing.T) {
	c := newCluster(t, "abc", 1)
	c.setScheme("none")
	id := c.write("THREE")
	c.settle("none")
	short := c.member(id, 0).replicas[id]
	short.blocks &^= 2
	c.repl.ReportFailedWrite(id)
	for short.blocks != twelveBlocks {
		if c.tick(); short.blocks != twelveBlocks && c.repl.Status().Doubtful != 1 {
			t.Fatalf("a block has two copies, and the report is %v", c.repl.Status())
		}
	}
	c.until("no doubt", func() bool { return c.repl.Status().Doubtful == 0 })
}

// TestCompleteStatus: the first round of a leader comes before the reports of the datanodes.
func TestCompleteStatus(t *testing.T) {
	c := newCluster(t, "abc", 1)
	c.write("THREE")
	if err := c.repl.round(t.Context(), c.now); err != nil {
		t.Fatal(err)
	}
	for _, d := range c.disks {
		if r, err := c.repl.CompleteStatus(); err != nil || r.LeaderReady {
			t.Fatalf("before %s has reported: %v, %v", d.node.Id, r, err)
		}
		d.heartbeat()
	}
	if r, err := c.repl.CompleteStatus(); err != nil || !r.LeaderReady || r.ByHealth[string(evaluation.Healthy)] != 1 {
		t.Errorf("after all have reported: %v, %v", r, err)
	}
}
