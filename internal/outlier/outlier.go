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
	if w.timer == nil {
		w.timer = time.AfterFunc(interval, w.compare)
	}
	return Call{w, m}
}

// End records the end of a call with so many bytes. Of a call without success, only the time counts.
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

// compare judges all meters, and publishes which nodes are slow. It runs once in each interval while there are calls.
func (w *Watch) compare() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ctx.Err() != nil {
		return
	}
	for source, m := range w.meters {
		if m.running > 0 {
			m.advance(time.Now()) // the time of unfinished calls counts too
		} else if time.Since(m.updated) > idleAfter {
			delete(w.meters, source)
		}
		m.remote = w.nodes.IsRemote(m.Node)
	}
	for _, m := range w.meters {
		w.judge(m)
	}
	for _, m := range w.meters {
		m.fade()
	}
	w.publishAndRetest()
	if len(w.meters) == 0 {
		w.timer = nil // the next call of Begin starts it again
		return
	}
	w.timer.Reset(interval)
}

// judge declares a node slow if it has been behind for long enough. w.mu is held.
func (w *Watch) judge(m *meter) {
	var typical *meter
	if m.delaysCallers() {
		typical = m.typical(w.meters)
	}
	isSuspect := false
	if typical != nil {
		isSuspect = m.isBehind(typical) || m.answersLate(typical)
	}
	if !isSuspect {
		m.behindFor = 0
		return
	}
	m.behindFor += interval
	if m.behindFor <= slowAfter {
		return
	}
	// Reads differ in their work, and calls that are only late may have waited for each other. In these cases, confirm
	// first gives both nodes the same test.
	needsTest := m.Kind == Reads || !m.isBehind(typical)
	if needsTest {
		m.behindFor = 0
		w.tests.Go(func() { w.confirm(m, typical.Node) })
	} else {
		w.declareSlow(m, typical.Node)
	}
}
