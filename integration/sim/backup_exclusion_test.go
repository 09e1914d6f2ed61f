package sim

import (
	"regexp"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/backup"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func excludeCache(cfg *backup.Config) { cfg.Exclude = []string{"cache"} }

func (c *cluster) wantBackupStatus(pattern string) {
	c.t.Helper()
	status, err := c.admin.Status(c.ctx())
	c.must(err)
	if !regexp.MustCompile(pattern).MatchString(status.Jobs[0].Text) {
		c.t.Errorf("the status is %q, want %q", status.Jobs[0].Text, pattern)
	}
}

func TestExcludedBucketIsLeftOut(t *testing.T) {
	testenv.Long(t)
	withBackup(t, false, excludeCache, func(c *cluster, v *vault) {
		cache := client.S3Bucket("cache")
		c.createBucket("cache", "", time.Hour)
		for _, key := range []string{"a", "b", "b"} {
			c.putFilled(cache, key)
			time.Sleep(2 * time.Second)
		}
		c.awaitBackup(2 * time.Minute)
		if v.sent() > 100<<10 {
			t.Errorf("%d bytes were sent", v.sent())
		}
		c.wantBackupStatus(`B stored; leaves out cache`)
		_, err := c.admin.CopyObject(c.ctx(), client.KeyRef{BucketRef: cache, Key: "a"},
			client.KeyRef{BucketRef: bucket, Key: "a"}, client.CopyOptions{})
		c.must(err)
		c.awaitBackup(2 * time.Minute)
		c.close()

		at, points := v.points()
		c = v.restoreTo(newSite(c.t, 1, 1<<30), at, points, false)
		c.awaitRestore(5 * time.Minute)
		c.must(c.readFilled(bucket, "a"))
		if page, err := c.admin.ListObjects(c.ctx(), cache, client.ListOptions{}); err != nil {
			t.Errorf("listing the excluded bucket: got %v, want no error", err)
		} else if len(page.Objects) > 0 {
			t.Errorf("the excluded bucket has %v, want no objects", page.Objects)
		}
		c.wantSoundStore()
	})
}

func TestMisspeltExclusionIsNotShownAsLeftOut(t *testing.T) {
	testenv.Medium(t)
	withBackup(t, false, excludeCache, func(c *cluster, _ *vault) {
		c.createBucket("caches", "", time.Hour)
		c.awaitBackup(2 * time.Minute)
		c.wantBackupStatus(`B stored; finds no bucket cache to leave out`)
	})
}

func TestStatusNamesTheBucketWhoseChurnFillsTheBackup(t *testing.T) {
	testenv.Long(t)
	withBackup(t, false, nil, func(c *cluster, _ *vault) {
		c.createBucket("cache", "", time.Hour)
		for range 5 {
			c.putFilled(client.S3Bucket("cache"), "a")
			time.Sleep(2 * time.Second)
		}
		c.awaitBackup(2 * time.Minute)
		c.wantBackupStatus(`1\.5 MiB stored, mostly .* of cache`)
		c.store("large", 1<<20)
		c.store("other", 1<<19)
		c.awaitBackup(2 * time.Minute)
		c.wantBackupStatus(`3\.0 MiB stored;`)
	})
}
