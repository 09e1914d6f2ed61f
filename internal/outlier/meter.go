package outlier

import (
	"cmp"
	"slices"
	"time"
)

const (
	slowFactor = 3   // how many times as long as the typical node a slow node needs
	leastBusy  = 0.5 // the share of the time in which callers wait for a slow node

	// A node that reaches one of these values is never slow, so a healthy hard disk can work beside SSDs.
	goodLatency = 75 * time.Millisecond
	goodSpeed   = 25e6 // bytes per second

	memory     = 5                // intervals, after which a measurement counts about a third as much
	leastCalls = 16               // that stay in memory, because a few long calls say little about a speed
	comparedIn = 30 * time.Second // a node without an answer in this time is no yardstick for others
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

// meter holds the recent calls of a Source, as sums that fade.
type meter struct {
	Source
	running           int
	updated, answered time.Time
	remote            bool
	behindFor         time.Duration // without interruption

	busy         float64 // seconds in which at least one call was running
	recentBusy   float64 // like busy, but fades even if there are few calls
	waited       float64 // seconds, added up over all calls
	calls, bytes float64 // completed
}

// advance accounts for the time since the last change.
func (m *meter) advance(now time.Time) {
	if m.running > 0 {
		elapsed := now.Sub(m.updated).Seconds()
		m.busy += elapsed
		m.recentBusy += elapsed
		m.waited += elapsed * float64(m.running)
	}
	m.updated = now
}

// fade lowers the weight of the calls so far. It is called once in each interval.
func (m *meter) fade() {
	const kept = 1 - 1.0/memory // four fifths, with a memory of five intervals
	m.recentBusy *= kept
	if m.calls > leastCalls { // a few long calls say little about a speed, so the last leastCalls do not fade
		m.busy *= kept
		m.waited *= kept
		m.calls *= kept
		m.bytes *= kept
	}
}

// delaysCallers reports whether the node is slow enough to matter, whatever the others do.
func (m *meter) delaysCallers() bool {
	waited := m.waited
	// m.waited adds up the time of all calls, whereas m.busy counts overlapping calls once. Reads are judged by the
	// latter, because many readers queue before a healthy hard disk too.
	if m.Kind == Reads {
		waited = m.busy
	}
	// m.recentBusy covers about five intervals (memory). The node must have been busy for half of them (leastBusy).
	if m.recentBusy < leastBusy*memory*interval.Seconds() {
		return false // callers seldom wait for it
	}
	hasHighLatency := waited > m.calls*goodLatency.Seconds()
	hasLowThroughput := m.bytes < m.busy*goodSpeed
	return hasHighLatency && hasLowThroughput
}

// isBehind reports whether the node needs far more time than another, both for a call and for a byte.
//
// Busy time is compared, not latency. In a saturated store the whole queue forms before the slowest node, so its
// latency is many times that of the others even if its speed is nearly the same.
func (m *meter) isBehind(other *meter) bool {
	calls := m.calls + float64(m.running) // the running calls may be about to end
	// The ratios busy/calls and busy/bytes are cross-multiplied, because a count can be zero.
	isSlowPerCall := m.busy*other.calls > slowFactor*other.busy*calls
	isSlowPerByte := m.busy*other.bytes > slowFactor*other.busy*m.bytes
	return isSlowPerCall && isSlowPerByte
}

// answersLate reports whether calls take far longer than on another node, although too few bytes are in flight for
// a queue to explain that. Busy time hides such a delay, because small calls overlap on the quick nodes too.
func (m *meter) answersLate(other *meter) bool {
	inFlight := m.waited / m.busy * m.bytes / m.calls // on average, while there are calls
	return inFlight < TestBytes && m.waited*other.calls > slowFactor*other.waited*m.calls
}

// typical returns the meter with which to compare m, or nil if there is none. The candidates are the other nodes that
// have recently answered the same kind of calls. The one with the median time per call is chosen. A remote node is not
// compared with local ones, because the caller's own network link may be what slows it down.
func (m *meter) typical(all map[Source]*meter) *meter {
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
	slices.SortFunc(others, func(a, b *meter) int { return cmp.Compare(a.busy/a.calls, b.busy/b.calls) })
	return others[len(others)/2]
}
