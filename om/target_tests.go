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

// relay acts as a mailbox between a client that wants a replication target tested and the gateway that runs the test.
//
// The gateway passes nil to fetch all tests that have no result yet. Every other call is about one test: the client
// submits or polls it, or the gateway delivers its result. Such a call returns the latest state of that test.
func (t *targetTests) relay(now time.Time, test *ompb.TargetTest) (*ompb.TargetTests, error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	isAbandoned := func(_ string, entry relayedTest) bool { return now.Sub(entry.at) > targetTestKept }
	maps.DeleteFunc(t.byID, isAbandoned)

	if test == nil {
		return t.pending(), nil
	}
	latest, err := t.store(now, test)
	if err != nil {
		return nil, err
	}
	return &ompb.TargetTests{Tests: []*ompb.TargetTest{latest}}, nil
}

// store adds or updates a test, postpones its expiry, and returns the test as it is now stored. The caller holds mu.
func (t *targetTests) store(now time.Time, test *ompb.TargetTest) (*ompb.TargetTest, error) {
	if t.byID == nil {
		t.byID = map[string]relayedTest{}
	}
	existing := t.byID[test.Id].test
	if existing == nil && len(t.byID) >= maxTargetTests {
		return nil, ozerr.New(ozerr.Unavailable, "too many targets are being tested")
	}
	if existing.GetDone() {
		// The first result is final. The client polls by resending the unfinished test, which must not overwrite it.
		test = existing
	}
	t.byID[test.Id] = relayedTest{test: test, at: now}
	return test, nil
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
