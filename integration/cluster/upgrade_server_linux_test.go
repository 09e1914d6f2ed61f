package cluster

import (
	"context"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/integration/harness"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
)

// TestServerUpgradesWithItsBackup upgrades each layout of "ozone server" under load. The store is then destroyed, and
// restored from the backup that the previous release has begun.
func TestServerUpgradesWithItsBackup(t *testing.T) {
	testenv.Long(t)
	if *upgradeFrom == "" {
		t.Skip("no -upgrade.from")
	}
	if harness.InOwnMounts(t) {
		return
	}
	help, err := exec.Command(*upgradeFrom+"/ozone", "server", "--help").Output()
	check(t, err)
	for name, disks := range map[string][]int{"one disk": {1}, "four disks": {4}, "cluster": {2, 2, 2}} {
		if len(disks) > 1 && !strings.Contains(string(help), "http://node") {
			t.Log("that release has only clusters of separate servers")
			continue
		}
		t.Run(name, func(t *testing.T) { newServerCluster(t, disks...).upgradeWithBackup(t.TempDir()) })
	}
}

func (c *serverCluster) upgradeWithBackup(repository string) {
	first, backup := c.all[0], "OZONE_BACKUP_TO="+repository
	line := "-D mini.backup.interval=5s " + c.line()
	startAll := func(variables ...string) {
		for _, m := range c.all {
			m.Program = *upgradeFrom + "/ozone"
			m.start(line, variables...)
		}
		c.wantServing(c.all...)
	}
	startAll()
	first.createUserAndBucket()
	first.write()
	first.await("backup run --new " + repository)
	c.stopTogether(c.all...)
	startAll(backup)

	for i, m := range c.all {
		m.awaitNextRestorePoint(repository) // a new leader pauses the backup, and a stop fails meanwhile
		if len(c.all) > 1 {
			m.await("admin ok-to-stop " + m.Host)
		}
		neighbor := c.all[(i+1)%len(c.all)]
		neighbor.writeDuring(func() {
			m.stop()
			m.Program = harness.Programs(c.t) + "/ozone"
			m.start(line, backup)
			c.wantServing(m)
		})
		m.readAll()
	}
	first.await("admin om finalize")
	first.await("admin check")
	c.restoreFrom(repository)
}

// writeDuring writes through this machine while restart runs. Requests may fail only if there is no other machine.
func (m *serverMachine) writeDuring(restart func()) {
	var writer sync.WaitGroup
	defer writer.Wait()
	ctx, cancel := context.WithCancel(m.t.Context())
	defer cancel()
	writer.Go(func() {
		for running := true; running; running = ticks.Sleep(ctx, 100*time.Millisecond) {
			if err := m.tryWrite(); err != nil && len(m.all) > 1 {
				m.t.Error("during a rolling upgrade:", err)
			}
		}
	})
	restart()
}
