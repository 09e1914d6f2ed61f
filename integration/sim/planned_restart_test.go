package sim

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/om"
)

// threeMachines has the datanodes of each machine.
var threeMachines = [][]string{{"dn1", "dn2"}, {"dn3", "dn4"}, {"dn5", "dn6"}}

// newClusterOfThreeMachines starts a cluster with the buckets stripedBucket and replicasBucket.
func newClusterOfThreeMachines(t *testing.T) *cluster {
	machines := map[string]string{"dn1": "a", "dn2": "a", "dn3": "b", "dn4": "b", "dn5": "c", "dn6": "c"}
	c := newCluster(t, testenv.Seed(t), func(c *cluster) {
		c.changeOM = func(cfg *om.Config) { cfg.Blocks.BlockSize, cfg.Blocks.ContainerSize = 64<<20, 256<<20 }
		c.changeDatanode = func(cfg *datanode.Config) { cfg.Machine = machines[cfg.Hostname] }
	})
	c.start("dn6")
	for name := range machines {
		c.await(name+" of a new cluster is ready", 30*time.Second, c.running[name].datanode.Rebuilt)
	}
	c.createBucket(stripedBucket, "rs-4-2-1024k", 0)
	c.createBucket(replicasBucket, "", 0)
	return c
}

// stopTogether stops servers at the same time, as the shutdown of their machine does.
func (c *cluster) stopTogether(names ...string) {
	var stopping sync.WaitGroup
	for _, name := range names {
		p := c.running[name]
		delete(c.running, name)
		stopping.Go(func() {
			defer p.network.Kill()
			if err := p.parts.Close(); err != nil {
				c.t.Errorf("%s did not stop cleanly: %v", name, err)
			}
		})
	}
	stopping.Wait()
}

func noise(size int) []byte {
	body := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(body) // never fails
	return body
}

// wantContent fails the test unless an object has these bytes.
func (c *cluster) wantContent(key client.KeyRef, body []byte) {
	c.t.Helper()
	object, err := c.admin.GetObject(c.ctx(), key, "")
	c.must(err)
	r := c.admin.ReadObject(c.ctx(), object, 0, -1)
	defer r.Close()
	if got, err := io.ReadAll(r); err != nil {
		c.t.Errorf("reading %v: got %v, want no error", key, err)
	} else if !bytes.Equal(got, body) {
		c.t.Errorf("%v: got %d bytes that differ from the %d wanted", key, len(got), len(body))
	}
}

// Uploads at several speeds have unfinished blocks while all datanodes are restarted.
func TestPlannedRestartsFailNoUpload(t *testing.T) {
	testenv.Long(t)
	for name, steps := range map[string][][]string{
		"datanodes": {{"dn1"}, {"dn2"}, {"dn3"}, {"dn4"}, {"dn5"}, {"dn6"}},
		"machines":  threeMachines,
	} {
		t.Run(name, func(t *testing.T) {
			simnet.Run(t, func(t *testing.T) { restartDuringUploads(newClusterOfThreeMachines(t), steps) })
		})
	}
}

func restartDuringUploads(c *cluster, steps [][]string) {
	body, ctx := noise(15<<20), client.WithCaller(c.t.Context(), "anonymous")
	restarting, restarted := context.WithCancel(ctx)
	var uploads sync.WaitGroup
	var keys []client.KeyRef
	for _, bucket := range []string{stripedBucket, replicasBucket} {
		for _, pause := range []time.Duration{200 * time.Millisecond, 2 * time.Second, time.Minute} {
			key := client.KeyRef{BucketRef: client.S3Bucket(bucket), Key: pause.String()}
			keys = append(keys, key)
			slow := &slowReader{from: bytes.NewReader(body), limit: 5 << 20,
				pause: func(int) { ticks.Sleep(restarting, pause) }}
			uploads.Go(func() {
				if _, err := c.admin.PutObject(ctx, key, slow, client.PutOptions{}); err != nil {
					c.t.Errorf("%v: %v", key, err)
				}
			})
		}
	}
	for _, names := range steps {
		time.Sleep(500 * time.Millisecond)
		c.stopTogether(names...)
		time.Sleep(time.Second)
		c.start(names...)
		for _, name := range names {
			c.await(name+" is ready", time.Minute, c.running[name].datanode.Ready)
		}
	}
	restarted()
	uploads.Wait()
	for _, key := range keys {
		c.wantContent(key, body)
	}
}

