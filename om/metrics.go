package om

import (
	"bytes"
	"context"
	"reflect"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// metrics holds the metrics of one server. They have their own registry, because a process may run
// several servers.
type metrics struct {
	registry    *prometheus.Registry
	requests    *prometheus.CounterVec   // op, code
	latency     *prometheus.HistogramVec // op
	badReplicas prometheus.Counter
	badBlocks   prometheus.Counter
	nodeEvents  *prometheus.CounterVec // event
	operations  sync.Map               // reflect.Type of the operation → *opMetrics
}

// opMetrics are the series of one operation, looked up once.
type opMetrics struct {
	name    string
	span    string // name in traces
	ok      prometheus.Counter
	latency prometheus.Observer
}

func newMetrics() *metrics {
	m := &metrics{
		registry: prometheus.NewRegistry(),
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "ozone_om_requests_total", Help: "Requests by operation and result code."}, []string{"op", "code"}),
		latency: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "ozone_om_request_seconds", Help: "Time to answer a request.",
			Buckets: prometheus.ExponentialBuckets(50e-6, 2.5, 14)}, []string{"op"}),
		badReplicas: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "ozone_om_bad_replicas_total", Help: "Replicas that clients reported as failed."}),
		badBlocks: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "ozone_om_bad_blocks_total", Help: "Blocks that datanodes themselves found bad."}),
		nodeEvents: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "ozone_om_datanode_events_total",
			Help: "Datanodes that became stale, dead, healthy again, decommissioned or in maintenance; " +
				"disks that failed or recovered (leader)."}, []string{"event"}),
	}
	m.registry.MustRegister(m.requests, m.latency, m.badReplicas, m.badBlocks, m.nodeEvents)
	return m
}

func (m *metrics) request(o *opMetrics, err error, d time.Duration) {
	if err == nil {
		o.ok.Inc()
	} else {
		m.requests.WithLabelValues(o.name, string(ozerr.CodeOf(err))).Inc()
	}
	o.latency.Observe(d.Seconds())
}

// operation returns the metrics for the type of a request, and creates them at its first use.
func (m *metrics) operation(req *ompb.Request) *opMetrics {
	t := reflect.TypeOf(req.GetOp())
	if o, ok := m.operations.Load(t); ok {
		return o.(*opMetrics)
	}
	name := opName(req)
	o, _ := m.operations.LoadOrStore(t, &opMetrics{
		name:    name,
		span:    "om " + name,
		ok:      m.requests.WithLabelValues(name, "OK"),
		latency: m.latency.WithLabelValues(name),
	})
	return o.(*opMetrics)
}

// opName returns the field name of the operation, e.g. "commit_key".
func opName(req *ompb.Request) string {
	r := req.ProtoReflect()
	if field := r.WhichOneof(r.Descriptor().Oneofs().ByName("op")); field != nil {
		return string(field.Name())
	}
	return "none"
}

// Metrics returns the metrics of this om.
func (s *Server) Metrics() prometheus.Gatherer { return s.metrics.registry }

// exportMetrics returns the metrics in the text format of Prometheus, so that every machine of a cluster can show them.
func (s *Server) exportMetrics(context.Context, *emptypb.Empty) (*wrapperspb.BytesValue, error) {
	families, err := s.metrics.registry.Gather()
	if err != nil {
		return nil, err
	}
	var text bytes.Buffer
	for _, family := range families {
		if _, err := expfmt.MetricFamilyToText(&text, family); err != nil {
			return nil, err
		}
	}
	return wrapperspb.Bytes(text.Bytes()), nil
}
