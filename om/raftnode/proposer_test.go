package raftnode

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/truetime"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// fakeLog accepts entries and answers each when the test sends to answers.
type fakeLog struct {
	entries chan []byte
	answers chan error
}

type fakeFuture struct {
	raft.ApplyFuture
	entry   []byte
	answers chan error
}

func (f *fakeFuture) Error() error { return <-f.answers }

func (f *fakeFuture) Response() any {
	reqs, err := decodeEntry(f.entry)
	if err != nil {
		return err
	}
	return make([]*ompb.Response, len(reqs))
}

func (l *fakeLog) apply(entry []byte, _ time.Duration) raft.ApplyFuture {
	l.entries <- entry
	return &fakeFuture{entry: entry, answers: l.answers}
}

func startProposer(t *testing.T, queued int, now func() time.Time, last int64) (*proposer, *fakeLog) {
	l := &fakeLog{entries: make(chan []byte, 1000), answers: make(chan error, 1000)}
	clock := func() truetime.Reading { return truetime.Certain(now()) }
	level := new(atomic.Uint32)
	level.Store(ompb.FeatureLevel)
	p := &proposer{workers: inFlight, apply: l.apply, lastAppliedTime: func() int64 { return last }, level: level, now: clock,
		queue: make(chan *proposal, queued), maxBytes: 1 << 20, stop: make(chan struct{})}
	p.start()
	t.Cleanup(func() {
		close(l.answers)
		p.close()
	})
	return p, l
}

func decoded(t *testing.T, entry []byte) []*ompb.Request {
	t.Helper()
	reqs, err := decodeEntry(entry)
	if err != nil {
		t.Fatal(err)
	}
	return reqs
}

// While two entries are in flight, all further requests are collected for the third.
func TestQueuedRequestsShareAnEntry(t *testing.T) {
	p, l := startProposer(t, 1000, time.Now, 0)
	done := make(chan error, 1000)
	send := func(name string) {
		go func() {
			_, err := p.propose(testContext(t), createVolume(name))
			done <- err
		}()
	}
	for i := range 2 {
		send(fmt.Sprint("first-", i))
		if got := len(decoded(t, <-l.entries)); got != 1 {
			t.Fatalf("a lone request waited for others: %d in the entry", got)
		}
	}
	const more = 300
	for i := range more {
		send(fmt.Sprint("more-", i))
	}
	for len(p.queue) < more {
		time.Sleep(time.Millisecond) // a full channel raises no event
	}
	for range 4 {
		l.answers <- nil
	}
	a, b := len(decoded(t, <-l.entries)), len(decoded(t, <-l.entries))
	if a+b != more {
		t.Errorf("requests in both entries: got %v, want %v", a+b, more)
	}
	if max(a, b) != maxEntryRequests {
		t.Errorf("requests in the larger entry: got %v, want %v", max(a, b), maxEntryRequests)
	}
	for range more + 2 {
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}

func TestEntriesAreBounded(t *testing.T) {
	big := func(n int) *proposal {
		return &proposal{ctx: context.Background(), body: make([]byte, n), cost: 1, done: make(chan result, 1)}
	}
	dear := func(cost int) *proposal {
		return &proposal{ctx: context.Background(), cost: cost, done: make(chan result, 1)}
	}
	tests := []struct {
		name string
		in   []*proposal
		want []int // requests of each entry
	}{
		{"bytes", []*proposal{big(300 << 10), big(200 << 10), big(100 << 10), big(1)}, []int{2, 2}},
		{"one too large goes alone", []*proposal{big(1), big(1 << 20), big(1)}, []int{1, 1, 1}},
		{"cost", []*proposal{dear(4000), dear(90), dear(90), dear(9000), dear(1)}, []int{2, 1, 1, 1}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			p := &proposer{queue: make(chan *proposal, 100), stop: make(chan struct{})}
			for _, q := range tt.in {
				p.queue <- q
			}
			for i, want := range tt.want {
				if got := len(p.gather()); got != want {
					t.Errorf("entry %d has %d requests, want %d", i, got, want)
				}
			}
		})
	}
}

// After a large jump of the clock, time stamps return to the true time at once.
func TestStampsReturnAfterAJump(t *testing.T) {
	day := int64(24 * time.Hour)
	times := []int64{10 * day, 70 * day, 70*day + 1, 10*day + 5, 10*day + 6}
	now := func() time.Time {
		next := times[0]
		times = times[1:]
		return time.Unix(0, next)
	}
	want := slices.Clone(times)
	p, l := startProposer(t, 10, now, 70*day+2)
	for _, want := range want {
		l.answers <- nil
		if _, err := p.propose(testContext(t), createVolume("v")); err != nil {
			t.Fatal(err)
		}
		if got := decoded(t, <-l.entries)[0].TimeNs; got < want || got > want+10 {
			t.Errorf("stamp %d, the clock says %d", got, want)
		}
	}
}

