package cluster

import (
	"cmp"
	"flag"
	"fmt"
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/mini-ozone/mini-ozone/integration/faults/intercept"
	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

var growthStride = flag.Int("growth.stride", 0, "interrupt a growing server at every so many steps; 0: at a random one")

func TestLifeOfAClusterInOneLine(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	if harness.InOwnMounts(t) {
		return
	}
	c := newServerCluster(t, 2, 2, 2)
	first, second, third := c.all[0], c.all[1], c.all[2]
	third.start(quickRepairs + c.line())
	second.start(quickRepairs + c.line())
	third.awaitLog("no answer from " + first.Host + ":9861;")
	first.refuses("different admin keys", c.line(), "OZONE_ADMIN_KEY="+strings.Repeat("b", 64))
	first.refuses("different root credentials", c.line(), "MINIO_ROOT_PASSWORD=another-password")
	first.refuses("use the same command line", strings.Replace(c.line(), "{1...2}", "1", 1))
	if files := slices.Concat(first.Files(), second.Files(), third.Files()); len(files) > 0 {
		t.Fatalf("refused starts have written %v", files)
	}
	first.start(quickRepairs + c.line())
	c.wantServing(c.all...)
	first.createUserAndBucket()
	second.write()
	third.awaitProtection()
	third.await("mc admin info store", "Drives: 6/6 OK")
	third.awaitMaintenanceStatus(http.StatusOK)

	t.Log("an empty machine replaces the founder")
	first.Destroy()
	third.write()
	third.awaitMaintenanceStatus(http.StatusPreconditionFailed)
	third.await("mc admin info store", "Drives: 4/6 OK")
	first.refuses("different master keys", c.line(), "OZONE_SSE_KEYS=other:"+strings.Repeat("A", 43)+"=")
	first.start(quickRepairs + c.line())
	first.await("admin status --check", "6 datanodes", "Healthy. Survives the loss of any 1 disk or 1 machine")
	c.wantServing(first)
	first.await("mc admin info store", "Drives: 6/6 OK")
	first.readAll()

	t.Log("the disk with an om is replaced")
	old := regexp.MustCompile(`(?m)^(\S+) .* yes `).FindStringSubmatch(second.await("admin disk list", " yes "))[1]
	spare := harness.MountPowerDisk(t, second.Path("disk3")).Dir()
	defer second.Crash() // before that disk is unmounted
	second.stop()        // a running server has its own mount namespace
	second.start(quickRepairs + c.line())
	second.await("admin disk replace " + old + " " + spare)
	second.await("admin disk list", "its disk was removed", " yes ")
	second.awaitProtection()

	t.Log("a fourth machine is added")
	fourth := c.addMachine(1)
	fourth.start(quickRepairs + c.line())
	c.wantServing(fourth)
	fourth.await("admin ok-to-stop " + third.Host)
	third.stop()
	fourth.write()
	third.refuses("belongs to a cluster", third.Folders())
	third.start(quickRepairs + c.line())
	c.wantServing(third)
	third.readAll()

	t.Log("empty machines form no store beside the data of the fourth")
	for _, m := range c.all[:3] {
		m.Destroy()
	}
	for _, m := range c.all[:3] {
		m.start(c.line())
	}
	first.awaitLog("no metadata server has the metadata of this cluster")
}

func TestDecommissionedMachineLeavesNoWarning(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	if harness.InOwnMounts(t) {
		return
	}
	c := newServerCluster(t, 1, 1, 1, 1)
	first, leaving := c.all[0], c.all[3]
	for _, m := range c.all {
		m.start(quickRepairs + c.line())
	}
	c.wantServing(c.all...)
	first.createUserAndBucket()
	first.write()
	first.await("admin datanode decommission " + leaving.Host)
	first.await("admin datanode list", "DECOMMISSIONED")
	first.await("admin status --check")
	leaving.Destroy()
	first.readAll()
}

// A machine runs for a while without its disk. Then that disk and a machine that lags behind are a majority.
func TestReturningDiskElectsNoLaggingMachine(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	if harness.InOwnMounts(t) {
		return
	}
	c := newServerCluster(t, 1, 1, 1)
	current, lagging, returning := c.all[0], c.all[1], c.all[2]
	for _, m := range c.all {
		m.start(c.line())
	}
	c.wantServing(c.all...)
	current.createUserAndBucket()
	current.await("admin ok-to-stop " + lagging.Host)
	returning.stop()
	disk, aside := returning.Path("disk1"), t.TempDir()
	check(t, exec.Command("cp", "-aT", disk, aside).Run())
	returning.Destroy()
	returning.start(c.line())
	c.wantServing(returning)
	current.await("admin ok-to-stop " + lagging.Host)
	lagging.Crash()
	current.await("mc mb --ignore-existing store/acknowledged")
	current.Crash()
	returning.Destroy()
	check(t, exec.Command("cp", "-aT", aside, disk).Run())

	lagging.start(c.line())
	returning.start(c.line())
	returning.awaitLog("has used a newer directory")
	current.start(c.line())
	c.wantServing(c.all...)
	returning.await("mc ls store", "acknowledged")
}

func TestClusterInOneLineRecoversFromOneMachine(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	if harness.InOwnMounts(t) {
		return
	}
	c := newServerCluster(t, 1, 1, 1)
	for _, m := range c.all {
		m.start(c.line())
	}
	c.wantServing(c.all...)
	survivor := c.all[2]
	survivor.createUserAndBucket()
	survivor.write()
	survivor.await("admin ok-to-stop " + c.all[0].Host) // the survivor has all changes
	c.all[0].Destroy()
	c.all[1].Destroy()
	survivor.Crash()
	survivor.await("admin om recover --yes --dir " + survivor.Path("disk1/om"))
	for _, m := range c.all {
		m.start(c.line())
	}
	survivor.await("admin om adopt")
	c.wantServing(c.all...)
	c.all[0].write()
	c.all[1].readAll()
}

// TestServerGrowsInPlace cuts the power of a server while it becomes a cluster. Then it must be the old server or a
// part of the cluster. In the end, the server is destroyed as soon as the status allows that.
func TestServerGrowsInPlace(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	if harness.InOwnMounts(t) {
		return
	}
	for _, layout := range []struct{ disks, steps int }{{1, 90}, {4, 360}} {
		stride := cmp.Or(*growthStride, layout.steps)
		for step := 1 + testenv.Rand(t).IntN(stride); step <= layout.steps; step += stride {
			t.Run(fmt.Sprintf("%d disks, step %d", layout.disks, step), func(t *testing.T) {
				growInPlace(t, layout.disks, step)
			})
		}
	}
}

// A server has more disks than its command line names, and the topology for all does not name them either.
func TestServerGrowsWithItsAddedDisks(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	if harness.InOwnMounts(t) {
		return
	}
	c := newServerCluster(t, 2, 1, 1)
	server, other := c.all[0], c.all[1]
	added := []string{harness.MountPowerDisk(t, server.Path("added1")).Dir(),
		harness.MountPowerDisk(t, server.Path("added2")).Dir()}
	defer server.Crash() // before those disks are unmounted
	server.start(server.Folders())
	c.wantServing(server)
	for _, disk := range added {
		server.await("admin disk add " + disk)
	}
	server.createUserAndBucket()
	server.write()
	server.stop()
	for _, m := range c.all {
		m.start(c.line())
	}
	c.wantServing(c.all...)
	server.stop()
	server.start(c.line())
	c.wantServing(server)
	other.await("mc admin info store", "Drives: 6/6 OK")
	other.readAll()
}

func growInPlace(t *testing.T, disks, step int) {
	c := newServerCluster(t)
	c.isKeyless = true // as by default
	for _, count := range []int{2, disks, 2} {
		c.addMachine(count)
	}
	server, other := c.all[1], c.all[2]
	repository := t.TempDir()
	backup := "OZONE_BACKUP_TO=" + repository
	server.start(server.Folders())
	c.wantServing(server)
	server.createUserAndBucket()
	server.write()
	server.await("sh snapshot create /s3v/bucket before")
	server.await("backup run --new " + repository)
	server.stop()

	c.all[0].start(quickRepairs+c.line(), backup)
	other.start(quickRepairs+c.line(), backup)
	server.cutPowerAt(step, func() { server.start(quickRepairs+c.line(), backup) })
	server.start(server.Folders(), backup)
	if server.serves() {
		t.Log("the old server is left")
		server.readAll()
		server.write()
		server.stop()
	} else if !strings.Contains(server.Log(), "belongs to a cluster") {
		t.Fatal("neither the old server nor the cluster is left")
	}
	server.start(quickRepairs+c.line(), backup)
	c.wantServing(c.all...)
	other.readAll()
	other.write()
	other.awaitProtection()
	server.Destroy()
	other.readAll()
	other.await("sh snapshot list /s3v/bucket", "before")
	if *growthStride == 0 {
		c.restoreFrom(repository)
	}
}

// restoreFrom stops and destroys the cluster after its next restore point, and restores it onto the first machine.
func (c *serverCluster) restoreFrom(repository string) {
	first, last := c.all[0], c.all[len(c.all)-1]
	last.awaitNextRestorePoint(repository)
	last.write()
	running := slices.DeleteFunc(slices.Clone(c.all), (*serverMachine).hasExited)
	c.stopTogether(running...) // the final restore point needs a majority
	for _, m := range c.all {
		m.Destroy()
	}
	first.await("backup restore " + repository + " " + first.Folders())
	for _, m := range c.all {
		m.start(c.line(), "OZONE_BACKUP_TO="+repository)
	}
	c.wantServing(c.all...)
	last.readAll()
}

func (m *serverMachine) awaitNextRestorePoint(repository string) {
	points := m.await("backup list " + repository)
	m.write()
	testenv.EventuallyWithin(m.t, 3*time.Minute, "the backup continues", func() (any, bool) {
		return points, m.await("backup list "+repository) != points
	})
}

// cutPowerAt starts the server, and cuts the power before its nth sync, rename or removal of a file outside the
// datanodes, or else when it has started.
func (m *serverMachine) cutPowerAt(n int, start func()) {
	var steps atomic.Int64
	killed := make(chan struct{})
	isStep := func(call intercept.Call) bool {
		return slices.Contains([]string{"sync", "rename", "remove"}, call.Kind)
	}
	supervisor, err := intercept.Start(func(call intercept.Call) unix.Errno {
		if !isStep(call) || !strings.HasPrefix(call.Path, m.Path("disk")) || strings.Contains(call.Path, "/datanode-") {
			return 0
		}
		step := steps.Add(1)
		if step == int64(n) {
			m.t.Log("the power fails before:", call.Kind, call.Path)
		}
		if step >= int64(n) {
			<-killed
		}
		return 0
	})
	check(m.t, err)
	usual := m.Wrapper
	m.Wrapper = slices.Concat(supervisor.Command(isStep), []string{"/usr/bin/env"}, usual) // env searches PATH
	start()
	testenv.EventuallyWithin(m.t, 2*time.Minute, "the step is reached", func() (any, bool) {
		return steps.Load(), steps.Load() >= int64(n) || m.hasExited() || m.Probe(m.t.Context()) == nil
	})
	m.t.Log("steps:", steps.Load())
	m.Wrapper = usual
	check(m.t, syscall.Kill(-m.PID(), syscall.SIGKILL))
	close(killed)
	m.CutPower()
	check(m.t, supervisor.Close())
}
