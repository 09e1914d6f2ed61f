package sim

import (
	"context"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/backup/restore"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// backupWait runs "ozone backup wait".
func (c *cluster) backupWait() error {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Minute)
	defer cancel()
	err := restore.Wait(ctx, c.admin, io.Discard)
	c.must(ctx.Err())
	return err
}

// awaitFetched returns the first datanodes that have fetched a container from the backup.
func (c *cluster) awaitFetched() (names []string) {
	for began := time.Now(); time.Since(began) < 5*time.Minute; time.Sleep(5 * time.Millisecond) {
		containers, _, err := c.admin.ListContainers(c.ctx(), 0, 1000)
		c.must(err)
		for _, m := range containers {
			if m.Blocks == 0 || slices.Contains(m.Nodes, ompb.BackupNode) {
				continue
			}
			for name := range c.disks {
				if slices.Contains(m.Nodes, c.running[name].datanode.ID()) {
					names = append(names, name)
				}
			}
			return names
		}
	}
	c.t.Fatal("nothing was fetched")
	return nil
}

// The datanodes that have just fetched a container are lost for good, while the backup cannot be reached.
func TestDatanodeIsLostDuringARestore(t *testing.T) {
	testenv.Long(t)
	for _, scheme := range []string{"none", "rs-2-2-1024k"} {
		t.Run(scheme, func(t *testing.T) {
			t.Parallel()
			simnet.Run(t, func(t *testing.T) {
				v, original := newVault(t, false), newSite(t, 4, 1<<30)
				original.backup = v.config()
				original.startSite()
				original.createBucket(bucket.Bucket, scheme, 0)
				want := objects{"a": original.store("a", 700<<10)}
				original.awaitBackup(2 * time.Minute)
				original.close()
				at, points := v.points()
				c := v.restoreTo(newSite(t, 7, 1<<30), at, points, false)
				holders := c.awaitFetched()
				c.kill(holders[:min(len(holders), 3)]...)
				c.kill("s3g1")
				if c.backupWait() == nil {
					t.Error("the wait succeeds although an object is on no disk")
				}
				c.start("s3g1")
				c.await("the object is fetched again", 10*time.Minute, c.backupWait)
				c.kill("s3g1")
				c.wantContents(c.contents(), want)
			})
		})
	}
}
