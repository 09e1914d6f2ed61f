package repair

import (
	"fmt"
	"slices"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/safety"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// Replicas lose the same block while repairs fail or hang, datanodes die and return, and leaders change. At no moment
// may a replica without the block count as good, and after the faults all three must count again.
func TestGoodCopiesHaveEveryBlock(t *testing.T) {
	testenv.Medium(t)
	for seed := range testenv.Seeds(t, testenv.Cases(150)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			c := newCluster(t, "abcde", seed)
			c.setScheme("none")
			c.write("THREE")
			c.settle("none")
			if seed%2 == 0 {
				c.replaceTheOnlyCompleteReplica()
			}
			for range 25 {
				c.disturbCopies()
				for range 1 << c.rand.IntN(7) {
					c.compareGoodCopies()
					c.tick()
				}
			}
			for _, d := range c.disks {
				d.readOnly, d.hangs = false, false
				d.power(true)
				d.reportIfIncomplete()
			}
			c.until("three good copies", func() bool { c.compareGoodCopies(); return c.goodCopies() >= 3 })
		})
	}
}

// replaceTheOnlyCompleteReplica lets a datanode die with the last copy of a block, so that an incomplete copy takes its
// place. The datanode then returns, but the others cannot be repaired.
func (c *cluster) replaceTheOnlyCompleteReplica() {
	complete := c.member(1, 0)
	complete.power(false)
	c.member(1, 1).loseFirstBlock()
	c.member(1, 2).loseFirstBlock()
	c.until("a replacement", func() bool { return !slices.Contains(c.log[1].Nodes, complete.node.Id) })
	for _, d := range c.disks {
		d.readOnly = d != complete
	}
	complete.power(true)
}

func (c *cluster) disturbCopies() {
	switch d := c.disks[c.rand.IntN(len(c.disks))]; c.rand.IntN(8) {
	case 0:
		d.power(!d.up)
		d.reportIfIncomplete()
	case 1:
		c.elect()
		for _, d := range c.disks {
			d.reportIfIncomplete()
		}
	case 2, 3:
		d.readOnly = !d.readOnly
	case 4:
		d.hangs = !d.hangs
	default:
		d.loseFirstBlock()
	}
}

// loseFirstBlock takes a block from a member, unless that is its last copy. The datanode or a reader notices the loss.
func (d *disk) loseFirstBlock() {
	c := d.c
	if !d.up || d.replicas[1] == nil || !slices.Contains(c.log[1].Nodes, d.node.Id) || c.margin(1) < 1 {
		return
	}
	d.heartbeat() // the results of earlier orders arrive first
	d.replicas[1].blocks &^= 2
	if c.rand.IntN(2) == 0 {
		d.reportIfIncomplete()
	} else {
		c.repl.ReportBadBlock(d.node.Id, &commonpb.BlockID{Container: 1, Local: 1})
	}
}

// reportIfIncomplete does what a datanode does after its start, and for each new leader.
func (d *disk) reportIfIncomplete() {
	d.heartbeat()
	if r := d.replicas[1]; d.up && r != nil && r.blocks != twelveBlocks {
		d.c.repl.ReportIncompleteReplica(d.node.Id, 1)
	}
}

func (c *cluster) compareGoodCopies() {
	for _, counted := range c.copies()[0].Copies {
		r := c.disk(counted.Server).replicas[1]
		if counted.Condition == safety.Good && r == nil {
			c.Fatalf("%v counts as a good copy: replica: got none, want one\n%s", counted.Server, c.describe())
		}
		if counted.Condition == safety.Good && r.blocks != twelveBlocks {
			c.Fatalf("%v counts as a good copy: blocks: got %v, want %v\n%s",
				counted.Server, r.blocks, twelveBlocks, c.describe())
		}
	}
}
