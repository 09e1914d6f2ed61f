package repair

import (
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func TestRebuildWaitsForASpareAndThenAdvances(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "aaaa", rs22, 4)
	c.repl.cfg.Limit = 1
	rebuild := func() Backlog { return c.repl.Backlogs(nil)[ompb.WorkRebuild] }
	c.disks[0].power(false)
	c.pass(10 * time.Minute)
	waiting := rebuild()
	if waiting.Obstacle != NoSpare {
		t.Fatalf("without a spare: obstacle: got %v, want %v", waiting.Obstacle, NoSpare)
	}
	if !waiting.Nodes["dn00"] {
		t.Fatalf("without a spare: got the datanodes %v, want dn00 among them", waiting.Nodes)
	}
	c.addDisk("a")
	c.until("a part is done", func() bool { return rebuild().Done > 0 })
	b := rebuild()
	if b.Obstacle != NoObstacle {
		t.Errorf("with a spare: obstacle: got %v, want %v", b.Obstacle, NoObstacle)
	}
	if b.Done+b.Left != waiting.Left {
		t.Errorf("with a spare: sum of done and left: got %v, want %v", b.Done+b.Left, waiting.Left)
	}
	c.until("all is done", func() bool { return len(c.repl.Backlogs(nil)) == 0 })
}

func TestRoutineConversionIsNoBacklog(t *testing.T) {
	testenv.Medium(t)
	c := newCluster(t, "abcdef", 1)
	c.setScheme(rs22)
	c.write("THREE")
	c.until("the fresh container is encoded", func() bool {
		if all := c.repl.Backlogs(nil); len(all) > 0 {
			t.Fatalf("routine is reported: %+v", all)
		}
		return c.log[1].Encoding != nil
	})
	c.setScheme(rs42)
	c.until("a new scheme is reported", func() bool { return c.repl.Backlogs(nil)[ompb.WorkConversion].Left > 0 })
	c.until("it has ended", func() bool { return len(c.repl.Backlogs(nil)) == 0 })
}

// A failing disk reports that its shards are gone, and then falls silent.
func TestOrderToASilentDatanodeIsNoProgress(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "aaaa", rs22, 1)
	clear(c.disks[0].shards)
	c.elect()
	c.until("the loss is known", func() bool { return len(c.repl.Backlogs(nil)) > 0 })
	c.disks[0].power(false)
	c.pass(c.repl.cfg.StaleAfter)
	silent := c.repl.UntilRebuild(map[string]bool{"dn00": true})
	if b := c.repl.Backlogs(silent)[ompb.WorkRebuild]; b.Obstacle != NotDeadYet {
		t.Errorf("got %+v with the silent datanodes %v", b, silent)
	}
}

// New machines would allow both a safer spread of the present shards and more parity, but have no space for either.
func TestOptionalMoveDoesNotMakeAConversionWaitForASpare(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "aabb", rs22, 1)
	for _, machine := range "ccdde" {
		c.addDisk(string(machine)).capacity = smallReserve
	}
	c.setScheme("rs-6-3-1024k")
	c.pass(10 * time.Minute)
	if got := c.repl.Backlogs(nil)[ompb.WorkConversion]; got.Obstacle != NoSpace {
		t.Errorf("got %+v, want the obstacle %v", got, NoSpace)
	}
}
