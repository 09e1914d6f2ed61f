package repair

import (
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
)

// TestReplacedWhileFreedBlocksWait: the blocks of an encoded container are freed, and datanodes keep them for the grace
// period. No rebuild copies them, so the lost shard stays lost. That must not look like a rebuild that goes on.
func TestReplacedWhileFreedBlocksWait(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "abcdef", rs42, 1)
	lost := c.member(1, 0)
	lost.power(false)
	c.until("a dead datanode", func() bool { return c.repl.lastAssessment.Load().dead[lost.node.Id] })
	if c.repl.Replaced(lost.node.Id) {
		t.Fatal("the datanode counts as replaced, although objects lack its shard")
	}
	c.listed[1] = 0
	c.pass(time.Minute)
	r := c.report()
	if got := len(c.copies()); got != 0 {
		t.Errorf("no object needs the datanode: groups of copies: got %v, want 0\n%v", got, r)
	} else if !c.repl.Replaced(lost.node.Id) {
		t.Errorf("no object needs the datanode: counts as replaced: got false, want true\n%v", r)
	}
}

// TestCompleteStatus: the first round of a leader comes before the reports of the datanodes.
func TestCompleteStatus(t *testing.T) {
	testenv.Medium(t)
	c := newCluster(t, "abc", 1)
	c.write("THREE")
	if err := c.repl.round(t.Context(), c.now); err != nil {
		t.Fatal(err)
	}
	for _, d := range c.disks {
		if r, err := c.repl.CompleteStatus(); err != nil {
			t.Fatalf("before %v has reported: %v", d.node.Id, err)
		} else if r.LeaderReady {
			t.Fatalf("before %v has reported: LeaderReady: got true, want false", d.node.Id)
		}
		d.heartbeat()
	}
	report, err := c.repl.CompleteStatus()
	if err != nil {
		t.Fatal(err)
	}
	if !report.LeaderReady {
		t.Errorf("after all have reported: got %v, want a ready leader", report)
	}
	if got := report.ByHealth[string(evaluation.Healthy)]; got != 1 {
		t.Errorf("after all have reported: got %d healthy containers, want 1", got)
	}
}

// A store that has just grown must not be called healthy on the strength of the round before.
func TestCompleteStatusAfterGrowth(t *testing.T) {
	testenv.Medium(t)
	c := newCluster(t, "aaa", 1)
	c.write("THREE")
	c.pass(time.Minute)
	c.addDisk("b").heartbeat()
	c.addDisk("c").heartbeat()
	if r, err := c.repl.CompleteStatus(); err != nil {
		t.Error(err)
	} else if r.Encoding.Exposed != 1 {
		t.Errorf("exposed containers, with all copies on one of three machines: got %v, want 1", r.Encoding.Exposed)
	}
}
