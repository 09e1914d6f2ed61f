package events

import "github.com/prometheus/client_golang/prometheus"

// metrics carry the label "target".
type metrics struct {
	delivered, failures, dropped *prometheus.CounterVec
	waiting                      *prometheus.GaugeVec
}

func newMetrics(registry prometheus.Registerer) *metrics {
	counter := func(name, help string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{"target"})
	}
	m := &metrics{
		delivered: counter("ozone_om_events_delivered_total", "Events that targets have accepted."),
		failures:  counter("ozone_om_event_failures_total", "Messages that targets did not accept."),
		dropped:   counter("ozone_om_events_dropped_total", "Events lost because too many were waiting."),
		waiting: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "ozone_om_events_waiting", Help: "Events waiting for their target, as last counted (leader)."},
			[]string{"target"}),
	}
	registry.MustRegister(m.delivered, m.failures, m.dropped, m.waiting)
	return m
}
