package sim

import (
	"bytes"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om"
)

// One datanode returns to a snapshot of its disk, after the others have deleted a block and compacted its container.
func TestDeletedBlockDoesNotReturnFromAnOldReplica(t *testing.T) {
	testenv.Long(t)
	for name, fenceAfter := range map[string]time.Duration{"before the fence": 24 * time.Hour, "after": time.Minute} {
		t.Run(name, func(t *testing.T) {
			withSite(t, 3, func(c *cluster) {
				c.putFilled(bucket, "secret")
				containers, _, err := c.admin.ListContainers(c.ctx(), 0, 1000)
				c.must(err)
				for _, m := range containers {
					c.must(c.admin.CloseContainer(c.ctx(), m.Id))
				}
				time.Sleep(time.Minute)
				snapshot := c.disks["dn3"].afterPowerLoss(1)
				c.remove("secret")
				time.Sleep(10 * time.Minute)
				if size := len(c.containerBytes("dn1")); size > 100<<10 {
					c.t.Fatalf("the container is not compacted: %d bytes", size)
				}
				c.kill("dn3")
				c.disks["dn3"] = snapshot
				c.start("dn3")
				for range 20 {
					time.Sleep(15 * time.Second)
					if bytes.Contains(append(c.containerBytes("dn1"), c.containerBytes("dn2")...), []byte("secret")) {
						c.violation("a deleted block is back")
					}
				}
				c.must(c.get(c.admin, "early"))
			}, func(c *cluster) {
				c.alsoChangeOM(func(cfg *om.Config) { cfg.Repair.FenceAfter = fenceAfter })
				c.changeDatanode = func(cfg *datanode.Config) { cfg.Compact.MinDead = 64 << 10 }
			})
		})
	}
}
