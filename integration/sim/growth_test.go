package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om"
	"github.com/mini-ozone/mini-ozone/standalone"
)

// growingMachines has the servers of each machine. The first machine is the server that grows.
var growingMachines = [][]string{
	{"om1", "dn1", "dn2", "dn3", "dn4"}, {"om2", "dn5", "dn6"}, {"om3", "dn7", "dn8"}, {"dn9", "dn10"},
}

// withGrownServer calls test when a server with an encoded object "a" has just become the first of some machines.
func withGrownServer(t *testing.T, machines int, test func(*cluster)) {
	machineOf := func(server string) string {
		return fmt.Sprint("node", slices.IndexFunc(growingMachines, func(m []string) bool { return slices.Contains(m, server) }))
	}
	withSite(t, 4, func(c *cluster) {
		auto := &client.ReplicationConfig{Scheme: client.SchemeAuto}
		_, err := c.admin.SetBucket(c.ctx(), bucket, client.BucketChange{ReplicationConfig: auto}, "")
		c.must(err)
		c.putFilled(bucket, "a")
		c.stop(growingMachines[0]...)
		c.oms = oms
		c.admin = c.newClient("operator", oms...)
		c.alsoChangeOM(func(cfg *om.Config) {
			*cfg = standalone.InCluster(*cfg)
			cfg.Repair.BalancerThreshold = 100 * float64(2<<20) / diskSize
			cfg.Blocks.BlockSize, cfg.Blocks.ContainerSize = 1<<20, 1<<20
		})
		c.start(slices.Concat(growingMachines[:machines]...)...)
		test(c)
	}, func(c *cluster) {
		c.alsoChangeOM(func(cfg *om.Config) { cfg.Machine, cfg.BootID = machineOf(cfg.ID), machineOf(cfg.ID) })
		c.changeDatanode = func(cfg *datanode.Config) {
			cfg.Machine, cfg.BootID = machineOf(cfg.Hostname), machineOf(cfg.Hostname)
		}
	})
}

func (c *cluster) survivesAMachine() error {
	status, err := c.admin.Status(c.ctx())
	if err == nil && status.Safety.Store.Machines < 1 {
		return errors.New(status.Safety.Summary)
	}
	return err
}

// Machines lose power while the data spread. The first machine is destroyed as soon as the status allows that.
func TestGrownServerSpreadsItsData(t *testing.T) {
	testenv.Medium(t)
	for seed := range testenv.Seeds(t, 4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			machines, rng := 3+int(seed%2), rand.New(rand.NewPCG(seed, 0))
			withGrownServer(t, machines, func(c *cluster) {
				for pause := time.Second; pause < time.Minute; pause *= 3 {
					time.Sleep(time.Duration(rng.Int64N(int64(pause))))
					victim := growingMachines[rng.IntN(machines)]
					c.kill(victim...)
					c.start(victim...)
				}
				c.await("a machine may fail", 10*time.Minute, c.survivesAMachine)
				c.putFilled(bucket, "b")
				c.wipe(growingMachines[0]...)
				c.want("early")
				c.must(c.readFilled(bucket, "a"))
				c.must(c.readFilled(bucket, "b"))
			})
		})
	}
}

func TestNoWriteDependsOnOneMachine(t *testing.T) {
	testenv.Medium(t)
	withGrownServer(t, 3, func(c *cluster) {
		c.await("a machine may fail", 10*time.Minute, c.survivesAMachine)
		c.kill("dn5", "dn6", "dn7", "dn8")
		for _, pause := range []time.Duration{0, 3 * time.Minute} {
			time.Sleep(pause)
			key := client.KeyRef{BucketRef: bucket, Key: "refused"}
			if _, err := c.admin.PutObject(c.ctx(), key, strings.NewReader("x"), client.PutOptions{}); err == nil {
				c.t.Fatalf("after %v, the disks of one machine were enough for a write", pause)
			}
		}
		c.start("dn5")
		time.Sleep(10 * time.Second)
		c.putFilled(bucket, "b")
		c.wipe(growingMachines[0]...)
		c.must(c.readFilled(bucket, "b"))
	})
}

func TestOutageOfAMachineConvertsNothing(t *testing.T) {
	testenv.Medium(t)
	withGrownServer(t, 4, func(c *cluster) {
		c.await("a machine may fail", 10*time.Minute, c.survivesAMachine)
		c.kill(growingMachines[3]...)
		time.Sleep(10 * time.Minute)
		status, err := c.admin.Status(c.ctx())
		c.must(err)
		if status.Encoding.Encoded.Containers == 0 {
			c.t.Errorf("the encoded object has become copies: %+v", status.Encoding)
		}
	})
}

func TestDataMoveToAnAddedMachine(t *testing.T) {
	testenv.Medium(t)
	withGrownServer(t, 3, func(c *cluster) {
		c.await("a machine may fail", 10*time.Minute, c.survivesAMachine)
		c.createBucket("copies", "none", 0)
		for key := range 10 {
			c.putFilled(client.S3Bucket("copies"), fmt.Sprintf("%04d", key))
			time.Sleep(10 * time.Second) // the container closes
		}
		c.start("dn9")
		c.await("the new machine has a full container", 10*time.Minute, func() error {
			if size := len(c.containerBytes("dn9")); size < 1<<20 {
				return fmt.Errorf("it has %d bytes", size)
			}
			return nil
		})
	})
}

func TestLastCopyIsRebuiltOnItsOwnMachine(t *testing.T) {
	testenv.Long(t)
	withGrownServer(t, 3, func(c *cluster) {
		c.await("a machine may fail", 10*time.Minute, c.survivesAMachine)
		c.createBucket("copies", "none", 0)
		c.putFilled(client.S3Bucket("copies"), "b")
		c.kill("dn5", "dn6", "dn7", "dn8")
		time.Sleep(4 * time.Minute)
		for _, name := range growingMachines[0][1:] {
			c.kill(name)
			c.must(c.readFilled(client.S3Bucket("copies"), "b"))
			c.start(name)
			time.Sleep(10 * time.Second)
		}
	})
}
