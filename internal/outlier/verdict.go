// This file decides when a slow node is well again. Such a node gets few calls or none, so it is tested instead,
// and no client has to wait for the experiment.

package outlier

import (
	"context"
	"slices"
	"time"
)

const (
	testEvery         = 10 * time.Second
	testTimeout       = 5 * time.Second
	toleratedSlowdown = 2               // a test may take this many times as long as on a typical node
	goodTestTime      = 2 * goodLatency // passes in any case

	// A node has to pass several tests. Some faults show only under load, so the number grows if the node
	// is slow again within relapseIn.
	fewestPasses  = 3
	mostPasses    = 90
	relapseFactor = 4
	relapseIn     = 10 * time.Minute
)

// verdict is the state of a node that is slow, or has recently been.
type verdict struct {
	evidence             *meter
	typical              string        // the node that gets the same tests
	baseline             time.Duration // of the recent tests of typical nodes, which have other work too
	passed, passesNeeded int
	tested               time.Time // when the last test began, or calls last showed the node to be slow
}

func (v *verdict) isSlow() bool { return v.passed < v.passesNeeded }

// declareSlow marks the node that evidence has measured as slow. The node stays marked until it has passed several
// speed tests, which compare it with typicalNode. w.mu is held.
func (w *Watch) declareSlow(evidence *meter, typicalNode string) {
	state := w.verdicts[evidence.Node]
	if state == nil {
		// The baseline is how long the test takes on a typical node. It starts at the maximum, and the first
		// measurement lowers it.
		state = &verdict{passesNeeded: fewestPasses, baseline: testTimeout}
		w.verdicts[evidence.Node] = state
	} else if !state.isSlow() {
		// The node has passed its tests recently, yet is slow again. Some faults show only under load, so demand more.
		state.passesNeeded = min(relapseFactor*state.passesNeeded, mostPasses)
	}

	state.evidence = evidence
	state.typical = typicalNode
	state.passed = 0
	state.tested = time.Now() // postpones the next test, which would only add to the node's backlog
}

// confirmByTest settles whether a node with suspicious statistics is really slow. It times the same test request on a
// typical node and on the suspect, and declares the suspect slow if it takes much longer.
func (w *Watch) confirmByTest(suspect *meter, typicalNode string) {
	typicalTime := w.test(typicalNode)
	limit := max(goodLatency, slowFactor*typicalTime)
	if limit >= testTimeout {
		return // the typical node is slow too: the suspect's test would time out before it could exceed the limit
	}

	suspectTime := w.test(suspect.Node)
	if suspectTime > limit {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.declareSlow(suspect, typicalNode)
	}
}

// publishAndRetest publishes the verdicts, and starts the tests that are due. w.mu is held.
func (w *Watch) publishAndRetest() {
	var slow []string
	for id, v := range w.verdicts {
		if v.isSlow() {
			slow = append(slow, id)
			w.testIfDue(id, v)
		} else if time.Since(v.tested) > relapseIn { // a recovered node is remembered this long, to notice a relapse
			delete(w.verdicts, id)
		}
	}
	slices.Sort(slow)
	w.slow.Store(&slow)
}

// disksAreInUse reports whether the store has had recent traffic, so that a speed test of a slow node will not keep
// idle disks from sleeping. slowKind is the kind of calls at which that node was slow. w.mu is held.
//
// Writes always count as traffic. Other calls count only if they are of slowKind, because reads, for example, may be
// served from a cache while the disks sleep.
func (w *Watch) disksAreInUse(slowKind Kind) bool {
	// Entries of w.meters are dropped after idleAfter without calls, so each entry stands for recent traffic.
	for source := range w.meters {
		if source.Kind == Writes || source.Kind == slowKind {
			return true
		}
	}
	return false
}

// testIfDue starts the next test of a slow node in the background. w.mu is held.
func (w *Watch) testIfDue(id string, v *verdict) {
	// While the store is idle there are no tests, so that its disks can sleep.
	if time.Since(v.tested) < testEvery || !w.disksAreInUse(v.evidence.Kind) {
		return
	}
	// The test compares with the node that is typical now, or else with the last one.
	if m := v.evidence.typical(w.meters); m != nil {
		v.typical = m.Node
	}
	v.tested = time.Now()
	typical := v.typical
	w.tests.Go(func() { w.retest(id, typical, v) })
}

// retest times a test request on a slow node to see whether the node has recovered, and updates its count of passed
// tests. The node passes if it is quick in absolute terms, or not much slower than typicalNode.
func (w *Watch) retest(slowNode, typicalNode string, state *verdict) {
	took := w.test(slowNode)
	isQuick := took < goodTestTime
	timedOut := took >= testTimeout

	// Only a result between these extremes needs a comparison.
	var typicalTime time.Duration // 0 if typicalNode is not tested, or is down
	if !isQuick && !timedOut {
		typicalTime = w.test(typicalNode)
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	isNearTypical := false
	if typicalTime > 0 {
		state.updateBaseline(typicalTime)
		isNearTypical = took < toleratedSlowdown*state.baseline
	}
	if isQuick || isNearTypical {
		state.passed++
	} else {
		state.passed /= 2 // frequent failures keep the node marked as slow, but one failure does not undo all passes
	}
}

// updateBaseline adds a measurement to v.baseline, the estimate of how long a test takes on a healthy node. The
// estimate falls at once, but rises by at most an eighth, because the healthy node may just have been busy.
func (v *verdict) updateBaseline(measured time.Duration) {
	ceiling := v.baseline + v.baseline/8
	v.baseline = min(measured, ceiling)
}

// test returns how long a node needs for a test, or 0 if the test fails before its timeout. Such a node is down or
// has another address, which is no matter of speed.
func (w *Watch) test(id string) time.Duration {
	began := time.Now()
	ctx, cancel := context.WithTimeout(w.ctx, testTimeout)
	defer cancel()
	if w.nodes.Test(ctx, id) != nil && time.Since(began) < testTimeout {
		return 0
	}
	return time.Since(began)
}
