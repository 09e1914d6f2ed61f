package sim

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/om"
)

// rot zeroes some bytes in every file with repetitions of a text. The parity of equal shards is equal to them.
func (c *cluster) rot(text string) {
	for name, disk := range c.disks {
		dir := filepath.Join(c.root, name, "containers")
		files, err := disk.files.List(dir)
		c.must(err)
		for _, file := range files {
			f, err := disk.files.OpenWrite(filepath.Join(dir, file))
			c.must(err)
			content, err := io.ReadAll(io.NewSectionReader(f, 0, 2<<20))
			if at := bytes.Index(content, []byte(strings.Repeat(text, 100))); at >= 0 {
				_, err = f.WriteAt(make([]byte, 50), int64(at+10))
			}
			c.must(errors.Join(err, f.Close()))
		}
	}
}

// putFilled writes an object that consists of repetitions of its key.
func (c *cluster) putFilled(in client.BucketRef, key string) {
	_, err := c.admin.PutObject(c.ctx(), client.KeyRef{BucketRef: in, Key: key},
		strings.NewReader(strings.Repeat(key, 300<<10)), client.PutOptions{})
	c.must(err)
}

// readFilled reads and compares what putFilled has written.
func (c *cluster) readFilled(in client.BucketRef, key string) error {
	o, err := c.admin.GetObject(c.ctx(), client.KeyRef{BucketRef: in, Key: key}, "")
	c.must(err)
	r := c.admin.ReadObject(c.ctx(), o, 0, -1)
	content, err := io.ReadAll(r)
	if err == nil && string(content) != strings.Repeat(key, 300<<10) {
		c.t.Errorf("%s has other bytes", key)
	}
	return errors.Join(err, r.Close())
}

func (c *cluster) awaitHealed(key string, limit time.Duration) {
	c.t.Helper()
	if c.readFilled(bucket, key) == nil {
		c.t.Fatalf("%s is not damaged", key)
	}
	c.await(key+" is fetched from the backup", limit, func() error {
		time.Sleep(10 * time.Second)
		return c.readFilled(bucket, key)
	})
}

func TestStoreHealsItselfFromItsBackup(t *testing.T) {
	testenv.Slow(t)
	for scheme, disks := range map[string]int{"": 1, "rs-2-2-1024k": 4} {
		t.Run(fmt.Sprint(disks, " disks"), func(t *testing.T) {
			t.Parallel()
			simnet.Run(t, func(t *testing.T) {
				v, c := newVault(t, false), newSite(t, disks, 1<<30)
				c.backup = v.config()
				c.startSite()
				c.createBucket(bucket.Bucket, scheme, 0)
				c.putFilled(bucket, "a")
				c.awaitBackup(2 * time.Minute)
				c.rot("a")
				c.awaitHealed("a", 5*time.Minute)
				time.Sleep(time.Minute)
				c.kill("s3g1")
				c.wantSoundStore()
			})
		})
	}
}

// The gateway serves the backup all the time because of a block that the backup lacks, and must follow the new points.
func TestLastingLossDoesNotStopTheHealing(t *testing.T) {
	testenv.Slow(t)
	withBackup(t, false, excludeCache, func(c *cluster, _ *vault) {
		c.createBucket("cache", "", 0)
		c.putFilled(client.S3Bucket("cache"), "x")
		c.rot("x")
		c.check()
		c.awaitProblem(2*time.Minute, "cannot be read")
		time.Sleep(20 * time.Second)
		c.putFilled(bucket, "a")
		c.awaitBackup(2 * time.Minute)
		c.rot("a")
		c.awaitHealed("a", 10*time.Minute)
	})
}

// The backup has only one of the two objects in a container. The other one must return with the dead datanodes.
func TestContainerOfDeadDatanodesComesFromTheBackup(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	simnet.Run(t, func(t *testing.T) {
		v, c := newVault(t, false), newSite(t, 4, 1<<30)
		site := c.changeOM
		c.backup, c.changeOM = v.config(), func(cfg *om.Config) {
			site(cfg)
			cfg.Blocks.OpenMax, cfg.Repair.FenceAfter = 10*time.Second, time.Minute
		}
		excludeCache(&c.backup)
		c.startSite()
		c.createBucket(bucket.Bucket, "rs-2-2-1024k", 0)
		c.createBucket("cache", "rs-2-2-1024k", 0)
		c.putFilled(bucket, "a")
		c.putFilled(client.S3Bucket("cache"), "x")
		c.awaitBackup(2 * time.Minute)
		time.Sleep(30 * time.Second) // the container closes
		dead := c.awaitFetched()
		c.kill(dead...)
		for _, name := range []string{"dn5", "dn6", "dn7", "dn8"} {
			c.disks[name] = newDisk()
			c.start(name)
		}
		c.awaitHealed("a", 15*time.Minute)
		c.awaitProblem(2*time.Minute, "cache/x")
		c.start(dead...)
		c.await("the other object returns", 15*time.Minute, func() error {
			time.Sleep(10 * time.Second)
			return c.readFilled(client.S3Bucket("cache"), "x")
		})
	})
}
