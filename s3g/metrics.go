package s3g

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/mini-ozone/mini-ozone/s3g/frontend"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// metrics holds the metrics of a gateway. Those of each operation are created at the start.
type metrics struct {
	requests   *prometheus.CounterVec
	seconds    *prometheus.HistogramVec
	received   prometheus.Counter
	sent       prometheus.Counter
	inFlight   prometheus.Gauge
	shed       prometheus.Counter
	refused    atomic.Int64 // the part of shed that clients saw as an error
	uncharted  atomic.Bool  // a request has ended since the last step of the load chart
	unlogged   prometheus.Counter
	operations map[string]*opMetrics
	registry   *prometheus.Registry
}

// brokenConnection is the class of status of a request whose response was not completed.
const brokenConnection = 0

// opMetrics holds the metrics of one operation.
type opMetrics struct {
	byStatus [6]prometheus.Counter // 2xx at 2; 0: the connection was broken
	seconds  prometheus.Observer
}

func newMetrics(reg *prometheus.Registry) *metrics {
	auto := promauto.With(reg)
	counter := func(name, help string) prometheus.Counter {
		return auto.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	m := &metrics{
		registry: reg, operations: map[string]*opMetrics{},
		requests: auto.NewCounterVec(prometheus.CounterOpts{
			Name: "ozone_s3g_requests_total",
			Help: "S3 requests by operation and class of status; 0 is a broken connection.",
		}, []string{"operation", "status"}),
		seconds: auto.NewHistogramVec(prometheus.HistogramOpts{
			Name: "ozone_s3g_request_seconds", Help: "Time from the headers of the request to the end of the response.",
			Buckets: prometheus.ExponentialBuckets(0.00025, 2, 18), // 0.25 ms to 32 s
		}, []string{"operation"}),
		received: counter("ozone_s3g_received_bytes_total", "Bytes of request bodies, by their declared length."),
		sent:     counter("ozone_s3g_sent_bytes_total", "Bytes of response bodies."),
		inFlight: auto.NewGauge(prometheus.GaugeOpts{
			Name: "ozone_s3g_requests_in_flight", Help: "Requests in progress.",
		}),
		shed: counter("ozone_s3g_shed_total",
			"Requests refused with SlowDown, and connections closed because there were too many."),
		unlogged: counter("ozone_s3g_access_log_lost_lines_total",
			"Lines of the access logs of buckets that could not be stored."),
	}
	m.add(request.UnknownOperation)
	return m
}

// registerFrontendGauges adds the gauges of the front end.
func (m *metrics) registerFrontendGauges(reg prometheus.Registerer, front *frontend.Server) {
	gauge := func(name, help string, value func() float64) {
		reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value))
	}
	gauge("ozone_s3g_connections", "Open S3 connections.",
		func() float64 { open, _ := front.Connections(); return float64(open) })
	gauge("ozone_s3g_connections_idle", "S3 connections that wait for a request.",
		func() float64 { _, idle := front.Connections(); return float64(idle) })
	if file, _ := front.CertificateExpires(); file != "" {
		gauge("ozone_s3g_certificate_expires_seconds",
			"Unix time at which the TLS certificate, or one of its issuers, expires.",
			func() float64 { _, end := front.CertificateExpires(); return float64(end.Unix()) })
	}
}

// countShed counts a request or connection that was refused, or else an idle connection that was closed.
func (m *metrics) countShed(refused bool) {
	m.shed.Inc()
	if refused {
		m.refused.Add(1)
	}
}

// countRefusedForOverload counts a request that was answered with SlowDown.
func (m *metrics) countRefusedForOverload() {
	const refused = true
	m.countShed(refused)
}

// add creates the metrics of an operation.
func (m *metrics) add(op string) {
	o := &opMetrics{seconds: m.seconds.WithLabelValues(op)}
	for i := range o.byStatus {
		// The index is the first digit of the status, so 4 gets the label "4xx".
		class := string(rune('0'+i)) + "xx"
		if i == brokenConnection {
			class = "0"
		}
		o.byStatus[i] = m.requests.WithLabelValues(op, class)
	}
	m.operations[op] = o
}

// count adds a finished request to the metrics.
func (g *gateway) count(o *request.Outcome) {
	const serverErrorClass = 5 // 5xx, the highest class
	statusClass := min(o.Status/100, serverErrorClass)
	if o.Aborted {
		statusClass = brokenConnection
	}
	operation := g.metrics.operations[o.Op]
	operation.byStatus[statusClass].Inc()

	if statusClass == serverErrorClass && o.Code() == s3err.SlowDown.Code {
		g.metrics.countRefusedForOverload()
	}

	if !o.IsStream() { // a stream lasts for as long as its client likes, which is no response time
		operation.seconds.Observe(o.Took.Seconds())
	}
	g.metrics.sent.Add(float64(o.Sent))
	if o.ContentLength > 0 { // -1 if unknown
		g.metrics.received.Add(float64(o.ContentLength))
	}
	g.metrics.uncharted.Store(true) // the console's load chart has something new to show
}

// chartLoad ends a step of the console's load chart.
func (g *gateway) chartLoad() {
	if g.metrics.uncharted.Swap(false) {
		g.consoleAPI.Load.Add()
	} else {
		g.consoleAPI.Load.AddIdle()
	}
}
