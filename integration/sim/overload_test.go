package sim

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/om"
	"github.com/mini-ozone/mini-ozone/s3g"
)

// Slowness alone causes no error and no repair. The gateways have memory for only some of the transfers, and the
// clients never repeat a request.
func TestSlowIsNotBroken(t *testing.T) {
	testenv.Long(t)
	const rate = 1e6 // bytes per second
	for name, slow := range map[string]struct{ disks, links []string }{
		"one disk":  {disks: datanodes[:1]},
		"all disks": {disks: datanodes},
		"links":     {links: slices.Concat(datanodes, gateways)},
	} {
		t.Run(name, func(t *testing.T) {
			simnet.Run(t, func(t *testing.T) {
				c := newCluster(t, testenv.Seed(t), withLittleMemory)
				c.createBucket("replicas", "none", 0)
				c.createBucket("stripes", "rs-3-2-1024k", 0)
				for _, name := range slow.disks {
					c.disks[name].limit(rate)
				}
				for _, name := range slow.links {
					c.net.Narrow(name, rate)
				}
				c.transferAtOnce(12, "replicas", "stripes")
				c.note("the transfers have ended")
				c.must(c.healthy())
				time.Sleep(2 * time.Minute) // repairs would begin in this time
				c.wantNoOrders()
			})
		})
	}
}

// withLittleMemory also restores the default sizes, so that no container is closed because it is full.
func withLittleMemory(c *cluster) {
	c.changeGateway = func(cfg *s3g.Config) { cfg.Memory = 48 << 20 }
	c.changeOM = func(cfg *om.Config) { cfg.Blocks = om.DefaultConfig().Blocks }
}

// transferAtOnce lets so many clients for each bucket upload an object and download it again.
func (c *cluster) transferAtOnce(clients int, buckets ...string) {
	users := &ledger{t: c.t, http: newUndoClient(c.t, 1, c.net.Process("users")).http}
	users.http.Timeout = time.Hour
	content := make([]byte, 4<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content) // never fails
	var all sync.WaitGroup
	for i := range clients * len(buckets) {
		all.Go(func() {
			path, body := fmt.Sprintf("/%s/%d", buckets[i%len(buckets)], i), content[i:]
			if r := users.send("PUT", path, bytes.NewReader(body), len(body)); !r.ok() {
				c.t.Errorf("PUT %s: %d %.300s", path, r.status, r.body)
			} else if !users.check(fact{path, summary(body)}) {
				c.t.Errorf("GET %s has failed", path)
			}
		})
	}
	all.Wait()
}

// wantNoOrders fails the test if a datanode has had to close, copy or delete anything.
func (c *cluster) wantNoOrders() {
	for _, name := range datanodes {
		families, err := c.running[name].datanode.Metrics().Gather()
		c.must(err)
		for _, family := range families {
			for _, m := range family.GetMetric() {
				if family.GetName() == "ozone_datanode_orders_total" && m.GetCounter().GetValue() > 0 {
					c.t.Errorf("%s has had orders: %v", name, m)
				}
			}
		}
	}
}
