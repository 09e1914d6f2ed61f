package repair

import (
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
)

// withSurplusReplica returns a cluster with one container, and a datanode that has a replica without being a member.
func withSurplusReplica(t *testing.T, scheme string) (*cluster, *disk) {
	c := newCluster(t, "abcdef", 1)
	c.setScheme(scheme)
	c.write("THREE")
	c.settle(scheme)
	i := slices.IndexFunc(c.disks, func(d *disk) bool { return !slices.Contains(c.log[1].Nodes, d.node.Id) })
	surplus := c.disks[i]
	surplus.replicas[1] = &replica{blocks: twelveBlocks}
	return c, surplus
}

// A block that rots changes no digest. So the members still agree with the surplus replica, which has the only copy of
// the block that can be read.
func TestSurplusReplicaStaysUntilBadBlocksAreRepaired(t *testing.T) {
	testenv.Medium(t)
	for _, scheme := range []string{"none", rs22} {
		t.Run(scheme, func(t *testing.T) {
			c, surplus := withSurplusReplica(t, scheme)
			for _, member := range c.log[1].Nodes {
				c.disk(member).hangs = true
				c.repl.ReportBadBlock(member, &commonpb.BlockID{Container: 1, Local: 1})
			}
			c.pass(20 * time.Minute)
			if surplus.replicas[1] == nil {
				t.Fatal("the last good copy of the block was deleted")
			}

			for _, d := range c.disks {
				d.hangs = false
			}
			c.settle(scheme)
		})
	}
}

func TestSurplusReplicaStaysUntilLostBlocksAreFreed(t *testing.T) {
	testenv.Medium(t)
	const firstBlock = blockSet(1 << 1)
	c, surplus := withSurplusReplica(t, "none")
	for _, d := range c.disks {
		if r := d.replicas[1]; r != nil {
			r.blocks &^= firstBlock
			d.reportIfIncomplete()
		}
	}
	c.pass(20 * time.Minute)
	if surplus.replicas[1] == nil {
		t.Fatal("a replica of a container with lost blocks was deleted")
	}

	c.free(1, firstBlock)
	c.settle("none")
}

// The datanode is away when the deletion is ordered, and returns after the members have lost a block.
func TestPendingDeletionIsWithdrawnAfterALoss(t *testing.T) {
	testenv.Medium(t)
	const firstBlock = blockSet(1 << 1)
	c, surplus := withSurplusReplica(t, "none")
	c.until("the order to delete", func() bool { return c.repl.running.has(replicaKey{1, surplus.node.Id}) })
	surplus.power(false)
	for _, member := range c.log[1].Nodes {
		c.disk(member).replicas[1].blocks &^= firstBlock
		c.disk(member).reportIfIncomplete()
	}
	c.pass(15 * time.Second)

	surplus.power(true)
	c.settle("none") // all members have the block again
}

func TestSurplusReplicaLeavesAFullDiskEarly(t *testing.T) {
	testenv.Medium(t)
	c, surplus := withSurplusReplica(t, "none")
	c.repl.cfg.DeleteGrace = time.Hour
	c.pass(10 * time.Minute)
	if surplus.replicas[1] == nil {
		t.Fatal("a disk with free space has not kept the replica for its readers")
	}
	surplus.capacity = smallReserve
	c.pass(time.Minute)
	if surplus.replicas[1] != nil {
		t.Fatal("a full disk keeps the replica")
	}
}
