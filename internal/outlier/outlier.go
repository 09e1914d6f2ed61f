// Package outlier finds the datanodes of a store that are far slower than the others. It judges by how long callers
// wait, so a dying disk and a bad link are one case.
//
// Invariant: a verdict never fails a request and never costs a copy. It only says where new work had better not go.
package outlier

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	interval  = time.Second     // between two comparisons
	slowAfter = 8 * time.Second // for which a node must be behind, so that a single pause does not count
	idleAfter = time.Minute     // without calls, after which nothing is measured or tested, so that disks can sleep
)

// TestBytes is the size of the work in Nodes.Test.
const TestBytes = 1 << 20

// Nodes gives a Watch access to the nodes, by id.
type Nodes interface {
	// IsRemote reports whether the node is on another machine. It does not block.
	IsRemote(id string) bool
	// Test gives the node a piece of work that is the same for all nodes, and waits for it until ctx ends.
	Test(ctx context.Context, id string) error
}

// Watch measures calls, and knows the slow nodes. It is safe for concurrent use.
type Watch struct {
	nodes  Nodes
	slow   atomic.Pointer[[]string]
	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	tests  sync.WaitGroup

	mu       sync.Mutex
	meters   map[Source]*meter
	verdicts map[string]*verdict // by node
	timer    *time.Timer         // runs compare; nil while there are no meters
}

// New returns a Watch, which the caller must close.
func New(nodes Nodes) *Watch {
	w := &Watch{nodes: nodes, meters: map[Source]*meter{}, verdicts: map[string]*verdict{}}
	w.slow.Store(new([]string))
	w.ctx, w.cancel = context.WithCancel(context.Background())
	return w
}

// Close ends the comparisons, and waits for running tests.
func (w *Watch) Close() {
	w.mu.Lock()
	w.cancel()
	if w.timer != nil {
		w.timer.Stop()
	}
	w.mu.Unlock()
	w.tests.Wait()
}

// Slow returns the sorted ids of the slow nodes. The caller must not change the list.
func (w *Watch) Slow() []string { return *w.slow.Load() }

// IsSlow reports whether a node is slow.
func (w *Watch) IsSlow(id string) bool { return slices.Contains(w.Slow(), id) }

// Call is a call that is being measured. The zero value measures nothing.
type Call struct {
	watch *Watch
	meter *meter
}

// Begin records the beginning of a call. End must follow once.
func (w *Watch) Begin(s Source) Call {
	w.mu.Lock()
	defer w.mu.Unlock()
	m := w.meters[s]
	if m == nil {
		m = &meter{Source: s}
		w.meters[s] = m
	}
	m.advance(time.Now()) // accounts for the time so far, before the number of calls changes
	m.running++
	if w.timer == nil { // the periodic search for slow nodes does not run while the store is idle
		w.timer = time.AfterFunc(interval, w.compare)
	}
	return Call{w, m}
}

// End records that a call has finished, and how many bytes it has transferred. A failed call adds to the time spent,
// but not to the counts of calls and bytes.
func (c Call) End(bytes int, success bool) {
	if c.watch == nil { // the zero Call measures nothing
		return
	}
	c.watch.mu.Lock()
	defer c.watch.mu.Unlock()
	m := c.meter
	m.advance(time.Now())
	m.running--
	if success {
		m.calls++
		m.bytes += float64(bytes)
		m.answered = m.updated // which advance has set to now
	}
}

// compare is the periodic search for slow nodes. It compares the request statistics (the meters) of each node with
// those of its peers, and publishes the list of slow nodes. It reschedules itself until the store becomes idle.
func (w *Watch) compare() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ctx.Err() != nil { // the Watch is closed
		return
	}

	w.refreshMeters()
	for _, stats := range w.meters {
		w.judge(stats)
	}
	// Age the statistics only now, so that all nodes were judged by the same numbers.
	for _, stats := range w.meters {
		stats.decay()
	}
	w.publishAndRetest()

	if len(w.meters) == 0 {
		w.timer = nil // Begin starts a new timer at the next request
		return
	}
	w.timer.Reset(interval)
}

// refreshMeters brings the statistics of all nodes up to date, and drops those that have been idle for idleAfter. w.mu
// is held.
func (w *Watch) refreshMeters() {
	for source, stats := range w.meters {
		if stats.running > 0 {
			stats.advance(time.Now()) // the time of unfinished calls counts too
		} else if time.Since(stats.updated) > idleAfter {
			delete(w.meters, source)
		}
		stats.remote = w.nodes.IsRemote(stats.Node) // a remote node is compared only with other remote nodes
	}
}

// judge compares the statistics of a node with those of a typical peer. If the node has been much slower for longer
// than slowAfter, judge declares it slow, or starts a test if the statistics are inconclusive. It is called once in
// each interval, with w.mu held.
func (w *Watch) judge(stats *meter) {
	peer, isSuspect := w.lagsBehindPeer(stats)
	if !isSuspect {
		stats.suspectFor = 0
		return
	}
	stats.suspectFor += interval
	if stats.suspectFor <= slowAfter {
		return
	}

	// Only a low rate of writing is conclusive. Reads vary too much, because some hit a cache and some are canceled.
	// High latency alone may just mean that the calls have waited for each other.
	isConclusive := stats.Kind != Reads && stats.worksSlowerThan(peer)
	if isConclusive {
		w.declareSlow(stats, peer.Node)
		return
	}
	stats.suspectFor = 0 // so that the next interval does not start another test
	w.tests.Go(func() { w.confirmByTest(stats, peer.Node) })
}

// lagsBehindPeer reports whether the statistics of a node are bad both in absolute terms and compared with a typical
// peer. If so, it also returns the statistics of that peer. w.mu is held.
func (w *Watch) lagsBehindPeer(stats *meter) (peer *meter, lags bool) {
	if !stats.delaysCallers() {
		return nil, false
	}
	peer = stats.medianPeer(w.meters)
	if peer == nil {
		return nil, false
	}
	return peer, stats.worksSlowerThan(peer) || stats.hasHigherLatencyThan(peer)
}
