package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/om"
)

// rot zeroes some bytes in every file with repetitions of a text. The parity of equal shards is equal to them.
func (c *cluster) rot(text string) {
	c.findFilled(text, func(f io.WriterAt, at int) error {
		_, err := f.WriteAt(make([]byte, 50), int64(at+10))
		return err
	})
}

// findFilled calls visit for every file with repetitions of a text, with the offset at which they begin.
func (c *cluster) findFilled(text string, visit func(f io.WriterAt, at int) error) {
	for name, disk := range c.disks {
		dir := filepath.Join(c.root, name, "containers")
		files, err := disk.files.List(dir)
		c.must(err)
		for _, file := range files {
			f, err := disk.files.OpenWrite(filepath.Join(dir, file))
			if errors.Is(err, fs.ErrNotExist) { // the datanode has just deleted the file
				continue
			}
			c.must(err)
			content, err := io.ReadAll(io.NewSectionReader(f, 0, 2<<20))
			if at := bytes.Index(content, []byte(strings.Repeat(text, 100))); at >= 0 {
				err = visit(f, at)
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
	testenv.Long(t)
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
	testenv.Long(t)
	withBackup(t, false, excludeCache, func(c *cluster, _ *vault) {
		c.createBucket("cache", "", 0)
		c.putFilled(client.S3Bucket("cache"), "x")
		c.rot("x")
		c.check()
		c.awaitProblem(2*time.Minute, "cannot be read")
		time.Sleep(8 * time.Minute) // the attempts slow down
		c.putFilled(bucket, "a")
		c.awaitBackup(2 * time.Minute)
		c.rot("a")
		c.awaitHealed("a", 2*time.Minute)
	})
}

// beginFilled is putFilled without the commit, which the returned function sends.
func (c *cluster) beginFilled(key string) (commit func() error) {
	written, done := make(chan struct{}), make(chan error, 1)
	paused, resume := context.WithCancel(c.t.Context())
	pause := func(int64) (client.Digests, error) {
		close(written)
		<-paused.Done()
		return client.Digests{}, nil
	}
	go func() {
		_, err := c.admin.PutObject(c.t.Context(), client.KeyRef{BucketRef: bucket, Key: key},
			strings.NewReader(strings.Repeat(key, 300<<10)), client.PutOptions{Finish: pause})
		done <- err
	}()
	select {
	case <-written:
	case err := <-done:
		c.t.Errorf("writing %s: %v", key, err)
		close(done)
	}
	return func() error {
		resume()
		return <-done
	}
}

func TestContainerOfDeadDatanodesComesFromTheBackup(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for scheme, disks := range map[string]int{"none": 3, "rs-2-2-1024k": 4} {
		for state, openMax := range map[string]time.Duration{"OPEN": time.Hour, "CLOSED": 10 * time.Second} {
			t.Run(scheme+" "+state, func(t *testing.T) {
				t.Parallel()
				simnet.Run(t, func(t *testing.T) {
					v, c := newVault(t, false), newSite(t, disks, 1<<30)
					c.alsoChangeOM(func(cfg *om.Config) {
						cfg.Blocks.OpenMax, cfg.Repair.FenceAfter = openMax, om.DefaultConfig().Repair.FenceAfter
					})
					c.backup = v.config()
					excludeCache(&c.backup)
					c.startSite()
					c.createBucket(bucket.Bucket, scheme, 0)
					c.createBucket("cache", scheme, 0)
					c.loseAndRegainContainer(state)
				})
			})
		}
	}
}

// loseAndRegainContainer writes four objects to one container, of which the backup has only "a". The excluded "x" and
// the late "l" must return with the dead datanodes. The commit of "z" follows the healing, and must be refused.
func (c *cluster) loseAndRegainContainer(state string) {
	cache := client.S3Bucket("cache")
	c.putFilled(bucket, "a")
	c.putFilled(cache, "x")
	commitLate, commitTooLate := c.beginFilled("l"), c.beginFilled("z")
	c.awaitBackup(2 * time.Minute)
	time.Sleep(30 * time.Second) // the container may close
	dead := c.awaitFetched()
	c.kill(dead...)
	c.must(commitLate())
	c.wantContainerWith(3, state)
	for i := range dead {
		c.start(fmt.Sprint("dn", 5+i))
	}
	c.awaitHealed("a", 15*time.Minute)
	if err := commitTooLate(); !errors.Is(err, ozerr.ContainerClosed) {
		c.t.Errorf("the commit of a block that the new members do not know to be missing: %v", err)
	}
	c.awaitProblem(2*time.Minute, "cache/x")
	c.start(dead...)
	readAll := func() error {
		time.Sleep(10 * time.Second)
		return errors.Join(c.readFilled(bucket, "a"), c.readFilled(bucket, "l"), c.readFilled(cache, "x"))
	}
	c.await("the other objects return", 15*time.Minute, readAll)
	c.await("the surplus copies are deleted", 20*time.Minute, func() error {
		time.Sleep(20 * time.Second)
		if n := c.filesWith("x"); n != len(dead) {
			return fmt.Errorf("%d copies", n)
		}
		return nil
	})
	c.must(readAll())
}

func (c *cluster) wantContainerWith(blocks int, state string) {
	c.t.Helper()
	containers, _, err := c.admin.ListContainers(c.ctx(), 0, 1000)
	c.must(err)
	for _, m := range containers {
		if int(m.Blocks) >= blocks && m.State.String() == state {
			return
		}
	}
	c.t.Fatalf("no %s container has %d blocks: %+v", state, blocks, containers)
}

// filesWith counts the datanodes' files with repetitions of a text.
func (c *cluster) filesWith(text string) (n int) {
	c.findFilled(text, func(io.WriterAt, int) error {
		n++
		return nil
	})
	return n
}
