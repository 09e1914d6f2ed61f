package safety

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Collector exports the result of a function, and nothing if that is nil.
type Collector func() *ompb.Safety

// Describe sends nothing, so that the registration takes no census.
func (Collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c Collector) Collect(out chan<- prometheus.Metric) {
	s := c()
	if s == nil {
		return
	}
	mayFail := prometheus.NewDesc("ozone_om_may_fail", "How many disks, machines or racks may fail without a loss of "+
		"the data, the metadata or any part of the store. Only confirmed copies count (leader).",
		[]string{"part", "domain"}, nil)
	for part, t := range map[string]*ompb.Tolerance{"store": s.Store, "data": s.Data, "metadata": s.Metadata} {
		if t == nil {
			continue
		}
		for domain, n := range map[string]uint32{"disk": t.Disks, "machine": t.Machines, "rack": t.Racks} {
			out <- prometheus.MustNewConstMetric(mayFail, prometheus.GaugeValue, float64(n), part, domain)
		}
	}
}
