package sim

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/om/check"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// check runs "ozone admin check --read-data".
func (c *cluster) check() *ompb.CheckReport {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
	defer cancel()
	report, err := c.admin.Check(ctx, client.CheckOptions{ReadData: true})
	c.must(err)
	return report
}

// wantSoundStore fails the test if the check finds anything wrong, even if it can mend that.
func (c *cluster) wantSoundStore() {
	c.t.Helper()
	report := c.check()
	if slices.ContainsFunc(report.Findings, func(f *ompb.Finding) bool {
		return f.Severity != ompb.Finding_NOTE || f.Kind == check.KindRepairing
	}) {
		c.t.Errorf("VIOLATION: the check of the store finds %v", report.Findings)
	}
}

// wantSoundMetadata is wantSoundStore for a test that may end with lost objects, or with datanodes that are down.
func (c *cluster) wantSoundMetadata() {
	c.t.Helper()
	ofData := []string{check.KindLostBlocks, check.KindRedundancy, check.KindUnchecked, check.KindUnknownBlocks}
	for _, f := range c.check().Findings {
		if f.Severity != ompb.Finding_NOTE && !slices.Contains(ofData, f.Kind) {
			c.t.Errorf("VIOLATION: the check of the store finds %v", f)
		}
	}
}

// A container that was opened while a datanode was down cannot be copied until its writers have ended their blocks.
func TestCheckPassesWhileContainerAwaitsItsCopy(t *testing.T) {
	testenv.Medium(t)
	withSite(t, 3, func(c *cluster) {
		c.kill("dn1")
		time.Sleep(time.Minute)
		c.store("two-copies", 1000)
		c.start("dn1")
		testenv.Eventually(c.t, "the datanode to be back", func() bool {
			nodes, err := c.admin.ListNodes(c.ctx())
			return err == nil &&
				!slices.ContainsFunc(nodes, func(n client.NodeInfo) bool { return n.Health != "HEALTHY" })
		})
		if report := c.check(); !report.Passed {
			c.t.Errorf("the check finds %v", report.Findings)
		}
	})
}
