package datanode

import (
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
)

// metrics are the datanode's metrics for /metrics.
type metrics struct {
	registry *prometheus.Registry

	ops            *prometheus.CounterVec   // op, code
	bytes          *prometheus.CounterVec   // op
	latency        *prometheus.HistogramVec // op
	syncs          prometheus.Histogram     // seconds
	commitsPerSync prometheus.Histogram     // commits in one sync
	orders         *prometheus.CounterVec   // code
	checks         *prometheus.CounterVec   // dir, result
	badBlocks      prometheus.Counter       // blocks
	copied         prometheus.Counter       // bytes

	compacted    prometheus.Counter // bytes
	shortCircuit prometheus.Counter // bytes

	writes, commits, reads *opMetrics
}

// opMetrics are the series of one operation, looked up once.
type opMetrics struct {
	name      string
	ok, bytes prometheus.Counter
	latency   prometheus.Observer
}

func newMetrics(s *Server) *metrics {
	const ns = "ozone_datanode"
	quick := prometheus.ExponentialBuckets(50e-6, 2, 18) // 50 µs to 6.5 s
	m := &metrics{
		registry: prometheus.NewRegistry(),
		ops: prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: ns, Name: "requests_total",
			Help: "Block requests by operation and result code."}, []string{"op", "code"}),
		bytes: prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: ns, Name: "bytes_total",
			Help: "Block bytes written and read."}, []string{"op"}),
		latency: prometheus.NewHistogramVec(prometheus.HistogramOpts{Namespace: ns, Name: "request_seconds",
			Help: "Time to answer a block request.", Buckets: quick}, []string{"op"}),
		syncs: prometheus.NewHistogram(prometheus.HistogramOpts{Namespace: ns, Name: "sync_seconds",
			Help: "Time of an fdatasync of a container log.", Buckets: quick}),
		commitsPerSync: prometheus.NewHistogram(prometheus.HistogramOpts{Namespace: ns, Name: "sync_commits",
			Help: "Block commits that one fdatasync served.", Buckets: prometheus.ExponentialBuckets(1, 2, 9)}),
		orders: prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: ns, Name: "orders_total",
			Help: "Orders of the metadata server by result code."}, []string{"code"}),
		checks: prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: ns, Name: "disk_checks_total",
			Help: "Checks of disks by data directory and result, ok or failed."}, []string{"dir", "result"}),
	}
	m.badBlocks = prometheus.NewCounter(prometheus.CounterOpts{Namespace: ns, Name: "bad_blocks_total",
		Help: "Times a stored block was found bad, by the scrubber or a read."})
	m.copied = prometheus.NewCounter(prometheus.CounterOpts{Namespace: ns, Name: "copied_bytes_total",
		Help: "Block bytes fetched from other datanodes to repair containers."})
	m.compacted = prometheus.NewCounter(prometheus.CounterOpts{Namespace: ns, Name: "compacted_bytes_total",
		Help: "Bytes of disks that rewriting containers gave back."})
	m.shortCircuit = prometheus.NewCounter(prometheus.CounterOpts{Namespace: ns, Name: "short_circuit_bytes_total",
		Help: "Block bytes that gateways on this machine have read without the network."})
	m.writes = m.operation("write")
	m.commits = m.operation("commit")
	m.reads = m.operation("read")
	m.registry.MustRegister(m.ops, m.bytes, m.latency, m.syncs, m.commitsPerSync, m.orders, m.checks, m.badBlocks,
		m.copied, m.compacted, m.shortCircuit, collector{s})
	return m
}

// codeLabel returns the error code of err as a label, OK for nil.
func codeLabel(err error) string {
	if err == nil {
		return "OK"
	}
	return string(ozerr.CodeOf(err))
}

func (m *metrics) operation(op string) *opMetrics {
	return &opMetrics{
		name: op, ok: m.ops.WithLabelValues(op, codeLabel(nil)), bytes: m.bytes.WithLabelValues(op),
		latency: m.latency.WithLabelValues(op),
	}
}

// wrote counts a write request with n bytes. A probe stores nothing, and does not count.
func (m *metrics) wrote(req *dnpb.WriteRequest, n int, start time.Time, err error) {
	if req.GetProbe() {
		return
	}
	op := m.writes
	if req.GetCommit() || req.GetTruncate() {
		op = m.commits
	}
	m.count(op, n, start, err)
}

func (m *metrics) count(op *opMetrics, n int, start time.Time, err error) {
	op.latency.Observe(time.Since(start).Seconds())
	if err != nil {
		m.ops.WithLabelValues(op.name, codeLabel(err)).Inc()
		return
	}
	op.ok.Inc()
	op.bytes.Add(float64(n))
}

