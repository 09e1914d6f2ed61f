package om

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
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

	news     uint64        // counts new tests and changes of targets
	nextNews chan struct{} // is closed at the next of them; nil: nobody waits
}

type relayedTest struct {
	test *ompb.TargetTest
	at   time.Time
}

// announce wakes the gateways that wait for news about targets.
func (t *targetTests) announce() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.announceLocked()
}

func (t *targetTests) announceLocked() {
	t.news++
	if t.nextNews != nil {
		close(t.nextNews)
		t.nextNews = nil
	}
}

// newsID is never 0, so that a gateway can tell this om from one that does not wait. The caller holds mu.
func (t *targetTests) newsID() uint64 { return t.news + 1 }

// awaitNews returns when there is news that the sender of r has not seen, or when its time is up.
func (t *targetTests) awaitNews(ctx context.Context, r *ompb.RelayTargetTest) {
	t.mu.Lock()
	if t.nextNews == nil {
		t.nextNews = make(chan struct{})
	}
	next := t.nextNews
	hasSeenAll := r.SeenNews == t.newsID()
	t.mu.Unlock()
	if hasSeenAll {
		ticks.Wait(ctx, time.Duration(r.WaitMs)*time.Millisecond, next)
	}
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
	if existing == nil {
		t.announceLocked()
	}
	if existing.GetDone() {
		// The first result is final. The client polls by resending the unfinished test, which must not overwrite it.
		test = existing
	}
	t.byID[test.Id] = relayedTest{test: test, at: now}
	return test, nil
}

func (t *targetTests) pending() *ompb.TargetTests {
	all := &ompb.TargetTests{News: t.newsID()}
	for _, r := range t.byID {
		if !r.test.Done {
			all.Tests = append(all.Tests, r.test)
		}
	}
	return all
}
