// This file decides when a slow node is well again. Such a node gets few calls or none, so it is tested instead,
// and no client has to wait for the experiment.

package outlier

import (
	"context"
	"slices"
	"time"
)

const (
	testEvery   = 10 * time.Second
	testTimeout = 5 * time.Second
	wellFactor  = 2               // a test may take this many times as long as on a typical node
	goodTest    = 2 * goodLatency // passes in any case

	// A node has to pass several tests. Some faults show only under load, so the number grows if the node
	// is slow again within relapseIn.
	fewestPasses  = 3
	mostPasses    = 90
	relapseFactor = 4
	relapseIn     = 10 * time.Minute
)

// verdict is the state of a node that is slow, or has recently been.
type verdict struct {
	evidence       *meter
	typical        string        // the node that gets the same tests
	baseline       time.Duration // of the recent tests of typical nodes, which have other work too
	passed, needed int
	tested         time.Time // when the last test began, or calls last showed the node to be slow
}

func (v *verdict) isSlow() bool { return v.passed < v.needed }

// declareSlow records that the node of m is slow, until it has passed v.needed tests. typical is the id of the node
// with which the tests compare it. w.mu is held.
func (w *Watch) declareSlow(m *meter, typical string) {
	v := w.verdicts[m.Node]
	if v == nil {
		v = &verdict{needed: fewestPasses, baseline: testTimeout}
		w.verdicts[m.Node] = v
	} else if !v.isSlow() { // a relapse: some faults show only under load, so the node has to pass more tests
		v.needed = min(relapseFactor*v.needed, mostPasses)
	}
	v.evidence = m
	v.typical = typical
	v.passed = 0
	// This postpones the next test, which would now only add to the backlog of the slow node.
	v.tested = time.Now()
}

// confirm tests a typical node and the suspect node of m, and declares the suspect slow if its test takes much longer.
//
// It is for calls that prove nothing by themselves. Late answers may have waited for each other. Reads differ in their
// work: some come from a cache, and some are canceled because another copy answers.
func (w *Watch) confirm(m *meter, typical string) {
	limit := max(goodLatency, slowFactor*w.test(typical))
	if limit >= testTimeout {
		return // the typical node is slow too, and the suspect's test would end before the limit
	}
	if w.test(m.Node) > limit {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.declareSlow(m, typical)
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

// isAwake reports whether tests are allowed after a verdict about calls of a kind. Reads may come from a cache while
// the disks sleep, so they count only if the verdict is about reads. w.mu is held.
func (w *Watch) isAwake(kind Kind) bool {
	for source := range w.meters {
		if source.Kind == kind || source.Kind == Writes {
			return true
		}
	}
	return false
}

// testIfDue starts the next test of a slow node in the background. w.mu is held.
func (w *Watch) testIfDue(id string, v *verdict) {
	// While the store is idle there are no tests, so that its disks can sleep.
	if time.Since(v.tested) < testEvery || !w.isAwake(v.evidence.Kind) {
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

// retest tests the slow node id, and counts the result in its verdict. The node passes if its test is quick, or not
// much slower than the recent tests of a typical node.
func (w *Watch) retest(id, typical string, v *verdict) {
	took := w.test(id)
	usual := time.Duration(0)                   // the time of the typical node; 0: unknown
	if took >= goodTest && took < testTimeout { // neither clearly good nor clearly bad
		usual = w.test(typical)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if usual > 0 {
		// The baseline rises by at most an eighth per test, because the typical node may only be busy with other work.
		v.baseline = min(v.baseline+v.baseline/8, usual)
	}
	isNearBaseline := usual > 0 && took < wellFactor*v.baseline
	if took < goodTest || isNearBaseline {
		v.passed++
	} else {
		v.passed /= 2 // a node that often fails stays out, but one bad test does not undo all passes
	}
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
