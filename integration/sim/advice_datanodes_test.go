package sim

import (
	"bytes"
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/rpc"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om"
)

func TestAdviceForDatanodesThatAreAway(t *testing.T) {
	testenv.Medium(t)
	withSite(t, 3, func(c *cluster) {
		c.kill("dn1")
		c.cure(advice.Quotes{
			"datanodes-down":   "Start them again",
			"writes-degraded":  "Start datanodes",
			"under-replicated": "start or add datanodes",
		}, func() { c.start("dn1") })

		c.kill("dn1", "dn2", "dn3")
		c.cure(advice.Quotes{
			"safe-mode":             "Start datanodes",
			"containers-unreadable": "Start the datanodes that are down",
		}, func() { c.start("dn1", "dn2", "dn3") })

		nodes, err := c.admin.ListNodes(c.ctx())
		c.must(err)
		replaced := nodes[0]
		c.wipe(replaced.Host)
		c.start(replaced.Host)
		c.cure(advice.Quotes{"datanodes-down": "ozone admin datanode decommission ID"}, func() {
			c.must(c.admin.SetNodeState(c.ctx(), replaced.ID, "DECOMMISSIONING", time.Time{}))
		})
		c.await("the old id can be forgotten", 20*time.Minute, func() error {
			return c.admin.ForgetNode(c.ctx(), replaced.ID)
		})
		c.must(c.get(c.admin, "early"))
	})
}

// A firewall blocks the data port of a datanode with copies, and then the port of an empty datanode.
func TestAdviceForABlockedDataPort(t *testing.T) {
	testenv.Medium(t)
	var blocked atomic.Value
	withSite(t, 1, func(c *cluster) {
		const reach = "that the metadata server can reach their data ports"
		blocked.Store("dn1")
		c.cure(advice.Quotes{"datanodes-silent": reach, "copies-in-doubt": "Wait"}, func() { blocked.Store("") })
		blocked.Store("dn2")
		c.start("dn2")
		c.cure(advice.Quotes{"datanodes-silent": reach}, func() { blocked.Store("") })
	}, func(c *cluster) {
		c.alsoChangeOM(func(cfg *om.Config) { cfg.Raft.Network = firewall{cfg.Raft.Network, &blocked} })
	})
}

// firewall refuses the outgoing connections to one host.
type firewall struct {
	rpc.Network
	host *atomic.Value
}

func (f firewall) Dial(ctx context.Context, address string) (net.Conn, error) {
	if host, _, _ := strings.Cut(address, ":"); host == f.host.Load() {
		return nil, syscall.ECONNREFUSED
	}
	return f.Network.Dial(ctx, address)
}

func TestAdviceForADiskThatAnotherProgramHasFilled(t *testing.T) {
	testenv.Medium(t)
	withSite(t, 3, func(c *cluster) {
		d := c.disks["dn1"]
		d.leaveFree(0)
		d.files.SetCapacity(1) // the other program also takes whatever the datanode frees
		data := strings.NewReader(strings.Repeat("x", 1<<20))
		// The write to dn1 fails, whether or not the upload does.
		_, _ = c.admin.PutObject(c.ctx(), client.KeyRef{BucketRef: bucket, Key: "late"}, data, client.PutOptions{})
		c.follow(advice.Quotes{"disks-full": "Free space on these disks"}, d.heal)
	})
}

func TestAdviceForTheDisksOfADatanode(t *testing.T) {
	testenv.Medium(t)
	withSite(t, 3, func(c *cluster) {
		d := c.disks["dn1"]
		d.noInodes.Store(true)
		c.cure(advice.Quotes{"disks-without-room": "Delete small files"}, func() { d.noInodes.Store(false) })

		d.leaveFree(100 << 20)
		c.cure(advice.Quotes{"too-few-metadata-backups": "Enlarge the disks"}, d.heal)

		d.breakAt(func(op vfstest.Op) bool { return op.Kind == vfstest.OpUsage })
		c.cure(advice.Quotes{"disks-unresponsive": "Check that the disks work"}, func() { d.breakAt(nil) })

		d.breakAt(func(op vfstest.Op) bool { return strings.Contains(op.Name, "dn1-second") })
		c.cure(advice.Quotes{"disks-failed": "Repair or replace the disks, and then restart their datanodes"}, func() {
			d.breakAt(nil)
			_ = c.tryStop("dn1") // the datanode may report its failed disk
			c.start("dn1")
		})
	}, func(c *cluster) {
		c.changeDatanode = func(cfg *datanode.Config) { cfg.Dirs = append(cfg.Dirs, cfg.Dirs[0]+"-second") }
	})
}

// The load goes on after the remedy, because the disks of an idle store are not tested.
func TestAdviceForASlowDisk(t *testing.T) {
	testenv.Medium(t)
	withSite(t, 3, func(c *cluster) {
		c.start("s3g1")
		s3 := s3raw.Client{Endpoint: "http://s3g1:9878", HTTP: newUndoClient(c.t, 1, c.net.Process("users")).http}
		var writing sync.WaitGroup
		defer writing.Wait()
		ctx, stop := context.WithCancel(context.Background())
		defer stop()
		writing.Go(func() {
			for ticks.Sleep(ctx, 200*time.Millisecond) {
				s3raw.Read(s3.Open(ctx, "PUT", "/"+bucket.Bucket+"/load", bytes.NewReader(make([]byte, 10<<10)), 10<<10))
			}
		})
		c.disks["dn1"].slowDown(time.Second)
		c.cure(advice.Quotes{"disks-slow": "check the disk and its cable"}, c.disks["dn1"].resume)
	})
}

// Deleted blocks wait for a datanode that stays away for more than a day.
func TestAdviceForLateWork(t *testing.T) {
	testenv.Medium(t)
	testenv.WithoutRace(t) // see simnet.Skip
	withSite(t, 3, func(c *cluster) {
		c.put("kept")
		c.remove("early")
		c.stop("dn3")
		simnet.Skip(26*time.Hour, c.net)
		time.Sleep(2 * time.Minute)
		c.cure(advice.Quotes{"tasks-late": "Start the datanodes that are down"}, func() { c.start("dn3") })
	})
}

// A store grows from one machine to several. The numbered datanodes are on the first machine.
func TestAdviceForShards(t *testing.T) {
	testenv.Medium(t)
	withSite(t, 5, func(c *cluster) {
		c.disks["dn5"].leaveFree(0)
		time.Sleep(10 * time.Second) // a heartbeat reports the full disk
		c.putFilled(bucket, "a")
		scheme := &client.ReplicationConfig{Scheme: "rs-3-2-1024k"}
		_, err := c.admin.SetBucket(c.ctx(), bucket, client.BucketChange{ReplicationConfig: scheme}, "")
		c.must(err)
		c.cure(advice.Quotes{"no-spare-disk": "free space"}, c.disks["dn5"].heal)

		c.kill("dn5")
		c.cure(advice.Quotes{"no-spare-disk": "Start the datanode"}, func() { c.start("dn5") })

		c.start("dnB")
		c.cure(advice.Quotes{"shards-concentrated": "Add machines"}, func() { c.start("dnC", "dnD") })
		c.must(c.readFilled(bucket, "a"))
	}, func(c *cluster) {
		c.changeDatanode = func(cfg *datanode.Config) {
			cfg.Machine = strings.TrimRight(cfg.Hostname, "12345")
			cfg.BootID = cfg.Machine
		}
	})
}