func (m *metrics) synced(took time.Duration, commits int) {
	m.syncs.Observe(took.Seconds())
	m.commitsPerSync.Observe(float64(commits))
}

func (m *metrics) ordered(err error) { m.orders.WithLabelValues(codeLabel(err)).Inc() }

// diskChecked records the result of a disk check.
func (s *Server) diskChecked(dir string, took time.Duration, err error) {
	result := "ok"
	if err != nil {
		result = "failed"
		s.log.Warn().Err(err).Str("dir", dir).Dur("took", took).Msg("check of a disk failed")
	}
	s.metrics.checks.WithLabelValues(dir, result).Inc()
}

func (m *metrics) fetched(n int) { m.copied.Add(float64(n)) }

// collector reads the state of containers, disks and scrubbers for each scrape.
type collector struct{ s *Server }

func (c collector) Describe(ch chan<- *prometheus.Desc) { prometheus.DescribeByCollect(c, ch) }

// Collect implements prometheus.Collector with the current state of the containers, disks and scrubbers.
func (c collector) Collect(ch chan<- prometheus.Metric) {
	if c.s.store == nil { // the collector is registered, and thereby called, before the store is open
		return
	}
	// labels alternates between names and values, whereas Prometheus wants two separate lists.
	gauge := func(name, help string, v uint64, labels ...string) {
		var names, values []string
		for l := range slices.Chunk(labels, 2) {
			names = append(names, l[0])
			values = append(values, l[1])
		}
		ch <- prometheus.MustNewConstMetric(prometheus.NewDesc("ozone_datanode_"+name, help, names, nil),
			prometheus.GaugeValue, float64(v), values...)
	}
	c.collectContainers(gauge)
	c.collectDisks(gauge)
	c.collectScrubbers(gauge)
}

// gaugeFunc emits one sample of a gauge. labels holds the name and then the value of each label.
type gaugeFunc func(name, help string, value uint64, labels ...string)

// collectContainers emits the totals of all replicas and shards on this datanode.
func (c collector) collectContainers(gauge gaugeFunc) {
	var blocks, blockBytes, logBytes uint64
	states := map[dnpb.ContainerState]uint64{dnpb.ContainerState_OPEN: 0} // so that the metric always exists
	var healthyShards, damagedShards, shardBytes uint64
	const sinceStart = 0 // asks for all containers, not only the recently changed ones
	reports, _, _ := c.s.store.Reports(sinceStart)
	for _, r := range reports {
		states[r.State]++
		if isShard := r.Shard != 0; isShard {
			if r.State == dnpb.ContainerState_UNHEALTHY {
				damagedShards++
			} else {
				healthyShards++
			}
			shardBytes += r.DiskBytes
		}
		blocks += r.Blocks
		blockBytes += r.UsedBytes
		logBytes += r.FileBytes
	}
	for state, n := range states {
		gauge("containers", "Containers by state.", n, "state", state.String())
	}
	gauge("blocks", "Live blocks.", blocks)
	gauge("block_bytes", "Bytes of live blocks.", blockBytes)
	gauge("log_bytes", "Bytes of container logs, dead ones included.", logBytes)
	gauge("shards", "Shards of encoded containers by state.", healthyShards, "state", "HEALTHY")
	gauge("shards", "Shards of encoded containers by state.", damagedShards, "state", "DAMAGED")
	gauge("shard_bytes", "Bytes of the files of shards.", shardBytes)
}

// collectDisks emits the space and the health of each disk.
func (c collector) collectDisks(gauge gaugeFunc) {
	for _, d := range c.s.store.Disks() {
		for kind, n := range map[string]uint64{"capacity": d.Capacity, "used": d.Used, "remaining": d.Remaining} {
			gauge("disk_bytes", "Space of a data directory's disk.", n, "dir", d.Path, "kind", kind)
		}
		failed := uint64(0)
		if d.Failed {
			failed = 1
		}
		gauge("disk_failed", "1 for a disk that is not used because it failed.", failed, "dir", d.Path)
	}
}

// collectScrubbers emits the progress of each disk's scrubber.
func (c collector) collectScrubbers(gauge gaugeFunc) {
	for _, x := range c.s.scrubs {
		st := x.State()
		finished := uint64(0)
		if !st.Finished.IsZero() {
			finished = uint64(st.Finished.Unix())
		}
		gauge("scrub_bytes", "Bytes verified in the current or last pass.", st.Bytes, "dir", x.dir)
		gauge("scrub_bad_blocks", "Blocks found bad in the current or last pass.", st.Bad, "dir", x.dir)
		gauge("scrub_finished_seconds", "Unix time of the end of the last complete pass; 0: none yet.", finished, "dir",
			x.dir)
	}
}

// Metrics returns the metrics of this datanode.
func (s *Server) Metrics() prometheus.Gatherer { return s.metrics.registry }
