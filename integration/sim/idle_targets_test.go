package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/s3g/replication"
)

// awaitJobProblem waits until a problem is in the status, or is gone, and returns the summary of the only job.
func (c *cluster) awaitJobProblem(kind problems.Kind, present bool) (summary string) {
	c.t.Helper()
	c.await(fmt.Sprintf("%s is present: %v", kind, present), 4*time.Minute, func() error {
		status, err := c.admin.Status(c.ctx())
		if err != nil {
			return err
		}
		summary = status.Jobs[0].Summary()
		if strings.Contains(fmt.Sprint(status.Problems), string(kind)) != present {
			return fmt.Errorf("%s; problems: %v", summary, status.Problems)
		}
		return nil
	})
	return summary
}

func TestIdleReplicationNoticesALostTarget(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	simnet.Run(t, func(t *testing.T) {
		e := &episode{cluster: newSite(t, 1, 1<<30)}
		e.startSite()
		e.start("s3g2")
		e.replicate("idle", false)
		time.Sleep(time.Minute) // simulated; the first probe succeeds
		targets, err := e.admin.ListTargets(e.ctx(), client.S3Bucket("idle"))
		e.must(err)

		e.must(e.s3().RemoveBucket(e.ctx(), "idle-copy"))
		summary := e.awaitJobProblem(problems.ReplicationIncomplete, true)
		if !strings.Contains(summary, "nothing can be sent: NoSuchBucket") {
			t.Errorf("the status: got %q, want %q in it", summary, "nothing can be sent: NoSuchBucket")
		}
		if strings.Contains(summary, "up to 0s") {
			t.Errorf("the status: got %q, want no %q in it", summary, "up to 0s")
		}
		e.refused(replication.CheckSender(e.ctx(), e.admin, targets[0]), "NoSuchBucket")

		e.createBucket("idle-copy", "", time.Hour)
		e.must(replication.CheckSender(e.ctx(), e.admin, targets[0]))
		e.awaitJobProblem(problems.ReplicationIncomplete, false)
	})
}

func TestDailyBackupNoticesALostRepository(t *testing.T) {
	testenv.Medium(t)
	withBackup(t, false, func(cfg *backup.Config) { cfg.Interval = 24 * time.Hour }, func(c *cluster, v *vault) {
		time.Sleep(time.Minute) // simulated; the first round succeeds
		c.awaitJobProblem(problems.BackupIncomplete, false)
		for _, down := range []bool{true, false} {
			v.set(func() { v.down = down })
			c.awaitJobProblem(problems.BackupIncomplete, down)
		}
	})
}
