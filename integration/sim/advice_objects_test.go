package sim

import (
	"fmt"
	"net/url"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
)

func TestAdviceForLostObjects(t *testing.T) {
	testenv.Medium(t)
	withSite(t, 1, func(c *cluster) {
		photos := client.S3Bucket("photos")
		c.createBucket(photos.Bucket, "", 24*time.Hour)
		c.putFilled(photos, "a")
		c.rot("a")
		c.check()
		c.cure(advice.Quotes{"check-failed": "docs/guides/check.md says what to do"}, func() { // see "Give up lost objects"
			c.follow(advice.Quotes{"objects-unreadable": "Restore the objects from a copy"}, func() {
				c.putFilled(photos, "a")
			})
			c.follow(advice.Quotes{"history-unreadable": "A purge ends it sooner"}, func() {
				_, err := c.admin.PurgeHistory(c.ctx(), photos, client.PurgeOptions{})
				c.must(err)
			})
		})
		c.must(c.readFilled(photos, "a"))
	})
}

func TestAdviceForAnIncompleteCheck(t *testing.T) {
	testenv.Medium(t)
	withSite(t, 3, func(c *cluster) {
		c.stop("dn1")
		c.check()
		c.cure(advice.Quotes{"check-incomplete": "Start the datanodes that are down"}, func() {
			c.start("dn1")
		})
	})
}

func TestAdviceForAMassChange(t *testing.T) {
	testenv.Medium(t)
	withSmallStore(t, func(s *smallStore) {
		const objects = 120
		s.ok(s.root, "PUT /data", "")
		for i := range objects {
			s.ok(s.root, fmt.Sprint("PUT /data/", i), "")
		}
		s.pass(8 * 24 * time.Hour)
		before := pointInTime()
		for i := range objects {
			s.ok(s.root, fmt.Sprint("DELETE /data/", i), "")
		}
		s.follow(advice.Quotes{"mass-change": "In both cases, this warning ends after an hour"}, func() {
			s.ok(s.root, "POST /data?ozone-undo="+url.QueryEscape(before), "")
			s.pass(time.Hour)
		})
		s.ok(s.root, "GET /data/0", "")
	})
}

func TestAdviceForAHistoryThatFillsTheStore(t *testing.T) {
	testenv.Medium(t)
	withSmallStore(t, func(s *smallStore) {
		deleteAll := func() {
			for i := range smallDisk / objectSize {
				s.ok(s.root, fmt.Sprint("DELETE /data/junk-", i), "")
			}
		}
		s.ok(s.root, "PUT /data", "")
		s.fill(s.root, "data")
		s.pass(25 * time.Hour)
		deleteAll()
		const purge = `"ozone sh bucket purge-history /s3v/data"`
		s.follow(advice.Quotes{"history-held": purge, "store-full": purge}, func() {
			_, err := s.admin.PurgeHistory(s.ctx(), client.S3Bucket("data"), client.PurgeOptions{})
			s.must(err)
		})
		s.follow(advice.Quotes{"writes-wait-for-space": "Wait some seconds"}, onlyWait)
		s.ok(s.root, "PUT /data/new", content(1))

		s.fill(s.root, "data")
		deleteAll() // these objects are young, so their history gives way
		s.cure(advice.Quotes{"undo-window-shrunk": "Add space"}, func() {
			s.disks["dn1"].files.SetCapacity(diskSize)
			time.Sleep(time.Hour)
		})
	})
}
