package sim

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/testenv"
	"github.com/mini-ozone/mini-ozone/internal/testenv/s3raw"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The disks of the first machine are enough for three copies, but a cluster stores nothing on one machine alone.
func TestStatusReportsThatOnlyOneMachineHasSpace(t *testing.T) {
	testenv.Medium(t)
	withMachines(t, []int{3, 1, 1}, func(a *assembly) {
		a.moveIn()
		for name, d := range a.disks {
			if !strings.HasPrefix(name, "node1") {
				d.leaveFree(0)
			}
		}
		time.Sleep(10 * time.Second)
		code, _ := a.do(a.root, "PUT /bucket/refused", "content")
		problems := a.status().Problems
		isFull := slices.ContainsFunc(problems, func(p client.Problem) bool { return p.Kind == "store-full" })
		if code != http.StatusInsufficientStorage || !isFull {
			a.violation("an upload gets %d, and the status has %v", code, problems)
		}
	})
}

func TestMachineInMaintenanceIsNotRebuiltOnItsPeers(t *testing.T) {
	testenv.Medium(t)
	withMachines(t, []int{2, 2, 2}, func(a *assembly) {
		a.moveIn()
		before := a.usedBytes()
		nodes, err := a.admin.ListNodes(a.ctx())
		a.must(err)
		for _, n := range nodes {
			if n.Host == "node3" {
				a.must(a.admin.SetNodeState(a.ctx(), n.ID, string(ompb.EnteringMaintenance), time.Time{}))
			}
		}
		a.stop("node3")
		time.Sleep(4 * time.Minute)
		if grown := a.usedBytes() - before; grown > 50<<10 {
			a.violation("the disks have filled by %.0f bytes", grown)
		}
		a.write()
	})
}

// The expressions stand for the dashboard and the alert. The fourth machine has no om.
func TestEveryMachineExportsThatAnotherStaysDown(t *testing.T) {
	testenv.Medium(t)
	withMachines(t, []int{1, 1, 1, 1}, func(a *assembly) {
		for _, m := range a.machines {
			m.settings["mini.s3g.metrics.public"] = "true"
		}
		a.moveIn()
		a.cutPower(a.machineNames()...)
		rest := without(a.machineNames(), "node2")
		a.switchOnMachines(rest...)
		time.Sleep(3 * time.Minute)
		for _, name := range rest {
			resp := s3raw.Read(a.http.Get(fmt.Sprintf("http://%s:9000/minio/v2/metrics/cluster", name)))
			for _, alert := range []string{`ozone_om_datanodes{health="DEAD".*} 1`, `ozone_problem{cause="",kind="machines-down".*} 1`} {
				if !regexp.MustCompile(alert).Match(resp.Body) {
					a.violation("the metrics of %s (status %d) lack %s", name, resp.Status, alert)
				}
			}
		}
	})
}

func TestAddressOfAnAbsentDatanodeIsGivenUp(t *testing.T) {
	testenv.Medium(t)
	withSite(t, 1, func(c *cluster) {
		addressOfObject := func() string {
			o, err := c.admin.GetObject(c.ctx(), client.KeyRef{BucketRef: bucket, Key: "early"}, "")
			c.must(err)
			locations, err := o.Locations(c.ctx())
			c.must(err)
			return locations[0].Nodes[0]
		}
		before := addressOfObject()
		c.stop("dn1")
		time.Sleep(15 * time.Minute)
		if got := addressOfObject(); got != "" {
			c.t.Errorf("clients still get the address %q", got)
		}
		c.start("dn1")
		time.Sleep(10 * time.Second)
		if got := addressOfObject(); got != before {
			c.t.Errorf("after its return, clients get the address %q, want %q", got, before)
		}
	})
}
