package outlier

import (
	"cmp"
	"slices"
	"time"
)

const (
	slowFactor   = 3   // how many times as long as the typical node a slow node needs
	minBusyShare = 0.5 // the share of the time in which callers wait for a slow node

	// A node that reaches one of these values is never slow, so a healthy hard disk can work beside SSDs.
	goodLatency = 75 * time.Millisecond
	goodSpeed   = 25e6 // bytes per second

	decayIntervals = 5                // intervals, after which a measurement counts about a third as much
	minSampleCalls = 16               // a sample of no more calls than this does not decay
	comparedIn     = 30 * time.Second // a node without an answer in this time is no yardstick for others
)

// Kind is a sort of calls. Only calls of the same kind are compared.
type Kind int

// The kinds of calls.
const (
	Reads Kind = iota
	Writes
	Journal
)

// Source identifies the calls of one kind on one node.
type Source struct {
	Node string
	Kind Kind
}

// meter holds the recent calls of a Source, as sums that decay.
type meter struct {
	Source
	running           int
	updated, answered time.Time
	remote            bool
	suspectFor        time.Duration // without interruption

	busySeconds       float64 // seconds in which at least one call was running
	recentBusySeconds float64 // like busySeconds, but decays even if there are few calls
	latencySum        float64 // seconds, added up over all calls
	calls, bytes      float64 // completed
}

// advance adds the time since the last update to the meter's totals. It must be called before the number of running
// calls changes. For example, three calls that run side by side for one second keep the node busy for one second, and
// add three seconds to the sum of latencies.
func (m *meter) advance(now time.Time) {
	if m.running > 0 {
		elapsed := now.Sub(m.updated).Seconds()
		m.busySeconds += elapsed
		m.recentBusySeconds += elapsed // differs from busySeconds only in how it decays
		m.latencySum += elapsed * float64(m.running)
	}
	m.updated = now
}

// decay scales down the meter's totals, so that old calls count exponentially less than new calls. It is called once in
// each interval.
func (m *meter) decay() {
	const factor = 1 - 1.0/decayIntervals

	// This total tells how busy the node is at present, so it always decays.
	m.recentBusySeconds *= factor

	// The other totals are the sample from which the node's speed is estimated. Stop shrinking the sample when it gets
	// small, or a few long calls would dominate the estimate.
	if m.calls <= minSampleCalls {
		return
	}
	m.busySeconds *= factor
	m.latencySum *= factor
	m.calls *= factor
	m.bytes *= factor
}

// delaysCallers reports whether the node is slow in absolute terms, regardless of the other nodes: it is busy much of
// the time, its latency is high, and its throughput is low.
func (m *meter) delaysCallers() bool {
	windowSeconds := decayIntervals * interval.Seconds() // the period that recentBusySeconds covers
	if m.recentBusySeconds < minBusyShare*windowSeconds {
		return false // callers seldom wait for this node
	}

	totalLatency := m.latencySum
	if m.Kind == Reads {
		// Readers queue up even at a healthy hard disk. Leave out the queueing by counting overlapping calls only once.
		totalLatency = m.busySeconds
	}
	hasHighLatency := totalLatency > m.calls*goodLatency.Seconds()
	hasLowThroughput := m.bytes < m.busySeconds*goodSpeed
	return hasHighLatency && hasLowThroughput
}

// worksSlowerThan reports whether the node needs far more time than another, both for a call and for a byte.
//
// Busy time is compared, not latency. In a saturated store the whole queue forms before the slowest node, so its
// latency is many times that of the others even if its speed is nearly the same.
func (m *meter) worksSlowerThan(other *meter) bool {
	calls := m.calls + float64(m.running) // the running calls may be about to end
	// The ratios busy/calls and busy/bytes are cross-multiplied, because a count can be zero.
	isSlowPerCall := m.busySeconds*other.calls > slowFactor*other.busySeconds*calls
	isSlowPerByte := m.busySeconds*other.bytes > slowFactor*other.busySeconds*m.bytes
	return isSlowPerCall && isSlowPerByte
}

// hasHigherLatencyThan reports whether calls take far longer than on another node, although too few bytes are in flight
// for a queue to explain that. Busy time hides such a delay, because small calls overlap on the quick nodes too.
func (m *meter) hasHigherLatencyThan(other *meter) bool {
	inFlight := m.latencySum / m.busySeconds * m.bytes / m.calls // on average, while there are calls
	return inFlight < TestBytes && m.latencySum*other.calls > slowFactor*other.latencySum*m.calls
}

// medianPeer returns the meter to compare m with, or nil if there is none. The candidates are the other nodes that
// have recently answered the same kind of calls. The one with the median time per call is chosen. A remote node is not
// compared with local ones, because the caller's own network link may be what slows it down.
func (m *meter) medianPeer(all map[Source]*meter) *meter {
	var others []*meter
	for _, o := range all {
		if o.Kind != m.Kind || o.Node == m.Node {
			continue
		}
		onlyOtherIsLocal := m.remote && !o.remote
		if !onlyOtherIsLocal && time.Since(o.answered) < comparedIn {
			others = append(others, o)
		}
	}
	if len(others) == 0 {
		return nil
	}
	slices.SortFunc(others, func(a, b *meter) int { return cmp.Compare(a.busySeconds/a.calls, b.busySeconds/b.calls) })
	return others[len(others)/2]
}
