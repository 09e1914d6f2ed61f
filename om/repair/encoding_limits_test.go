package repair

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestReplacedDisksDoNotCountForAuto: two of four disks were lost, and the recovery of om has preserved a container
// that was open and empty. It is never fenced, so it keeps its dead members.
func TestReplacedDisksDoNotCountForAuto(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "aaaa", rs22, 1)
	c.setScheme("auto")
	c.log[2] = &ompb.ContainerInfo{Id: 2, State: dnpb.ContainerState_CLOSED, Replication: "THREE", Preserved: true,
		Nodes: []string{"dn00", "dn01", "dn02"}}
	for _, d := range c.disks[:2] {
		d.power(false)
		c.addDisk("a")
	}
	c.pass(time.Hour)
	c.write("THREE")
	c.settle(rs22)
}

// TestNodesLeaveDuringAConversion: they have no replica, so they can be turned off at once.
func TestNodesLeaveDuringAConversion(t *testing.T) {
	testenv.Medium(t)
	for _, state := range []ompb.NodeState{ompb.InMaintenance, ompb.Decommissioned} {
		c := newCluster(t, "abcdef", 1)
		c.write("THREE")
		c.setScheme(rs42)
		c.until("the shards are written", func() bool { return c.given["write_shard"] == 6 })
		for _, d := range c.disks {
			if d.replicas[1] == nil {
				c.setState(d, state)
			}
		}
		c.pass(time.Hour)
		if c.log[1].Encoding != nil {
			t.Errorf("with datanodes that are %v: encoding: got %v, want none\n%s",
				state, c.log[1].Encoding, c.describe())
		} else if got := c.margin(1); got != 2 {
			t.Errorf("with datanodes that are %v: margin: got %v, want 2\n%s", state, got, c.describe())
		}
		for _, d := range c.disks {
			c.setState(d, ompb.InService)
		}
		c.settle(rs42)
	}
}

// TestRestoredObjectsThatShardsLack: an object was deleted after the backup, and before the container was encoded.
func TestRestoredObjectsThatShardsLack(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "abcdefg", "none", 1)
	backup := maps.Clone(c.log)
	c.free(1, 1<<5)
	c.setScheme(rs42)
	c.settle(rs42)
	c.log, c.listed[1], backup[1].Fenced = backup, twelveBlocks, true
	c.setScheme("none")
	clear(c.given)
	c.elect()
	c.listed[1] &^= 1 << 5 // cluster.setShards allows no switch to shards that lack blocks
	c.until("adopted", func() bool { return c.log[1].Encoding != nil })
	c.listed[1] = twelveBlocks
	c.repl.ReportIncomplete(1) // as its datanodes do
	c.pass(time.Hour)
	if got := c.deletions(); got > 0 {
		t.Errorf("deletions: got %v, want 0\n%s", got, c.describe())
	} else if got := c.report().Encoding.WaitingFor["repair"]; got != 1 {
		t.Errorf("containers that wait for repair: got %v, want 1\n%s", got, c.describe())
	}
	missing, _ := c.repl.findMissing()
	if !missing[1].has(5) {
		t.Errorf("got the missing blocks %v, want block 5 among them", missing[1])
	}
	if missing[1].has(4) {
		t.Errorf("got the missing blocks %v, want block 4 not among them", missing[1])
	}
	c.free(1, 1<<5)
	c.settle("none")
}

func TestAContainerWithALostBlockIsNotEncoded(t *testing.T) {
	testenv.Medium(t)
	c := newCluster(t, "abcd", 1)
	c.repl.missing.recordRepair(c.write("THREE"), nil, []uint64{5})
	for i := range 3 {
		c.member(1, i).replicas[1].blocks &^= 1 << 5
	}
	c.log[1].Fenced = true
	c.setScheme(rs22)
	c.pass(10 * time.Minute)
	if c.given["write_shard"] > 0 {
		t.Errorf("orders to write a shard: got %v, want 0\n%s", c.given["write_shard"], c.describe())
	} else if got := c.report().Encoding.WaitingFor["repair"]; got != 1 {
		t.Errorf("containers that wait for repair: got %v, want 1\n%s", got, c.describe())
	}
}

