package status

import (
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// isSlow reports whether a datanode works, but one of the gateways finds it far slower than the others.
func isSlow(n fleet.Status, gateways []*ompb.AnnounceGateway) bool {
	names := func(g *ompb.AnnounceGateway) bool { return slices.Contains(g.SlowDatanodes, n.ID) }
	return n.Health == fleet.Healthy && !fleet.AllFailed(n.Disks) && slices.ContainsFunc(gateways, names)
}

// diskPaths lists the folders of a datanode.
func diskPaths(n fleet.Status) string {
	var paths []string
	for _, d := range n.Disks {
		paths = append(paths, d.Path)
	}
	return strings.Join(paths, ", ")
}

func slowDisks(f *Facts) *ompb.Problem {
	var slow []string
	for _, n := range f.Datanodes {
		if f.shouldWork(n) && isSlow(n, f.Gateways) {
			slow = append(slow, diskPaths(n)+" on "+n.Node.GetHost())
		}
	}
	return problems.DisksSlow.Of(slow...)
}

// SlowCollector exports which datanodes are slow. The function returns the datanodes and the running gateways.
type SlowCollector func() ([]fleet.Status, []*ompb.AnnounceGateway)

func (SlowCollector) desc() *prometheus.Desc {
	return prometheus.NewDesc("ozone_om_datanode_slow",
		"1 while the disk or the link of a datanode is far slower than the others (leader).",
		[]string{"id", "host", "dir"}, nil)
}

// Describe implements prometheus.Collector.
func (c SlowCollector) Describe(to chan<- *prometheus.Desc) { to <- c.desc() }

// Collect implements prometheus.Collector.
func (c SlowCollector) Collect(to chan<- prometheus.Metric) {
	datanodes, gateways := c()
	for _, n := range datanodes {
		value := 0.0
		if isSlow(n, gateways) {
			value = 1
		}
		to <- prometheus.MustNewConstMetric(c.desc(), prometheus.GaugeValue, value,
			n.ID, n.Node.GetHost(), diskPaths(n))
	}
}
