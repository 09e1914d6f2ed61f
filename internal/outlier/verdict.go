// This file decides when a slow member is well again. Such a member gets few calls or none, so it is tested instead,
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
	wellFactor  = 2               // a test may take this many times as long as on a typical member
	goodTest    = 2 * goodLatency // passes in any case

	// A member has to pass several tests. Some faults show only under load, so the number grows if the member
	// is slow again within relapseIn.
	fewestPasses  = 3
	mostPasses    = 90
	relapseFactor = 4
	relapseIn     = 10 * time.Minute
)

// verdict is the state of a member that is slow, or has recently been.
type verdict struct {
	evidence       *meter
	typical        string        // the member that gets the same tests
	best           time.Duration // of the recent tests of typical members, which have other work too
	passed, needed int
	tested         time.Time // when the last test began, or calls last showed the member to be slow
}

func (v *verdict) holds() bool { return v.passed < v.needed }

// declareSlow begins or renews a verdict. w.mu is held.
func (w *Watch) declareSlow(m *meter, typical string) {
	v := w.verdicts[m.Member]
	if v == nil {
		v = &verdict{needed: fewestPasses, best: testTimeout}
		w.verdicts[m.Member] = v
	} else if !v.holds() {
		v.needed = min(relapseFactor*v.needed, mostPasses)
	}
	v.evidence = m
	v.typical = typical
	v.passed = 0
	v.tested = time.Now() // a test would only lengthen the backlog
}

// confirm declares a member slow if a test shows the same as calls that leave a doubt. Late answers may have waited for
// each other. Reads differ in their work: some come from a cache, and some are canceled because another copy answers.
func (w *Watch) confirm(m *meter, typical string) {
	limit := max(goodLatency, slowFactor*w.test(typical))
	if limit < testTimeout && w.test(m.Member) > limit {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.declareSlow(m, typical)
	}
}

// review publishes the verdicts, and starts the tests that are due. w.mu is held.
func (w *Watch) review() {
	var slow []string
	for id, v := range w.verdicts {
		if v.holds() {
			slow = append(slow, id)
			w.testIfDue(id, v)
		} else if time.Since(v.tested) > relapseIn {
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

// testIfDue tests a slow member in the background, and in doubt a typical one too. w.mu is held.
func (w *Watch) testIfDue(id string, v *verdict) {
	if time.Since(v.tested) < testEvery || !w.isAwake(v.evidence.Kind) {
		return
	}
	if m := v.evidence.typical(w.meters); m != nil {
		v.typical = m.Member
	}
	v.tested = time.Now()
	typical := v.typical
	w.tests.Go(func() {
		took := w.test(id)
		usual := time.Duration(0)
		if took >= goodTest && took < testTimeout {
			usual = w.test(typical)
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		if usual > 0 {
			v.best = min(v.best+v.best/8, usual)
		}
		if took < goodTest || (usual > 0 && took < wellFactor*v.best) {
			v.passed++
		} else {
			v.passed /= 2
		}
	})
}

// test returns how long a member needs for a test, or 0 if the test fails before its timeout. Such a member is down or
// has another address, which is no matter of speed.
func (w *Watch) test(id string) time.Duration {
	began := time.Now()
	ctx, cancel := context.WithTimeout(w.ctx, testTimeout)
	defer cancel()
	if w.members.Test(ctx, id) != nil && time.Since(began) < testTimeout {
		return 0
	}
	return time.Since(began)
}
