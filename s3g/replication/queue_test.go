package replication

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

func TestEveryChangeOfTheTargetEndsItsConnection(t *testing.T) {
	for name, change := range map[string]func(*client.Target){
		"removal":    func(to *client.Target) { to.ID = 0 },
		"URL":        func(to *client.Target) { to.URL += "2" },
		"bucket":     func(to *client.Target) { to.Bucket += "2" },
		"region":     func(to *client.Target) { to.Region += "2" },
		"access key": func(to *client.Target) { to.AccessKey += "2" },
		"secret":     func(to *client.Target) { to.Secret += "2" },
		"versions":   func(to *client.Target) { to.Versions = !to.Versions },
		"status":     func(to *client.Target) { to.Enabled = !to.Enabled },
	} {
		s := newScene().connect(t)
		target := *s.target.Load()
		change(&target)
		if err := s.updateTarget(&target); !errors.Is(err, errTargetChanged) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// backlog is om with the changes that wait for a target.
type backlog struct {
	*scene
	waiting, finished []client.Unsent
	refusal           error // of FinishUnsent
}

func (b *backlog) ListUnsent(_ context.Context, t *client.Target, _ bool,
	after []byte) (client.Target, []client.Unsent, error) {
	target := *t
	target.Waiting = uint64(len(b.waiting))
	passed := func(row client.Unsent) bool { return bytes.Compare(row.Position, after) <= 0 }
	return target, slices.DeleteFunc(slices.Clone(b.waiting), passed), nil
}

func (b *backlog) FinishUnsent(_ context.Context, _ *client.Target, done []client.Unsent) error {
	if b.refusal == nil {
		b.finished, b.waiting = append(b.finished, done...), b.waiting[len(done):]
	}
	return b.refusal
}

// newBacklog also returns a function that adds changes of one key at these positions, and lets the queue work.
func newBacklog(t *testing.T) (*backlog, func(positions ...byte)) {
	b := &backlog{scene: newScene()}
	q := &queue{sender: b.connect(t), slots: make(chan struct{}, 1), byKey: map[string]*keyChanges{}}
	q.Store = b
	return b, func(positions ...byte) {
		for _, p := range positions {
			b.waiting = append(b.waiting, client.Unsent{Key: "key", Written: true, Position: []byte{p}})
		}
		for range 4 {
			if _, err := q.step(t.Context()); err != nil && b.refusal == nil {
				t.Fatal(err)
			}
			q.workers.Wait()
		}
	}
}

func TestChangesAreSentAfterOMHasGoneBack(t *testing.T) {
	b, work := newBacklog(t)
	work(9)
	work(1)
	if len(b.finished) != 2 {
		t.Errorf("%d changes are finished, want 2", len(b.finished))
	} else if len(b.writes) != 2 {
		t.Errorf("got the writes %v, want 2", b.writes)
	}
}

func TestFailureOfMergedChangesReachesOMForEach(t *testing.T) {
	b, work := newBacklog(t)
	b.status["PUT"], b.refusal = http.StatusForbidden, ozerr.Unavailable
	work(1, 2, 3)
	b.refusal = nil
	work()
	sent := func(row client.Unsent) bool { return row.Error == "" }
	switch {
	case len(b.writes) != 1:
		t.Errorf("len(b.writes) = %v, want 1", len(b.writes))
	case len(b.finished) != 3:
		t.Errorf("len(b.finished) = %v, want 3", len(b.finished))
	case slices.ContainsFunc(b.finished, sent):
		t.Errorf("got the results %+v, want an error in each", b.finished)
	}
}

// lastingFailure is om with one failed change, which stays in its list.
type lastingFailure struct{ *scene }

func (lastingFailure) ListUnsent(_ context.Context, t *client.Target, failed bool,
	after []byte) (client.Target, []client.Unsent, error) {
	target := *t
	target.Failed = 1
	if !failed || after != nil {
		return target, nil, nil
	}
	return target, []client.Unsent{{Key: "key", Written: true, Position: []byte{1}, Error: "refused"}}, nil
}

func (lastingFailure) FinishUnsent(context.Context, *client.Target, []client.Unsent) error {
	return nil
}

func TestFailedChangeIsRetriedOnceInEachInterval(t *testing.T) {
	s := newScene()
	s.status["PUT"] = http.StatusForbidden
	q := &queue{sender: s.connect(t), slots: make(chan struct{}, 1), byKey: map[string]*keyChanges{}}
	q.Store = lastingFailure{s}
	q.target.Load().Enabled = true
	for interval := 1; interval <= 3; interval++ {
		q.nextRetry = time.Time{}
		for range 4 {
			if _, err := q.step(t.Context()); err != nil {
				t.Fatal(err)
			}
			q.workers.Wait()
		}
		if len(s.writes) != interval {
			t.Fatalf("after %d intervals, got the writes %v", interval, s.writes)
		}
	}
}

// stoppingOM ends the sender's lease during a call, which fails for that reason.
type stoppingOM struct{ *scene }

func (o stoppingOM) ListUnsent(ctx context.Context, _ *client.Target, _ bool,
	_ []byte) (client.Target, []client.Unsent, error) {
	o.endLease()
	return client.Target{}, nil, ctx.Err()
}

// om keeps the last report of a sender, and shows the target as offline for as long as that report has an error.
func TestStoppedSenderReportsNoOutage(t *testing.T) {
	for name, stopDuring := range map[string]func(*scene, *queue){
		"a call to om": func(s *scene, q *queue) {
			q.Store = stoppingOM{s}
			_ = q.run(q.leaseCtx)
		},
		"a probe of the target": func(s *scene, q *queue) {
			s.endLease()
			q.probeAndRecord(q.leaseCtx, nil)
		},
	} {
		s := newScene()
		q := &queue{sender: s.connect(t)}
		stopDuring(s, q)
		if got := q.report().Error; got != "" {
			t.Errorf("stopped during %s, the sender reports %q", name, got)
		}
	}
}
