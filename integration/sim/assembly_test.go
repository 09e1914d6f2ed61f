package sim

import (
	"context"
	"fmt"
	"io"
	"math"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// assembly is a store on machines, with an application that remembers what was acknowledged.
type assembly struct {
	*smallStore
	written map[string]string // by path
}

// withMachines runs a test with machines that have these numbers of disks, and that are still off.
func withMachines(t *testing.T, disks []int, test func(*assembly)) {
	t.Parallel()
	simnet.Run(t, func(t *testing.T) {
		a := &assembly{smallStore: newMachines(t), written: map[string]string{}}
		for i, count := range disks {
			a.addDisks(fmt.Sprint("node", i+1), count, 1<<30)
		}
		if len(disks) > 1 {
			a.shareLine()
		}
		test(a)
		a.checkAlive()
	})
}

func withEachLayout(t *testing.T, test func(*assembly)) {
	for name, disks := range map[string][]int{"one folder": {1}, "several disks": {4}, "cluster": {2, 2, 1}} {
		t.Run(name, func(t *testing.T) { withMachines(t, disks, test) })
	}
}

func (a *assembly) switchAllOn() { a.switchOnMachines(a.machineNames()...) }

// moveIn starts the store for the first time, and gives it a bucket with objects.
func (a *assembly) moveIn() {
	a.switchAllOn()
	a.ok(a.root, "PUT /bucket", "")
	a.write()
}

// write stores encrypted objects, so that a lost key is noticed like lost data.
func (a *assembly) write() {
	for _, size := range []int{100, 200 << 10} {
		path, content := fmt.Sprint("/bucket/", len(a.written)), recipe{len(a.written), size}.content()
		a.ok(a.root, "PUT "+path, content, "X-Amz-Server-Side-Encryption", "AES256")
		a.written[path] = content
	}
}

func (a *assembly) wantAllObjects() {
	a.t.Helper()
	for path, want := range a.written {
		if status, got := a.do(a.root, "GET "+path, ""); got != want {
			a.violation("%s cannot be read: %d %.200q", path, status, got)
		}
	}
}

// upload sends an encrypted object, and reports whether the store has acknowledged it.
func (a *assembly) upload(path string, body io.Reader, size int) bool {
	req, err := s3raw.NewRequest(context.Background(), http.MethodPut, "http://"+a.gateway+path, body,
		"X-Amz-Server-Side-Encryption", "AES256")
	if err != nil {
		return false
	}
	req.ContentLength = int64(size)
	a.root.Header(req, "UNSIGNED-PAYLOAD")
	return s3raw.Read(a.http.Do(req)).Status == http.StatusOK
}

func (a *assembly) writeUntilFailure() {
	for {
		path, content := fmt.Sprint("/bucket/", len(a.written)), recipe{len(a.written), 5000}.content()
		if !a.upload(path, strings.NewReader(content), len(content)) {
			return
		}
		a.written[path] = content
	}
}

// startAndCutPower lets the power fail between a millisecond and two seconds after a start, often before S3 is served.
func (a *assembly) startAndCutPower() {
	a.start(a.machineNames()...)
	time.Sleep(time.Millisecond << a.rng.IntN(12))
	a.cutPower(a.machineNames()...)
}

func TestServerSurvivesPowerCuts(t *testing.T) {
	testenv.Medium(t)
	withEachLayout(t, func(a *assembly) {
		a.startAndCutPower()
		a.moveIn()
		for range 1 + testenv.Cases(5) {
			var writer sync.WaitGroup
			writer.Go(a.writeUntilFailure)
			time.Sleep(time.Duration(a.rng.Int64N(int64(100 * time.Millisecond))))
			a.cutPower(a.machineNames()...)
			writer.Wait()
			a.startAndCutPower()
			a.switchAllOn()
			a.wantAllObjects()
			a.write()
		}
		a.wantSoundMetadata()
	})
}

func TestFinalRestorePointHasTheLastUpload(t *testing.T) {
	testenv.Long(t)
	withEachLayout(t, func(a *assembly) {
		v := newVault(a.t, false)
		a.backup = v.config()
		a.switchAllOn()
		a.ok(a.root, "PUT /bucket", "")
		a.awaitBackup(3 * time.Minute)
		body, sender := io.Pipe()
		acknowledged := make(chan bool, 1)
		go func() { acknowledged <- a.upload("/bucket/last", body, 1) }()
		time.Sleep(time.Second)
		time.AfterFunc(3*time.Second, func() { // the upload ends within the five seconds for which a stop waits
			_, err := sender.Write([]byte("x"))
			sender.CloseWithError(err)
		})
		a.stopAll()
		if !<-acknowledged {
			a.violation("the stop has broken off an upload")
		}
		if _, isThere := v.tryPoint(v.points())["last"]; !isThere {
			a.violation("the final restore point lacks the last upload")
		}
	})
}

// A new leader gives nobody the lease on the backup for one period.
func TestStopRightAfterAStartMakesARestorePoint(t *testing.T) {
	testenv.Long(t)
	withEachLayout(t, func(a *assembly) {
		v := newVault(a.t, false)
		a.backup = v.config()
		a.switchAllOn()
		a.ok(a.root, "PUT /bucket", "")
		a.awaitBackup(3 * time.Minute)
		a.stopAll()
		a.switchAllOn()
		a.ok(a.root, "PUT /bucket/last", "x")
		a.stopAll()
		if _, isThere := v.tryPoint(v.points())["last"]; !isThere {
			a.violation("the final restore point lacks the last upload")
		}
	})
}

// The second failure within a minute makes the server build the tables anew, on another disk.
func TestKilledOMIsReplaced(t *testing.T) {
	testenv.Medium(t)
	withMachines(t, []int{4}, func(a *assembly) {
		a.moveIn()
		disk := func() string { return filepath.Dir(a.running["node1"].boot.om.Load().dir) }
		for failure := range 3 {
			before := disk()
			a.running["node1"].boot.om.Load().Kill()
			a.write()
			a.wantAllObjects()
			if moved := disk() != before; moved != (failure > 0) {
				a.t.Errorf("after failure %d, om has gone from %s to %s", failure+1, before, disk())
			}
		}
	})
}

// Each time the store has grown, it loses the hardware with which it began.
func TestServerGrowsThroughAllLayouts(t *testing.T) {
	testenv.Medium(t)
	withMachines(t, []int{1}, func(a *assembly) {
		a.moveIn()
		a.stopAll()
		a.addDisks("node1", 3, 1<<30)
		a.startAndCutPower()
		a.switchAllOn()
		a.write()
		time.Sleep(5 * time.Minute)
		first := a.machines["node1"].folders[0]
		a.cutPower("node1")
		a.unmount(first)
		a.switchAllOn()
		a.wantAllObjects()
		a.write()
		a.mount(first)
		time.Sleep(time.Minute)

		a.stopAll()
		a.addDisks("node2", 2, 1<<30)
		a.addDisks("node3", 2, 1<<30)
		a.shareLine()
		a.startAndCutPower()
		a.switchAllOn()
		a.write()
		a.await("a machine may fail", 10*time.Minute, a.survivesAMachine)
		a.cutPower("node1")
		a.useMachine("node2")
		a.wantAllObjects()
		a.write()
	})
}

func TestNewClusterWaitsForASecondCopyOfItsMetadata(t *testing.T) {
	testenv.Long(t)
	withMachines(t, []int{1, 1, 1}, func(a *assembly) {
		a.machines["node2"].noOM.Store(true)
		a.machines["node3"].noOM.Store(true)
		a.start(a.machineNames()...)
		time.Sleep(time.Minute)
		for name, p := range a.running {
			if p.boot.store.Load() != nil {
				a.violation("%s serves S3 while only one disk has the metadata", name)
			}
		}
		a.machines["node2"].noOM.Store(false)
		a.moveIn()
		a.wantAllObjects()
	})
}

// Rebuilding a machine on the two others would fill them, and would not let the store survive the loss of another one.
func TestAbsentMachineIsNotRebuiltOnItsPeers(t *testing.T) {
	testenv.Medium(t)
	withMachines(t, []int{2, 2, 2}, func(a *assembly) {
		a.moveIn()
		a.cutPower("node3")
		before := a.usedBytes()
		time.Sleep(4 * time.Minute)
		if grown := a.usedBytes() - before; grown > 50<<10 {
			a.violation("the disks have filled by %.0f bytes", grown)
		}
		a.follow(advice.Quotes{"machines-down": "ozone admin datanode decommission", "under-replicated": "Wait"}, func() {
			nodes, err := a.admin.ListNodes(a.ctx())
			a.must(err)
			for _, n := range nodes {
				if n.Host == "node3" {
					a.must(a.admin.SetNodeState(a.ctx(), n.ID, string(ompb.Decommissioning), time.Time{}))
				}
			}
		})
		a.wantAllObjects()
	})
}

// With 4+2 on three machines, an absent machine leaves no spare shard. One rebuilt shard ends that danger.
func TestAbsentMachineGetsOnlyOneShardRebuilt(t *testing.T) {
	testenv.Long(t)
	withMachines(t, []int{3, 3, 3}, func(a *assembly) {
		const shard = 1 << 20
		a.switchAllOn()
		a.createBucket(bucket.Bucket, "rs-4-2-1024k", 0)
		a.store("large", 4*shard)
		a.cutPower("node3")
		before := a.usedBytes()
		time.Sleep(5 * time.Minute)
		if rebuilt := (a.usedBytes() - before) / shard; math.Round(rebuilt) != 1 {
			a.violation("%.1f shards were rebuilt", rebuilt)
		}
	})
}

// An operator pulls a disk as soon as the list says that the disk was removed.
func TestOMLeavesADiskBeforeItIsRemoved(t *testing.T) {
	testenv.Long(t)
	withMachines(t, []int{5}, func(a *assembly) {
		a.moveIn()
		folderOfOM := func() string { return filepath.Dir(a.running["node1"].boot.om.Load().dir) }
		folder := folderOfOM()
		a.must(a.admin.ChangeDisks(a.ctx(), "", folder, false))
		isLeaving := func(d client.StoreDisk) bool { return d.Path == folder && d.State != client.DiskUnused }
		for began := time.Now(); slices.ContainsFunc(a.status().Disks, isLeaving); time.Sleep(100 * time.Millisecond) {
			if time.Since(began) > 5*time.Minute {
				a.violation("the disk is not removed")
			}
		}
		if folderOfOM() == folder {
			a.violation("om still works on the removed disk")
		}
		a.wantAllObjects()
	})
}