// A client that has found a machine down must use it again after its restart. Otherwise, what it writes during the
// restart of the second machine is only on the third.
func TestRestartedDatanodesGetBlocksAtOnce(t *testing.T) {
	testenv.Long(t)
	simnet.Run(t, func(t *testing.T) {
		c, body := newClusterOfThreeMachines(t), noise(1<<20)
		key := client.KeyRef{BucketRef: client.S3Bucket(stripedBucket), Key: "key"}
		for i, names := range threeMachines {
			c.stopTogether(names...)
			if i > 0 {
				c.wantContent(key, body)
			}
			_, err := c.admin.PutObject(c.ctx(), key, bytes.NewReader(body), client.PutOptions{})
			c.must(err)
			time.Sleep(time.Second)
			c.start(names...)
			for _, name := range names {
				c.await(name+" is ready", time.Minute, c.running[name].datanode.Ready)
			}
		}
	})
}

// Kubernetes replaces all machines by empty ones, each as soon as the datanodes of the last one are ready.
func TestMachinesAreReplacedNoFasterThanRebuilt(t *testing.T) {
	testenv.Long(t)
	simnet.Run(t, func(t *testing.T) {
		c, body := newClusterOfThreeMachines(t), noise(1<<20)
		put := func(bucket, name string, o client.PutOptions) client.KeyRef {
			key := client.KeyRef{BucketRef: client.S3Bucket(bucket), Key: name}
			_, err := c.admin.PutObject(c.ctx(), key, bytes.NewReader(body), o)
			c.must(err)
			return key
		}
		// The loss of this object must not keep the datanodes waiting for ever.
		put(replicasBucket, "one copy", client.PutOptions{Storage: client.ReplicationConfig{Replication: "ONE"}})
		var keys []client.KeyRef
		for _, names := range threeMachines {
			keys = append(keys, put(stripedBucket, names[0], client.PutOptions{}),
				put(replicasBucket, names[0], client.PutOptions{}))
			slow := names[0] == "dn1" // this rebuild begins long after the old datanodes count as dead
			c.must(c.admin.RunReplication(c.ctx(), !slow))
			c.wipe(names...)
			c.start(names...)
			if slow {
				time.Sleep(3 * time.Minute)
				if c.running["dn1"].datanode.Rebuilt() == nil {
					t.Error("a datanode is ready although nothing was rebuilt")
				}
				c.must(c.admin.RunReplication(c.ctx(), true))
			}
			for _, name := range names {
				c.await(name+" is rebuilt", 5*time.Minute, c.running[name].datanode.Rebuilt)
			}
		}
		for _, key := range keys {
			c.wantContent(key, body)
		}
	})
}

// As soon as an om with an empty disk is ready, the group can do without the other follower.
func TestReadyOMHasAVote(t *testing.T) {
	testenv.Long(t)
	scenario(t, func(c *cluster) {
		leader, followers := c.leader()
		c.net.Delay(leader, followers[0], 50*time.Millisecond)
		c.wipe(followers[0])
		c.start(followers[0])
		for began := time.Now(); c.running[followers[0]].om.Ready() != nil; time.Sleep(time.Millisecond) {
			if time.Since(began) > time.Minute {
				c.t.Fatal(c.running[followers[0]].om.Ready())
			}
		}
		for _, member := range c.group(leader).GetMembers() {
			if member.Role == "LEARNER" {
				c.t.Errorf("%s is ready without a vote", member.Id)
			}
		}
		c.kill(followers[1])
		c.put("after")
	})
}

// The status says why there is no leader, also in the first seconds, for which the command waits.
func TestStatusExplainsALostMajorityAtOnce(t *testing.T) {
	testenv.Long(t)
	scenario(t, func(c *cluster) {
		leader, followers := c.leader()
		c.kill(leader, followers[0])
		ctx, cancel := context.WithTimeout(c.ctx(), 3*time.Second)
		defer cancel()
		if _, err := c.admin.Status(ctx); err == nil || !strings.Contains(err.Error(), "2 of 3 metadata servers must run") {
			c.t.Errorf("the status: got %v, want an error with %q", err, "2 of 3 metadata servers must run")
		}
	})
}
