package repair

import (
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/om/repair/planner"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// After several failed repairs, a replica is made on another datanode. If there is none, the repairs go on.
func TestRepairsGoOnWithoutASpareDatanode(t *testing.T) {
	testenv.Medium(t)
	c := newCluster(t, "abc", 1)
	id := c.write("THREE")
	d := c.member(id, 0)
	d.wipe()
	c.repl.running.failures[replicaKey{id, d.node.Id}] = failure{count: hopelessAfter, until: c.now}
	c.pass(2 * time.Minute)
	if d.replicas[id] == nil {
		t.Errorf("the replica is missing, want it repaired\n%s", c.describe())
	} else if d.replicas[id].blocks != twelveBlocks {
		t.Errorf("blocks of the repaired replica: got %v, want %v\n%s",
			d.replicas[id].blocks, twelveBlocks, c.describe())
	}
}

// A datanode reports a bad block once, so a report must not be lost while the repair of other blocks is ordered.
func TestBadBlockReportedDuringARound(t *testing.T) {
	testenv.Medium(t)
	c := newCluster(t, "abc", 1)
	id := c.write("THREE")
	c.tick()
	node := c.member(id, 0).node.Id
	for _, local := range []uint64{1, 2} {
		c.repl.ReportBadBlock(node, &commonpb.BlockID{Container: id, Local: local})
	}
	planned := &planner.Step{Kind: evaluation.Repair, Node: node, Container: id, Locals: []uint64{1}}
	if err := c.repl.do(t.Context(), c.now, planned); err != nil {
		t.Fatal(err)
	}
	if left := c.repl.damage.queuedBadBlocks()[replicaOf(planned)]; !slices.Equal(left, []uint64{2}) {
		t.Errorf("blocks %v are still to be repaired, want 2", left)
	}
}
