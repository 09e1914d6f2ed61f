package sim

import (
	"slices"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
)

// TestBackupAlertFires watches the metric for alerts while the link to the backup is down.
func TestBackupAlertFires(t *testing.T) {
	testenv.Long(t)
	withBackup(t, false, nil, func(c *cluster, v *vault) {
		want := func(active bool, period time.Duration) {
			c.t.Helper()
			for end := time.Now().Add(period); !time.Now().After(end); time.Sleep(30 * time.Second) {
				if got := c.exports("om1", "backup-incomplete"); got != active {
					c.t.Fatalf("the metric has the problem: %v, want %v", got, active)
				}
			}
		}
		c.awaitBackup(2 * time.Minute)
		want(false, time.Minute)
		v.set(func() { v.down = true })
		c.store("key", 100)
		time.Sleep(3 * time.Minute) // the status has the first failed round, and so has the metric
		want(true, 5*time.Minute)   // longer than the rule OzoneWarning waits
		c.follow(advice.Quotes{"backup-incomplete": "Remove the cause"}, func() {
			v.set(func() { v.down = false })
			c.awaitBackup(10 * time.Minute)
		})
		want(false, 0)
	})
}

// exports reports whether the metrics of an om have a kind of problem.
func (c *cluster) exports(om, kind string) bool {
	all, err := c.running[om].om.Metrics().Gather()
	c.must(err)
	isKind := func(l *dto.LabelPair) bool { return l.GetName() == "kind" && l.GetValue() == kind }
	for _, family := range all {
		for _, metric := range family.Metric {
			if family.GetName() == "ozone_problem" && slices.ContainsFunc(metric.Label, isKind) {
				return true
			}
		}
	}
	return false
}
