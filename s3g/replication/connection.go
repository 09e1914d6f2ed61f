package replication

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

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
	lease          context.Context
	target         atomic.Pointer[client.Target]
	targetClient   *s3client.Client // nil until om has told the secret
	largeBodySlots chan struct{}

	probing         ticks.Mutex
	lastGoodProbe   time.Time // the target has answered a probe that began then; needs probing
	lastFailedProbe time.Time // when the last probe has failed; needs probing

	omTrouble, targetTrouble trouble
}

// trouble holds the reason why nothing can be sent, or nil. It has one writer at a time.
type trouble struct{ atomic.Pointer[outage] }

type outage struct {
	reason string
	since  time.Time
}

// set records err as the reason why nothing can be sent; nil ends the outage. An outage keeps its start time when its
// reason changes.
func (t *trouble) set(err error) {
	if err == nil {
		t.Store(nil)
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
		return s.connectTo(t)
	}
	old := s.target.Load()
	if t.TargetAddress != old.TargetAddress || t.Enabled != old.Enabled {
		return errTargetChanged
	}
	s.target.Store(t)
	return nil
}

// connectTo prepares the sender for sending to target: it creates the S3 client, and the semaphore that limits how many
// large bodies are in flight.
func (s *sender) connectTo(target *client.Target) (err error) {
	// target is also om's latest report on the backlog, which holds whether or not a client can be created.
	defer s.target.Store(target)

	s.largeBodySlots = make(chan struct{}, maxLarge)
	s.targetClient, err = connect(target.TargetAddress, s.Authorities, s.Transport)
	if err != nil {
		return err
	}
	s.targetClient.Replicates = true   // tells the target not to replicate our writes any further
	s.targetClient.Guard = s.lease.Err // no request is sent once this gateway has lost its lease on the target
	return nil
}

func (s *sender) disconnect() {
	if s.targetClient != nil {
		s.targetClient.Close()
	}
}

// sendPatiently sends a change with retries, and returns the number of bytes sent. It waits out any outage
// of the target, so an error is specific to this change.
func (s *sender) sendPatiently(ctx context.Context, change client.Unsent) (int64, error) {
	for tried := 1; ; {
		began := time.Now()
		sent, err := s.send(ctx, change)
		if err == nil {
			return sent, nil
		}
		if _, refused := errors.AsType[refusal](err); refused { // another attempt would end in the same way
			return sent, err
		}
		if ctx.Err() != nil || s.lease.Err() != nil {
			return sent, err
		}
		if wasAway := s.awaitTarget(ctx, began, err); wasAway {
			continue // an outage does not count as an attempt
		}
		if isFinalStatus(s3client.Status(err)) || tried == attempts {
			return 0, err
		}
		backoff := time.Duration(tried*tried) * 200 * time.Millisecond // 0.2 s, then 0.8 s
		if !ticks.Sleep(ctx, backoff) {
			return 0, err
		}
		tried++
	}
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

// awaitTarget is called after a failed request, and blocks until the target answers a probe. It reports
// whether any probe has failed since the request began. Concurrent callers share the probes.
func (s *sender) awaitTarget(ctx context.Context, began time.Time, cause error) (wasAway bool) {
	failedAt := time.Now()
	if s.probing.LockContext(ctx) != nil {
		return false
	}
	defer s.probing.Unlock()
	backoff := ticks.Backoff{First: 250 * time.Millisecond, Longest: longestPause}
	// While this caller waited for the lock, the probe of another caller may have succeeded already.
	for !s.lastGoodProbe.After(failedAt) {
		asked := time.Now()
		err := s.probe(ctx, http.MethodHead, nil)
		if err == nil {
			s.lastGoodProbe = asked
			s.targetTrouble.set(nil)
			break
		}
		if s3client.Status(err) != 0 && s3client.Status(err) == s3client.Status(cause) {
			err = cause // the response to HEAD has no explanation
		}
		s.lastFailedProbe = time.Now()
		s.targetTrouble.set(err)
		if !ticks.Sleep(ctx, backoff.Next()) {
			return false
		}
	}
	return !s.lastFailedProbe.Before(began)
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
	// The target has answered with an error, but a response to HEAD has no body. A GET brings the explanation.
	if s3client.Status(err) != 0 {
		err = s.probe(ctx, http.MethodGet, url.Values{"max-keys": {"1"}})
	}
	s.awaitTarget(ctx, began, err)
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
