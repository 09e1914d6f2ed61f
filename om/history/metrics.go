package history

import "github.com/prometheus/client_golang/prometheus"

// metrics describe the history of all buckets. The gauges are 0 on an om that does not lead.
type metrics struct {
	objects, bytes, snapshots, copyingForks prometheus.Gauge
	expired                                 *prometheus.CounterVec
}

func newMetrics(r prometheus.Registerer, node Log) *metrics {
	gauge := func(name, help string) prometheus.Gauge {
		g := prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
		r.MustRegister(ofLeader{g, node})
		return g
	}
	m := &metrics{
		objects:      gauge("ozone_om_history_objects", "Soft-deleted objects that undo windows and snapshots keep."),
		bytes:        gauge("ozone_om_history_bytes", "Bytes that only soft-deleted objects have, without replicas."),
		snapshots:    gauge("ozone_om_history_snapshots", "Snapshots of buckets."),
		copyingForks: gauge("ozone_om_history_copying_forks", "Forks whose keys are still being copied."),
		expired: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "ozone_om_history_expired_total",
			Help: "Soft-deleted objects that were dropped because of their age, a budget, or a lack of space.",
		}, []string{"reason"}),
	}
	r.MustRegister(m.expired)
	return m
}

// setTotals sets the gauges to the totals over the histories of all buckets, and returns the total of bytes.
//
// A past version takes no extra space if another object uses the same blocks, for example after a rename. unsharedBytes
// returns the size of a history without such blocks.
func (m *metrics) setTotals(buckets []bucket,
	unsharedBytes func(bucketID, historyBytes uint64) uint64) (bytes float64) {
	var objects, snapshots, copyingForks float64
	for _, bkt := range buckets {
		objects += float64(bkt.Objects)
		bytes += float64(unsharedBytes(bkt.id, bkt.Bytes))
		snapshots += float64(bkt.Snapshots)
		if bkt.Copying { // a new fork whose keys are still being copied from its source
			copyingForks++
		}
	}

	m.objects.Set(objects)
	m.bytes.Set(bytes)
	m.snapshots.Set(snapshots)
	m.copyingForks.Set(copyingForks)
	return bytes
}

// ofLeader is a gauge that is 0 on an om that does not lead.
type ofLeader struct {
	prometheus.Gauge
	node Log
}

// Collect implements prometheus.Collector.
func (g ofLeader) Collect(out chan<- prometheus.Metric) {
	if _, leads := g.node.Leading(); !leads {
		g.Set(0)
	}
	g.Gauge.Collect(out)
}
