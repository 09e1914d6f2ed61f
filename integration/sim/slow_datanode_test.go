package sim

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/om"
)

// uploadFor lets four clients upload without a pause, and returns how many uploads they complete in the given time.
func (c *cluster) uploadFor(d time.Duration) int64 {
	users := &ledger{t: c.t, http: newUndoClient(c.t, 1, c.net.Process("users")).http}
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	content := recipe{1, 40 << 10}.content()
	var completed atomic.Int64
	var clients sync.WaitGroup
	for i := range 4 {
		clients.Go(func() {
			for ctx.Err() == nil {
				if r := users.send("PUT", fmt.Sprint("/load/", i, "-", time.Now().UnixNano()), strings.NewReader(content), len(content)); !r.ok() {
					c.t.Errorf("PUT: %d %.300s", r.status, r.body)
					return
				} else if ctx.Err() == nil {
					completed.Add(1)
				}
			}
		})
	}
	clients.Wait()
	return completed.Load()
}

// wantSlow checks which host the status and the metrics call slow; "" is none.
func (c *cluster) wantSlow(host string) {
	c.t.Helper()
	status, err := c.admin.Status(c.ctx())
	c.must(err)
	var named string
	for _, p := range status.Problems {
		if p.Kind == "disks-slow" {
			_, named, _ = strings.Cut(strings.Join(p.Items, ","), " on ")
		}
	}
	if named != host {
		c.t.Errorf("the status calls %q slow, want %q: %+v", named, host, status.Problems)
	}
	leader, _ := c.leader()
	if got := c.exports(leader, "disks-slow"); got != (host != "") {
		c.t.Errorf("the metric has a slow disk: %v; the slow host is %q", got, host)
	}
}

// The scheme needs all five datanodes. The yardstick is the same store with the slow datanode stopped.
func TestSlowMemberIsLeftOutAndReturns(t *testing.T) {
	testenv.Long(t)
	const usualSync = 100 * time.Millisecond // keeps the number of uploads small
	for name, slowDown := range map[string]func(*cluster){
		"disk": func(c *cluster) { c.disks["dn1"].slowDown(3 * time.Second) },
		"link": func(c *cluster) {
			for _, gateway := range gateways {
				c.net.Delay(gateway, "dn1", time.Second)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			simnet.Run(t, func(t *testing.T) {
				c := newCluster(t, testenv.Seed(t), func(c *cluster) {
					c.changeOM = func(cfg *om.Config) { cfg.Blocks = om.DefaultConfig().Blocks }
				})
				c.createBucket("load", "rs-3-2-1024k", 0)
				for _, d := range c.disks {
					d.slowDown(usualSync)
				}
				c.uploadFor(20 * time.Second)
				c.wantSlow("")

				slowDown(c)
				c.uploadFor(40 * time.Second)
				leftOut := c.uploadFor(20 * time.Second)
				time.Sleep(5 * time.Minute) // an idle store does not forget
				c.wantSlow("dn1")
				c.wantNoOrders()

				c.net.Heal()
				c.disks["dn1"].slowDown(usualSync)
				c.uploadFor(40 * time.Second)
				c.wantSlow("")
				before, _ := c.disks["dn1"].files.Usage("/") // the root always exists
				uploads := c.uploadFor(5 * time.Second)
				if after, _ := c.disks["dn1"].files.Usage("/"); after.Free >= before.Free {
					t.Errorf("dn1 is well again, but has got nothing of %d uploads", uploads)
				}

				c.stop("dn1")
				c.uploadFor(5 * time.Second)
				without := c.uploadFor(20 * time.Second)
				t.Logf("%d uploads with the slow datanode, %d without it", leftOut, without)
				if leftOut*100 < without*80 {
					t.Errorf("got %d uploads with the slow datanode, want at least 80 %% of %d", leftOut, without)
				}
			})
		})
	}
}

// Uploads that are queued for a dying disk go elsewhere, and every object has all its shards.
func TestQueuedUploadsLeaveASlowDisk(t *testing.T) {
	testenv.Long(t)
	simnet.Run(t, func(t *testing.T) {
		c := newCluster(t, testenv.Seed(t), func(c *cluster) {
			c.changeOM = func(cfg *om.Config) { cfg.Blocks = om.DefaultConfig().Blocks }
		})
		c.createBucket(bucket.Bucket, "rs-3-2-1024k", 0)
		c.disks["dn1"].limit(500e3)
		began := time.Now()
		var uploads sync.WaitGroup
		for i := range 40 { // dn1 would need 84 seconds
			uploads.Go(func() { c.store(fmt.Sprint(i), 3<<20) })
		}
		uploads.Wait()
		if took := time.Since(began); took > 40*time.Second {
			t.Errorf("the uploads took %v", took)
		}
		c.disks["dn1"].resume()
		c.kill("dn2", "dn3")
		for i := range 40 {
			users := &ledger{t: t, http: newUndoClient(t, 1, c.net.Process("users")).http}
			if r := users.send("GET", fmt.Sprint("/", bucket.Bucket, "/", i), nil, 0); len(r.body) != 3<<20 {
				t.Errorf("object %d: %d %.200s", i, r.status, r.body)
			}
		}
	})
}

// One of four machines with six disks is cut off without a sign.
func TestOneTimeoutExcludesAMachine(t *testing.T) {
	testenv.Long(t)
	withMachines(t, []int{6, 6, 6, 6}, func(a *assembly) {
		a.moveIn()
		a.useMachine("node1")
		for range 10 {
			a.write()
		}
		a.net.Unplug("node4")
		began := time.Now()
		for i := range 20 {
			if content := (recipe{i, 100 << 10}).content(); !a.upload("/bucket/a", strings.NewReader(content), len(content)) {
				a.t.Errorf("upload %d has failed", i)
			}
		}
		uploaded := time.Now()
		a.wantAllObjects()
		writing, reading := uploaded.Sub(began), time.Since(uploaded)
		if writing > 11*time.Second {
			a.t.Errorf("the uploads took %v, want at most 11s", writing)
		}
		if reading > time.Second/2 {
			a.t.Errorf("the downloads after the uploads took %v, want at most 500ms", reading)
		}
		a.net.Heal()
	})
}