// The time in a client's request is overwritten, even if the clocks agree.
func TestClientsDoNotSetTheTime(t *testing.T) {
	p, l := startProposer(t, 10, time.Now, 0)
	l.answers <- nil
	req := createVolume("v")
	req.EarliestNs, req.LatestNs = 1<<62, 1<<62
	if _, err := p.propose(testContext(t), req); err != nil {
		t.Fatal(err)
	}
	got := decoded(t, <-l.entries)[0]
	if got.EarliestNs != 0 {
		t.Errorf("the log has the client's earliest time %v, want 0", got.EarliestNs)
	}
	if got.LatestNs != 0 {
		t.Errorf("the log has the client's latest time %v, want 0", got.LatestNs)
	}
}

// Time stamps always grow if the clock is nearly correct, and are always above the last applied
// one. Values from clients are overwritten.
func TestStampsGrow(t *testing.T) {
	times := []int64{100, 50, 50, 500, 400}
	i := 0
	now := func() time.Time {
		i++
		return time.Unix(0, times[(i-1)%len(times)])
	}
	const floor = 200
	p, l := startProposer(t, 10, now, floor)
	last := int64(floor)
	seen := map[string]bool{}
	for range 10 {
		l.answers <- nil
		req := createVolume("v")
		req.TimeNs, req.Entropy = 1, []byte("mine")
		if _, err := p.propose(testContext(t), req); err != nil {
			t.Fatal(err)
		}
		got := decoded(t, <-l.entries)[0]
		if got.TimeNs <= last {
			t.Errorf("stamp %d after %d", got.TimeNs, last)
		}
		if len(got.Entropy) != entropyBytes {
			t.Errorf("bytes of entropy: got %v, want %v", len(got.Entropy), entropyBytes)
		}
		if seen[string(got.Entropy)] {
			t.Errorf("got the entropy %x again, want a new one", got.Entropy)
		}
		if req.TimeNs != 1 {
			t.Errorf("time in the caller's request, which must not change: got %v, want 1", req.TimeNs)
		}
		last, seen[string(got.Entropy)] = got.TimeNs, true
	}
}

func TestErrorsOfTheLog(t *testing.T) {
	tests := []struct {
		err  error
		want ozerr.Code
	}{
		{raft.ErrNotLeader, ozerr.NotLeader},
		{raft.ErrLeadershipTransferInProgress, ozerr.NotLeader},
		{raft.ErrLeadershipLost, ozerr.Unavailable},
		{raft.ErrEnqueueTimeout, ozerr.Unavailable},
		{raft.ErrRaftShutdown, ozerr.Unavailable},
		{errors.New("disk"), ozerr.Unavailable},
	}
	p, l := startProposer(t, 10, time.Now, 0)
	for _, tt := range tests {
		l.answers <- tt.err
		if _, err := p.propose(testContext(t), createVolume("v")); ozerr.CodeOf(err) != tt.want {
			t.Errorf("%v became %v, want %s", tt.err, err, tt.want)
		}
	}
}

func TestFullQueueAndLostCallers(t *testing.T) {
	p, l := startProposer(t, 1, time.Now, 0)
	done := make(chan error, 10)
	ctx, cancel := context.WithCancel(context.Background())
	send := func(ctx context.Context) {
		go func() {
			_, err := p.propose(ctx, createVolume("v"))
			done <- err
		}()
	}
	for range inFlight {
		send(testContext(t))
		<-l.entries
	}
	send(ctx)
	for len(p.queue) == 0 {
		time.Sleep(time.Millisecond) // a queued proposal raises no event
	}
	if _, err := p.propose(testContext(t), createVolume("v")); !errors.Is(err, ozerr.Unavailable) {
		t.Errorf("a full queue answers %v", err)
	}
	cancel()
	if err := <-done; !errors.Is(err, ozerr.Canceled) {
		t.Errorf("a caller that left got %v", err)
	}
	for range inFlight {
		l.answers <- nil
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
	l.answers <- nil
	if _, err := p.propose(testContext(t), createVolume("last")); err != nil {
		t.Fatal(err)
	}
	if got := decoded(t, <-l.entries); len(got) != 1 {
		t.Errorf("after a caller has left: got the logged requests %v, want one", got)
	} else if got[0].GetCreateVolume().Volume != "last" {
		t.Errorf("after a caller has left: logged volume: got %q, want %q", got[0].GetCreateVolume().Volume, "last")
	}
	if got := p.bytes.Load(); got != 0 {
		t.Errorf("%d bytes counted in an empty queue", got)
	}
}

func TestHugeRequestIsRefused(t *testing.T) {
	p, _ := startProposer(t, 1, time.Now, 0)
	if _, err := p.propose(testContext(t), createVolume(string(make([]byte, maxRequestBytes)))); !errors.Is(err, ozerr.InvalidRequest) {
		t.Errorf("got %v", err)
	}
}