// TestABadSectorAfterTheLossOfAllSpareShards: only one block is lost.
func TestABadSectorAfterTheLossOfAllSpareShards(t *testing.T) {
	testenv.Medium(t)
	for _, returns := range []bool{false, true} {
		c := encoded(t, "aaaa", rs22, 1)
		c.setScheme("auto")
		away := c.member(1, 0)
		away.power(false)
		c.member(1, 2).power(false)
		p := c.shard(1, 1)
		p.damaged, p.bad = true, 1<<8
		c.pass(10 * time.Minute)
		c.addDisk("a")
		c.addDisk("a")
		named := func() bool {
			missing, _ := c.repl.findMissing()
			return missing[1].has(8) && !missing[1].has(7)
		}
		c.until("the block is named", named)
		if returns {
			away.power(true)
		} else {
			c.free(1, 1<<8)
		}
		c.until("all shards are there, and no block is named", func() bool { return c.margin(1) == 2 && !named() })
	}
}

// TestRestoredMetadataWithOneOldShard: after the backup, a block was deleted and the container went back to replicas,
// while one datanode was down. Its shard has more blocks than they have.
func TestRestoredMetadataWithOneOldShard(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "abcde", rs22, 1)
	backup, away := maps.Clone(c.log), c.member(1, 3)
	away.power(false)
	c.free(1, 1<<5)
	c.setScheme("none")
	c.settle("none")
	c.log = backup
	c.elect()
	away.power(true)
	c.listed[1] = twelveBlocks
	for _, d := range c.disks {
		d.heartbeat()
	}
	c.listed[1] &^= 1 << 5 // cluster.setShards allows no switch to replicas that lack blocks
	if err := c.repl.round(t.Context(), c.now); err != nil {
		t.Errorf("round: %v\n%s", err, c.describe())
	} else if c.log[1].Encoding != nil {
		t.Errorf("got the encoding %v, want the replicas to be used\n%s", c.log[1].Encoding, c.describe())
	}
}

// All writes into the container have failed, so a conversion would write empty shards, which datanodes remove at once.
func TestShardsWithoutAListedBlockAreNotConvertedForEver(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "abcde", rs22, 1)
	c.listed[1], c.log[1].Fenced = 0, true
	c.setScheme(rs32)
	c.cfg.CheckInterval = 10 * time.Minute
	c.elect()
	c.pass(30 * time.Minute)
	if slices.ContainsFunc(c.disks, func(d *disk) bool { return d.used() > 0 }) {
		t.Errorf("the unlisted blocks stay, after the orders %v: %s", c.given, c.describe())
	}
}

// Before the fence, only an attempt shows that each shard has a piece of another failed write. The pieces stay, and the
// work goes on as soon as om lists a block.
func TestOrdersWithoutAResultAreNotRepeated(t *testing.T) {
	testenv.Medium(t)
	for name, scheme := range map[string]string{"rebuild": rs22, "encode": rs32, "decode": "none"} {
		t.Run(name, func(t *testing.T) {
			c := encoded(t, "abcde", rs22, 1)
			c.listed[1], c.cfg.EncodeMinSize = 0, 0
			for i := range 4 {
				c.shard(1, i).blocks = 2 << i
			}
			c.setScheme(scheme)
			if scheme == rs22 {
				c.member(1, 3).wipe()
			}
			c.pass(30 * time.Minute)
			clear(c.given)
			c.pass(time.Hour)
			if len(c.given) > 0 {
				t.Fatalf("the orders %v are repeated, want none\n%s", c.given, c.describe())
			}
			if got := c.report().Encoding.Degraded.GetContainers(); got > 0 {
				t.Fatalf("degraded containers: got %v, want 0\n%s", got, c.describe())
			}
			c.listed[1] = twelveBlocks
			for i := range 3 {
				c.shard(1, i).blocks = twelveBlocks
			}
			c.settle(scheme)
		})
	}
}

// A container that a recovery of om has preserved is never fenced, so its dead members cannot wait for the fence.
func TestAPreservedEmptyContainerLetsReplacedDisksGo(t *testing.T) {
	testenv.Medium(t)
	c := encoded(t, "aaaaaa", rs22, 1)
	c.log[1].Preserved = true
	replaced := []*disk{c.member(1, 0), c.member(1, 1)}
	c.free(1, twelveBlocks)
	for _, d := range replaced {
		d.power(false)
		c.setState(d, ompb.Decommissioning)
	}
	c.pass(time.Hour)
	for _, d := range replaced {
		if c.reg.State(d.node.Id) != ompb.Decommissioned {
			t.Fatal(c.describe())
		}
	}
}
