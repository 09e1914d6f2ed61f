package om

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/leases"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/om/safety"
	"github.com/mini-ozone/mini-ozone/om/status"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/om/usage"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// gauges registers the metrics that are computed when Prometheus asks.
type gauges struct{ *Server }

// registerGauges registers all gauges. The state must be open.
func (s *Server) registerGauges() {
	s.metrics.registry.MustRegister(&usage.Collector{Node: s.node}, leases.Collector(s.refreshJobStatus),
		safety.Collector(s.faultToleranceForMetrics))
	g := gauges{s}
	g.raft()
	g.machine()
	g.datanodes()
	g.redundancy()
	g.encoding()
	g.usableSpaceOfStore()
	g.checks()
	g.limits()
}

func (g gauges) add(name, help string, labels prometheus.Labels, f func() float64) {
	opts := prometheus.GaugeOpts{Name: "ozone_om_" + name, Help: help, ConstLabels: labels}
	g.metrics.registry.MustRegister(prometheus.NewGaugeFunc(opts, f))
}

// flag adds a gauge that is 1 or 0.
func (g gauges) flag(name, help string, f func() bool) {
	g.add(name, help, nil, func() float64 {
		if f() {
			return 1
		}
		return 0
	})
}

// ofLeader adds a gauge that is 0 on an om that does not lead.
func (g gauges) ofLeader(name, help string, labels prometheus.Labels, f func(*leaderState) int) {
	g.add(name, help, labels, func() float64 {
		if t := g.currentTerm(); t != nil {
			return float64(f(t))
		}
		return 0
	})
}

func (g gauges) raft() {
	g.add("raft_applied_index", "Last entry of the log applied here.", nil,
		func() float64 { return float64(g.node.Stats().Applied) })
	g.add("raft_commit_index", "Last entry known as committed.", nil,
		func() float64 { return float64(g.node.Stats().Commit) })
	g.add("raft_marker_index", "A restart replays the log from here.", nil,
		func() float64 { return float64(g.node.Stats().Checkpoint) })
	g.add("raft_term", "Raft term.", nil, func() float64 { return float64(g.node.Stats().Term) })
	g.add("raft_queued", "Requests waiting for the log.", nil, func() float64 { return float64(g.node.Stats().Queued) })
	g.add("applied_requests", "Requests applied since the start.", nil,
		func() float64 { return float64(g.node.Stats().Requests) })
	g.add("raft_stall_seconds", "How long the write of the log under way has taken.", nil,
		func() float64 { return g.node.Stats().Stalled.Seconds() })
	g.add("peers", "Members of the group that vote, as known here.", nil,
		func() float64 { return float64(g.member.Voters()) })
}

func (g gauges) machine() {
	g.add("disk_free_bytes", "Free space of the disk with the metadata.", nil, func() float64 {
		_, free, _ := g.space.lastMeasurement()
		return float64(free)
	})
	g.add("clock_offset_seconds",
		"How far this metadata server's clock is ahead of most others; "+
			"0 while the difference is below mini.om.clock.max.offset.",
		nil, func() float64 { return g.member.Clocks.Status().Offset.Seconds() })
	g.flag("leader", "1 on the leader.", g.member.Leads)
}

func (g gauges) datanodes() {
	for _, h := range []fleet.Health{fleet.Healthy, fleet.Stale, fleet.Dead} {
		g.add("datanodes", "Datanodes by health.", prometheus.Labels{"health": string(h)},
			func() float64 { return float64(g.countDatanodes(h)) })
	}
	g.ofLeader("open_containers", "Containers that take new blocks (leader).", nil,
		func(t *leaderState) int { return t.blocks.OpenContainers() })
	g.ofLeader("pending_orders", "Orders that datanodes have not reported done (leader).", nil,
		func(t *leaderState) int { return t.orders.Count() })
}

// countDatanodes returns how many datanodes have the health h. That includes those in service that have sent no
// heartbeat since this om started.
func (g gauges) countDatanodes(h fleet.Health) (count int) {
	known := map[string]bool{}
	for _, n := range g.view.Nodes() {
		known[n.ID] = true
	}
	_ = g.node.View(func(tx *table.Txn) error { // om ends if it cannot read its tables
		for _, n := range table.Nodes.Scan(tx, nil, nil) {
			if n.State() == ompb.InService {
				known[n.Node.Id] = true
			}
		}
		return nil
	})
	for id := range known {
		if g.view.Health(id) == h {
			count++
		}
	}
	return count
}

