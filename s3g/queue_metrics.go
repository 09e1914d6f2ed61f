package s3g

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/mini-ozone/mini-ozone/internal/fairqueue"
)

// collectQueues is a prometheus.CollectorFunc for the queues in which the requests of this gateway wait.
func (g *gateway) collectQueues(to chan<- prometheus.Metric) {
	collect := func(queue, datanode string, s fairqueue.Stats) {
		send := func(name, help string, kind prometheus.ValueType, value float64) {
			desc := prometheus.NewDesc(name, help, []string{"queue", "datanode"}, nil)
			to <- prometheus.MustNewConstMetric(desc, kind, value, queue, datanode)
		}
		send("ozone_s3g_queue_waiting", "Requests that wait for memory or for a datanode.",
			prometheus.GaugeValue, float64(s.Waiting))
		send("ozone_s3g_queue_used_bytes", "Memory in use, or bytes in flight to a datanode.",
			prometheus.GaugeValue, float64(s.Used))
		send("ozone_s3g_queue_saturated_seconds_total", "Time in which at least one request was waiting.",
			prometheus.CounterValue, s.Saturated.Seconds())
	}
	load := g.store.Load()
	collect("request_memory", "", g.admission.Stats())
	collect("upload_memory", "", load.Uploads)
	collect("transit_memory", "", load.InTransit)
	for datanode, s := range load.Reads {
		collect("reads", datanode, s)
	}
	for datanode, s := range load.Writes {
		collect("writes", datanode, s)
	}
}
