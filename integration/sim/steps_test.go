package sim

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/datanode/vfs/vfstest"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// step is a critical step: a stretch of work in which a fault is most likely to do harm, and which faults at random
// times would rarely meet. aim starts the work, holds it inside the step, and lets a fault strike. It reports whether
// the fault has struck inside.
type step struct {
	name string
	aim  func(*episode) bool
}

// steps are the critical steps at which an episode aims while all clients work. The last ones need the data of the
// first.
var steps = []step{
	{"an upload is between two stripes", func(e *episode) bool { return e.interruptUploads(stripedBucket, 3) }},
	{"an upload is between two chunks of its replicas", func(e *episode) bool {
		return e.interruptUploads(replicasBucket, 1)
	}},
	{"a deleted object is half downloaded", (*episode).interruptDownload},
	{"a datanode has written a block and not synced it", func(e *episode) bool {
		return e.interruptAt(vfstest.OpSync, isLog)
	}},
	{"a datanode that is being decommissioned hands over a container", (*episode).interruptDecommissioning},
	{"the balancer moves a container", (*episode).interruptBalancer},
}

// fullDisks is the step at which an episode aims when only the stories go on. The other clients do not expect 507.
var fullDisks = step{"a full disk erases deleted blocks", (*episode).interruptErasing}

// aimAt aims at a step until a fault has struck inside. The test fails if the count is still zero after some attempts.
func (e *episode) aimAt(s step) {
	for attempt := 0; attempt < 5 && e.hits[s.name] == 0 && !e.t.Failed(); attempt++ {
		e.strike(fault{"a fault strikes while " + s.name, func(e *episode) {
			if s.aim(e) {
				e.hits[s.name]++
			}
		}})
	}
	if e.hits[s.name] == 0 && !e.t.Failed() {
		// The episode goes on, because the bug that has removed the step may also lose data.
		e.t.Cleanup(func() { e.t.Errorf("the episode proves too little: no fault has struck while %s", s.name) })
	}
}

// loseDatanodes makes up to four datanodes unreachable at once for the named machines, or takes their power.
func (e *episode) loseDatanodes(machines ...string) {
	lost := e.some(datanodes, 1+e.rng.IntN(4))
	if e.rng.IntN(4) == 0 {
		e.note("%v lose power", lost)
		e.kill(lost...)
		e.start(lost...)
		return
	}
	e.note("%v cannot reach %v", machines, lost)
	for _, machine := range machines {
		for _, name := range lost {
			e.net.Reject(machine, name)
		}
	}
}

// interruptUploads lets datanodes fail in the middle of slow uploads, one upload after the other.
func (e *episode) interruptUploads(bucket string, uploads int) (hit bool) {
	for range uploads {
		halfway, done := make(chan struct{}), make(chan struct{})
		s := e.newStoryteller()
		go func() {
			defer close(done)
			s.uploadSlowly(bucket, func() {
				select {
				case halfway <- struct{}{}:
				case <-done:
				}
			})
		}()
		select {
		case <-halfway:
			hit = true
			e.loseDatanodes(gateways...)
			time.Sleep(200*time.Millisecond + e.upTo(3*time.Second))
			e.heal()
			<-done
		case <-done:
		}
	}
	return hit
}

// interruptDownload lets datanodes fail in the middle of a download.
func (e *episode) interruptDownload() (hit bool) {
	bucket := e.any([]string{stripedBucket, replicasBucket})
	_ = e.beginDownload(bucket, blockSize+1<<20).read(func(done int) { // it may fail, but no byte may be wrong
		if done == 1<<20 {
			hit = true
			e.loseDatanodes("admin")
		}
	})
	return hit
}

// isLog reports whether a file is the log of a container.
func isLog(_ *disk, file string) bool { return strings.HasSuffix(file, ".log") }

// isNewReplica reports whether a file is being built as a replica or shard that the disk does not have yet.
func isNewReplica(d *disk, file string) bool {
	name, building := strings.CutSuffix(file, ".new")
	if !building {
		return false
	}
	files, _ := d.files.List(path.Dir(file)) // the folder of an existing file exists
	return !slices.Contains(files, path.Base(name)+".log")
}