// redundancy adds the metrics of the replication manager. They are as of its last round.
func (g gauges) redundancy() {
	for _, h := range evaluation.Healths() {
		g.ofLeader("containers",
			"Containers by health (leader). Open ones are counted only if all their replicas are missing.",
			prometheus.Labels{"health": string(h)},
			func(t *leaderState) int { return int(t.repair.Status().ByHealth[string(h)]) })
	}
	g.ofLeader("unhealthy_replicas", "Damaged replicas and shards on living datanodes (leader).", nil,
		func(t *leaderState) int { return t.repair.UnhealthyReplicas() })
	g.ofLeader("missing_objects",
		"Objects, soft-deleted objects and parts with a block that no reachable datanode has; "+
			"counting stops at 100,000 objects (leader).",
		nil, func(t *leaderState) int { return t.repair.MissingObjectCount() })
	g.ofLeader("unknown_containers",
		"Containers that datanodes report and the metadata server does not know (leader).", nil,
		func(t *leaderState) int { return t.repair.UnknownContainers() })
	g.ofLeader("replication_orders", "Copies, repairs and removals of replicas under way (leader).", nil,
		func(t *leaderState) int {
			n, _ := t.repair.Running()
			return n
		})
	g.ofLeader("replication_bytes", "Bytes of the copies under way, estimated (leader).", nil,
		func(t *leaderState) int {
			_, n := t.repair.Running()
			return int(n)
		})
}

// usableSpaceOfStore adds the figures of the status.
func (g gauges) usableSpaceOfStore() {
	const help = "Bytes of large objects that fit on the datanodes now, and if they were empty (leader)."
	g.ofLeader("usable_bytes", help, prometheus.Labels{"kind": "free"},
		func(t *leaderState) int { return int(g.usableSpace(t, nil).Free) })
	g.ofLeader("usable_bytes", help, prometheus.Labels{"kind": "capacity"},
		func(t *leaderState) int { return int(g.usableSpace(t, nil).Capacity) })
}

// encoding adds the metrics of erasure coding.
func (g gauges) encoding() {
	for name, stored := range map[string]func(*ompb.EncodingReport) *ompb.Stored{
		"replicated": (*ompb.EncodingReport).GetReplicated, "waiting": (*ompb.EncodingReport).GetWaiting,
		"encoded": (*ompb.EncodingReport).GetEncoded, "degraded": (*ompb.EncodingReport).GetDegraded,
	} {
		labels := prometheus.Labels{"storage": name}
		g.add("storage_containers", "Containers with data, by how they are stored (leader).", labels,
			func() float64 { return float64(stored(g.encodingReport()).GetContainers()) })
		g.add("storage_bytes", "Bytes of blocks, counted once, by how they are stored (leader).", labels,
			func() float64 { return float64(stored(g.encodingReport()).GetBytes()) })
		g.add("storage_disk_bytes", "Bytes of replicas and shards, by how their containers are stored (leader).",
			labels, func() float64 { return float64(stored(g.encodingReport()).GetDiskBytes()) })
	}
	g.add("encoding_saved_bytes", "How much more space encoded containers would take with three replicas (leader).",
		nil, func() float64 { return float64(g.encodingReport().GetSavedBytes()) })
	g.add("conversions", "Containers that are being encoded, or copied back to replicas (leader).", nil,
		func() float64 { return float64(g.encodingReport().GetConversions()) })
}

// limits adds a gauge for each resource that can be the bottleneck of the store. It is 1 while the status says so.
func (g gauges) limits() {
	for _, resource := range status.Resources() {
		g.ofLeader("limited", "1 while this resource limits the speed of the store (leader).",
			prometheus.Labels{"by": resource}, func(t *leaderState) int {
				for _, note := range status.Limits(g.view.Nodes(), t.gateways.Heard()) {
					if note.Kind == "limited-by-"+resource {
						return 1
					}
				}
				return 0
			})
	}
}

// checks adds the metrics of the checks of the store.
func (g gauges) checks() {
	record := func() *ompb.CheckRecord {
		r, _ := g.checkRecord() // nil after an error
		return r
	}
	g.add("check_passed_timestamp_seconds", "When a check of the store has last passed; 0: never.", nil,
		func() float64 { return float64(record().GetPassedNs()) / 1e9 })
}
