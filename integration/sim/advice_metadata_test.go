package sim

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/om"
)

func TestAdviceForMetadataServers(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	simnet.Run(t, func(t *testing.T) {
		var full sync.Map // the oms whose disks are full
		c := newCluster(t, testenv.Seed(t), func(c *cluster) {
			c.changeOM = func(cfg *om.Config) {
				cfg.DiskSpace = func() (capacity, free uint64, _ error) {
					if _, isFull := full.Load(cfg.ID); isFull {
						return diskSize, 1 << 20, nil
					}
					return diskSize, diskSize / 2, nil
				}
			}
		})
		leader, followers := c.leader()
		c.wipe(followers[0])
		c.net.Delay(leader, followers[0], 100*time.Millisecond) // so that catching up takes a while
		c.follow(advice.Quotes{"oms-down": "Start every metadata server again"}, func() { c.start(followers[0]) })
		c.cure(advice.Quotes{"oms-behind": "Wait"}, onlyWait)
		c.heal()

		full.Store(followers[0], true)
		c.cure(advice.Quotes{"om-disks-full": "Free space on this disk"}, full.Clear)
		for _, name := range oms {
			full.Store(name, true)
		}
		c.cure(advice.Quotes{"metadata-disk-full": "Free space on this disk"}, full.Clear)
		c.createBucket(bucket.Bucket, "", 0)
	})
}

// The only om loses its metadata, and founds a new cluster.
func TestAdviceForLostMetadata(t *testing.T) {
	testenv.Medium(t)
	withSite(t, 1, func(c *cluster) {
		file := c.backUp()
		c.wipe("om1")
		c.start("om1")
		c.follow(advice.Quotes{"only-foreign-datanodes": "restore it (docs/guides/metadata-recovery.md)"}, func() {
			c.stop("om1")
			c.dirs["om1"] = c.restore(file, "om1")
			c.start("om1")
			c.mustAdopt(1)
		})
		c.cure(advice.Quotes{"metadata-recovered": "disappears after a day"}, func() {
			c.restartAfter(24*time.Hour, "dn1", "om1")
		})
		c.must(c.get(c.admin, "early"))
	})
}

func TestAdviceForADatanodeOfAnotherCluster(t *testing.T) {
	testenv.Medium(t)
	withSite(t, 1, func(c *cluster) {
		c.oms = []string{"om2"}
		c.start("om2", "dn2")
		other := c.newClient("operator", "om2")
		c.await("the other cluster has its datanode", time.Minute, func() error {
			nodes, err := other.ListNodes(c.ctx())
			if err == nil && len(nodes) == 0 {
				err = errors.New("it has none")
			}
			return err
		})
		c.oms = []string{"om1"}
		c.restartAfter(0, "dn2")
		c.cure(advice.Quotes{"foreign-datanodes": "Correct the addresses of the metadata servers"}, func() {
			c.oms = []string{"om2"}
			c.restartAfter(0, "dn2")
		})
	})
}

func TestAdviceForAnUnconfirmedDate(t *testing.T) {
	testenv.Medium(t)
	withStoreOf(t, diskSize, func(c *smallStore) { // open mode would trust the date
		c.stop("s3g1")
		defer c.start("s3g1")
		const month = 30 * 24 * time.Hour
		var ahead atomic.Int64
		ahead.Store(int64(month))
		c.alsoChangeOM(func(cfg *om.Config) {
			cfg.WallClock = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
		})
		c.restartAfter(0, "dn1", "om1")
		c.cure(advice.Quotes{"date-unconfirmed": "correct it and restart the server"}, func() {
			ahead.Store(0)
			c.restartAfter(0, "dn1", "om1")
		})
		c.restartAfter(49*time.Hour, "dn1", "om1")
		c.cure(advice.Quotes{"date-unconfirmed": "Otherwise wait"}, func() { time.Sleep(time.Hour) })
	})
}
