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
	referenceNode        string        // the node that gets the same tests
	baseline             time.Duration // of the recent tests of typical nodes, which have other work too
	passed, passesNeeded int
	lastTested           time.Time // when the last test began, or calls last showed the node to be slow
}

func (v *verdict) isSlow() bool { return v.passed < v.passesNeeded }

// declareSlow marks a node as slow. stats names the node, and has the measurements that show it to be slow. The mark
// stays until the node has passed several speed tests, which compare it with referenceNode. w.mu is held.
func (w *Watch) declareSlow(stats *meter, referenceNode string) {
	// w.verdicts has an entry for each node that is slow, or has recovered only recently.
	state := w.verdicts[stats.Node]
	if state == nil {
		// The baseline is how long a test takes on the reference node. It starts at the maximum, and the first
		// measurement lowers it.
		state = &verdict{passesNeeded: fewestPasses, baseline: testTimeout}
		w.verdicts[stats.Node] = state
	} else if hadRecovered := !state.isSlow(); hadRecovered {
		// The tests have missed a fault, perhaps one that shows only under load. Demand more of them this time.
		state.passesNeeded = min(relapseFactor*state.passesNeeded, mostPasses)
	}

	state.evidence = stats
	state.referenceNode = referenceNode
	state.passed = 0              // the node counts as slow until this reaches passesNeeded
	state.lastTested = time.Now() // postpones the next test, which would only add to the node's backlog
}

// confirmByTest settles whether a node with suspicious statistics is really slow. It times the same test request on a
// typical node and on the suspect, and declares the suspect slow if it takes much longer.
func (w *Watch) confirmByTest(suspect *meter, typicalNode string) {
	typicalTime := w.timeTestRequest(typicalNode)
	limit := max(goodLatency, slowFactor*typicalTime)
	if limit >= testTimeout {
		return // the typical node is slow too: the suspect's test would time out before it could exceed the limit
	}

	suspectTime := w.timeTestRequest(suspect.Node)
	if suspectTime > limit {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.declareSlow(suspect, typicalNode)
	}
}

// publishAndRetest stores the ids of the nodes that are judged slow in w.slow, and retests those that are due. It
// forgets a recovered node relapseIn after its last test. The caller holds w.mu.
func (w *Watch) publishAndRetest() {
	var slow []string
	for id, v := range w.verdicts {
		if v.isSlow() {
			slow = append(slow, id)
			w.testIfDue(id, v)
		} else if time.Since(v.lastTested) > relapseIn { // remembered until now, to notice a relapse
			delete(w.verdicts, id)
		}
	}
	slices.Sort(slow)
	w.slow.Store(&slow)
}

// disksAreInUse reports whether the store has had recent traffic that justifies testing a slow node. Without such
// traffic, the disks should be left to spin down. slowKind is the kind of calls at which the node was slow. w.mu is
// held.
func (w *Watch) disksAreInUse(slowKind Kind) bool {
	for meterKey := range w.meters { // a meter exists only for calls that were made recently
		if meterKey.Kind == Writes {
			return true // writes always reach the disks, whereas reads may be served from a cache
		}
		if meterKey.Kind == slowKind {
			return true // such calls avoid the slow node, and could use it again if it passes the test
		}
	}
	return false
}

// testIfDue starts the next speed test of a slow node in the background, if it is time for one. w.mu is held.
func (w *Watch) testIfDue(slowNode string, state *verdict) {
	if time.Since(state.lastTested) < testEvery {
		return
	}
	if !w.disksAreInUse(state.evidence.Kind) {
		return // a test would keep the disks of an idle store from spinning down
	}

	// The test compares the slow node with a reference node of median speed. If no other node has recent measurements,
	// the previous reference node serves again.
	if peer := state.evidence.medianPeer(w.meters); peer != nil {
		state.referenceNode = peer.Node
	}
	state.lastTested = time.Now()
	referenceNode := state.referenceNode // read it while w.mu is still held
	w.tests.Go(func() { w.retest(slowNode, referenceNode, state) })
}

// retest times a test request on a slow node to see whether the node has recovered, and updates its count of passed
// tests. The node passes if it is quick in absolute terms, or not much slower than referenceNode.
func (w *Watch) retest(slowNode, referenceNode string, state *verdict) {
	// A node that is down yields 0, and so passes. That is intended: this package judges speed, not availability.
	took := w.timeTestRequest(slowNode)
	isQuick := took < goodTestTime
	timedOut := took >= testTimeout

	// Only a result between these extremes needs a comparison.
	var referenceTime time.Duration // 0 if referenceNode is not tested, or is down
	if !isQuick && !timedOut {
		referenceTime = w.timeTestRequest(referenceNode)
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	isNearReference := false
	if referenceTime > 0 {
		// The reference node may just have been busy. So compare with the baseline, which smooths its recent times.
		state.updateBaseline(referenceTime)
		isNearReference = took < toleratedSlowdown*state.baseline
	}
	if isQuick || isNearReference {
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

// timeTestRequest sends a test request to a node, and returns how long the request took to succeed or to time out. It
// returns 0 if the request fails in any other way.
func (w *Watch) timeTestRequest(nodeID string) time.Duration {
	began := time.Now()
	ctx, cancel := context.WithTimeout(w.ctx, testTimeout)
	defer cancel()
	err := w.nodes.Test(ctx, nodeID)
	took := time.Since(began)

	timedOut := took >= testTimeout
	if err != nil && !timedOut {
		return 0 // the node is down or has changed its address, which does not make it slow
	}
	return took
}