// interruptAt waits until any datanode is about to do an operation with a matching file. Then that datanode loses
// power, and perhaps the leader too.
func (e *episode) interruptAt(kind vfstest.Kind, matches func(d *disk, file string) bool) bool {
	caught := make(chan string, len(datanodes))
	for _, name := range datanodes {
		d := e.disks[name]
		d.hangAt(func(op vfstest.Op) bool {
			if op.Kind != kind || !matches(d, op.Name) {
				return false
			}
			caught <- name
			return true
		})
	}
	defer func() {
		for _, d := range e.disks {
			d.hangAt(nil)
			d.resume()
		}
	}()
	select {
	case name := <-caught:
		victims := []string{name}
		if e.rng.IntN(2) == 0 {
			leader, _ := e.leader()
			victims = append(victims, leader)
		}
		e.note("%v lose power before the operation %q", victims, kind)
		e.kill(victims...)
		e.start(victims...)
		return true
	case <-time.After(2 * time.Minute):
		return false
	}
}

// nodes returns the healthy datanodes, the one with the most data first.
func (e *episode) nodes() (nodes []client.NodeInfo) {
	e.await("om lists the datanodes", recoveryLimit, func() (err error) {
		nodes, err = e.admin.ListNodes(e.ctx())
		nodes = slices.DeleteFunc(nodes, func(n client.NodeInfo) bool { return n.Health != "HEALTHY" })
		if err == nil && len(nodes) != len(datanodes) {
			err = fmt.Errorf("%d datanodes are healthy", len(nodes))
		}
		return err
	})
	slices.SortFunc(nodes, func(a, b client.NodeInfo) int { return int(b.Used) - int(a.Used) })
	return nodes
}

// interruptDecommissioning decommissions a datanode, and throws its disk away as soon as om allows that. All data must
// then be redundant without it.
func (e *episode) interruptDecommissioning() bool {
	e.await("all data are redundant", repairLimit, e.redundant) // so the next new replica is no repair
	node := e.nodes()[0]
	e.await("the decommissioning begins", recoveryLimit, func() error {
		return e.admin.SetNodeState(e.ctx(), node.ID, string(ompb.Decommissioning), time.Time{})
	})
	hit := e.interruptAt(vfstest.OpRename, isNewReplica)
	e.await(node.Host+" is decommissioned", 3*repairLimit, func() error {
		nodes, err := e.admin.ListNodes(e.ctx())
		done := func(n client.NodeInfo) bool { return n.ID == node.ID && n.OpState == string(ompb.Decommissioned) }
		if err == nil && !slices.ContainsFunc(nodes, done) {
			err = fmt.Errorf("it still has the containers %+v", e.containersOf(node.ID))
		}
		return err
	})
	e.wipe(node.Host)
	e.start(node.Host)
	e.await("om has noticed the new disk", recoveryLimit, e.healthy)
	e.await("all data are redundant", repairLimit, e.redundant)
	return hit
}

// containersOf returns the containers of which a datanode is a member, as far as om answers.
func (e *episode) containersOf(node string) []*ompb.ContainerInfo {
	all, _, _ := e.admin.ListContainers(e.ctx(), 0, 1000)
	return slices.DeleteFunc(all, func(c *ompb.ContainerInfo) bool { return !slices.Contains(c.Nodes, node) })
}

// interruptBalancer makes the disk with the most data small, so that the balancer has something to do.
func (e *episode) interruptBalancer() bool {
	e.await("all data are redundant", repairLimit, e.redundant) // so the next new replica is no repair
	e.disks[e.nodes()[0].Host].leaveFree(1 << 30)
	time.Sleep(10 * time.Second)      // heartbeats report the size
	_ = e.admin.StopBalancer(e.ctx()) // that of an earlier attempt; if it goes on, the start fails
	if err := e.admin.StartBalancer(e.ctx(), 0.001, 16<<20); err != nil {
		e.note("the balancer does not start: %v", err)
		return false
	}
	return e.interruptAt(vfstest.OpRename, isNewReplica)
}

// interruptErasing fills the disks. Writes may fail then, and om erases deleted blocks after a few seconds.
func (e *episode) interruptErasing() bool {
	e.beginDownload(replicasBucket, 1<<20) // something to erase
	for _, name := range datanodes {
		e.disks[name].leaveFree(e.rng.Int64N(4 << 20))
	}
	ctx, stop := context.WithCancel(context.Background())
	var writing sync.WaitGroup
	defer writing.Wait()
	defer stop()
	for _, bucket := range []string{stripedBucket, replicasBucket} {
		s := e.newStoryteller()
		writing.Go(func() {
			s.uploadSlowly(bucket, func() {})
			s.run(ctx)
		})
	}
	hit := e.interruptAt(vfstest.OpPunch, isLog)
	time.Sleep(20 * time.Second)
	return hit
}
