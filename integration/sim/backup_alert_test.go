package sim

import (
	"fmt"
	"os"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/advice"
)

// TestBackupAlertFires applies the rule of compose/monitoring to om's metrics while the link to the backup is down.
func TestBackupAlertFires(t *testing.T) {
	testenv.Slow(t)
	var file struct {
		Groups []struct {
			Rules []struct {
				Alert, Expr string
				For         time.Duration
			}
		}
	}
	withBackup(t, false, nil, func(c *cluster, v *vault) {
		content, err := os.ReadFile("../../compose/monitoring/alerts.yaml")
		c.must(err)
		c.must(yaml.Unmarshal(content, &file))
		metric, limit, wait := "", 0.0, time.Duration(0)
		for _, g := range file.Groups {
			for _, r := range g.Rules {
				if r.Alert == "OzoneCopyBehind" {
					_, err := fmt.Sscanf(r.Expr+"\n", "%s > %g\n", &metric, &limit)
					c.must(err)
					wait = r.For
				}
			}
		}
		want := func(active bool, period time.Duration) {
			c.t.Helper()
			for end := time.Now().Add(period); !time.Now().After(end); time.Sleep(30 * time.Second) {
				if value := c.gauge(metric); (value > limit) != active {
					c.t.Fatalf("%s is %v", metric, value)
				}
			}
		}
		c.awaitBackup(2 * time.Minute)
		want(false, time.Minute)
		v.set(func() { v.down = true })
		c.store("key", 100)
		want(false, 3*time.Minute)
		time.Sleep(2 * time.Minute)
		want(true, wait)
		c.follow(advice.Quotes{"backup-incomplete": "Remove the cause"}, func() {
			v.set(func() { v.down = false })
			c.awaitBackup(10 * time.Minute)
		})
		want(false, 0)
	})
}

// gauge returns a metric of the first om.
func (c *cluster) gauge(name string) float64 {
	all, err := c.running["om1"].om.Metrics().Gather()
	c.must(err)
	for _, family := range all {
		if family.GetName() == name {
			return family.Metric[0].GetGauge().GetValue()
		}
	}
	c.t.Fatalf("om has no metric %q", name)
	return 0
}
