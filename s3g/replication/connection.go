package replication

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ticks"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

const (
	attempts     = 3 // of a change while the target answers other requests
	longestPause = 10 * time.Second
	probeEvery   = time.Minute // longer than an idle connection lasts, so that the certificate is checked too
	maxLarge     = 8           // bodies of more than smallBody that are sent at the same time; each needs buffers
	smallBody    = 1 << 20     // bytes
)

// sender sends changes to one target, during one lease.
type sender struct {
	*Service
	leaseCtx       context.Context
	target         atomic.Pointer[client.Target]
	targetClient   *s3client.Client // nil until om has told the secret
	largeBodySlots chan struct{}
	encryptsWith   sync.Map // a set of the algorithms for which the target has passed CheckEncryption

	compared *lru.Cache[comparison, struct{}] // see compareContent

	probing      ticks.Mutex
	lastSeenUp   time.Time // the target has answered a probe that began then; needs probing
	lastSeenDown time.Time // when the last probe has failed; needs probing

	omTrouble, targetTrouble trouble
}

func newSender(s *Service) *sender {
	const maxCompared = 10_000
	compared, _ := lru.New[comparison, struct{}](maxCompared) // fails only for a size below 1
	return &sender{Service: s, compared: compared}
}

// trouble holds the reason why nothing can be sent, or nil. It has one writer at a time.
type trouble struct{ atomic.Pointer[outage] }

type outage struct {
	reason string
	since  time.Time
}

// set records err as the reason why nothing can be sent; nil ends the outage. An outage keeps its start time when its
// reason changes. Once ctx has ended, err says only that the sender is stopping. om would keep that as its last word.
func (t *trouble) set(ctx context.Context, err error) {
	if err == nil {
		t.Store(nil)
		return
	}
	if ctx.Err() != nil {
		return
	}
	since := time.Now()
	if earlier := t.Load(); earlier != nil {
		since = earlier.since
	}
	t.Store(&outage{describe(err), since})
}

func describe(err error) string {
	if err == nil {
		return ""
	}
	if lack, ok := errors.AsType[attributeError](err); ok { // s3client would describe only its cause
		return lack.Error()
	}
	return s3client.Describe(err)
}

// report tells om why and since when nothing can be sent. om takes everything else from its tables.
func (s *sender) report() client.JobReport {
	o := cmp.Or(s.omTrouble.Load(), s.targetTrouble.Load(), &outage{})
	return client.JobReport{Error: o.reason, Complete: o.since}
}

// updateTarget stores the latest state of a target, and connects on the first call. It returns
// errTargetChanged if the target was removed, enabled or disabled, or has a new address.
func (s *sender) updateTarget(t *client.Target) error {
	if t.ID == 0 { // the target was removed
		return errTargetChanged
	}
	if s.targetClient == nil {
		err := s.connectTo(t)
		s.target.Store(t) // even without a connection, the queue needs the current size of the backlog
		return err
	}
	old := s.target.Load()
	if t.TargetAddress != old.TargetAddress || t.Enabled != old.Enabled {
		return errTargetChanged
	}
	s.target.Store(t)
	return nil
}

// connectTo creates the S3 client for target, and the semaphore that limits how many large bodies are in flight.
func (s *sender) connectTo(target *client.Target) (err error) {
	s.largeBodySlots = make(chan struct{}, maxLarge)
	s.targetClient, err = connect(target.TargetAddress, s.Authorities, s.Transport)
	if err != nil {
		return err
	}
	s.targetClient.Replicates = true      // tells the target not to replicate our writes any further
	s.targetClient.Guard = s.leaseCtx.Err // no request is sent once this gateway has lost its lease on the target
	return nil
}

func (s *sender) disconnect() {
	if s.targetClient != nil {
		s.targetClient.Close()
	}
}

// sendWithRetries sends a change to the target. It waits out any outage of the target, and gives a change that fails
// for another reason a few attempts. The count of bytes sent is meaningful only if the error is nil.
func (s *sender) sendWithRetries(ctx context.Context, change client.Unsent) (sentBytes int64, err error) {
	for attempt := 1; ; {
		began := time.Now()
		sentBytes, err = s.send(ctx, change)
		if !s.mayRetry(ctx, err) {
			return sentBytes, err
		}
		change.Error = describe(err) // tells the next attempt that the content may have arrived

		if hadOutage := s.waitOutOutage(ctx, began, err); hadOutage {
			continue // the change was not at fault, so this attempt does not count
		}
		if shouldRetry := backOff(ctx, attempt, err); !shouldRetry {
			return 0, err
		}
		attempt++
	}
}

