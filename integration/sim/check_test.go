package sim

import (
	"context"
	"slices"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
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
