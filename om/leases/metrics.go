package leases

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// Collector turns the status of the jobs into metrics.
type Collector func() []*ompb.JobStatus

// Describe describes nothing, because there are no metrics without jobs.
func (Collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c Collector) Collect(out chan<- prometheus.Metric) {
	for _, j := range c() {
		gauge := func(name, help string, value float64) {
			desc := prometheus.NewDesc("ozone_om_job_"+name, help, nil, prometheus.Labels{"name": j.Job})
			out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value)
		}
		if j.Report.AgeNs != nil {
			gauge("age_seconds", "Everything older than this is backed up or replicated (leader).",
				time.Duration(j.Report.GetAgeNs()).Seconds())
		}
		gauge("waiting", "Items that a job has yet to do (leader).", float64(j.Report.Waiting))
		gauge("failed", "Items that a job could not do (leader).", float64(j.Report.Failed))
	}
}
