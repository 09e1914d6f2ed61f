package repair

import (
	"maps"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// TestFullDisksFreeDeletedBlocks: clients have used all the space that they can, and then delete some objects.
func TestFullDisksFreeDeletedBlocks(t *testing.T) {
	c := encoded(t, "aaaa", rs22, 3)
	for _, d := range c.disks {
		d.capacity = d.used() + d.largestShard()
	}
	for id := range c.log {
		c.free(id, 0b1110)
	}
	c.until("the space is free", func() bool { return c.disks[0].used() == 3*c.listed[1].bytes()/2 })
	c.settle(rs22)
}

func TestSpaceThatCannotBeFreedIsReported(t *testing.T) {
	c := encoded(t, "aaaa", rs22, 1)
	c.disks[0].capacity = c.disks[0].used() // other files have filled it
	c.free(1, 0b1110)
	if c.pass(10 * time.Minute); c.report().Encoding.WaitingFor["datanodes"] != 1 {
		t.Error(c.describe())
	}
}

// TestReplacedDisksDoNotCountForAuto: two of four disks were lost, and the recovery of om has preserved a container
// that was open and empty. It is never fenced, so it keeps its dead members.
func TestReplacedDisksDoNotCountForAuto(t *testing.T) {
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
	for _, state := range []ompb.NodeState{ompb.InMaintenance, ompb.Decommissioned} {
		c := newCluster(t, "abcdef", 1)
		c.write("THREE")
		c.setScheme(rs42)
		c.until("the shards are written", func() bool { return c.given["encode_container"] == 1 })
		for _, d := range c.disks {
			if d.replicas[1] == nil {
				c.setState(d, state)
			}
		}
		if c.pass(time.Hour); c.log[1].Encoding != nil || c.margin(1) != 2 {
			t.Errorf("the container depends on datanodes that are %s: %s", state, c.describe())
		}
		for _, d := range c.disks {
			c.setState(d, ompb.InService)
		}
		c.settle(rs42)
	}
}

// TestRestoredObjectsThatShardsLack: an object was deleted after the backup, and before the container was encoded.
func TestRestoredObjectsThatShardsLack(t *testing.T) {
	c := encoded(t, "abcdefg", "none", 1)
	backup := maps.Clone(c.log)
	c.free(1, 1<<5)
	c.setScheme(rs42)
	c.settle(rs42)
	c.log, c.listed[1], backup[1].Fenced = backup, twelveBlocks, true
	c.setScheme("none")
	clear(c.given)
	c.elect()
	if c.pass(time.Hour); len(c.given) > 0 || c.report().Encoding.WaitingFor["repair"] != 1 {
		t.Errorf("orders that cannot succeed: %v\n%s", c.given, c.describe())
	}
	if missing, _ := c.repl.findMissing(); !missing[1].has(5) || missing[1].has(4) {
		t.Errorf("missing: %v", missing[1])
	}
	c.free(1, 1<<5)
	c.settle("none")
}

func TestAContainerWithALostBlockIsNotEncoded(t *testing.T) {
	c := newCluster(t, "abcd", 1)
	c.repl.missing.note(c.write("THREE"), nil, []uint64{5})
	c.log[1].Fenced = true
	c.setScheme(rs22)
	if c.pass(10 * time.Minute); c.given["encode_container"] > 0 || c.report().Encoding.WaitingFor["repair"] != 1 {
		t.Errorf("orders %v\n%s", c.given, c.describe())
	}
}

// TestABadSectorAfterTheLossOfAllSpareShards: no shard can be rebuilt, but only one block is lost.
func TestABadSectorAfterTheLossOfAllSpareShards(t *testing.T) {
	for _, returns := range []bool{false, true} {
		c := encoded(t, "aaaa", rs22, 1)
		c.setScheme("auto")
		away := c.member(1, 0)
		away.power(false)
		c.member(1, 2).power(false)
		p := c.member(1, 1).shards[shardKey{1, c.log[1].Encoding.Epoch}]
		p.damaged, p.bad = true, 1<<8
		c.pass(10 * time.Minute)
		c.addDisk("a")
		c.addDisk("a")
		named := func() bool {
			missing, _ := c.repl.findMissing()
			return missing[1].has(8) && !missing[1].has(7)
		}
		if c.until("the block is named", named); returns {
			away.power(true)
		} else {
			c.free(1, 1<<8)
		}
		if c.until("all shards are there", func() bool { return c.margin(1) == 2 }); named() {
			t.Error("the block is still named")
		}
	}
}

// TestRestoredMetadataWithOneOldShard: after the backup, a block was deleted and the container went back to replicas,
// while one datanode was down. Its shard has more blocks than they have.
func TestRestoredMetadataWithOneOldShard(t *testing.T) {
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
	if err := c.repl.round(t.Context(), c.now); err != nil || c.log[1].Encoding != nil {
		t.Errorf("the replicas are not used: %v\n%s", err, c.describe())
	}
}
