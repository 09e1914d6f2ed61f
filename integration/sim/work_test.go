package sim

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/simnet"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// awaitWork waits until all work in the status, as "title: summary", matches a pattern.
func (c *cluster) awaitWork(pattern string) {
	c.t.Helper()
	c.await("the work is "+pattern, 10*time.Minute, func() error {
		status, err := c.admin.Status(c.ctx())
		text := ""
		for _, w := range status.Work {
			text += w.Title + ": " + w.Summary
		}
		if err == nil && !regexp.MustCompile("^"+pattern+"$").MatchString(text) {
			return fmt.Errorf("it is %q", text)
		}
		return err
	})
}

func TestRebuildSaysWhatItWaitsFor(t *testing.T) {
	testenv.Medium(t)
	withSite(t, 3, func(c *cluster) {
		c.awaitWork("")
		c.kill("dn1")
		c.awaitWork(`Rebuild of the data of dn1\S*: waits for the datanode to return, or to count as dead in \d\ds`)
		c.awaitWork(`Rebuild of the data of dn1\S*: 0 B of \d+ B \(0%\), waits for the absent machine.*`)
		c.wipe("dn1")
		c.start("dn1")
		c.awaitWork("")
		c.kill("dn2", "dn3")
		c.must(c.get(c.admin, "early"))
	})
}

func TestRemovalSaysWhatItWaitsFor(t *testing.T) {
	testenv.Medium(t)
	withSite(t, 3, func(c *cluster) {
		nodes, err := c.admin.ListNodes(c.ctx())
		c.must(err)
		c.start("dn4")
		c.must(c.admin.RunReplication(c.ctx(), false))
		c.must(c.admin.SetNodeState(c.ctx(), nodes[0].ID, string(ompb.Decommissioning), time.Time{}))
		c.awaitWork("Removal of " + nodes[0].Host + `.*waits for the command "ozone admin replicationmanager start"`)
		c.must(c.admin.RunReplication(c.ctx(), true))
		c.awaitWork("")
	})
}

func TestResyncSaysWhatItWaitsFor(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	simnet.Run(t, func(t *testing.T) {
		e := &episode{cluster: newSite(t, 1, 1<<30)}
		e.startSite()
		e.replicate(bucket.Bucket, true)
		e.put("early")
		targets, err := e.admin.ListTargets(e.ctx(), bucket)
		e.must(err)
		e.must(e.admin.ResyncTarget(e.ctx(), bucket, targets[0].ID))
		e.awaitWork(`Resync of \S+ to http://s3g2\S+ 0 of \d versions \(0%\), waits for the target: .+`)
		e.start("s3g2")
		e.awaitWork("")
	})
}
