package om

import (
	"maps"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	maxTargetTests = 1000
	targetTestKept = 10 * time.Second // after it was last relayed
)

// targetTests holds the tests of replication targets for which commands wait. A command repeats its request until the
// test is done, so a new leader learns of it. It is safe for concurrent use.
type targetTests struct {
	mu   sync.Mutex
	byID map[string]relayedTest
}

type relayedTest struct {
	test *ompb.TargetTest
	at   time.Time
}

// relay passes tests of replication targets between the client that asks and the gateway that runs them. With a nil
// test, it returns the tests that have no result yet. Otherwise it stores the test or its result, and returns what is
// stored. The first result of a test is never replaced.
func (t *targetTests) relay(now time.Time, test *ompb.TargetTest) (*ompb.TargetTests, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.byID, func(_ string, r relayedTest) bool { return now.Sub(r.at) > targetTestKept })
	if test == nil {
		return t.pending(), nil
	}
	if t.byID == nil {
		t.byID = map[string]relayedTest{}
	}
	known := t.byID[test.Id].test
	switch {
	case known.GetDone():
		test = known
	case known == nil && len(t.byID) >= maxTargetTests:
		return nil, ozerr.New(ozerr.Unavailable, "too many targets are being tested")
	}
	t.byID[test.Id] = relayedTest{test, now}
	return &ompb.TargetTests{Tests: []*ompb.TargetTest{test}}, nil
}

func (t *targetTests) pending() *ompb.TargetTests {
	all := &ompb.TargetTests{}
	for _, r := range t.byID {
		if !r.test.Done {
			all.Tests = append(all.Tests, r.test)
		}
	}
	return all
}