// mayRetry reports whether a send that returned sendErr is a candidate for another attempt. Every failure is,
// unless it is a refusal, or this sender has been stopped or has lost its lease on the target.
func (s *sender) mayRetry(ctx context.Context, sendErr error) bool {
	if sendErr == nil {
		return false
	}
	// A refusal is our own verdict that the version cannot be replicated, for example because of a conflict.
	if _, isRefusal := errors.AsType[refusal](sendErr); isRefusal {
		return false
	}
	isStopping := ctx.Err() != nil || s.leaseCtx.Err() != nil
	return !isStopping
}

// backOff sleeps between a failed attempt, counted from 1, and the next attempt. It returns false if there should be no
// next attempt, because the target has rejected the request for good, all attempts are used up, or ctx has ended.
func backOff(ctx context.Context, attempt int, sendErr error) (shouldRetry bool) {
	if isFinalStatus(s3client.Status(sendErr)) || attempt == attempts {
		return false
	}
	pause := time.Duration(attempt*attempt) * 200 * time.Millisecond // 0.2 s, then 0.8 s
	return ticks.Sleep(ctx, pause)
}

// isFinalStatus reports whether a retry would get the same HTTP status.
func isFinalStatus(status int) bool {
	switch status {
	case http.StatusNotImplemented:
		return true
	case http.StatusTooManyRequests:
		return false
	}
	return status >= 300 && status < 500
}

// waitOutOutage is called after a request has failed. It blocks until the target is known to be up, and reports whether
// the target was down at any time since the request began. It returns false if ctx ends first.
func (s *sender) waitOutOutage(ctx context.Context, requestBegan time.Time, requestErr error) (hadOutage bool) {
	requestFailed := time.Now()

	// An outage fails many requests at once. One caller probes the target while the others wait for this lock. They
	// then find s.lastSeenUp updated, and skip the loop.
	if s.probing.LockContext(ctx) != nil {
		return false
	}
	defer s.probing.Unlock()

	backoff := ticks.Backoff{First: 250 * time.Millisecond, Longest: longestPause}
	for !s.lastSeenUp.After(requestFailed) {
		if isUp := s.probeAndRecord(ctx, requestErr); isUp {
			break
		}
		if !ticks.Sleep(ctx, backoff.Next()) {
			return false
		}
	}

	wasUpThroughout := s.lastSeenDown.Before(requestBegan)
	return !wasUpThroughout
}

// probeAndRecord tests whether the target is up, and records the outcome for other requests and for the target's
// status. requestErr is the failure that has prompted the probe. The caller holds s.probing.
func (s *sender) probeAndRecord(ctx context.Context, requestErr error) (isUp bool) {
	probeBegan := time.Now()
	err := s.probe(ctx, http.MethodHead, nil)
	if err == nil {
		// The target answered at some unknown time during the probe. To err on the side of an outage, a success counts
		// from the probe's start, and a failure (below) until its end.
		s.lastSeenUp = probeBegan
		s.targetTrouble.set(ctx, nil)
		return true
	}

	// A response to HEAD has no error message. If the request got the same HTTP status, show its message instead.
	status := s3client.Status(err) // 0 if there was no response
	if status != 0 && status == s3client.Status(requestErr) {
		err = requestErr
	}
	s.lastSeenDown = time.Now()
	s.targetTrouble.set(ctx, err)
	return false
}

// watchTarget probes the target until ctx ends, so that an outage is noticed even if there is nothing to send.
func (s *sender) watchTarget(ctx context.Context) {
	s.checkForOutage(ctx)
	for ticks.Sleep(ctx, probeEvery) {
		s.checkForOutage(ctx)
	}
}

// checkForOutage probes the target. If it finds an outage, it records it, and returns when it is over.
func (s *sender) checkForOutage(ctx context.Context) {
	began := time.Now()
	err := s.probe(ctx, http.MethodHead, nil)
	if err == nil || ctx.Err() != nil {
		return
	}
	if targetHasAnswered := s3client.Status(err) != 0; targetHasAnswered {
		// A response to HEAD has no body, so it takes a GET to learn the target's error message.
		err = s.probe(ctx, http.MethodGet, url.Values{"max-keys": {"1"}})
	}
	// Keep probing until the target is up. err merely describes the outage, and is nil if the GET has worked.
	s.waitOutOutage(ctx, began, err)
}

// probe sends a request for the bucket of the target.
func (s *sender) probe(ctx context.Context, method string, query url.Values) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	_, err := s.targetClient.Send(ctx, s3client.Request{Method: method, Bucket: s.target.Load().Bucket, Query: query})
	return err
}

// reserveBuffers waits until n bytes of an object may be read. Large reads need buffers, so each takes a slot in
// s.largeBodySlots until release is called. Small ones never wait.
func (s *sender) reserveBuffers(ctx context.Context, n int64) (release func(), _ error) {
	if n <= smallBody {
		return func() {}, nil
	}
	select {
	case s.largeBodySlots <- struct{}{}:
		return func() { <-s.largeBodySlots }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
